//! A process and its descendants. Some servers do their work in child processes: PostgreSQL has one for each connection.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use super::{ProcessStat, Reader, all_processes};

/// Maximum number of processes in a sampled tree. Further ones are left out until they end.
const SAMPLED_MAX: usize = 256;

/// A process and its descendants, itself first. Zombies among the descendants are left out.
pub fn process_tree(root: i32) -> Vec<i32> {
    let found = descendants(&mut Reader::default(), root, usize::MAX).into_iter();
    let living = found.filter(|(_, stat)| !stat.has_ended()).map(|(pid, _)| pid);
    std::iter::once(root).chain(living).collect()
}

/// The usage of the process `root` and of its descendants, itself first. Each includes the children that it has reaped.
/// The sum of its own user and system time is exact.
pub fn sampled_tree(reader: &mut Reader, root: u32, stat: ProcessStat) -> Vec<(u32, ProcessStat)> {
    let root = root.cast_signed();
    let tree = std::iter::once((root, stat)).chain(descendants(reader, root, SAMPLED_MAX - 1));
    tree.map(|(pid, stat)| (pid.cast_unsigned(), stat.with_exact_cpu(pid).with_ended_children())).collect()
}

/// At most `limit` descendants of `root`, parents before their children. This process is left out, with its own descendants: a program
/// that contains a server may have started it.
fn descendants(reader: &mut Reader, root: i32, limit: usize) -> Vec<(i32, ProcessStat)> {
    // Only kernels with `CONFIG_PROC_CHILDREN` list children. A scan reads a file for every process of the machine.
    let mut scanned = (!Path::new("/proc/thread-self/children").exists()).then(children_by_parent);
    let own = std::process::id().cast_signed();
    let mut found = Vec::new();
    let (mut parent, mut visited) = (root, 0);
    loop {
        let children = match &mut scanned {
            Some(scanned) => scanned.remove(&parent).unwrap_or_default(),
            None => listed_children(reader, parent),
        };
        for child in children.into_iter().filter(|child| *child != own).take(limit - found.len()) {
            let stat = reader.read(format_args!("/proc/{child}/stat"));
            // The child may have been reaped meanwhile.
            found.extend(stat.ok().and_then(ProcessStat::parse).map(|stat| (child, stat)));
        }
        let Some((next, _)) = found.get(visited) else {
            return found;
        };
        (parent, visited) = (*next, visited + 1);
    }
}

/// The children of a process, which the kernel lists per thread.
fn listed_children(reader: &mut Reader, parent: i32) -> Vec<i32> {
    let mut children = Vec::new();
    let threads = fs::read_dir(format!("/proc/{parent}/task"));
    for thread in threads.into_iter().flatten().flatten() {
        if let Ok(text) = reader.read(format_args!("{}/children", thread.path().display())) {
            children.extend(text.split_ascii_whitespace().filter_map(|pid| pid.parse::<i32>().ok()));
        }
    }
    children
}

fn children_by_parent() -> HashMap<i32, Vec<i32>> {
    let mut children: HashMap<i32, Vec<i32>> = HashMap::new();
    for pid in all_processes() {
        if let Some(stat) = ProcessStat::read(pid) {
            children.entry(stat.parent).or_default().push(pid);
        }
    }
    children
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn the_cpu_time_of_a_sample_is_finer_than_a_tick() {
        let pid = std::process::id();
        let is_rounded = |_| {
            let stat = ProcessStat::of(pid.cast_signed()).unwrap();
            let (_, own) = sampled_tree(&mut Reader::default(), pid, stat)[0];
            (own.cpu_user + own.cpu_system).is_multiple_of(super::super::TICK_NS)
        };
        assert!(!(0..10).all(is_rounded));
    }

    #[test]
    fn children_of_children_belong_to_a_process() {
        let script = "sh -c 'sleep 60 & echo $!; wait' & wait";
        let mut root = Command::new("sh").args(["-c", script]).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(root.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let tree = process_tree(root.id() as i32);
        let others = process_tree(std::process::id() as i32);
        let scanned = children_by_parent();
        let mut reader = Reader::default();
        let sampled = sampled_tree(&mut reader, root.id(), ProcessStat::of(tree[0]).unwrap());
        for process in tree.iter().rev() {
            let _ = nix::sys::signal::kill(
                nix::unistd::Pid::from_raw(*process),
                nix::sys::signal::Signal::SIGKILL,
            );
        }
        root.wait().unwrap();
        assert_eq!(tree[0], root.id() as i32);
        assert_eq!(tree.len(), 3, "{tree:?}");
        assert_eq!(tree[2], line.trim().parse::<i32>().unwrap());
        assert!(tree.iter().all(|process| others.contains(process)));
        assert_eq!(scanned[&tree[1]], [tree[2]], "a scan finds the same children");
        assert!(sampled.iter().map(|(pid, _)| *pid as i32).eq(tree));
    }
}
