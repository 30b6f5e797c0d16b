//! The counters of a process in the kernel.

use hosts::proc::{ProcessStat, Reader, line_number};

use super::cgroup::ThrottlingStats;

/// Monotonic counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counters {
    pub(super) user: u64,
    pub(super) system: u64,
    pub(super) major_faults: u64,
    pub(super) read_bytes: Option<u64>,
    pub(super) write_bytes: Option<u64>,
    /// Throttling by the CPU limit.
    pub(super) periods: ThrottlingStats,
}

impl Counters {
    /// The counters of one process, without the counters of its control group.
    pub(super) fn read(reader: &mut Reader, pid: u32, stat: &ProcessStat) -> Counters {
        let (read_bytes, write_bytes) = match reader.read(format_args!("/proc/{pid}/io")) {
            Ok(text) => (line_number(text, "read_bytes"), line_number(text, "write_bytes")),
            Err(_) => (None, None),
        };
        Counters {
            user: stat.cpu_user,
            system: stat.cpu_system,
            major_faults: stat.major_faults,
            read_bytes,
            write_bytes,
            periods: ThrottlingStats::default(),
        }
    }

    /// Replaces values that are missing, as for a zombie, or lower than in the last sample. A sum of several processes can fall: they are
    /// not read at the same moment, and the usage of a child is lost if its parent does not wait for it.
    pub(super) fn at_least(self, last: Counters) -> Counters {
        // Only the sum of the two times is exact: a tick of system time takes back some user time.
        let grown = (self.user + self.system).saturating_sub(last.user + last.system);
        let in_system = self.system.saturating_sub(last.system).min(grown);
        Counters {
            user: last.user + grown - in_system,
            system: last.system + in_system,
            major_faults: self.major_faults.max(last.major_faults),
            read_bytes: self.read_bytes.max(last.read_bytes),
            write_bytes: self.write_bytes.max(last.write_bytes),
            periods: self.periods,
        }
    }

    pub(super) fn since(self, before: Counters) -> Counters {
        let combine = |now: Option<u64>, then: Option<u64>| Some(now?.saturating_sub(then.unwrap_or(0)));
        Counters {
            user: self.user.saturating_sub(before.user),
            system: self.system.saturating_sub(before.system),
            major_faults: self.major_faults.saturating_sub(before.major_faults),
            read_bytes: combine(self.read_bytes, before.read_bytes),
            write_bytes: combine(self.write_bytes, before.write_bytes),
            periods: self.periods.since(before.periods),
        }
    }

    pub(super) fn and(self, more: Counters) -> Counters {
        // The sum is unknown if one of the values is.
        let combine = |one: Option<u64>, other: Option<u64>| one.zip(other).map(|(one, other)| one + other);
        Counters {
            user: self.user + more.user,
            system: self.system + more.system,
            major_faults: self.major_faults + more.major_faults,
            read_bytes: combine(self.read_bytes, more.read_bytes),
            write_bytes: combine(self.write_bytes, more.write_bytes),
            periods: self.periods.and(more.periods),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_time_falls_and_their_sum_is_that_of_the_sample() {
        let times = |user, system| Counters { user, system, ..Counters::default() };
        assert_eq!(times(25, 20).at_least(times(19, 10)), times(25, 20));
        assert_eq!(times(11, 20).at_least(times(19, 10)), times(19, 12));
        assert_eq!(times(5, 0).at_least(times(19, 10)), times(19, 10));
    }
}
