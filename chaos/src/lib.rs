//! The commands of `chaos`.
//!
//! ```text
//!  scenario ──► runner ──┬─► nodes    processes here or on other hosts; or the simulator
//!  (YAML)         ▲      ├─► engine   what clients saw: the history
//!                hunt    └─► judge    the record ──► checks ──► verdict
//! ```

pub mod cli;
