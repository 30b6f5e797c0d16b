//! Internal: the simulated machines, network and clients that `chaos` runs the server's own replica, log and snapshots on. Other programs
//! use `chaos::sim`; everything here may change with any release.
//!
//! A [`Simulation`] runs in one thread and in simulated time. Its [`Setup`] and the calls to it decide everything.
//!
//! * `world`: the event loop, with the `machine`s, the `network`, the `clients` of the load, the `auxiliary` ones and the `operator`.
//! * `node`: the server's code on a `disk` that loses what was not synced.
//! * `oracle`: invariants, checked after every step.
//! * `faults`: the operations that faults use.
//!
//! This package knows no scenario and no verdict.

mod admin;
mod auxiliary;
mod clients;
mod clock;
mod coverage;
mod disk;
mod durable_state;
mod event_queue;
mod faults;
mod final_reads;
mod incarnations;
mod links;
mod machine;
mod message_log;
mod network;
mod node;
mod node_selector;
mod observer;
mod operator;
mod oracle;
mod panics;
mod peer_messages;
mod processes;
mod removal;
mod requests;
mod response_checker;
mod sessions;
mod settings;
mod simulation;
mod single_calls;
mod starts;
mod stops;
#[cfg(test)]
mod storage_tests;
mod timer;
mod world;

pub use admin::AdminRequests;
pub use clock::combined_drift;
pub use coverage::Coverage;
pub use faults::ClockSkew;
pub use links::{Directions, LinkFault};
pub use node::{Request, Response, election_timeout_ms};
pub use observer::{EventCallback, ObservedEvent, Tap, Traffic};
pub use settings::{SIMULATED_SETTINGS, SettingError, Settings};
pub use simulation::{Crash, Observed, Setup, Simulation, Summary};
pub use stops::Stopping;
