//! Parsers for `/proc`, whose formats are described in proc(5). A missing field is `None`.

mod cpu;
pub mod memory;
mod tree;

use std::fmt::{Arguments, Write as _};
use std::fs::{self, File};
use std::io::{self, Read};
use std::time::Duration;

use nix::time::{ClockId, clock_getcpuclockid};
use nix::unistd::Pid;

pub use cpu::{machine_time, process_cpu, steal_share, tree_cpu};
pub use tree::{process_tree, sampled_tree};

/// Length of a clock tick in user space (`USER_HZ`, 100 on every Linux that Rust supports).
pub const TICK_NS: u64 = 10_000_000;

/// Maximum number of bytes to read from a file. `/proc/stat` has a number for each interrupt.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads small files into a reused buffer.
#[derive(Debug, Default)]
pub struct Reader {
    path: String,
    bytes: Vec<u8>,
}

impl Reader {
    /// The text of a file. Bytes that are not ASCII, which occur only in program names, become question marks.
    pub fn read(&mut self, path: Arguments<'_>) -> io::Result<&str> {
        self.path.clear();
        self.path.write_fmt(path).expect("a path of text and numbers can be written into a string");
        self.bytes.clear();
        File::open(&self.path)?.take(FILE_BYTES_MAX).read_to_end(&mut self.bytes)?;
        for byte in &mut self.bytes {
            if !byte.is_ascii() {
                *byte = b'?';
            }
        }
        Ok(std::str::from_utf8(&self.bytes).expect("all other bytes have been replaced"))
    }
}

/// The relevant fields of `/proc/PID/stat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessStat {
    /// `T` for a process that was stopped by a signal.
    pub state: char,
    /// The PID of the parent.
    pub parent: i32,
    /// The process group ID.
    pub group: i32,
    /// The session ID.
    pub session: i32,
    pub major_faults: u64,
    /// User CPU time in nanoseconds, with a resolution of 10 ms.
    pub cpu_user: u64,
    /// System CPU time in nanoseconds, with a resolution of 10 ms.
    pub cpu_system: u64,
    /// Major faults, user time and system time of the children that the process has reaped.
    ended_children: [u64; 3],
    pub threads: u32,
    /// The start time in clock ticks since boot. It tells apart processes that have had the same PID.
    pub started: u64,
}

impl ProcessStat {
    /// Reads the fields of a process; `None` if there is no such process, or it is a zombie.
    pub fn of(pid: i32) -> Option<ProcessStat> {
        ProcessStat::read(pid).filter(|stat| !stat.has_ended())
    }

    /// Like [`ProcessStat::of`], but also reads a zombie.
    pub fn read(pid: i32) -> Option<ProcessStat> {
        let mut reader = Reader::default();
        ProcessStat::parse(reader.read(format_args!("/proc/{pid}/stat")).ok()?)
    }

    /// Whether the process is a zombie.
    pub fn has_ended(&self) -> bool {
        matches!(self.state, 'Z' | 'X' | 'x')
    }

    pub fn parse(stat: &str) -> Option<ProcessStat> {
        // The name in field 2 may contain parentheses, so continue after the last one, with field 3.
        let (_, after_name) = stat.rsplit_once(')')?;
        let mut fields = after_name.split_ascii_whitespace();
        let state = fields.next()?.chars().next()?;
        let mut id = || fields.next()?.parse::<i32>().ok();
        let (parent, group, session) = (id()?, id()?, id()?);
        // `skipped` is relative to the previously parsed field.
        let mut number = |skipped: usize| fields.nth(skipped)?.parse::<u64>().ok();
        let (major_faults, children_faults) = (number(5)?, number(0)?);
        let mut time = || Some(number(0)?.saturating_mul(TICK_NS));
        let (cpu_user, cpu_system) = (time()?, time()?);
        let ended_children = [children_faults, time()?, time()?];
        let threads = number(2)?;
        let started = number(1)?;
        Some(ProcessStat {
            state,
            parent,
            group,
            session,
            major_faults,
            cpu_user,
            cpu_system,
            ended_children,
            threads: u32::try_from(threads).ok()?,
            started,
        })
    }

    /// Adds to the user time what the two counters have rounded away, if the process still has its clock.
    fn with_exact_cpu(self, pid: i32) -> ProcessStat {
        let exact = clock_getcpuclockid(Pid::from_raw(pid)).and_then(ClockId::now);
        let exact = exact.map_or(0, |time| Duration::from(time).as_nanos() as u64);
        ProcessStat { cpu_user: self.cpu_user.max(exact.saturating_sub(self.cpu_system)), ..self }
    }

    /// Adds the usage of the children that the process has reaped.
    fn with_ended_children(self) -> ProcessStat {
        let [major_faults, cpu_user, cpu_system] = self.ended_children;
        ProcessStat {
            major_faults: self.major_faults + major_faults,
            cpu_user: self.cpu_user + cpu_user,
            cpu_system: self.cpu_system + cpu_system,
            ended_children: [0; 3],
            ..self
        }
    }
}

/// The PIDs of all processes. PID 1 comes last, because everything descends from it.
pub fn all_processes() -> Vec<i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let mut pids: Vec<i32> = pids.collect();
    pids.sort_unstable_by_key(|pid| (*pid == 1, *pid));
    pids
}

/// The number after `name` in a file with lines such as `VmRSS:   1760 kB`.
pub fn line_number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let value = line.strip_prefix(name)?.strip_prefix(':')?;
        value.split_ascii_whitespace().next()?.parse().ok()
    })
}

