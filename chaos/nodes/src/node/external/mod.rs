//! A member of an external cluster.
//!
//! The member may be suspended, or killed if its owner has given a restart command. It outlives every run: [`Node::end`] heals it, and a
//! [`CleanupGuard`] does if this process ends before.

#[cfg(test)]
pub(crate) mod fake_store;
mod listener;
mod lookup;
mod process;
mod restart;
#[cfg(test)]
mod tests;

use std::net::SocketAddrV4;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use scenario::store::{ProbeConnection, Protocol, StoreKind};
use scenario::testbed::ClusterError;
use stores::target::Exit;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::cleanup_guard::after_end_of;
use super::{CleanupGuard, ExternalStore, Node, NodeConfig, RawExit};
use listener::{ListenerError, listening_socket};
use lookup::{Addresses, LookupError};
use process::ExternalProcess;
use restart::Restart;

pub(crate) use listener::hosts_connected_at;
pub(crate) use lookup::check_store;

/// Time for the node to exit after SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for the node to exit after SIGTERM. A leader of etcd tries for seven seconds to transfer its leadership, and then waits as long for
/// its clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// For how long the end of a run repeats a start that has failed. By default, systemd refuses a sixth start within ten seconds.
const RESTARTS_TIMEOUT: Duration = Duration::from_secs(15);
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct ExternalNode {
    name: String,
    store: ExternalStore,
    kind: Arc<dyn StoreKind>,
    /// Where the node listened before the run.
    addresses: Addresses,
    /// The ports at which the node must respond before it counts as started, counted from 0, and how to probe them.
    probed_ports: Vec<(usize, Protocol)>,
    /// The main process; `None` while the node is down.
    process: Option<ExternalProcess>,
    /// The node's other processes, while they are suspended or being ended.
    others: Vec<ExternalProcess>,
    is_paused: bool,
    /// Whether a request has ended the node. Its exit is no crash then, and no other process is looked for until the next start.
    is_ended: bool,
    has_responded: bool,
    /// The guard that heals the node. Exists while the node may be suspended or down because of a request.
    cleanup: Option<CleanupGuard>,
}

impl ExternalNode {
    /// Finds the process of node number `node`, and waits until it responds at all its ports: what cannot be tested is refused before
    /// anything happens to it.
    pub(crate) async fn prepare(
        store: ExternalStore,
        config: &NodeConfig,
        node: usize,
    ) -> Result<ExternalNode, ClusterError> {
        let name = config.nodes[node].name.clone();
        let peer_ports = config.peer_ports();
        let kind = config.kind(Vec::new());
        let kind = kind.map_err(|problem| ClusterError::process(&name, problem.to_string()))?;
        let (ports, given) = (kind.ports(), store.ports.len());
        if given != store.installation.ports {
            let what = format!(
                "has {} ports, but {given} are given; correct `ports:` in the file given with --on",
                store.installation.ports
            );
            return Err(ClusterError::process(&name, what));
        }
        let probed = if store.takes_probes { 0..ports } else { 0..0 };
        let mut process = ExternalNode {
            name,
            store,
            addresses: Vec::new(),
            probed_ports: probed.filter_map(|port| Some((port, kind.protocol(port)?))).collect(),
            kind,
            process: None,
            others: Vec::new(),
            is_paused: false,
            is_ended: false,
            has_responded: false,
            cleanup: None,
        };
        let found = process.find_process().await;
        found.map_err(|problem| process.error(&problem.to_string()))?;
        process.ready().await?;
        // After a start, only the ports for other nodes respond before there is a quorum.
        let is_for_nodes = |(port, _): &(usize, Protocol)| peer_ports == 0 || *port + peer_ports >= ports;
        process.probed_ports.retain(is_for_nodes);
        Ok(process)
    }

    /// Whether operations have changed the node's state, so that it still has to be healed.
    fn is_disturbed(&self) -> bool {
        self.cleanup.is_some()
    }

