//! The controls: every built-in scenario on every store in its safest settings, each of which has to pass.
//!
//! A *cell* is one scenario on one store. `table` says which cells are refused, `expectation` what the others may give, in the notation of
//! `signature`, and `results` keeps what their runs gave. `cells` selects them, `run` runs them, and `rejudge` judges their
//! records again.
//!
//! A stale read cannot show a loss. So on a store that allows stale reads, a scenario that overwrites all its keys gets `fresh_keys: 50%`.
//!
//! # Kept results
//!
//! `STORE/SCENARIO/cell.json` has the verdict and the build of each run of a cell. Its `format` is 1; a file without that field is read as
//! 1, and one with a later format is refused. Beside it lie the packed record of each run, such as `1.tar.gz`, and its run folder unless it
//! is an expected pass that could be packed. Several processes may share the directory, because each locks the cell that it runs.
//!
//! A result counts only for the same *inputs*: the version of the store, its settings, its file and the seed. Results of another build
//! count, and are marked. Passwords are kept masked, so neither they nor variables of the environment are inputs. A lucky second run does
//! not clear a mismatch, unless the build or the inputs have changed.
//!
//! # Tables of format 1
//!
//! A table without `format` runs no cells of `locks`, and adds no fresh keys. Its cells have to give a plain `pass`, unless they are listed
//! under `except`. An entry there has `scenarios`, `versions`, a `reason` and `verdicts`, one of which the cell has to give. A term of a
//! verdict that ends with `?` may be absent. To move such a table to format 2, drop the verdicts with exit code 0, and turn each other one
//! into a refusal or a known bug.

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
