//! Distributed load generation: one plan for several machines, with an agent on each and a coordinator that merges
//! their results.
//!
//! Guarantees: the operations of all agents together are exactly those of the plan ([`engine::run::Share`]). They start at a
//! common time, within the error of each agent's clock ([`ClockOffset`]). Latencies are merged as histograms, never as
//! percentiles. If an agent is lost, the others are stopped and the record is marked as partial. An agent ends its run
//! when it loses its coordinator.
//!
//! There are two ways to reach an agent:
//! - [`HostAgents`] starts one on each host of a [place](::hosts::place), through the login that the user has there. Its
//!   standard input and output are the connection: it opens no port, so no other user can reach it. `ssh` and `kubectl`
//!   encrypt what they carry.
//! - [`coordinate`] connects to agents that were started with a port ([`serve`]). They have neither encryption nor
//!   authentication: anyone who reaches one can make it send load, so it listens on the loopback interface by default.
//!
//! Requests to the store do not pass through the coordinator.

mod config;
mod coordinator;
mod hosts;
mod offset;
mod service;
mod session;
mod transfer;

pub use config::SharedRun;
pub use coordinator::{CoordinateError, Coordinated, LostAgent, SharedPlan, coordinate, coordinate_over};
pub use engine::merge::PROCESSES_PER_AGENT;
pub use hosts::HostAgents;
pub use offset::{ClockOffset, Exchange};
pub use service::{serve, serve_connection};
pub use transfer::RESULT_BYTES_MAX;

/// Maximum number of agents in a run.
pub const AGENTS_MAX: usize = 64;
