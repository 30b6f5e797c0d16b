//! A node whose process somebody else has started.
//!
//! Orders may suspend it, or kill it if its owner has said how to start it again. It outlives every run: [`RunningProcess::end`] heals it,
//! and a [`Healer`] does if this process ends before.

#[cfg(test)]
pub(crate) mod fake_store;
pub(crate) mod listener;
pub(crate) mod lookup;
mod process;
mod restart;
#[cfg(test)]
mod tests;

use std::net::SocketAddrV4;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use super::cleanup_guard::{Healer, after_end_of};
use crate::agent::json;
use crate::agent::{Blueprint, NodeError, NodeOrder, RunningStore};
use crate::store::{NodeOptions, ProbeConnection, Protocol, SAMPLE_TIMEOUT, StoreKind};
use listener::ListenerError;
use lookup::LookError;
use process::ForeignProcess;
use restart::Restart;

/// Time for it to end after SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for it to end after SIGTERM. A leader of etcd tries for seven seconds to transfer its leadership, and then waits as long for
/// its clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// For how long the end of a run repeats a start that has failed. By default, systemd refuses a sixth start within ten seconds.
const RESTARTS_TIMEOUT: Duration = Duration::from_secs(15);
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct RunningProcess {
    name: String,
    store: RunningStore,
    kind: Arc<dyn StoreKind>,
    /// Where it listens, in the order of its ports.
    addresses: Vec<SocketAddrV4>,
    /// The ports at which it must respond before it counts as started, counted from 0, and how to probe them.
    probed_ports: Vec<(usize, Protocol)>,
    /// Nothing while it is down.
    process: Option<ForeignProcess>,
    is_paused: bool,
    /// Whether an order has ended it. Its end is no crash then, and nobody looks for another process until the next start.
    is_ended: bool,
    has_responded: bool,
    /// Exists while it may be suspended or down because of an order.
    healer: Option<Healer>,
}

impl RunningProcess {
    /// Finds the process of node number `node`, and waits until it responds at all its ports: what cannot be tested is refused before
    /// anything happens to it.
    pub(crate) async fn prepare(
        store: RunningStore,
        blueprint: Blueprint,
        node: usize,
    ) -> Result<RunningProcess, NodeError> {
        let name = blueprint.seats[node].name.clone();
        let peer_ports = blueprint.store.info().peer_ports.len();
        let kind = blueprint.store.kind(NodeOptions {
            command: Vec::new(),
            arguments: blueprint.arguments,
            in_process_faults: blueprint.in_process_faults,
            // Nothing is started with these options, so the program of the store may be anywhere.
            is_elsewhere: true,
            settings: blueprint.settings,
        });
        let kind = kind.map_err(|problem| error(&name, &problem.to_string()))?;
        let ports = store.ports.len();
        if ports != kind.ports() {
            let what = format!(
                "has {} ports, but {ports} are given; correct `ports:` in the file given with --on",
                kind.ports()
            );
            return Err(error(&name, &what));
        }
        let mut process = RunningProcess {
            name,
            store,
            addresses: Vec::new(),
            probed_ports: (0..ports)
                .filter_map(|port| Some((port, kind.protocol(port)?)))
                .collect(),
            kind,
            process: None,
            is_paused: false,
            is_ended: false,
            has_responded: false,
            healer: None,
        };
        let found = process.look().await;
        found.map_err(|problem| process.error(&problem.to_string()))?;
        process.ready().await?;
        // After a start, only the ports for other nodes respond before there is a quorum.
        let is_for_nodes = |(port, _): &(usize, Protocol)| peer_ports == 0 || *port + peer_ports >= ports;
        process.probed_ports.retain(is_for_nodes);
        Ok(process)
    }

