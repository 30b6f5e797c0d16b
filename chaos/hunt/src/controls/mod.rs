//! The controls: every built-in scenario on every store in its safest settings, each of which has to pass.
//!
//! A *cell* is one scenario on one store. `table` says which cells are refused, `expectation` what the others may give, in the notation of
//! `signature`, and `results` keeps what their runs gave. Nothing here starts a run.

mod expectation;
mod results;
mod signature;
mod table;
mod versions;

pub use expectation::Expectation;
pub use results::{CellFolder, CellRun, Inputs, Results};
pub(crate) use signature::Pattern;
pub use signature::Signature;
pub use table::{Row, Table};
pub(crate) use versions::Versions;
