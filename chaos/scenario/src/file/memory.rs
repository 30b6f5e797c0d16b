//! Estimates the memory of a run, which keeps its history and the samples of its nodes until it has checked them.
//!
//! The sizes include what the checks build. They are rounded up until their sum is above the peaks in `chaos/docs/results.md`,
//! and the test `slow_the_estimate_holds_for_real_runs` keeps it there. Those of the workloads beside the load follow from their types,
//! not from runs.

use std::fmt;
use std::time::Duration;

use record::format;
use record::sample_log::SAMPLE_INTERVAL;

use super::{Faults, Group, Mix, Scenario, Store};
use crate::testbed::Engine;

/// The program, and a run of no length.
const BASE_BYTES: f64 = (64 << 20) as f64;
/// The invocation and the completion of an operation of the load, of a session or of a workload beside the load.
const OPERATION_BYTES: f64 = 1000.0;
/// An operation of the load needs so many times as much on processes.
const PROCESS_FACTOR: f64 = 2.0;
/// The key of an operation is in both its events, and in what the checks build.
const COPIES_OF_NAME: f64 = 4.0;
/// One poll of one node.
const SAMPLE_BYTES: f64 = 700.0;
/// One term in the log of a node of the reference store, in each of its samples.
const TERM_BYTES: f64 = 24.0;
/// A write as one watch has seen it.
const CHANGE_BYTES: f64 = 400.0;
/// One key in the answer to a scan.
const SCANNED_KEY_BYTES: f64 = 150.0;
/// The faults, the histograms and the statistics of one second.
const SECOND_BYTES: f64 = 10_000.0;
/// A simulated node has the value of an entry in its log and on its disk, and that of a key in its state and its snapshots.
const COPIES_OF_ENTRY: f64 = 2.0;
const COPIES_OF_KEY: f64 = 4.0;
/// The most entries that a node of the reference store keeps in its log by default. In the simulator, most seeds choose fewer.
const LOG_ENTRIES_MAX: f64 = 110_000.0;
const SIMULATED_LOG_ENTRIES_MAX: f64 = 32_000.0;
/// New terms per second under faults.
const TERM_RATE: f64 = 0.2;

/// Operations per second of one auxiliary client, as its pauses allow.
const SESSION_RATE: f64 = 25.0;
const SCAN_RATE: f64 = 10.0;
/// The mean limit of a scan.
const SCANNED_KEYS_MAX: f64 = 50.0;

/// The rate of a closed loop depends on the store. Any store that answers at all gets near this.
const CLOSED_RATE: f64 = 1000.0;
/// The rate for each node of a load that the generator of episodes has yet to draw.
const DRAWN_RATE_PER_NODE: f64 = 150.0;
/// `T` before it is measured: that of a fast store, so that no run of a hunt is refused on a guess.
const FAILOVER_TIME: Duration = Duration::from_millis(250);
/// The one thread of a run on processes sends no more, and what it does not send needs no memory.
const SENT_RATE_MAX: f64 = 50_000.0;

/// The peak memory of a run, without that of real nodes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MemoryEstimate {
    pub bytes: u64,
    /// The operations per second that it assumes, if the scenario does not say.
    assumed_rate: Option<f64>,
}

impl fmt::Display for MemoryEstimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "about {} of memory", format::bytes(self.bytes))?;
        match self.assumed_rate {
            Some(rate) => write!(f, " if its load reaches {rate:.0}/s"),
            None => Ok(()),
        }
    }
}

impl Scenario {
    /// What a run needs. The faults need not be drawn.
    pub fn memory(&self, engine: Engine) -> MemoryEstimate {
        let (rate, is_assumed) = self.expected_rate();
        MemoryEstimate {
            bytes: self.memory_at(engine, self.expected_length(), rate),
            assumed_rate: is_assumed.then_some(rate),
        }
    }

    /// The bytes of a run of this length, and with this many operations per second.
    pub(super) fn memory_at(&self, engine: Engine, length: Duration, rate: f64) -> u64 {
        let (rate, operation) = match engine {
            Engine::Process => (rate.min(SENT_RATE_MAX), OPERATION_BYTES * PROCESS_FACTOR),
            Engine::Sim => (rate, OPERATION_BYTES),
        };
        let (seconds, nodes) = (length.as_secs_f64(), f64::from(self.cluster.nodes.value));
        let (writing, fresh) = self.shares_of_writes();
        let operations = rate * (seconds + self.burst_seconds(|shape| shape.writes.max(shape.reads)));
        let with_more_writes = rate * (seconds + self.burst_seconds(|shape| shape.writes));
        let (writes, fresh_keys) = (with_more_writes * writing, with_more_writes * fresh);
        let keys = fresh_keys + writes.min(self.workload.keys.value.max(self.workload.shared_keys()).into());
        // Each key is read once more at the end; after groups, also at each node.
        let has_groups = !self.workload.groups.is_empty() || matches!(self.faults, Faults::Episodes(_));
        let final_reads = keys * if has_groups { 1.0 + nodes } else { 1.0 };
        let values = match engine {
            Engine::Process => 0.0,
            Engine::Sim => {
                nodes * (keys * COPIES_OF_KEY + writes.min(SIMULATED_LOG_ENTRIES_MAX) * COPIES_OF_ENTRY)
            }
        };
        let large_values = match engine {
            Engine::Process => 0.0,
            Engine::Sim => nodes * (COPIES_OF_KEY + COPIES_OF_ENTRY) * self.large_bytes() as f64,
        };
        let sample = SAMPLE_BYTES + self.terms_in_log(engine, seconds, writes) * TERM_BYTES;
        let bytes = BASE_BYTES
            + (operations + final_reads) * (operation + COPIES_OF_NAME * self.key_bytes())
            + values * (f64::from(self.workload.value_size.value) + self.key_bytes())
            + large_values
            + seconds * (SECOND_BYTES + nodes * sample / SAMPLE_INTERVAL.as_secs_f64())
            + seconds * self.bytes_per_second_beside_load(engine, rate * writing, keys);
        bytes as u64
    }

