//! Totals of a process since the first sample, across restarts.
//!
//! Counters never fall. A reused process ID is detected by its start time. The usage of ended threads is kept. Usage between the last
//! sample and the end of a process is lost, which is at most one period. The descendants of a server or a client program count as
//! part of it.

use std::collections::HashMap;
use std::fs;
use std::io;

use hosts::proc::{ProcessStat, Reader, line_number, sampled_tree, schedstat, thread_name};
use record::{ProcessRole, ProcessSample};

use super::cgroup::LimitedGroup;
use super::counters::Counters;
use super::watched::Watched;

/// Maximum number of sampled threads per process. Further threads only count in the CPU time of the process.
pub(super) const THREADS_MAX: usize = 128;

/// Maximum number of thread names. Further threads are added up as `others`.
const THREAD_NAMES_MAX: usize = 64;

/// Usage of all threads with the same name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ThreadTotal {
    pub(super) cpu: u64,
    pub(super) delay: u64,
    pub(super) voluntary: u64,
    pub(super) involuntary: u64,
}

/// The reason why a process could not be sampled.
#[derive(Debug)]
pub(super) enum Missing {
    /// The process has ended, or its ID was reused.
    Ended,
    /// Reading failed, usually for lack of permission.
    Unreadable(io::Error),
}

#[derive(Debug)]
pub(super) struct RunningProcess {
    pub(super) pid: u32,
    started: u64,
    /// Usage before the first sample.
    before: Counters,
    last: Counters,
    threads: HashMap<u32, Thread>,
    /// The process started after the sampling, so all of its usage counts.
    started_later: bool,
    limited_group: Option<LimitedGroup>,
    first: bool,
}

#[derive(Debug, Default)]
struct Thread {
    name: String,
    base: ThreadTotal,
    last: ThreadTotal,
}

/// Totals of a server or client, across restarts.
#[derive(Debug)]
pub(super) struct ProcessTotals {
    /// Whether the totals include the descendants of the process.
    is_tree: bool,
    pub(super) running: Option<RunningProcess>,
    pub(super) pids: Vec<u32>,
    /// Usage of earlier processes.
    ended: Counters,
    threads_ended: HashMap<String, ThreadTotal>,
    pub(super) rss_max: Option<u64>,
    /// False if a value could not be read at some point, because the totals would then be too small.
    pub(super) switches_known: bool,
    pub(super) delay_known: bool,
}

impl Default for ProcessTotals {
    fn default() -> ProcessTotals {
        ProcessTotals {
            is_tree: false,
            running: None,
            pids: Vec::new(),
            ended: Counters { read_bytes: Some(0), write_bytes: Some(0), ..Counters::default() },
            threads_ended: HashMap::new(),
            rss_max: None,
            switches_known: true,
            delay_known: true,
        }
    }
}

impl ProcessTotals {
    /// The generator may have started the servers, so its descendants are not part of it.
    pub(super) fn of(watched: &Watched) -> ProcessTotals {
        ProcessTotals {
            is_tree: watched.role == ProcessRole::Server || watched.pid != Some(std::process::id()),
            ..ProcessTotals::default()
        }
    }

    /// Continues the totals with process `pid`. If it started after `sampling_since` (in clock ticks since boot), all of its usage counts;
    /// otherwise only the usage from its next sample on.
    pub(super) fn attach(
        &mut self,
        reader: &mut Reader,
        pid: u32,
        sampling_since: u64,
    ) -> Result<(), Missing> {
        let stat = read_stat(reader, pid)?;
        if stat.has_ended() {
            return Err(Missing::Ended);
        }
        if self.pids.last() != Some(&pid) {
            self.pids.push(pid);
        }
        self.running = Some(RunningProcess {
            pid,
            started: stat.started,
            before: Counters::default(),
            last: Counters::default(),
            threads: HashMap::new(),
            started_later: stat.started >= sampling_since,
            limited_group: LimitedGroup::around(pid),
            first: true,
        });
        Ok(())
    }

    /// Samples the current process. If it has ended, its usage is added to the totals.
    pub(super) fn sample(&mut self, reader: &mut Reader) -> Result<ProcessSample, Missing> {
        let Some(mut running) = self.running.take() else {
            return Err(Missing::Ended);
        };
        let sampled = self.try_sample(reader, &mut running);
        match sampled {
            Ok(sample) => {
                self.running = Some(running);
                Ok(sample)
            }
            Err(missing) => {
                self.close(running);
                Err(missing)
            }
        }
    }

