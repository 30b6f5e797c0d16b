//! The value types of scenario files: numbers with units, targets, links and conditions, each with its location in the
//! file, and the problems reported about them.
//!
//! This module does not depend on scenarios, faults or clusters, which are built from these types.

mod at;
mod condition;
mod error;
mod files;
mod links;
mod schema;
mod target;

pub use analysis::events::Occurrence;
pub(crate) use at::At;
pub use condition::{Comparison, Condition, Quantity};
pub use error::ScenarioError;
pub(crate) use files::watch_files;
pub use files::{FileEvent, FilePattern};
pub use links::{Links, Mode, Shape};
pub use notation::units::{ByteRate, Drift, Jump, Rate, Share, Span, Time, Within};
pub use notation::yaml::{Location, Problem, Severity, Spanned};
pub use target::Target;
