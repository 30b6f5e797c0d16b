//! What the user demands of a store, as far as a history is concerned.

use record::CheckName;
use stores::store::{Allows, Guarantees};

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
