//! One load: [`run()`] executes a plan through a [`client`]. The result is one value in memory, [`RunData`]; only [`verdict`] judges it.
//!
//! Guarantees:
//! - No coordinated omission: response time is measured from the *planned* start of an operation ([`schedule`]), so a
//!   stalled store cannot hide the requests that arrived meanwhile. Service time, the latency of single attempts and
//!   the lateness of the generator itself are recorded as well.
//! - Every planned operation is accounted for ([`recorder`]): in one of four counts and one of seventeen outcomes, each
//!   with its latency. No sample is dropped, and a failed operation counts as infinitely slow.
//! - An operation is retried only if it certainly was not executed ([`stores::outcome`], [`client`]). The history ([`history`])
//!   says *unknown* wherever that is the truth, so that a checker can rely on it.
//! - Every value read is verified against its checksum ([`workload`]).
//! - The verdict says if the generator was the bottleneck, or if a repetition would give other numbers ([`verdict`]).
//!   Samples of generator and servers show what limited the run ([`sampling`]).
//! - The same seed gives the same plan and the same operations, also when several agents share them.

pub mod auxiliary;
pub mod cleanup;
pub mod client;
pub mod clock;
pub mod groups;
pub mod history;
mod known_keys;
pub mod merge;
pub mod operator;
pub mod pacer;
pub mod preflight;
pub mod preload;
pub mod recorder;
pub mod run;
pub mod run_data;
pub mod sampling;
pub mod schedule;
pub mod verdict;
pub mod workload;
pub mod writer;

pub use clock::RunClock;
pub use known_keys::KnownKeys;
pub use run::{LoadConfig, run};
pub use run_data::RunData;
pub use writer::INTERVALS_KEPT_MAX;

// `loadgen` re-exports the modules of these items whole, and does not publish the items.
pub use client::endpoint::ProbeError;
pub use history::read_back::{NodeReader, ReadBack, ReadPace, Unread};
pub use recorder::gap::{GAP_MIN, GAPS_MAX};
pub use recorder::latency_totals::LatencyTotals;
pub use verdict::decision::{check_generator, set_verdict};
pub use verdict::steadiness::window_medians;
pub use workload::config::KEY_BYTES_MAX;
pub use workload::names::KeyNames;
