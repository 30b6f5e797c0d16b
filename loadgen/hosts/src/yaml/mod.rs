//! YAML files that people write: values that know their location, and mistakes shown with their line and what is allowed.

mod nearest;
mod parse;
mod place;
mod problem;

pub use nearest::nearest;
pub use parse::{parse_yaml, read_yaml};
pub use place::{Place, Placed};
pub use problem::{Problem, Severity};