    /// What `key_size` adds to each key.
    fn key_bytes(&self) -> f64 {
        self.workload.key_size.map_or(0.0, |size| size.value.into())
    }

    /// The mean number of terms that a sample lists. The fewer writes there are, the further a log reaches back.
    fn terms_in_log(&self, engine: Engine, seconds: f64, writes: f64) -> f64 {
        if *self.cluster.target != Store::Raft {
            return 0.0;
        }
        let mut terms = seconds * TERM_RATE;
        if !self.has_random_faults() && self.episodes.is_empty() {
            terms = terms.min(self.expand().len() as f64);
        }
        let entries = match engine {
            Engine::Process => LOG_ENTRIES_MAX,
            Engine::Sim => SIMULATED_LOG_ENTRIES_MAX,
        };
        terms * (entries / writes.max(entries)) / 2.0
    }

    /// What watches, scans, sessions and the workloads beside the load add.
    fn bytes_per_second_beside_load(&self, engine: Engine, write_rate: f64, keys: f64) -> f64 {
        let mut workload = self.workload.clone();
        workload.retain_clients(&|capability| self.cluster.target.offers(capability));
        if !self.has_default_clients(engine) {
            workload.drop_default_clients();
        }
        let of_sessions = f64::from(workload.sessions.value) * SESSION_RATE;
        let (_, of_workloads) = self.load_of_workloads();
        (of_sessions + of_workloads) * OPERATION_BYTES
            + f64::from(workload.watches.value)
                * (write_rate + of_sessions)
                * (CHANGE_BYTES + self.key_bytes())
            + f64::from(workload.scans.value)
                * SCAN_RATE
                * keys.min(SCANNED_KEYS_MAX)
                * (SCANNED_KEY_BYTES + self.key_bytes())
    }

    /// Operations per second, and whether that is an assumption.
    pub(super) fn expected_rate(&self) -> (f64, bool) {
        let workload = &self.workload;
        let is_drawn = matches!(self.faults, Faults::Episodes(_))
            && workload.rate.is_none()
            && workload.groups.is_empty();
        match (workload.rate_when_drawn, self.total_rate()) {
            (Some(rate), _) => (rate.0, false),
            (None, None) => (CLOSED_RATE, true),
            (None, Some(_)) if is_drawn => (DRAWN_RATE_PER_NODE * f64::from(self.cluster.nodes.value), true),
            (None, Some(rate)) => (rate, false),
        }
    }

    /// How long the load lasts. Without other faults, it ends with its episodes.
    pub(super) fn expected_length(&self) -> Duration {
        if self.episodes.is_empty() || self.has_random_faults() || !self.faults.is_empty() {
            return self.duration.0;
        }
        let unit = self.failover_time.map_or(FAILOVER_TIME, |time| time.0);
        let lengths = self.episodes.iter().map(|episode| {
            let times = episode.times.map_or(1, |times| times.value);
            (episode.longest(unit) + unit).saturating_mul(times)
        });
        lengths.fold(unit, Duration::saturating_add).min(self.duration.0)
    }

    /// The shares of the operations that write, and that write a new key.
    fn shares_of_writes(&self) -> (f64, f64) {
        let share = |mix: &Mix, weight: f64| weight / mix.total().max(1) as f64;
        let writing = |mix: &Mix| 1.0 - share(mix, mix.get.into());
        let workload = &self.workload;
        if workload.groups.is_empty() {
            let fresh = workload.fresh_keys.map_or(0.0, |share| f64::from(share.0) / 100.0);
            return (writing(&workload.mix), fresh * share(&workload.mix, workload.mix.put.into()));
        }
        let rate = |group: &Group| group.rate.0 * f64::from(group.pools(self.cluster.nodes.value));
        let total: f64 = workload.groups.iter().map(rate).sum();
        let of = |group: &Group| rate(group) / total * writing(&group.mix);
        let fresh = workload.groups.iter().filter(|group| group.writes_fresh_keys());
        (workload.groups.iter().map(of).sum(), fresh.map(of).sum())
    }
}
