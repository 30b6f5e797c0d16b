//! The processors and the memory that this program takes with its nodes, and what is left of them.

use std::time::{Duration, Instant};

use hosts::proc::{MachineStat, ProcessStat, Reader, line_number, machine_time, memory, sampled_tree};

use crate::scheduler::processors;

const INTERVAL: Duration = Duration::from_secs(1);
/// The idle time of the machine is averaged over about this time.
const MACHINE_SECONDS: f64 = 3.0;
/// What programs take is averaged over longer, since a cluster is idle during an outage.
const CLUSTER_SECONDS: f64 = 20.0;
/// What is expected of a cluster before any was measured.
const UNKNOWN_CLUSTER_CORES: f64 = 0.8;

/// Processors are in cores, and memory is in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Usage {
    pub(super) cores: f64,
    /// What one cluster takes under load, with its clients.
    pub(super) cluster_cores: f64,
    /// What other programs take.
    pub(super) other_cores: f64,
    pub(super) idle_cores: f64,
    pub(super) own_bytes: u64,
    pub(super) free_bytes: u64,
}

/// Reads `/proc`, at most once in each [`INTERVAL`].
#[derive(Default)]
pub(super) struct Meter {
    last: Option<Reading>,
    usage: Option<Usage>,
}

struct Reading {
    at: Instant,
    machine: MachineStat,
    own_cpu: u64,
    own_bytes: u64,
    free_bytes: u64,
}

impl Meter {
    /// The usage while so many `clusters` run; absent until there are two readings.
    pub(super) fn usage(&mut self, clusters: f64) -> Option<Usage> {
        if self.last.as_ref().is_some_and(|last| last.at.elapsed() < INTERVAL) {
            return self.usage;
        }
        let before = self.last.replace(Reading::now()?)?;
        let now = self.last.as_ref()?;
        let (seconds, cores) = ((now.at - before.at).as_secs_f64(), f64::from(processors()));
        let rate = |now: u64, before: u64| now.saturating_sub(before) as f64 / 1e9 / seconds;
        let own = rate(now.own_cpu, before.own_cpu);
        // A container may have fewer processors than are idle in its machine.
        let idle = rate(now.machine.idle, before.machine.idle).min(cores - own);
        let others = cores - idle - own;
        let (old_each, old_others, old_idle) =
            self.usage.map_or((UNKNOWN_CLUSTER_CORES, others, idle), |old| {
                (old.cluster_cores, old.other_cores, old.idle_cores)
            });
        let average = |old: f64, new: f64, share: f64| old + (new - old) * share.min(1.0);
        self.usage = Some(Usage {
            cores,
            // After a long gap, the number of clusters in it is unknown.
            cluster_cores: average(old_each, own / clusters, INTERVAL.as_secs_f64() / CLUSTER_SECONDS),
            other_cores: average(old_others, others, seconds / CLUSTER_SECONDS),
            idle_cores: average(old_idle, idle, seconds / MACHINE_SECONDS),
            own_bytes: now.own_bytes,
            free_bytes: now.free_bytes,
        });
        self.usage
    }
}

impl Reading {
    fn now() -> Option<Reading> {
        let (mut reader, mut own_cpu, mut own_bytes) = (Reader::default(), 0, 0);
        let own = std::process::id();
        for (pid, stat) in sampled_tree(&mut reader, own, ProcessStat::read(own.cast_signed())?) {
            own_cpu += stat.cpu_user + stat.cpu_system;
            let status = reader.read(format_args!("/proc/{pid}/status")).unwrap_or_default();
            own_bytes += line_number(status, "VmRSS").unwrap_or(0) << 10;
        }
        let available = line_number(reader.read(format_args!("/proc/meminfo")).ok()?, "MemAvailable")? << 10;
        let limit = memory::limit().map_or(u64::MAX, |(bytes, _)| bytes);
        Some(Reading {
            at: Instant::now(),
            machine: machine_time()?,
            own_cpu,
            own_bytes,
            free_bytes: available.min(limit.saturating_sub(own_bytes)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_is_measured() {
        let reading = Reading::now().expect("there is a /proc");
        assert!(reading.own_bytes > 1 << 20 && reading.free_bytes > 1 << 20);
    }
}
