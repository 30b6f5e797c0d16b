//! How much memory this process can get. The files of control groups are those of the kernel's `cgroup-v2.rst` and `cgroup-v1/memory.rst`.

use std::fs;
use std::path::Path;

use nix::sys::resource::{Resource, getrlimit};

/// What limits the memory of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LimitedBy {
    /// The memory of the machine, without swap.
    Machine,
    /// A control group, such as a container.
    ControlGroup,
    /// `ulimit -v` or `ulimit -d`.
    ResourceLimit,
}

/// The lowest limit in bytes; `None` if none is known. What other processes use now does not count.
pub fn limit() -> Option<(u64, LimitedBy)> {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let of_process = [Resource::RLIMIT_AS, Resource::RLIMIT_DATA].map(|resource| {
        let soft = getrlimit(resource).ok().map(|(soft, _)| soft);
        (soft.filter(|soft| *soft != u64::MAX), LimitedBy::ResourceLimit)
    });
    let of_group = of_groups(&read("/proc/self/cgroup"), Path::new("/sys/fs/cgroup"));
    let others =
        [(of_machine(&read("/proc/meminfo")), LimitedBy::Machine), (of_group, LimitedBy::ControlGroup)];
    let limits = others.into_iter().chain(of_process);
    limits.filter_map(|(bytes, by)| Some((bytes?, by))).min()
}

fn of_machine(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kibibytes: u64 = total.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes << 10)
}

/// The lowest limit of the groups around a process. The lines of `groups` are `number:controllers:path`.
fn of_groups(groups: &str, root: &Path) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let (hierarchy, file) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            "memory" => (root.join(controllers), "memory.limit_in_bytes"),
            _ => return None,
        };
        let around = Path::new(path.trim_start_matches('/')).ancestors();
        let texts = around.filter_map(|group| fs::read_to_string(hierarchy.join(group).join(file)).ok());
        texts.filter_map(|text| text.trim().parse::<u64>().ok()).min()
    };
    groups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_the_groups_around_a_process_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("pod/memory.max", "2000\n"),
            ("pod/app/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "3000\n"),
        ] {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        assert_eq!(of_groups("0::/pod/app\n", root.path()), Some(2000));
        // A container of version 1 sees its own group as the root.
        assert_eq!(of_groups("5:cpu:/pod\n4:memory:/docker/1\n", root.path()), Some(3000));
        assert_eq!(of_groups("0::/\n", root.path()), None);
    }

    #[test]
    fn the_memory_of_the_machine_is_read_in_bytes() {
        assert_eq!(of_machine("MemTotal:    2048 kB\nMemFree: 1 kB\n"), Some(2 << 20));
        assert_eq!(of_machine(""), None);
    }
}
