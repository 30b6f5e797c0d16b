//! A process and everything that it has started.

use std::collections::HashMap;

use crate::proc::{ProcessStat, all_processes};

/// A process and its descendants, itself first. Those that have ended and were not waited for are left out.
pub fn process_tree(root: i32) -> Vec<i32> {
    let mut children: HashMap<i32, Vec<i32>> = HashMap::new();
    for pid in all_processes() {
        if let Some(stat) = ProcessStat::of(pid) {
            children.entry(stat.parent).or_default().push(pid);
        }
    }
    let mut tree = vec![root];
    let mut next = 0;
    while let Some(process) = tree.get(next) {
        tree.extend(children.remove(process).unwrap_or_default());
        next += 1;
    }
    tree
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn children_of_children_belong_to_a_process() {
        let script = "sh -c 'sleep 60 & echo $!; wait' & wait";
        let mut root = Command::new("sh")
            .args(["-c", script])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(root.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let tree = process_tree(root.id() as i32);
        let others = process_tree(std::process::id() as i32);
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
    }
}
