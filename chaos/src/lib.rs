//! The chaos suite of Whitewater: it loads a cluster, injects faults, and judges from the outside whether the store kept its guarantees.
//!
//! Load a [`ScenarioSpec`](scenario::ScenarioSpec), and run it on processes with [`runner::run_spec`], or in the simulator with
//! [`sim::simulate_demanding`].
//!
//! This crate has the Rust names of the releases, and gets no new ones. New features are offered by flags and YAML, and a `ScenarioSpec`
//! carries them even where it has no field for them. The work is done by the internal package `harness`. Its types that need not grow are
//! re-exported here; the others have a frozen copy or a wrapper.
//!
//! Every public item of a release stays, with its signature. Earlier names are deprecated and hidden from this documentation;
//! the compiler's warning or `.github/CHANGELOG.md` names their successors.

#![allow(deprecated, reason = "earlier items are made of each other")]

pub mod cli;
pub mod clients;
pub mod cluster;
mod convert;
pub mod fault;
pub mod monitor;
pub mod mutants;
pub mod proxy;
pub mod remote;
pub mod runner;
pub mod scenario;
pub mod screen;
pub mod shrink;
pub mod sim;
pub mod store;
pub mod suite;
pub mod symptom;
pub mod syntax;

pub use checker;
pub use checker::history;

#[deprecated(since = "0.2.0", note = "use `monitor`")]
#[doc(hidden)]
pub mod watch {
    pub use crate::monitor::*;
}

#[deprecated(since = "0.2.0", note = "use `loadgen::place`")]
#[doc(hidden)]
pub mod place {
    pub use loadgen::place::{Place, PlaceError};
}