    fn try_sample(
        &mut self,
        reader: &mut Reader,
        running: &mut RunningProcess,
    ) -> Result<ProcessSample, Missing> {
        let pid = running.pid;
        let stat = read_stat(reader, pid)?;
        if stat.started != running.started {
            return Err(Missing::Ended);
        }
        let processes = if self.is_tree { sampled_tree(reader, pid, stat) } else { vec![(pid, stat)] };
        let each = processes.iter().map(|(pid, stat)| Counters::read(reader, *pid, stat));
        let group = running.limited_group.as_ref();
        let counters = Counters {
            periods: group.and_then(LimitedGroup::periods).unwrap_or(running.last.periods),
            ..each.reduce(Counters::and).unwrap_or_default().at_least(running.last)
        };
        if running.first {
            // The control group may be older than the process.
            running.before.periods = counters.periods;
            if !running.started_later {
                running.before = counters;
            }
        }
        running.last = counters;
        if stat.has_ended() {
            return Err(Missing::Ended);
        }
        self.sample_threads(reader, running, &processes);
        running.first = false;
        // Take the largest process: how much memory the others share with it is not known.
        let rss = processes.iter().map(|(pid, _)| {
            let status = reader.read(format_args!("/proc/{pid}/status")).ok()?;
            line_number(status, "VmRSS")
        });
        let rss_bytes = rss.max().flatten().unwrap_or(0).saturating_mul(1024);
        self.rss_max = self.rss_max.max((rss_bytes > 0).then_some(rss_bytes));
        let thread_count = processes.iter().map(|(_, stat)| stat.threads).sum();
        Ok(self.as_sample(running, thread_count, rss_bytes))
    }

    fn as_sample(&self, running: &RunningProcess, thread_count: u32, rss_bytes: u64) -> ProcessSample {
        let so_far = self.ended.and(running.last.since(running.before));
        let threads = self.sum_of_threads(Some(running));
        ProcessSample {
            pid: running.pid,
            cpu_user: so_far.user,
            cpu_system: so_far.system,
            rss_bytes,
            threads: thread_count,
            major_faults: so_far.major_faults,
            voluntary_switches: self.switches_known.then_some(threads.voluntary),
            involuntary_switches: self.switches_known.then_some(threads.involuntary),
            run_queue_delay: self.delay_known.then_some(threads.delay),
            read_bytes: so_far.read_bytes,
            write_bytes: so_far.write_bytes,
            fsyncs: None,
            fsync_time: None,
        }
    }

    fn sample_threads(
        &mut self,
        reader: &mut Reader,
        running: &mut RunningProcess,
        processes: &[(u32, ProcessStat)],
    ) {
        let mut seen = Vec::new();
        for (pid, _) in processes {
            let entries = match fs::read_dir(format!("/proc/{pid}/task")) {
                Ok(entries) => entries,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(_) => return,
            };
            for entry in entries.flatten().take(THREADS_MAX) {
                let tid = entry.file_name().to_str().and_then(|name| name.parse().ok());
                seen.extend(tid.and_then(|tid| self.sample_thread(reader, running, *pid, tid)));
            }
        }
        let ended = running.threads.extract_if(|tid, _| !seen.contains(tid));
        for (_, thread) in ended {
            add(&mut self.threads_ended, &thread);
        }
    }

    /// Returns the ID of the thread, or `None` if it has ended meanwhile.
    fn sample_thread(
        &mut self,
        reader: &mut Reader,
        running: &mut RunningProcess,
        pid: u32,
        tid: u32,
    ) -> Option<u32> {
        let Ok(times) = reader.read(format_args!("/proc/{pid}/task/{tid}/schedstat")).map(schedstat) else {
            // This thread exists as long as the sampled process, so the kernel lacks schedstat.
            self.delay_known &= tid != running.pid;
            return None;
        };
        let (cpu, delay) = times?;
        let status = reader.read(format_args!("/proc/{pid}/task/{tid}/status")).ok()?;
        let voluntary = line_number(status, "voluntary_ctxt_switches");
        let involuntary = line_number(status, "nonvoluntary_ctxt_switches");
        self.switches_known &= voluntary.is_some() && involuntary.is_some();
        let total = ThreadTotal {
            cpu,
            delay,
            voluntary: voluntary.unwrap_or(0),
            involuntary: involuntary.unwrap_or(0),
        };
        self.thread(running, tid, thread_name(status).unwrap_or(""), total);
        Some(tid)
    }

