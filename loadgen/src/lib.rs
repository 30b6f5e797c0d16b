//! The load generator of Whitewater.
//!
//! It answers two questions about a replicated store: how long do its users wait, and does it keep its guarantees?
//!
//! Guarantees:
//! - No coordinated omission: response time is measured from the *planned* start of an operation ([`schedule`]), so a
//!   stalled store cannot hide the requests that arrived meanwhile. Service time, the latency of single attempts and
//!   the lateness of the generator itself are recorded as well.
//! - Every planned operation is accounted for ([`recorder`]): in one of four counts and one of seventeen outcomes, each
//!   with its latency. No sample is dropped, and a failed operation counts as infinitely slow.
//! - An operation is retried only if it certainly was not executed ([`outcome`], [`client`]). The history ([`history`])
//!   says *unknown* wherever that is the truth, so that a checker can rely on it.
//! - Every value read is verified against its checksum ([`workload`]).
//! - The verdict says if the generator was the bottleneck, or if a repetition would give other numbers ([`verdict`]).
//!   Samples of generator and servers show what limited the run ([`sampling`]).
//! - The same seed gives the same plan and the same operations, also when several agents share them ([`agents`]).
//!
//! Structure: [`run()`] executes a plan through a [`client`], which speaks the protocol of a [`target`] over [`wire`].
//! The result is one value in memory, [`RunData`]; only [`verdict`] judges it. [`search`], [`compare`] and
//! [`threshold`] evaluate it with [`reports::statistics`]; [`export`] reads and writes the formats of other tools;
//! [`screen`] is the live display. [`place`] starts this program or `chaos` on other machines; [`yaml`] reads the files
//! that name them.
//!
//! This crate knows nothing of faults. They belong to `chaos`, which calls [`run()`] in-process on a shared
//! [`RunClock`].

mod affinity;
pub mod agents;
pub mod cli;
pub mod compare;
pub mod export;
pub mod place;
mod preflight;
pub mod sampling;
pub mod screen;
pub mod search;
mod session;
pub mod target;
pub mod threshold;
pub mod wire;
pub mod yaml;

/// For the other packages of this workspace. It may change in any version.
#[doc(hidden)]
pub mod internal {
    pub use crate::screen::bar::{is_drawn, progress_bar};
    pub use crate::screen::rate::{LastLine, rounded_rate};
}

pub use client::{Call, Client, ClientError, ClientOptions, Reads, Route};
pub use engine::clock::RunClock;
pub use engine::preload::PreloadError;
pub use engine::run::{LoadConfig, LoadError, Overflow, Progress, Share, run};
pub use engine::run_data::RunData;
pub use engine::writer::{EventSink, HistoryTarget, INTERVALS_KEPT_MAX, IntervalSink, Outputs};
#[doc(inline)]
pub use engine::{KnownKeys, client, history, pacer, recorder, schedule, verdict, workload};
pub use history::{EventWatch, FinalReads, final_reads};
pub use recorder::{IntervalHistograms, Tag};
pub use schedule::{Arrivals, Rate, Schedule};
pub use stores::outcome::{self, Answer, Failure, OperationResult, Outcome};
pub use workload::{
    Inserts, KeyChoice, Mix, Planned, Preset, ValueSize, Workload, WorkloadConfig, WorkloadError,
};