/// The value of `Name:` in `/proc/PID/status`.
pub fn thread_name(status: &str) -> Option<&str> {
    status.lines().next()?.strip_prefix("Name:").map(str::trim)
}

/// Parses `schedstat` of a thread: nanoseconds on a core and in the run queue.
pub fn schedstat(text: &str) -> Option<(u64, u64)> {
    let mut fields = text.split_ascii_whitespace();
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}

/// CPU time of the current thread in nanoseconds.
pub fn thread_cpu(reader: &mut Reader) -> Option<u64> {
    let text = reader.read(format_args!("/proc/thread-self/schedstat")).ok()?;
    schedstat(text).map(|(cpu, _)| cpu)
}

/// CPU times from `/proc/stat`, in nanoseconds over all cores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MachineStat {
    /// Time in all states.
    pub total: u64,
    /// Idle time, including `iowait`.
    pub idle: u64,
    /// Idle time while disk I/O was pending.
    pub iowait: u64,
    /// Time taken by the hypervisor.
    pub steal: u64,
    /// Logical processors.
    pub cores: u32,
    /// Context switches since boot.
    pub context_switches: Option<u64>,
}

impl MachineStat {
    /// Parses the text of `/proc/stat`.
    pub fn parse(stat: &str) -> Option<MachineStat> {
        let mut lines = stat.lines();
        let all = lines.next()?.strip_prefix("cpu ")?;
        // The fields are user, nice, system, idle, iowait, irq, softirq and steal. Guest time is already part of user
        // and nice.
        let mut times = [0; 8];
        let mut fields = all.split_ascii_whitespace();
        for time in &mut times {
            *time = fields.next()?.parse::<u64>().ok()?.saturating_mul(TICK_NS);
        }
        let (mut cores, mut context_switches) = (0, None);
        for line in lines {
            if line.starts_with("cpu") {
                cores += 1;
            } else if let Some(count) = line.strip_prefix("ctxt ") {
                context_switches = count.trim().parse().ok();
            }
        }
        Some(MachineStat {
            total: times.iter().sum(),
            idle: times[3] + times[4],
            iowait: times[4],
            steal: times[7],
            cores,
            context_switches,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_names_may_contain_parentheses() {
        let line =
            "42 (a) b (c) S 1 2 3 -1 -1 6 7 8 9 10 150 50 30 20 20 0 5 0 777 1000 33 18446744073709551615";
        let stat = ProcessStat::parse(line).unwrap();
        let expected = ProcessStat {
            state: 'S',
            parent: 1,
            group: 2,
            session: 3,
            major_faults: 9,
            cpu_user: 1_500_000_000,
            cpu_system: 500_000_000,
            ended_children: [10, 300_000_000, 200_000_000],
            threads: 5,
            started: 777,
        };
        assert_eq!(stat, expected);
        let all = stat.with_ended_children();
        assert_eq!((all.major_faults, all.cpu_user, all.cpu_system), (19, 1_800_000_000, 700_000_000));
        assert!(ProcessStat::parse(&line.replace(") S ", ") Z ")).unwrap().has_ended());
        for torn in ["", "42 (x", "42 (x) S 1 2", "42 (x) S 1 2 3 -1 -1 6 7 8 9 10 many 50 0 0 20 0 5 0 777"]
        {
            assert_eq!(ProcessStat::parse(torn), None, "{torn:?}");
        }
    }

    #[test]
    fn the_total_excludes_guest_time() {
        let text = "cpu  10 20 30 400 50 6 7 80 9 9\ncpu0 1 1 1 1 1 1 1 1 0 0\ncpu1 1 1 1 1 1 1 1 1 0 0\nintr 5 5\nctxt 246\n";
        let stat = MachineStat::parse(text).unwrap();
        assert_eq!(stat.total, 603 * TICK_NS);
        assert_eq!((stat.idle, stat.iowait, stat.steal), (450 * TICK_NS, 50 * TICK_NS, 80 * TICK_NS));
        assert_eq!((stat.cores, stat.context_switches), (2, Some(246)));
        for torn in ["", "cpu  1 2 3\n", "intr 1\n", "cpu  1 2 3 4 5 6 7 x\n"] {
            assert_eq!(MachineStat::parse(torn), None, "{torn:?}");
        }
    }

    #[test]
    fn lines_are_found_by_their_full_name() {
        let text = "Name:\tload gen\nVmRSSx:\t1 kB\nVmRSS:\t 1760 kB\nvoluntary_ctxt_switches:\t12\n";
        assert_eq!(line_number(text, "VmRSS"), Some(1760));
        assert_eq!(line_number(text, "voluntary_ctxt_switches"), Some(12));
        assert_eq!(line_number(text, "VmR"), None);
        assert_eq!(thread_name(text), Some("load gen"));
        assert_eq!(schedstat("12 34 5\n"), Some((12, 34)));
        assert_eq!(schedstat("12"), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_files_of_this_kernel_can_be_parsed() {
        let mut reader = Reader::default();
        let stat = ProcessStat::parse(reader.read(format_args!("/proc/self/stat")).unwrap()).unwrap();
        assert!(!stat.has_ended() && stat.threads > 0 && stat.started > 0);
        let machine = MachineStat::parse(reader.read(format_args!("/proc/stat")).unwrap()).unwrap();
        assert!(machine.total > machine.idle && machine.cores > 0 && machine.context_switches > Some(0));
        assert!(reader.read(format_args!("/proc/self/no-such-file")).is_err());
    }
}
