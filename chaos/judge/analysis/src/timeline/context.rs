//! What a run is held to: the guarantees of its store, and what the user demands beyond them.

use record::{CheckName, Citation};
use storefile::guarantees::{Allows, Guarantees, Statement};

use super::Timeline;

/// The checks that fail a run even if the manual of the store allows what they find.
pub trait Demanded {
    /// The option or setting that demands a check, as the user wrote it.
    fn source(&self, check: CheckName) -> Option<String>;

    /// The demand that forbids an anomaly, if any. Every anomaly contradicts linearizability.
    fn against(&self, allows: Allows) -> Option<String> {
        let loss = self.source(CheckName::LostWrites).filter(|_| allows.is_loss());
        loss.or_else(|| self.source(CheckName::Linearizable))
    }

    /// The guarantees without the allowances that are forbidden.
    fn tighten(&self, guarantees: &Guarantees) -> Guarantees {
        let mut guarantees = guarantees.clone();
        guarantees.allowances.retain(|allowance| self.against(allowance.allows).is_none());
        guarantees
    }
}

/// The guarantees, the demands and the timeline by which a run is judged.
#[derive(Clone, Copy)]
pub struct CheckContext<'a> {
    /// What the store documents.
    pub guarantees: &'a Guarantees,
    /// What the user demands beyond that.
    pub demands: &'a dyn Demanded,
    pub timeline: &'a Timeline<'a>,
}

pub fn cited(statement: Statement) -> Option<Citation> {
    Some(Citation::new(statement.text, statement.source))
}
