//! What a run is held to: the guarantees of its store, and what the user demands beyond them.

use record::Citation;
use storefile::guarantees::{Guarantees, Statement};

use super::{Demands, Timeline};

/// The guarantees, the demands and the timeline by which a run is judged.
#[derive(Clone, Copy)]
pub struct CheckContext<'a> {
    /// What the store documents.
    pub guarantees: &'a Guarantees,
    /// What the user demands beyond that.
    pub demands: &'a Demands,
    pub timeline: &'a Timeline<'a>,
}

pub fn cited(statement: Statement) -> Option<Citation> {
    Some(Citation::new(statement.text, statement.source))
}
