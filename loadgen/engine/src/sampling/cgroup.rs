//! CPU throttling of a process's control group, such as a container. The formats are those of the kernel's
//! `cgroup-v2.rst` and `sched-bwc.rst`.

use std::fs;
use std::path::{Path, PathBuf};

/// Mount point of the control groups.
const ROOT: &str = "/sys/fs/cgroup";

/// The kernel's statistics of a CPU limit, which it enforces in periods of usually 100 ms.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ThrottlingStats {
    pub(super) all: u64,
    /// Periods in which the group was throttled.
    pub(super) throttled: u64,
}

impl ThrottlingStats {
    pub(super) fn since(self, before: ThrottlingStats) -> ThrottlingStats {
        ThrottlingStats {
            all: self.all.saturating_sub(before.all),
            throttled: self.throttled.saturating_sub(before.throttled),
        }
    }

    pub(super) fn and(self, more: ThrottlingStats) -> ThrottlingStats {
        ThrottlingStats { all: self.all + more.all, throttled: self.throttled + more.throttled }
    }

    /// `None` if there was no limit.
    pub(super) fn throttled_share(self) -> Option<f64> {
        (self.all > 0).then(|| self.throttled as f64 / self.all as f64)
    }
}

/// The innermost control group of a process that has a CPU limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LimitedGroup(PathBuf);

impl LimitedGroup {
    pub(super) fn around(pid: u32) -> Option<LimitedGroup> {
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
        LimitedGroup::parse(&groups, Path::new(ROOT))
    }

    /// Parses `/proc/PID/cgroup`, whose lines are `number:controllers:path`.
    fn parse(groups: &str, root: &Path) -> Option<LimitedGroup> {
        groups.lines().find_map(|line| {
            let mut fields = line.splitn(3, ':').skip(1);
            let (controllers, path) = (fields.next()?, fields.next()?);
            let hierarchy = match controllers {
                // Version 2 has a single hierarchy.
                "" => root.to_owned(),
                _ if controllers.split(',').any(|controller| controller == "cpu") => root.join(controllers),
                _ => return None,
            };
            let group = hierarchy.join(path.trim_start_matches('/'));
            let around = group.ancestors().take_while(|group| group.starts_with(&hierarchy));
            let limited = around.into_iter().find(|group| has_limit(group))?;
            Some(LimitedGroup(limited.join("cpu.stat")))
        })
    }

    pub(super) fn periods(&self) -> Option<ThrottlingStats> {
        let text = fs::read_to_string(&self.0).ok()?;
        let number = |name: &str| {
            let mut lines = text.lines().filter_map(|line| line.split_once(' '));
            lines.find(|(key, _)| *key == name)?.1.trim().parse().ok()
        };
        Some(ThrottlingStats { all: number("nr_periods")?, throttled: number("nr_throttled")? })
    }
}

fn has_limit(group: &Path) -> bool {
    let read = |name: &str| fs::read_to_string(group.join(name)).ok();
    let second = read("cpu.max").is_some_and(|limit| !limit.starts_with("max"));
    let first = read("cpu.cfs_quota_us").is_some_and(|limit| !limit.starts_with('-'));
    first || second
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAT: &str = "usage_usec 9\nnr_periods 40\nnr_throttled 12\nthrottled_usec 300000\n";

    fn write(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    #[test]
    fn a_container_limit_applies_to_nested_groups() {
        let root = tempfile::tempdir().unwrap();
        let container = root.path().join("system.slice/docker-1.scope");
        write(&container.join("cpu.max"), "200000 100000\n");
        write(&container.join("cpu.stat"), STAT);
        write(&container.join("inner/cpu.max"), "max 100000\n");
        let found = LimitedGroup::parse("0::/system.slice/docker-1.scope/inner\n", root.path()).unwrap();
        let periods = found.periods().unwrap();
        assert_eq!(periods, ThrottlingStats { all: 40, throttled: 12 });
        assert_eq!(periods.throttled_share(), Some(0.3));
    }

    #[test]
    fn version_1_has_a_hierarchy_per_controller() {
        let root = tempfile::tempdir().unwrap();
        let container = root.path().join("cpu,cpuacct/docker/1");
        write(&container.join("cpu.cfs_quota_us"), "50000\n");
        write(&container.join("cpu.stat"), STAT);
        let groups = "5:memory:/docker/1\n4:cpu,cpuacct:/docker/1\n0::/\n";
        let found = LimitedGroup::parse(groups, root.path()).unwrap();
        assert_eq!(found.periods().unwrap().all, 40);
        // Version 1 writes "no limit" as -1.
        write(&container.join("cpu.cfs_quota_us"), "-1\n");
        assert_eq!(LimitedGroup::parse(groups, root.path()), None);
    }
}
