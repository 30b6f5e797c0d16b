//! Finds and kills the orphans of nodes.
//!
//! A process inherits the environment and the group of the one that started it. Programs may change either of them, but
//! hardly both. The groups are recorded in a file, because their leaders may be gone.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};

use crate::proc::{ProcessStat, all_processes};

/// Environment variable of every node and its child processes: the absolute path of the cluster's directory.
pub const NODES_VARIABLE: &str = "WHITEWATER_NODES";
/// The file that lists the process groups. It stays in the cluster's directory as long as there may be orphans.
const FILE: &str = "groups";
/// Time for killed processes to disappear.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The groups that nodes of one run have had.
#[derive(Debug, Default)]
pub struct ProcessGroups(Vec<Group>);

#[derive(Debug)]
struct Group {
    /// The PID of the group leader.
    id: i32,
    session: i32,
    /// The start time of the group leader, in clock ticks since boot.
    started: u64,
}

impl ProcessGroups {
    /// Adds the group of a process that was just started as its leader.
    pub fn add(nodes: &Path, pid: i32) -> io::Result<()> {
        let Some(stat) = ProcessStat::of(pid) else {
            return Ok(());
        };
        let mut file = OpenOptions::new().create(true).append(true).open(nodes.join(FILE))?;
        file.write_all(format!("{pid} {} {}\n", stat.session, stat.started).as_bytes())
    }

    /// Kills the nodes below this directory and everything that they have started, and waits until it is gone. Returns
    /// the PIDs that it killed. Fails with the PID of a survivor. The path must be absolute and
    /// without symbolic links.
    pub async fn kill_all(nodes: &Path) -> Result<Vec<i32>, i32> {
        let deadline = Instant::now() + KILL_TIMEOUT;
        let mut killed = Vec::new();
        loop {
            // Search again after each round: a process may have started another one before it was killed.
            let found = processes_of(nodes);
            for &pid in &found {
                // The process may have exited in the meantime.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            for &pid in &found {
                while ProcessStat::of(pid).is_some() {
                    if Instant::now() > deadline {
                        return Err(pid);
                    }
                    sleep(POLL_INTERVAL).await;
                }
            }
            if found.is_empty() {
                // No process is left, so the list of groups is no longer needed.
                let _ = fs::remove_file(nodes.join(FILE));
                return Ok(killed);
            }
            killed.extend(found);
        }
    }

    /// The groups that were recorded in this directory.
    fn of(nodes: &Path) -> ProcessGroups {
        let text = fs::read_to_string(nodes.join(FILE)).unwrap_or_default();
        let groups = text.lines().filter_map(|line| {
            let mut fields = line.split(' ');
            Some(Group {
                id: fields.next()?.parse().ok()?,
                session: fields.next()?.parse().ok()?,
                started: fields.next()?.parse().ok()?,
            })
        });
        ProcessGroups(groups.collect())
    }

    /// Whether a process belongs to one of these groups, and not to a later group with the same ID.
    fn contain(&self, pid: i32) -> bool {
        let Some(stat) = ProcessStat::of(pid) else {
            return false;
        };
        self.0.iter().any(|group| {
            let is_member =
                (stat.group, stat.session) == (group.id, group.session) && stat.started >= group.started;
            is_member && ProcessStat::of(group.id).is_none_or(|first| first.started == group.started)
        })
    }
}

/// The nodes below this directory, and what they have started.
fn processes_of(nodes: &Path) -> Vec<i32> {
    let variable = [NODES_VARIABLE.as_bytes(), b"=", nodes.as_os_str().as_encoded_bytes()].concat();
    let groups = ProcessGroups::of(nodes);
    let pids = all_processes().into_iter();
    pids.filter(|pid| has_variable(*pid, &variable) || groups.contain(*pid)).collect()
}

/// Whether the environment of a process contains this `NAME=value`.
fn has_variable(pid: i32, variable: &[u8]) -> bool {
    let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    environment.split(|byte| *byte == 0).any(|one| one == variable)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use super::*;

    /// Runs a node that leaves two processes behind: one without its environment, and one in another group.
    fn leave_processes(nodes: &Path) {
        let script = "env -i sleep 60 & setsid sleep 60 & read line";
        let mut node = Command::new("sh")
            .args(["-c", script])
            .env(NODES_VARIABLE, nodes)
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        ProcessGroups::add(nodes, node.id() as i32).unwrap();
        // Waiting closes the standard input of the node.
        node.wait().unwrap();
    }

    #[tokio::test]
    async fn what_a_node_has_left_behind_is_killed() {
        let nodes = tempfile::tempdir().unwrap();
        let nodes = fs::canonicalize(nodes.path()).unwrap();
        leave_processes(&nodes);
        assert_eq!(ProcessGroups::kill_all(&nodes).await.unwrap().len(), 2);
        assert!(processes_of(&nodes).is_empty());
        assert_eq!(ProcessGroups::kill_all(&nodes).await, Ok(Vec::new()));
    }
}
