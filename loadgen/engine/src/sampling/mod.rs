//! Samples CPU, memory, run queue, steal time and fsyncs of client and servers during a run, on threads of its own.

mod accumulators;
mod bounded_series;
mod cgroup;
mod counters;
mod fsync;
mod process;
mod sampler;
mod scrape;
mod watched;

pub use sampler::{PERIOD_MAX, PERIOD_MIN, Sampler, WATCHED_MAX};
pub use watched::{CurrentPid, Watched};

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests;
