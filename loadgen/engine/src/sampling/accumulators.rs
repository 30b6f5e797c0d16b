//! Accumulates samples and computes the totals of a run.

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;

use hosts::proc::{MachineStat, Reader, TICK_NS, line_number, thread_cpu};
use hosts::sockets::{is_proxy, listening_process};
use record::{
    MachineSample, MachineUse, Nanos, ProcessSample, ProcessUse, ResourceSample, Resources, SAMPLES_MAX,
    THREADS_LISTED_MAX, ThreadUse,
};

use super::bounded_series::BoundedSeries;
use super::fsync::FsyncTotals;
use super::process::{Missing, ProcessTotals, ThreadTotal};
use super::sampler::Pages;
use super::watched::{Watched, metrics_address};

/// Minimum time between two searches for the same process. Each search reads the open files of all processes.
const SEARCH_EVERY: Nanos = 1_000_000_000;

/// Maximum number of notes.
const NOTES_MAX: usize = 64;

#[derive(Debug)]
struct Entry {
    watched: Watched,
    process: ProcessTotals,
    fsync: FsyncTotals,
    search_after: Nanos,
}

#[derive(Debug)]
pub(super) struct Accumulators {
    reader: Reader,
    entries: Vec<Entry>,
    pages: Arc<Pages>,
    samples: BoundedSeries<ResourceSample>,
    notes: Notes,
    /// Start of the sampling in clock ticks since boot.
    since: u64,
    first: Option<(Nanos, MachineStat)>,
    last: Option<(Nanos, MachineStat)>,
    memory: Option<u64>,
    memory_available_min: Option<u64>,
    sampling_cpu: Option<Nanos>,
}

/// Notes, at most one per process and topic.
#[derive(Debug, Default)]
struct Notes {
    notes: Vec<String>,
    topics: BTreeSet<(usize, &'static str)>,
}

impl Notes {
    /// Adds a note about process `index`, unless there is one on the same topic.
    fn add(&mut self, index: usize, topic: &'static str, sentence: impl FnOnce() -> String) {
        if self.notes.len() < NOTES_MAX && self.topics.insert((index, topic)) {
            self.notes.push(sentence());
        }
    }
}

impl Accumulators {
    pub(super) fn open(watched: Vec<Watched>, pages: Arc<Pages>) -> Accumulators {
        let mut reader = Reader::default();
        let uptime = reader.read(format_args!("/proc/uptime")).ok().and_then(|text| {
            let seconds: f64 = text.split_ascii_whitespace().next()?.parse().ok()?;
            Some((seconds * 1e9 / TICK_NS as f64) as u64)
        });
        let entries: Vec<Entry> = watched
            .into_iter()
            .map(|watched| Entry {
                process: ProcessTotals::of(&watched),
                watched,
                fsync: FsyncTotals::default(),
                search_after: 0,
            })
            .collect();
        for (index, entry) in entries.iter().enumerate() {
            pages.set_address(index, entry.watched.metrics);
        }
        Accumulators {
            reader,
            entries,
            pages,
            samples: BoundedSeries::new(SAMPLES_MAX),
            notes: Notes::default(),
            since: uptime.unwrap_or(u64::MAX),
            first: None,
            last: None,
            memory: None,
            memory_available_min: None,
            sampling_cpu: None,
        }
    }

    /// Resets the totals, but keeps the processes.
    pub(super) fn reset(&mut self) {
        let watched = self.entries.iter().enumerate().map(|(index, entry)| {
            while self.pages.take_result(index).is_some() {}
            let pid = entry.process.pids.last().copied();
            Watched { pid: pid.or(entry.watched.pid), ..entry.watched.clone() }
        });
        let accumulators = Accumulators::open(watched.collect(), Arc::clone(&self.pages));
        let notes = std::mem::take(&mut self.notes);
        *self = Accumulators { notes, ..accumulators };
    }

    /// Samples all processes and the machine.
    pub(super) fn sample(&mut self, time: Nanos) {
        let cpu_before = thread_cpu(&mut self.reader);
        let processes = (0..self.entries.len()).map(|index| self.sample_process(index, time)).collect();
        let machine = self.sample_machine(time);
        self.samples.push(ResourceSample { time, processes, machine });
        if let Some((before, after)) = cpu_before.zip(thread_cpu(&mut self.reader)) {
            *self.sampling_cpu.get_or_insert(0) += after.saturating_sub(before);
        }
    }

