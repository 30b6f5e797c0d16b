//! A process with everything that it has started. Some servers do their work in child processes: PostgreSQL has one for
//! each connection.

use std::fs;

use super::{ProcessStat, Reader};

/// Maximum number of processes in a tree. Further ones are left out until they end.
const PROCESSES_MAX: usize = 256;

/// The process `root` and its descendants, itself first. Each includes its children that have ended, if it has waited
/// for them. This process is left out, with its own descendants: a program that contains a server may have started it.
///
/// There are no descendants if the kernel does not list them (`CONFIG_PROC_CHILDREN`).
pub fn process_tree(reader: &mut Reader, root: u32, stat: ProcessStat) -> Vec<(u32, ProcessStat)> {
    let mut tree = vec![(root, stat.with_ended_children())];
    let mut next = 0;
    while let Some((parent, _)) = tree.get(next) {
        let room = PROCESSES_MAX.saturating_sub(tree.len());
        for child in children(reader, *parent).into_iter().take(room) {
            let stat = reader.read(format_args!("/proc/{child}/stat"));
            // It may have ended meanwhile.
            if let Some(stat) = stat.ok().and_then(ProcessStat::parse) {
                tree.push((child, stat.with_ended_children()));
            }
        }
        next += 1;
    }
    tree
}

/// The kernel lists the children of each thread.
fn children(reader: &mut Reader, parent: u32) -> Vec<u32> {
    let mut children = Vec::new();
    let threads = fs::read_dir(format!("/proc/{parent}/task"));
    for thread in threads.into_iter().flatten().flatten() {
        let path = thread.path();
        if let Ok(text) = reader.read(format_args!("{}/children", path.display())) {
            children.extend(
                text.split_ascii_whitespace()
                    .filter_map(|pid| pid.parse::<u32>().ok()),
            );
        }
    }
    children.retain(|child| *child != std::process::id());
    children
}
