//! Samples CPU, memory, run queue, steal time and fsyncs of client and servers during a run, to find its bottleneck.
//!
//! [`Sampler`] uses its own threads, not the load's runtime. It finds local servers by their listening ports.
//! [`bottleneck()`] turns the samples into one sentence.
//!
//! Guarantees: a run never fails because of sampling; missing data is absent, and explained once in the notes of the
//! record. The sentence claims no more than the samples show. Sampled processes are not touched, and servers receive no
//! requests except for their Prometheus page.

mod accumulators;
pub mod bottleneck;
mod bounded_series;
mod cgroup;
mod counters;
mod fsync;
mod process;
mod sampler;
mod scrape;
mod watched;

pub(crate) use bottleneck::bottleneck_of;
pub use bottleneck::{Evidence, Waited, bottleneck};
pub use hosts::proc::{ProcessStat, all_processes};
pub use hosts::sockets::{Socket, open_sockets};
pub use sampler::{PERIOD_MAX, PERIOD_MIN, Sampler, WATCHED_MAX};
pub use watched::Watched;

#[cfg(all(test, target_os = "linux"))]
mod tests;
