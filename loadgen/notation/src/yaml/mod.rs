//! YAML files that people write: values that know their location, and mistakes shown with their line and what is allowed.

mod extensions;
mod location;
mod nearest;
mod parse;
mod problem;
mod schema;
mod shape;
mod unknown_word;
mod variables;

pub use extensions::PREFIX as EXTENSION_PREFIX;
pub use location::{Location, Spanned};
pub use nearest::nearest;
pub use parse::{parse_yaml, read_yaml};
pub use problem::{PROBLEMS_SHOWN_MAX, Problem, Severity, show_problems};
pub use schema::allow_extensions;
pub use variables::{Variables, misplaced_variables};
