//! The controls: every built-in scenario on every store in its safest settings, each of which has to pass.
//!
//! A *cell* is one scenario on one store. `table` says which cells are refused, `expectation` what the others may give, in the notation of
//! `signature`, and `results` keeps what their runs gave. `cells` selects them, `run` runs them, and `rejudge` judges their
//! records again.

mod cells;
mod expectation;
mod rejudge;
mod results;
mod run;
mod signature;
mod table;
mod versions;

pub use cells::{Cell, Part, in_table, on_this_machine};
pub use expectation::Expectation;
pub use rejudge::{Rejudged, rejudge};
pub use results::{CellRun, Inputs, Results};
pub use run::{Again, Decision, Options, Standing, Visit, run};
pub(crate) use signature::Pattern;
pub use signature::Signature;
pub use table::{Row, Table};
pub(crate) use versions::Versions;