    /// Runs the restart command, and waits until the store listens. The command may keep running: some commands wait until there is a
    /// quorum. Without a command, a supervisor has to start the store.
    async fn restart(&mut self) -> Result<(), ClusterError> {
        let restart = self.store.restart.as_deref().map(Restart::run).transpose();
        let mut restart =
            restart.map_err(|problem| self.error(&format!("cannot be started again: {problem}")))?;
        let limit = self.kind.start_timeout();
        let deadline = Instant::now() + limit;
        loop {
            let failure = restart.as_mut().and_then(Restart::failure);
            let Err(problem) = self.find_process().await else {
                return Ok(());
            };
            if let Some(failure) = failure {
                return Err(self.error(&format!("cannot be started again: {failure}")));
            }
            if Instant::now() > deadline {
                let what = match (&self.store.restart, &problem) {
                    (Some(command), LookupError::NotFound(ListenerError::Closed { port })) => format!(
                        "does not listen on port {port} within {limit:?} after `{command}`; see its log, and check `restart` in \
                         the file given with --on"
                    ),
                    _ => format!("has not come back within {limit:?}: {problem}"),
                };
                // The command may be wrong, so the store is not to blame.
                return Err(self.error(&what));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The first address at which the node fails a probe, with the error.
    async fn silent_address(&self) -> Option<(SocketAddrV4, String)> {
        for (port, protocol) in &self.probed_ports {
            let Some(address) = self.addresses[*port] else {
                continue;
            };
            let text = address.to_string();
            let probe = |protocol| ProbeConnection::first_response(protocol, &text);
            if let Err(problem) = probe(*protocol).await
                && !(self.store.installation.survives_handshakes && probe(Protocol::TLS).await.is_ok())
            {
                return Some((address, problem));
            }
        }
        None
    }

    /// The processes at the node's other ports.
    async fn sibling_processes(&self, main: ExternalProcess) -> Vec<ExternalProcess> {
        let store = self.store.clone();
        let found = spawn_blocking(move || lookup::sibling_processes(&store, main)).await;
        found.unwrap_or_else(|panic| resume_unwind(panic.into_panic()))
    }

    /// Adds the descendants of the node's known processes to `others`.
    fn add_descendants(&mut self, main: ExternalProcess) {
        let parents = [&[main][..], &self.others].concat();
        self.others.extend(lookup::descendants(&self.store, &parents));
    }

    /// Whether none of the node's processes is missing, as far as its ports tell.
    fn is_complete(&self) -> bool {
        let mut addresses = self.addresses.iter().flatten();
        !self.store.installation.has_several_processes
            || addresses.all(|address| listening_socket(address.port()).is_some())
    }

    /// Sends `others` the signal that the main process has got, and waits until all are gone.
    async fn end_processes(
        &mut self,
        main: ExternalProcess,
        signal: Signal,
        limit: Duration,
    ) -> Result<(), ClusterError> {
        for other in &self.others {
            // If this fails, the process has ended already.
            let _ = other.end(signal);
        }
        for process in [&[main][..], &self.others].concat() {
            let gone = process.gone(signal, limit).await;
            gone.map_err(|problem| self.error(&problem.to_string()))?;
        }
        self.others.clear();
        Ok(())
    }

    /// Arms a guard that resumes the node's processes if the agent exits.
    fn arm_resumption(&mut self, main: ExternalProcess) -> Result<(), ClusterError> {
        let pids = self.others.iter().chain([&main]).map(|process| process.pid().to_string());
        self.arm_cleanup(&format!("kill -CONT {}", pids.collect::<Vec<_>>().join(" ")))
    }

    /// Resumes `others`. Also needed after a crash of the main process, which leaves the others as they are.
    fn resume_others(&mut self) {
        for other in self.others.drain(..) {
            // If this fails, the process has ended.
            let _ = other.signal(Some(Signal::SIGCONT));
        }
    }

    /// Ends the node with this signal, and waits until it is gone. Returns its process id.
    async fn take_down(&mut self, signal: Signal, limit: Duration) -> Result<i32, ClusterError> {
        let process = self.known_process().await?;
        let Some(restart) = self.store.restart.clone() else {
            return Err(self.error(
                "cannot be killed or stopped, because it has no restart command; add `restart:` with that \
                 command to `running:` in the file given with --on",
            ));
        };
        self.others = self.sibling_processes(process).await;
        // After SIGTERM, each process ends its children in its own order.
        if signal == Signal::SIGKILL {
            self.add_descendants(process);
        }
        let all = self.others.iter().chain([&process]);
        let cleanup = all.fold(restart.clone(), |command, one| after_end_of(one.pid(), &command));
        self.arm_cleanup(&cleanup)?;
        debug_assert!(self.is_disturbed(), "{} would stay down if the agent were killed", self.name);
        let sent = process.end(signal);
        sent.map_err(|problem| self.error(&problem.to_string()))?;
        // Before waiting: this request may never be finished.
        self.is_ended = true;
        self.end_processes(process, signal, limit).await?;
        (self.process, self.is_paused) = (None, false);
        // Rearm without the kill: the PID may soon be reused.
        self.arm_cleanup(&restart)?;
        Ok(process.pid())
    }

    /// The crash of a process that was not asked to end. Returned once.
    fn take_crash(&mut self) -> Option<ClusterError> {
        self.process.take_if(|process| !process.is_there())?;
        self.is_paused = false;
        if self.is_ended {
            return None;
        }
        self.resume_others();
        self.disarm_cleanup();
        Some(self.crash("exited unexpectedly; its log, where its owner keeps it, may say why"))
    }

    async fn heal(&mut self) -> Result<(), ClusterError> {
        match self.process {
            // A request to end the process was not finished.
            Some(process) if self.is_ended => {
                // If this fails, the process has just ended.
                let _ = process.end(Signal::SIGKILL);
                self.end_processes(process, Signal::SIGKILL, KILL_TIMEOUT).await?;
            }
            Some(_) => self.resume().await.map(drop)?,
            None => {}
        }
        let deadline = Instant::now() + RESTARTS_TIMEOUT;
        while let Err(problem) = self.start().await {
            if Instant::now() > deadline {
                return Err(problem);
            }
            sleep(RESTART_INTERVAL).await;
        }
        self.ready().await
    }

    /// The node's process, for a request that disturbs it. An error if no signal reaches it. An unreported crash is returned instead.
    async fn known_process(&mut self) -> Result<ExternalProcess, ClusterError> {
        if let Some(crash) = self.take_crash() {
            return Err(crash);
        }
        self.follow_supervisor().await;
        let process = self.process.filter(|_| !self.is_ended);
        let process = process.ok_or_else(|| self.error("is not running"))?;
        let rights = process.check_rights();
        rights.map_err(|problem| self.error(&problem.to_string()))?;
        Ok(process)
    }

    /// After a crash, looks for the process that a supervisor may have started since.
    async fn follow_supervisor(&mut self) {
        if self.process.is_none() && !self.is_ended {
            // If this fails, the next request tries again.
            let _ = self.find_process().await;
        }
    }

    /// Looks for the process that listens on the node's ports.
    async fn find_process(&mut self) -> Result<(), LookupError> {
        let store = self.store.clone();
        // On a blocking thread: the lookup reads many files, and the runtime's thread forwards all connections.
        let found = spawn_blocking(move || lookup::find_process(&store)).await;
        let (process, addresses) = found.unwrap_or_else(|panic| resume_unwind(panic.into_panic()))?;
        let both = self.addresses.iter().zip(&addresses);
        let (before, now): (Vec<_>, Vec<_>) = both.filter_map(|(before, now)| before.zip(*now)).unzip();
        if before != now {
            return Err(LookupError::Moved { before, now });
        }
        if self.addresses.is_empty() {
            self.addresses = addresses;
        }
        self.process = Some(process);
        Ok(())
    }

    /// Arms a guard that runs this shell command if the agent exits. Replaces the previous guard.
    fn arm_cleanup(&mut self, command: &str) -> Result<(), ClusterError> {
        let cleanup = CleanupGuard::arm(command).map_err(|problem| {
            self.error(&format!(
                "is left alone, because nothing would heal it if this agent were killed: cannot start `sh`: {problem}"
            ))
        })?;
        if let Some(earlier) = self.cleanup.replace(cleanup) {
            earlier.disarm();
        }
        Ok(())
    }

    fn disarm_cleanup(&mut self) {
        if let Some(cleanup) = self.cleanup.take() {
            cleanup.disarm();
        }
    }

    fn crash(&self, what: &str) -> ClusterError {
        ClusterError::ExternalCrash { node: self.name.clone(), what: what.to_owned() }
    }

    fn error(&self, what: &str) -> ClusterError {
        ClusterError::process(&self.name, what)
    }
}

#[tonic::async_trait]
impl Node for ExternalNode {
    fn name(&self) -> &str {
        &self.name
    }

    fn pid(&self) -> Option<i32> {
        self.process.map(ExternalProcess::pid)
    }

    fn is_paused(&self) -> bool {
        self.is_paused
    }

    fn is_idle(&self) -> bool {
        !self.is_disturbed()
    }

    /// Every exit is a crash: no fault allows an external node to exit.
    fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
        self.take_crash().map(Err)
    }

    /// Does nothing if the node runs.
    async fn start(&mut self) -> Result<(), ClusterError> {
        if let Some(crash) = self.take_crash() {
            return Err(crash);
        }
        if self.process.is_some() {
            return Ok(());
        }
        // A supervisor may have restarted the node.
        if self.find_process().await.is_err() || !self.is_complete() {
            self.restart().await?;
        }
        self.is_ended = false;
        self.disarm_cleanup();
        Ok(())
    }

    async fn ready(&mut self) -> Result<(), ClusterError> {
        let limit = self.kind.start_timeout();
        let deadline = Instant::now() + limit;
        loop {
            if let Some(crash) = self.take_crash() {
                return Err(crash);
            }
            if self.process.is_none() && self.is_ended {
                return Err(self.error("has not been started"));
            }
            self.follow_supervisor().await;
            let silent = self.silent_address().await;
            if silent.is_none() && self.process.is_some() {
                self.has_responded = true;
                return Ok(());
            }
            if Instant::now() > deadline {
                let what = match silent {
                    Some((address, problem)) => {
                        format!(
                            "did not respond at {address} within {limit:?}: {}",
                            record::format::printable(&problem)
                        )
                    }
                    None => format!("did not listen on its ports within {limit:?}"),
                };
                return Err(if self.has_responded { self.crash(&what) } else { self.error(&what) });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn kill(&mut self) -> Result<i32, ClusterError> {
        self.take_down(Signal::SIGKILL, KILL_TIMEOUT).await
    }

    async fn stop(&mut self) -> Result<i32, ClusterError> {
        self.take_down(Signal::SIGTERM, STOP_TIMEOUT).await
    }

    async fn pause(&mut self) -> Result<i32, ClusterError> {
        let process = self.known_process().await?;
        self.others = self.sibling_processes(process).await;
        self.arm_resumption(process)?;
        // Before the signal: this request may never be finished.
        self.is_paused = true;
        for one in [&[process][..], &self.others].concat() {
            let suspended = one.suspend().await;
            suspended.map_err(|problem| self.error(&problem.to_string()))?;
        }
        if self.store.installation.has_several_processes {
            // List the descendants only now, when their suspended parents cannot fork any more.
            self.add_descendants(process);
            self.arm_resumption(process)?;
            for other in &self.others {
                // If this fails, the process has just ended.
                let _ = other.signal(Some(Signal::SIGSTOP));
            }
        }
        Ok(process.pid())
    }

    async fn resume(&mut self) -> Result<i32, ClusterError> {
        // If the process has ended meanwhile, that is reported as a crash elsewhere.
        let process = self.process.ok_or_else(|| self.error("is not running"))?;
        self.resume_others();
        let resumed = process.resume().await;
        resumed.map_err(|problem| self.error(&problem.to_string()))?;
        self.is_paused = false;
        if !self.is_ended {
            self.disarm_cleanup();
        }
        Ok(process.pid())
    }

    async fn poll_exit(&mut self) -> Result<Option<RawExit>, ClusterError> {
        let crash = self.take_crash();
        self.follow_supervisor().await;
        crash.map_or(Ok(None), Err)
    }

    async fn halt(&mut self) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn discard(&mut self) -> Result<(), ClusterError> {
        Ok(())
    }

    /// Resumes or restarts the node, and waits until it responds. An unreported crash is returned afterwards.
    async fn end(&mut self) -> Result<(), ClusterError> {
        let crash = self.take_crash();
        if self.process.is_none() || self.is_disturbed() {
            self.heal().await?;
        }
        crash.map_or(Ok(()), Err)
    }
}
