//! CPU time of this process and of the machine; `None` where the kernel does not provide it.

use record::Nanos;

use super::{MachineStat, ProcessStat, Reader, sampled_tree};

/// CPU time of all threads of this process, with a resolution of 10 ms.
pub fn process_cpu() -> Option<Nanos> {
    let stat = ProcessStat::parse(&std::fs::read_to_string("/proc/self/stat").ok()?)?;
    Some(stat.cpu_user + stat.cpu_system)
}

/// CPU time of a process and its descendants. That of a process that has ended is known until it is reaped.
pub fn tree_cpu(root: u32) -> Option<Nanos> {
    let tree = sampled_tree(&mut Reader::default(), root, ProcessStat::read(root.cast_signed())?);
    Some(tree.iter().map(|(_, stat)| stat.cpu_user + stat.cpu_system).sum())
}

/// CPU times of this machine.
pub fn machine_time() -> Option<MachineStat> {
    MachineStat::parse(&std::fs::read_to_string("/proc/stat").ok()?)
}

/// Steal time between two readings, as a share of the machine's time.
pub fn steal_share(before: MachineStat, after: MachineStat) -> Option<f64> {
    let total = after.total.checked_sub(before.total).filter(|total| *total > 0)?;
    Some(after.steal.saturating_sub(before.steal) as f64 / total as f64)
}

#[cfg(test)]
mod tests {
    #[test]
    fn steal_time_is_a_share_of_all_time() {
        let at = |line: &str| super::MachineStat::parse(line);
        let before = at("cpu  10 0 10 70 0 0 0 10 0 0\ncpu0 1");
        let after = at("cpu  60 0 60 140 0 0 0 40 9 9");
        let stolen = before.zip(after).and_then(|(before, after)| super::steal_share(before, after));
        assert_eq!(stolen, Some(0.15));
        assert_eq!(at("cpu  1 2 3"), None);
        assert_eq!(at(""), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn this_process_has_a_cpu_time() {
        assert!(super::process_cpu().is_some());
    }
}
