//! Suspends all nodes of a cluster at once, from any thread and without waiting.

use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use engine::sampling::CurrentPid;
use hosts::proc::ProcessStat;
use hosts::process::Processes;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

/// Another host with nodes.
pub(crate) trait FreezeHost: Debug + Send + Sync {
    /// Suspends all nodes of the host, from any thread and without waiting.
    fn freeze(&self);
}

/// The process id of a node, while it has a process. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct SharedPid {
    pid: Arc<AtomicI32>,
    /// Whether the node consists of this process and all its descendants.
    has_children: bool,
    /// Whether the node must not run any more.
    is_held: Arc<AtomicBool>,
    /// Set if the node runs on another host. On this machine, its process id may belong to any process.
    elsewhere: Option<Arc<dyn FreezeHost>>,
    /// Whether the node was last reported as suspended.
    is_paused: Arc<AtomicBool>,
}

/// The PID of a node without a process. Never the id of a process that can be signalled.
const NO_PROCESS: i32 = 0;

impl SharedPid {
    /// Creates the PID of a node that consists of several processes.
    pub(super) fn with_children() -> SharedPid {
        SharedPid { has_children: true, ..SharedPid::default() }
    }

    /// Creates the PID of a node on the remote `host`.
    pub(crate) fn on_host(host: Box<dyn FreezeHost>) -> SharedPid {
        SharedPid { elsewhere: Some(host.into()), ..SharedPid::default() }
    }

    /// The id of the process on its host. It identifies the process, but only [`SharedPid`] may signal it.
    pub fn get(&self) -> Option<Pid> {
        Some(self.pid.load(Ordering::SeqCst)).filter(|pid| *pid != NO_PROCESS).map(Pid::from_raw)
    }

    pub fn set(&self, pid: Option<Pid>) {
        // `kill` would take zero and negative PIDs for process groups.
        assert!(
            self.elsewhere.is_some() || pid.is_none_or(|pid| pid.as_raw() > 0),
            "{pid:?} is not the PID of a process"
        );
        self.pid.store(pid.map_or(NO_PROCESS, Pid::as_raw), Ordering::SeqCst);
    }

    /// Records what the node or its agent reports.
    pub fn update(&self, pid: Option<i32>, is_paused: bool) {
        self.set(pid.map(Pid::from_raw));
        self.is_paused.store(is_paused, Ordering::SeqCst);
    }

    /// Whether the node must not run any more, see [`Freezer::hold`].
    pub(super) fn is_held(&self) -> bool {
        self.is_held.load(Ordering::SeqCst)
    }

    /// The node's processes, if they are on this machine.
    fn local(&self) -> Option<Processes> {
        let root = self.get().filter(|_| self.elsewhere.is_none())?;
        let is_tree = self.has_children;
        Some(Processes { root, is_tree })
    }

    /// Whether the process is suspended.
    pub(crate) fn is_stopped(&self) -> bool {
        let is_paused = self.is_paused.load(Ordering::SeqCst);
        match &self.elsewhere {
            Some(_) => is_paused,
            None => {
                let stat = self.get().and_then(|pid| ProcessStat::of(pid.as_raw()));
                // A traced process is also in the state `t` while it waits for its tracer.
                stat.is_some_and(|stat| stat.state == 'T' || stat.state == 't' && is_paused)
            }
        }
    }

    /// Suspends all processes of the node, without waiting until they are.
    fn freeze(&self) {
        match &self.elsewhere {
            Some(elsewhere) => elsewhere.freeze(),
            None => {
                // An error means that the process has already ended.
                let _ = self.local().map(|processes| processes.signal(Signal::SIGSTOP));
            }
        }
    }

    /// All processes of the node on this machine; empty if the node is down.
    pub fn processes(&self) -> Vec<i32> {
        self.local().map(Processes::pids).unwrap_or_default()
    }
}

impl CurrentPid for SharedPid {
    fn current_pid(&self) -> Option<u32> {
        Some(self.local()?.root.as_raw().cast_unsigned())
    }
}

/// Suspends the nodes of one cluster, including those that join later. The default value has no nodes. Clones share the list.
#[derive(Debug, Clone, Default)]
pub struct Freezer(Arc<Mutex<Vec<SharedPid>>>);

impl Freezer {
    pub fn add(&self, pid: &SharedPid) {
        self.lock().push(pid.clone());
    }

    /// Sends SIGSTOP to all processes. The system reports them as stopped a little later;
    /// [`NodeProcess::pause`](crate::cluster::NodeProcess::pause) waits for that.
    pub fn freeze(&self) {
        for node in self.lock().iter() {
            node.freeze();
        }
    }

    /// Like [`freeze`](Freezer::freeze). From now on, the nodes can neither be resumed nor started again.
    pub fn hold(&self) {
        for node in self.lock().iter() {
            node.is_held.store(true, Ordering::SeqCst);
        }
        self.freeze();
    }

    fn lock(&self) -> MutexGuard<'_, Vec<SharedPid>> {
        self.0.lock().expect("no panic while the lock is held")
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_process_counts_as_stopped_while_it_is_suspended() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        let (pid, freezer) = (SharedPid::default(), Freezer::default());
        assert!(!pid.is_stopped(), "there is no process");
        pid.set(Some(Pid::from_raw(child.id() as i32)));
        assert!(!pid.is_stopped());
        freezer.add(&pid);
        freezer.freeze();
        testkit::eventually("the process to be suspended", || {
            pid.is_stopped().then_some(()).ok_or("it runs")
        });
        child.kill().unwrap();
        child.wait().unwrap();
    }
}