    fn sample_process(&mut self, index: usize, time: Nanos) -> Option<ProcessSample> {
        if self.entries[index].process.running.is_none() {
            self.search(index, time);
        }
        let entry = &mut self.entries[index];
        let from_zero = entry.process.pids.len() > 1;
        while let Some(result) = self.pages.take_result(index) {
            match result {
                Ok(page) => entry.fsync.update(page, from_zero),
                Err(why) => self.notes.add(index, "page", || {
                    format!("the Prometheus page of {} could not always be read: {why}", entry.watched.name)
                }),
            }
        }
        entry.process.running.as_ref()?;
        match entry.process.sample(&mut self.reader) {
            Ok(mut sample) => {
                let fsyncs = entry.fsync.count_and_total();
                sample.fsyncs = fsyncs.map(|(count, _)| count);
                sample.fsync_time = fsyncs.map(|(_, total)| total);
                if sample.read_bytes.is_none() {
                    self.notes.add(index, "io", || {
                        format!(
                            "no permission to read the I/O of {}: run as the same user",
                            entry.watched.name
                        )
                    });
                }
                Some(sample)
            }
            Err(Missing::Ended) => None,
            Err(Missing::Unreadable(why)) => {
                self.notes.add(index, "unreadable", || {
                    format!("process {} could not be read: {why}", entry.watched.name)
                });
                None
            }
        }
    }

    /// Searches for a process that has not been found, or has ended.
    fn search(&mut self, index: usize, time: Nanos) {
        let entry = &mut self.entries[index];
        if let Some(owner) = &entry.watched.owner {
            if let Some(pid) = owner.current_pid() {
                // The owner may not yet know that the process has ended. The samples show the gap.
                let _ = entry.process.attach(&mut self.reader, pid, self.since);
            }
            return;
        }
        if time < entry.search_after {
            return;
        }
        entry.search_after = time + SEARCH_EVERY;
        let name = &entry.watched.name;
        let first_time = entry.process.pids.is_empty();
        let pid = match (entry.watched.pid.filter(|_| first_time), entry.watched.listens) {
            (Some(pid), _) => pid,
            (None, Some(address)) => match find_server(&mut self.reader, address) {
                Ok(pid) => pid,
                // A process that has ended needs no note: `pids` and the samples show it.
                Err(_) if !first_time => return,
                Err((topic, why)) => {
                    self.notes.add(index, topic, || format!("{name} could not be sampled: {why}"));
                    return;
                }
            },
            (None, None) if first_time => {
                self.notes.add(index, "elsewhere", || {
                    format!(
                        "{name} could not be sampled: it is on another machine, or its address is unknown"
                    )
                });
                return;
            }
            (None, None) => return,
        };
        match entry.process.attach(&mut self.reader, pid, self.since) {
            Ok(()) => {}
            Err(Missing::Ended) => {
                self.notes
                    .add(index, "gone", || format!("{name} could not be sampled: there is no process {pid}"));
                return;
            }
            Err(Missing::Unreadable(why)) => {
                self.notes.add(index, "unreadable", || format!("process {name} could not be read: {why}"));
                return;
            }
        }
        if entry.watched.metrics.is_none()
            && let Ok(text) = self.reader.read(format_args!("/proc/{pid}/cmdline"))
        {
            let words: Vec<&str> = text.split('\0').collect();
            self.pages.set_address(index, metrics_address(&words, entry.watched.listens));
        }
    }

    fn sample_machine(&mut self, time: Nanos) -> MachineSample {
        let reader = &mut self.reader;
        let load_average = reader
            .read(format_args!("/proc/loadavg"))
            .ok()
            .and_then(|text| text.split_ascii_whitespace().next()?.parse().ok());
        let memory = reader.read(format_args!("/proc/meminfo")).ok().map(|text| {
            let bytes = |name| line_number(text, name).map(|kilobytes| kilobytes.saturating_mul(1024));
            (bytes("MemTotal"), bytes("MemAvailable"))
        });
        let (total, memory_available_bytes) = memory.unwrap_or_default();
        self.memory = self.memory.or(total);
        self.memory_available_min = match (self.memory_available_min, memory_available_bytes) {
            (Some(least), Some(now)) => Some(least.min(now)),
            (least, now) => least.or(now),
        };
        let stat = reader.read(format_args!("/proc/stat")).ok().and_then(MachineStat::parse);
        if let Some(stat) = stat {
            self.first.get_or_insert((time, stat));
            self.last = Some((time, stat));
        }
        MachineSample {
            cpu_total: stat.map(|stat| stat.total),
            cpu_idle: stat.map(|stat| stat.idle),
            iowait: stat.map(|stat| stat.iowait),
            steal: stat.map(|stat| stat.steal),
            context_switches: stat.and_then(|stat| stat.context_switches),
            load_average,
            memory_available_bytes,
        }
    }