    fn thread(&mut self, running: &mut RunningProcess, tid: u32, name: &str, total: ThreadTotal) {
        let old_process = running.first && !running.started_later;
        let thread = running.threads.entry(tid).or_insert_with(|| Thread {
            name: String::new(),
            // A thread that appeared after the first sample counts from its start.
            base: if old_process { total.clone() } else { ThreadTotal::default() },
            last: ThreadTotal::default(),
        });
        if total.cpu < thread.last.cpu {
            // The thread ID was reused.
            add(&mut self.threads_ended, thread);
            thread.base = ThreadTotal::default();
        }
        if thread.name != name {
            thread.name = name.to_owned();
        }
        thread.last = total;
    }

    fn close(&mut self, running: RunningProcess) {
        self.ended = self.ended.and(running.last.since(running.before));
        for thread in running.threads.values() {
            add(&mut self.threads_ended, thread);
        }
    }

    /// Usage so far, across restarts.
    pub(super) fn counters(&self) -> Counters {
        match &self.running {
            Some(running) => self.ended.and(running.last.since(running.before)),
            None => self.ended,
        }
    }

    /// Usage of the threads so far, by name.
    pub(super) fn threads(&self) -> HashMap<String, ThreadTotal> {
        let mut all = self.threads_ended.clone();
        for thread in self.running.iter().flat_map(|running| running.threads.values()) {
            add(&mut all, thread);
        }
        all
    }

    /// The longest CPU time and the longest run-queue delay of a single thread, in nanoseconds. Considers only running
    /// threads, because ended ones are only known as sums by name.
    pub(super) fn busiest(&self) -> Option<(u64, u64)> {
        let running = self.running.as_ref()?;
        let used = running.threads.values().map(Thread::used);
        used.map(|used| (used.cpu, used.delay)).reduce(|a, b| (a.0.max(b.0), a.1.max(b.1)))
    }

    fn sum_of_threads(&self, running: Option<&RunningProcess>) -> ThreadTotal {
        let living = running.into_iter().flat_map(|running| running.threads.values()).map(Thread::used);
        self.threads_ended.values().cloned().chain(living).fold(ThreadTotal::default(), |mut sum, used| {
            sum.add(&used);
            sum
        })
    }
}

impl Thread {
    fn used(&self) -> ThreadTotal {
        ThreadTotal {
            cpu: self.last.cpu.saturating_sub(self.base.cpu),
            delay: self.last.delay.saturating_sub(self.base.delay),
            voluntary: self.last.voluntary.saturating_sub(self.base.voluntary),
            involuntary: self.last.involuntary.saturating_sub(self.base.involuntary),
        }
    }
}

impl ThreadTotal {
    fn add(&mut self, more: &ThreadTotal) {
        self.cpu += more.cpu;
        self.delay += more.delay;
        self.voluntary += more.voluntary;
        self.involuntary += more.involuntary;
    }
}

fn add(totals: &mut HashMap<String, ThreadTotal>, thread: &Thread) {
    let full = totals.len() >= THREAD_NAMES_MAX && !totals.contains_key(&thread.name);
    let name = if full { "others" } else { thread.name.as_str() };
    totals.entry(name.to_owned()).or_default().add(&thread.used());
}

fn read_stat(reader: &mut Reader, pid: u32) -> Result<ProcessStat, Missing> {
    match reader.read(format_args!("/proc/{pid}/stat")) {
        Ok(text) => ProcessStat::parse(text)
            .ok_or_else(|| Missing::Unreadable(io::Error::other("unexpected format of its stat file"))),
        // The process ended before the file was opened, or before it was read.
        Err(error) if error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(ESRCH) => {
            Err(Missing::Ended)
        }
        Err(error) => Err(Missing::Unreadable(error)),
    }
}

