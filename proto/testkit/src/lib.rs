//! What the tests of all packages share: seeds, waiting for a condition, functions that run as processes, terminals, golden files,
//! transcripts, the blocks of the manual, and the check of a command line.
//!
//! This package is internal. It is a dependency of tests only, and may change in any release.

mod blocks;
mod commands;
mod form;
mod golden;
mod program;
mod seed;
mod terminal;
mod transcript;
mod wait;

pub use blocks::Block;
pub use commands::Commands;
pub use form::form_of;
pub use golden::golden;
pub use program::Program;
#[cfg(feature = "properties")]
pub use seed::properties;
pub use seed::{rounds, seed, seed_or};
pub use terminal::Terminal;
pub use transcript::transcript;
pub use wait::{Deadline, eventually};