    /// For each process, whether it is on this machine, as far as that is known.
    pub(super) fn are_on_this_machine(&self) -> Vec<bool> {
        let entries = self.entries.iter();
        entries.map(|entry| entry.watched.is_on_this_machine()).collect()
    }

    /// Computes the totals.
    pub(super) fn close(self, period: Nanos, ok_operations: u64) -> Resources {
        let (samples_taken, stride) = (self.samples.pushed(), self.samples.stride());
        let samples = self.samples.into_entries();
        let span = match (samples.first(), samples.last()) {
            (Some(first), Some(last)) => last.time.saturating_sub(first.time),
            _ => 0,
        };
        let processes = self
            .entries
            .iter()
            .enumerate()
            .map(|(index, entry)| process_use(entry, index, &samples, span, ok_operations))
            .collect();
        let shares = self.first.zip(self.last).map(|((_, first), (_, last))| (first, last));
        Resources {
            period,
            period_kept: period.saturating_mul(stride),
            span,
            samples_taken,
            sampling_cpu: self.sampling_cpu.map(|cpu| cpu + self.pages.cpu()),
            ok_operations,
            processes,
            machine: MachineUse {
                memory_bytes: self.memory,
                memory_available_min_bytes: self.memory_available_min,
                ..shares.map_or_else(MachineUse::default, |(first, last)| machine_use(&first, &last))
            },
            bottleneck: None,
            notes: self.notes.notes,
            samples,
        }
    }
}

/// The server process that listens at `address`, or the topic and text of a note.
fn find_server(reader: &mut Reader, address: SocketAddr) -> Result<u32, (&'static str, String)> {
    let Some(pid) = listening_process(address) else {
        let why = format!("no process visible to this user listens at {address}");
        return Err(("nobody", why));
    };
    if pid == std::process::id() {
        let why = format!("{address} is a port of this process, which forwards to the server");
        return Err(("own", why));
    }
    let name = reader.read(format_args!("/proc/{pid}/comm")).map_or("", str::trim);
    if is_proxy(name) {
        let why = format!("{address} is a port of {name}, which forwards to the server");
        return Err(("proxy", why));
    }
    Ok(pid)
}

fn machine_use(first: &MachineStat, last: &MachineStat) -> MachineUse {
    let total = last.total.saturating_sub(first.total);
    let share = |part: fn(&MachineStat) -> u64| {
        // The kernel may slightly decrease idle and iowait.
        let part = part(last).saturating_sub(part(first));
        (total > 0).then(|| (part as f64 / total as f64).min(1.0))
    };
    MachineUse {
        cores: Some(last.cores),
        busy_share: share(|stat| stat.idle).map(|idle| 1.0 - idle),
        steal_share: share(|stat| stat.steal),
        iowait_share: share(|stat| stat.iowait),
        ..MachineUse::default()
    }
}

fn process_use(
    entry: &Entry,
    index: usize,
    samples: &[ResourceSample],
    span: Nanos,
    ok_operations: u64,
) -> ProcessUse {
    let totals = &entry.process;
    let mut summary = ProcessUse {
        name: entry.watched.name.clone(),
        role: entry.watched.role,
        pids: totals.pids.clone(),
        fsync: entry.fsync.summary(),
        ..ProcessUse::default()
    };
    if totals.pids.is_empty() {
        return summary;
    }
    let counters = totals.counters();
    let cpu = counters.user + counters.system;
    let share = |time: Nanos| (span > 0).then(|| time as f64 / span as f64);
    let threads = totals.threads();
    let busiest = totals.busiest();
    summary.cpu = Some(cpu);
    summary.cpu_us_per_ok = (ok_operations > 0).then(|| cpu as f64 / 1e3 / ok_operations as f64);
    summary.cores_used = share(cpu);
    summary.cores_used_max = cores_used_max(samples, index);
    summary.rss_max_bytes = totals.rss_max;
    summary.major_faults = Some(counters.major_faults);
    summary.read_bytes = counters.read_bytes;
    summary.write_bytes = counters.write_bytes;
    summary.cpu_limit_share = counters.periods.throttled_share();
    if totals.delay_known {
        summary.busiest_thread = busiest.and_then(|(cpu, _)| share(cpu)).map(|share| share.min(1.0));
        summary.run_queue_share = busiest.and_then(|(_, delay)| share(delay));
        summary.run_queue_delay = Some(threads.values().map(|thread| thread.delay).sum());
        summary.threads = busiest_threads(threads);
    }
    summary
}

fn busiest_threads(threads: HashMap<String, ThreadTotal>) -> Vec<ThreadUse> {
    let mut all: Vec<ThreadUse> = threads
        .into_iter()
        .map(|(name, total)| ThreadUse { name, cpu: total.cpu, run_queue_delay: total.delay })
        .collect();
    all.sort_by(|a, b| b.cpu.cmp(&a.cpu).then_with(|| a.name.cmp(&b.name)));
    all.truncate(THREADS_LISTED_MAX);
    all
}

/// Maximum over all pairs of consecutive samples that both contain the process.
fn cores_used_max(samples: &[ResourceSample], index: usize) -> Option<f64> {
    let cpu = |sample: &ResourceSample| {
        let process = sample.processes.get(index)?.as_ref()?;
        Some(process.cpu_user + process.cpu_system)
    };
    samples
        .windows(2)
        .filter_map(|pair| {
            let used = cpu(&pair[1])?.saturating_sub(cpu(&pair[0])?);
            let time = pair[1].time.saturating_sub(pair[0].time);
            // The kernel counts CPU time in ticks; below ten ticks, the error is too large.
            (time >= 10 * TICK_NS).then(|| used as f64 / time as f64)
        })
        .reduce(f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(time: Nanos, cpu: Option<Nanos>) -> ResourceSample {
        let process = cpu.map(|cpu_user| ProcessSample { cpu_user, ..ProcessSample::default() });
        ResourceSample { time, processes: vec![process], ..ResourceSample::default() }
    }

    #[test]
    fn peak_usage_ignores_too_short_periods() {
        const S: Nanos = 1_000_000_000;
        let samples = [
            sample(0, Some(0)),
            sample(S, Some(S / 2)),
            sample(2 * S, Some(S / 2 + 3 * S / 4)),
            // A whole tick within one millisecond.
            sample(2 * S + 1_000_000, Some(S / 2 + 3 * S / 4 + TICK_NS)),
            sample(3 * S, None),
            sample(4 * S, Some(9 * S)),
        ];
        assert_eq!(cores_used_max(&samples, 0), Some(0.75));
        assert_eq!(cores_used_max(&samples[..1], 0), None);
        assert_eq!(cores_used_max(&samples, 1), None);
    }

    #[test]
    fn machine_shares_are_differences() {
        let first =
            MachineStat { total: 1000, idle: 500, iowait: 100, steal: 50, cores: 2, context_switches: None };
        let last = MachineStat { total: 2000, idle: 700, iowait: 90, steal: 150, ..first };
        let used = machine_use(&first, &last);
        assert_eq!((used.busy_share, used.steal_share, used.iowait_share), (Some(0.8), Some(0.1), Some(0.0)));
        assert_eq!(machine_use(&first, &first).busy_share, None);
    }

    #[test]
    fn notes_are_unique_and_limited() {
        let mut notes = Notes::default();
        notes.add(0, "io", || "first".into());
        notes.add(0, "io", || unreachable!("duplicate topic"));
        notes.add(1, "io", || "second".into());
        assert_eq!(notes.notes, ["first", "second"]);
        (2..1000).for_each(|index| notes.add(index, "io", || "more".into()));
        assert_eq!(notes.notes.len(), NOTES_MAX);
    }

    #[test]
    fn threads_are_sorted_by_cpu_time() {
        let thread = |cpu| ThreadTotal { cpu, ..ThreadTotal::default() };
        let threads: HashMap<String, ThreadTotal> = (0..20).map(|n| (format!("t{n}"), thread(n))).collect();
        let busiest_threads = busiest_threads(threads);
        assert_eq!(busiest_threads.len(), THREADS_LISTED_MAX);
        assert_eq!((busiest_threads[0].name.as_str(), busiest_threads[0].cpu), ("t19", 19));
    }
}
