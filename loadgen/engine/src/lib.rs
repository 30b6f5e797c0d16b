//! Internal: what `loadgen` does for each operation and each interval of a run. Other programs use the paths that `loadgen`
//! re-exports; everything else here may change with any release.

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