    pub(crate) fn pid(&self) -> Option<i32> {
        self.process.map(ForeignProcess::pid)
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Whether orders have changed its state, so that it still has to be healed.
    pub(crate) fn is_disturbed(&self) -> bool {
        self.healer.is_some()
    }

    /// The results are those of a node that was started here.
    pub(crate) async fn carry_out(&mut self, order: NodeOrder) -> Result<Value, NodeError> {
        match order {
            NodeOrder::Prepare(_) => Err(self.error("is suspended or down because of an earlier order")),
            NodeOrder::Start => self.start().await.map(json),
            NodeOrder::Ready => self.ready().await.map(json),
            NodeOrder::Kill => self.take_down(Signal::SIGKILL, KILL_TIMEOUT).await.map(json),
            NodeOrder::Stop => self.take_down(Signal::SIGTERM, STOP_TIMEOUT).await.map(json),
            NodeOrder::Pause => self.pause().await.map(json),
            NodeOrder::Resume => self.resume().await.map(json),
            NodeOrder::EndedByItself => {
                let crash = self.ended_by_itself();
                self.follow_supervisor().await;
                Ok(json(crash.map(Err::<i32, NodeError>)))
            }
            NodeOrder::End => self.end().await.map(json),
            // It goes on after a violation, and no fault makes it exit.
            NodeOrder::PauseUnlessExiting
            | NodeOrder::AllowExit(_)
            | NodeOrder::AllowedExit { .. }
            | NodeOrder::LastAnswer => Ok(Value::Null),
            // Its log is wherever its owner keeps it.
            NodeOrder::ReadLog => Ok(json("")),
            NodeOrder::AddArgument(_) => Err(self.refusal("another argument")),
            NodeOrder::CutPower { .. } | NodeOrder::AwaitPowerOff => Err(self.refusal("a power loss")),
            NodeOrder::SendCommand(_) | NodeOrder::Answer => {
                Err(self.refusal("a fault of its disk or clock"))
            }
            NodeOrder::CopyData(_) | NodeOrder::RestoreCopy(_) | NodeOrder::DropCopy(_) => {
                Err(self.refusal("a copy of its data"))
            }
            NodeOrder::ReadByte { .. } => Err(self.refusal("access to its files")),
        }
    }

    /// Starts it again, unless it runs. If it has crashed and nobody knows yet, returns the crash instead.
    async fn start(&mut self) -> Result<(), NodeError> {
        if let Some(crash) = self.ended_by_itself() {
            return Err(crash);
        }
        if self.process.is_some() {
            return Ok(());
        }
        // Its supervisor may have started it.
        if self.look().await.is_err() {
            self.restart().await?;
        }
        self.is_ended = false;
        self.call_off_healer();
        Ok(())
    }

    /// Runs the command of its owner until the store listens. That may go on: some commands wait until there is a quorum. Without a
    /// command, a supervisor has to start the store.
    async fn restart(&mut self) -> Result<(), NodeError> {
        let restart = self.store.restart.as_deref().map(Restart::run).transpose();
        let mut restart =
            restart.map_err(|problem| self.error(&format!("cannot be started again: {problem}")))?;
        let limit = self.kind.start_timeout();
        let deadline = Instant::now() + limit;
        loop {
            let failure = restart.as_mut().and_then(Restart::failure);
            let Err(problem) = self.look().await else {
                return Ok(());
            };
            if let Some(failure) = failure {
                return Err(self.error(&format!("cannot be started again: {failure}")));
            }
            if Instant::now() > deadline {
                let what = match (&self.store.restart, &problem) {
                    (Some(command), LookError::NotFound(ListenerError::Closed { port })) => format!(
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

    /// Waits until it responds.
    async fn ready(&mut self) -> Result<(), NodeError> {
        let limit = self.kind.start_timeout();
        let deadline = Instant::now() + limit;
        loop {
            if let Some(crash) = self.ended_by_itself() {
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
                let address = silent.unwrap_or(self.addresses[0]);
                let what = format!("did not respond at {address} within {limit:?}");
                return Err(match self.has_responded {
                    true => self.crash(&what),
                    false => self.error(&what),
                });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The first address at which it should respond, and does not.
    async fn silent_address(&self) -> Option<SocketAddrV4> {
        for (port, protocol) in &self.probed_ports {
            let address = self.addresses[*port];
            let text = address.to_string();
            if !responds(&text, *protocol).await && !responds(&text, Protocol::TLS).await {
                return Some(address);
            }
        }
        None
    }

    /// Ends it with this signal, and waits until it is gone. Returns its process id.
    async fn take_down(&mut self, signal: Signal, limit: Duration) -> Result<i32, NodeError> {
        let process = self.known_process().await?;
        let Some(restart) = self.store.restart.clone() else {
            return Err(self.error(
                "cannot be killed or stopped, because nobody has said how to start it again; add `restart:` with that \
                 command to `running:` in the file given with --on",
            ));
        };
        self.start_healer(&after_end_of(process.pid(), &restart))?;
        let sent = process.end(signal);
        sent.map_err(|problem| self.error(&problem.to_string()))?;
        // Before waiting: this order may never be finished.
        self.is_ended = true;
        let gone = process.gone(signal, limit).await;
        gone.map_err(|problem| self.error(&problem.to_string()))?;
        (self.process, self.is_paused) = (None, false);
        // Its process id may belong to another one soon.
        self.start_healer(&restart)?;
        Ok(process.pid())
    }

    /// Suspends it. Returns its process id.
    async fn pause(&mut self) -> Result<i32, NodeError> {
        let process = self.known_process().await?;
        self.start_healer(&format!("kill -CONT {}", process.pid()))?;
        // Before the signal: this order may never be finished.
        self.is_paused = true;
        let suspended = process.suspend().await;
        suspended.map_err(|problem| self.error(&problem.to_string()))?;
        Ok(process.pid())
    }

    /// Resumes it. Returns its process id.
    async fn resume(&mut self) -> Result<i32, NodeError> {
        // If it has ended meanwhile, that is reported as a crash elsewhere.
        let process = self.process.ok_or_else(|| self.error("is not running"))?;
        let resumed = process.resume().await;
        resumed.map_err(|problem| self.error(&problem.to_string()))?;
        self.is_paused = false;
        if !self.is_ended {
            self.call_off_healer();
        }
        Ok(process.pid())
    }

    /// The crash of a process that was not asked to end. Returned once.
    fn ended_by_itself(&mut self) -> Option<NodeError> {
        self.process.take_if(|process| !process.is_there())?;
        self.is_paused = false;
        if self.is_ended {
            return None;
        }
        self.call_off_healer();
        Some(self.crash("exited unexpectedly; its log, where its owner keeps it, may say why"))
    }

    /// Leaves the store as it was before the run: resumes it, or starts it again, and waits until it responds. If it has crashed and
    /// nobody knows yet, returns the crash afterwards.
    pub(crate) async fn end(&mut self) -> Result<(), NodeError> {
        let crash = self.ended_by_itself();
        if self.process.is_none() || self.is_disturbed() {
            self.heal().await?;
        }
        crash.map_or(Ok(()), Err)
    }

    async fn heal(&mut self) -> Result<(), NodeError> {
        match self.process {
            // An order to end it was not finished.
            Some(process) if self.is_ended => {
                // If this fails, it has just ended.
                let _ = process.end(Signal::SIGKILL);
                let gone = process.gone(Signal::SIGKILL, KILL_TIMEOUT).await;
                gone.map_err(|problem| self.error(&problem.to_string()))?;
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

    /// Its process, for an order that disturbs it. An error if no signal reaches it. If it has crashed and nobody knows yet, returns the
    /// crash instead.
    async fn known_process(&mut self) -> Result<ForeignProcess, NodeError> {
        if let Some(crash) = self.ended_by_itself() {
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
            // If this fails, the next order tries again.
            let _ = self.look().await;
        }
    }

    /// Looks for the process that listens on its ports.
    async fn look(&mut self) -> Result<(), LookError> {
        let store = self.store.clone();
        // In a thread of its own: it reads many files, and this one forwards all connections.
        let found = spawn_blocking(move || lookup::look(&store)).await;
        let (process, addresses) = found.unwrap_or_else(|panic| resume_unwind(panic.into_panic()))?;
        if !self.addresses.is_empty() && addresses != self.addresses {
            let (before, now) = (self.addresses.clone(), addresses);
            return Err(LookError::Moved { before, now });
        }
        (self.process, self.addresses) = (Some(process), addresses);
        Ok(())
    }

    /// From now on, this command for a shell runs if this process ends.
    fn start_healer(&mut self, command: &str) -> Result<(), NodeError> {
        let healer = Healer::start(command).map_err(|problem| {
            self.error(&format!(
                "is left alone, because nothing would heal it if this agent were killed: cannot start `sh`: {problem}"
            ))
        })?;
        if let Some(earlier) = self.healer.replace(healer) {
            earlier.call_off();
        }
        Ok(())
    }

    fn call_off_healer(&mut self) {
        if let Some(healer) = self.healer.take() {
            healer.call_off();
        }
    }

    fn refusal(&self, what: &str) -> NodeError {
        self.error(&format!(
            "{what} is not possible for a store that somebody else has started"
        ))
    }

    fn crash(&self, what: &str) -> NodeError {
        NodeError {
            is_crash: true,
            ..self.error(what)
        }
    }

    fn error(&self, what: &str) -> NodeError {
        error(&self.name, what)
    }
}

async fn responds(address: &str, protocol: Protocol) -> bool {
    let opened = timeout(SAMPLE_TIMEOUT, ProbeConnection::open(protocol, address));
    opened.await.is_ok_and(|connection| connection.is_ok())
}

fn error(node: &str, what: &str) -> NodeError {
    NodeError {
        what: format!("node {node}: {what}"),
        is_crash: false,
    }
}
