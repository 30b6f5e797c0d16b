//! The program `loadgen`: how long do the users of a replicated store wait, and does it keep its guarantees?
//!
//! The package [`engine`] makes one load, through the clients of [`stores`]. This one has what is made of loads: `search`, `compare`
//! and `threshold` evaluate them, `bottleneck` says what limited one, [`agents`] share one among machines, [`export`] reads and
//! writes the formats of other tools, and [`screen`] is the live display.
//!
//! This crate knows nothing of faults. They belong to `chaos`.

mod affinity;
pub mod agents;
mod bottleneck;
pub mod cli;
mod compare;
pub mod export;
mod preflight;
pub mod screen;
mod search;
mod session;
mod threshold;

pub use screen::bar::{is_drawn, progress_bar};