/// Error of reading a file of a process that has just ended.
const ESRCH: i32 = nix::errno::Errno::ESRCH as i32;

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    struct KilledOnDrop(Child);

    impl Drop for KilledOnDrop {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    /// A process that waits for input forever.
    fn waiting() -> KilledOnDrop {
        let child = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        KilledOnDrop(child.unwrap())
    }

    #[test]
    fn this_process_counts_from_its_first_sample() {
        let (mut reader, mut totals) = (Reader::default(), ProcessTotals::default());
        totals.attach(&mut reader, std::process::id(), u64::MAX).unwrap();
        let first = totals.sample(&mut reader).unwrap();
        assert_eq!((first.cpu_user, first.cpu_system, first.major_faults), (0, 0, 0));
        assert_eq!(first.run_queue_delay.unwrap_or(0), 0);
        assert!(first.rss_bytes > 0 && first.threads > 0);
        // The kernel counts CPU time in ticks of 10 ms.
        let mut last = first;
        while last.cpu_user + last.cpu_system == 0 {
            std::hint::black_box((0..1_000_000_u64).sum::<u64>());
            last = totals.sample(&mut reader).unwrap();
        }
        assert_eq!(totals.counters().user, last.cpu_user);
        assert!(totals.threads().values().any(|thread| thread.cpu > 0));
        assert!(totals.busiest().unwrap().0 > 0);
        assert_eq!(totals.pids, [std::process::id()]);
    }

    #[test]
    fn a_restarted_process_continues_the_totals() {
        let (mut reader, mut totals) = (Reader::default(), ProcessTotals::default());
        let mut one = waiting();
        totals.attach(&mut reader, one.0.id(), 0).unwrap();
        let before = totals.sample(&mut reader).unwrap();
        one.0.kill().unwrap();
        one.0.wait().unwrap();
        assert!(matches!(totals.sample(&mut reader), Err(Missing::Ended)));
        assert!(matches!(totals.sample(&mut reader), Err(Missing::Ended)));
        let two = waiting();
        totals.attach(&mut reader, two.0.id(), 0).unwrap();
        let after = totals.sample(&mut reader).unwrap();
        assert_eq!(totals.pids, [one.0.id(), two.0.id()]);
        assert!(after.cpu_user >= before.cpu_user && after.cpu_system >= before.cpu_system);
        assert!(after.voluntary_switches >= before.voluntary_switches);
    }

    #[test]
    fn a_zombie_has_ended() {
        let (mut reader, mut totals) = (Reader::default(), ProcessTotals::default());
        let mut child = waiting();
        totals.attach(&mut reader, child.0.id(), 0).unwrap();
        totals.sample(&mut reader).unwrap();
        child.0.kill().unwrap();
        // The process was killed but not reaped, so it becomes a zombie after a moment.
        while totals.sample(&mut reader).is_ok() {}
        assert!(totals.attach(&mut reader, child.0.id(), 0).is_err());
    }

    #[test]
    fn a_reused_process_id_is_detected() {
        let (mut reader, mut totals) = (Reader::default(), ProcessTotals::default());
        totals.attach(&mut reader, std::process::id(), 0).unwrap();
        totals.sample(&mut reader).unwrap();
        totals.running.as_mut().unwrap().started += 1;
        assert!(matches!(totals.sample(&mut reader), Err(Missing::Ended)));
    }

    #[test]
    fn thread_usage_is_kept_after_its_end_and_if_its_id_is_reused() {
        let mut totals = ProcessTotals::default();
        let mut running = RunningProcess {
            pid: 1,
            started: 0,
            before: Counters::default(),
            last: Counters::default(),
            threads: HashMap::new(),
            started_later: false,
            limited_group: None,
            first: true,
        };
        let used = |cpu| ThreadTotal { cpu, ..ThreadTotal::default() };
        totals.thread(&mut running, 7, "wal", used(100));
        running.first = false;
        totals.thread(&mut running, 7, "wal", used(150));
        totals.thread(&mut running, 8, "wal", used(20));
        assert_eq!(totals.sum_of_threads(Some(&running)).cpu, 70);
        // A new thread reuses ID 7.
        totals.thread(&mut running, 7, "wal", used(5));
        assert_eq!(totals.sum_of_threads(Some(&running)).cpu, 75);
        totals.close(running);
        assert_eq!(totals.threads()["wal"].cpu, 75);
    }

    #[test]
    fn thread_names_are_limited() {
        let mut totals = HashMap::new();
        for number in 0..1000 {
            let thread = Thread {
                name: format!("t{number}"),
                base: ThreadTotal::default(),
                last: ThreadTotal { cpu: 1, ..ThreadTotal::default() },
            };
            add(&mut totals, &thread);
        }
        assert_eq!(totals.len(), THREAD_NAMES_MAX + 1);
        assert_eq!(totals.values().map(|total| total.cpu).sum::<u64>(), 1000);
    }
}
