//! What the tests of all packages share: seeds, waiting for a condition, and functions that run as processes.
//!
//! This package is internal. It is a dependency of tests only, and may change in any release.

mod program;
mod seed;
mod wait;

pub use program::Program;
#[cfg(feature = "properties")]
pub use seed::properties;
pub use seed::{rounds, seed, seed_or};
pub use wait::{Deadline, eventually};
