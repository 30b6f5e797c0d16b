//! The controls: every built-in scenario on every store in its safest settings, with the whole verdict held to a table.
//!
//! A *cell* is one scenario on one store. `table` says what is expected of it, in the notation of `signature`, and `results` keeps what
//! its runs gave. Nothing here starts a run.

mod results;
mod signature;
mod table;
mod versions;

pub(crate) use results::{CellFolder, CellRun, Inputs, Results};
pub(crate) use signature::{Pattern, Signature};
pub(crate) use table::{Expectation, Row, Table};
pub(crate) use versions::Versions;
