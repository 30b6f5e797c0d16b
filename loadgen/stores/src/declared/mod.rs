//! Stores that a store file describes.

mod addresses;
pub mod answer;
mod builtin;
mod guarantees;
mod kind;
mod launcher;
mod load;
mod observe;
mod operators;
mod parts;
mod program;
mod programs;
mod ready;
pub mod requests;
mod setup;
mod step;
mod target;

pub use addresses::placeholders;
pub use guarantees::guarantees;
pub use kind::info;
pub(crate) use kind::store_kind;
pub use launcher::{Launcher, start_commands};
pub use programs::{short_version, version, version_number};
pub use step::Step;
pub use target::{target, with_client};
