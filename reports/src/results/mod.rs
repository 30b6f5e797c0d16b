//! The [`Document`](crate::document::Document) of each kind of result.

pub(crate) mod hunt;
pub(crate) mod probes;
pub(crate) mod run;
pub(crate) mod side_by_side;
pub(crate) mod suite;
