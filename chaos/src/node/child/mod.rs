//! A node process on this machine.
//!
//! It never outlives this process, nor the thread that started it (see [`Installed`](loadgen::target::Installed)). So start
//! nodes on a thread that lives long enough, such as the one that drives the runtime.

mod control;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use hosts::process::{Child, ChildError, NODES_VARIABLE, ProcessGroups};
use hosts::sockets;
use loadgen::target::{NodeSpec, Plan};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use server::clock::{Clock as _, OsClock};
use server::faults::{self, Answer, Loss};
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use super::freezer::SharedPid;
use crate::agent::TimedAnswer;
use crate::cluster::{ClusterError, Exit, FolderCopy};
use crate::store::{ProbeConnection, Protocol, SAMPLE_TIMEOUT, StoreKind};
use control::Control;

/// For a node of the reference store to stop, and for any node to exit after SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// For any other node to stop. A leader of etcd tries for seven seconds to transfer its leadership, and then waits as long for its
/// clients.
const FOREIGN_STOP_TIMEOUT: Duration = Duration::from_secs(20);
/// For a node to execute a command and reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// A power cut waits at most this long for a write, so that it hits unsynced data.
const POWER_CUT_DELAY_MAX: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A node with its command line, and with its process while there is one.
pub(crate) struct LocalProcess {
    kind: Arc<dyn StoreKind>,
    /// How many of its ports other nodes reach through proxies: the last ones.
    peer_ports: usize,
    pub(crate) node_spec: NodeSpec,
    command: Command,
    child: Option<Child>,
    /// The pipes of the current or last process; `None` for stores other than the reference store.
    control: Option<Control>,
    /// When it got its last command for its disk or clock.
    told_at: Duration,
    pid: SharedPid,
    /// How the last process has ended, until the next one is started.
    exit: Option<Exit>,
    /// An exit code that is expected because of an injected fault.
    allowed_exit_code: Option<i32>,
    /// Set if the last process has ended with that code.
    expected_exit: Option<Exit>,
    paused: bool,
    /// The folder of all nodes.
    nodes: PathBuf,
    /// The kernel's count of out-of-memory kills when the process was started.
    oom_kills_at_start: u64,
    /// The number of copies made of its data.
    copies: u32,
}

impl LocalProcess {
    /// Prepares node number `node` of `plan` without starting it.
    pub(crate) fn prepare(
        kind: &Arc<dyn StoreKind>,
        peer_ports: usize,
        plan: &Plan,
        node: usize,
    ) -> Result<LocalProcess, ClusterError> {
        // Only once: programs that change their files while they run find their own version after a restart.
        plan.prepare(node, kind.files(plan, node))?;
        let command = command(kind, plan, node)?;
        Ok(LocalProcess {
            kind: Arc::clone(kind),
            peer_ports,
            node_spec: plan.seats[node].clone(),
            command,
            child: None,
            control: None,
            told_at: Duration::ZERO,
            pid: match kind.has_several_processes() {
                true => SharedPid::with_children(),
                false => SharedPid::default(),
            },
            exit: None,
            allowed_exit_code: None,
            expected_exit: None,
            paused: false,
            nodes: plan.folder.clone(),
            oom_kills_at_start: 0,
            copies: 0,
        })
    }

    /// Changes its addresses and command line; this takes effect at the next start.
    pub(crate) fn apply_plan(&mut self, plan: &Plan, node: usize) -> Result<(), ClusterError> {
        self.command = command(&self.kind, plan, node)?;
        self.node_spec = plan.seats[node].clone();
        Ok(())
    }

    /// Appends an argument to its command line.
    pub(crate) fn add_argument(&mut self, argument: &str) {
        self.command.arg(argument);
    }

    /// The node's name.
    pub(crate) fn name(&self) -> &str {
        &self.node_spec.name
    }

    /// The id of its process, if it has one.
    pub(crate) fn pid(&self) -> Option<i32> {
        self.pid.get().map(Pid::as_raw)
    }

    /// Always the id of the current process.
    pub(crate) fn shared_pid(&self) -> SharedPid {
        self.pid.clone()
    }

    /// Whether it is suspended.
    pub(crate) fn is_paused(&self) -> bool {
        self.paused
    }

    /// Starts the process; [`LocalProcess::ready`] waits until it responds. If the last one has crashed and nobody
    /// knows yet, returns the crash instead.
    pub(crate) async fn start(&mut self) -> Result<(), ClusterError> {
        if let Some(Err(crash)) = self.ended_by_itself() {
            return Err(crash);
        }
        if self.child.is_some() {
            return Err(self.process_error("is already running".to_owned()));
        }
        self.check_not_held()?;
        let log = self.open_log()?;
        let copy = log.try_clone().map_err(|source| self.log_error(source))?;
        self.command.stderr(log);
        match self.kind.is_reference_store() {
            // For fault commands and replies: see `control`.
            true => self.command.stdin(Stdio::piped()).stdout(Stdio::piped()),
            false => self.command.stdin(Stdio::null()).stdout(copy),
        };
        self.oom_kills_at_start = oom_kills();
        let spawned = Child::spawn(&mut self.command, self.kind.has_several_processes());
        let mut child = spawned.map_err(|source| ClusterError::Spawn {
            node: self.name().to_owned(),
            program: self.command.as_std().get_program().display().to_string(),
            source,
        })?;
        self.pid.set(Some(child.pid()));
        // Needed only by `chaos heal`, after this process was killed.
        if let Err(error) = ProcessGroups::add(&self.nodes, child.pid().as_raw()) {
            tracing::warn!("cannot record the process group of {}: {error}", self.name());
        }
        self.control = Control::of(&mut child);
        (self.exit, self.allowed_exit_code, self.expected_exit) = (None, None, None);
        self.child = Some(child);
        self.paused = false;
        Ok(())
    }

    /// Waits until the node responds. Fails at once if its process has ended, even if that is known already.
    pub(crate) async fn ready(&mut self) -> Result<(), ClusterError> {
        let limit = self.kind.start_timeout();
        let deadline = Instant::now() + limit;
        loop {
            self.notice_exit();
            if self.child.is_none() {
                return Err(self.ended_early());
            }
            if self.is_responding().await {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(ClusterError::NotReady {
                    node: self.name().to_owned(),
                    port: self.probed_ports().last().map_or(0, |(port, _)| *port),
                    waited: limit,
                    log: self.node_spec.log.clone(),
                });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn ended_early(&self) -> ClusterError {
        match self.exit {
            Some(exit) if exit.signal() == Some(Signal::SIGKILL as i32) => self.killed(),
            Some(exit) => ClusterError::EndedEarly {
                node: self.name().to_owned(),
                exit,
                log: self.node_spec.log.clone(),
                tail: self.node_spec.log_tail(),
            },
            None => self.process_error("has not been started".to_owned()),
        }
    }

    /// The ports at which it must respond before it counts as started, and how to probe them.
    fn probed_ports(&self) -> Vec<(u16, Protocol)> {
        let ports = &self.node_spec.ports;
        let numbers = match self.peer_ports {
            0 => 0..1,
            // The ports for other nodes respond even before there is a quorum.
            count => ports.len() - count..ports.len(),
        };
        let probed = numbers.filter_map(|number| Some((ports[number], self.kind.protocol(number)?)));
        probed.collect()
    }

    /// Whether this node, and not another process that has taken a port, responds.
    async fn is_responding(&self) -> bool {
        for (port, protocol) in self.probed_ports() {
            let address = format!("127.0.0.1:{port}");
            let opened = timeout(SAMPLE_TIMEOUT, ProbeConnection::open(protocol, &address));
            let has_responded = opened.await.is_ok_and(|connection| connection.is_ok());
            let mut processes = self.pid.processes().into_iter();
            if !has_responded || !processes.any(|process| sockets::listens(process, port)) {
                return false;
            }
        }
        true
    }

    /// Kills the process (SIGKILL) and waits until it is gone. Returns its process id.
    pub(crate) async fn kill(&mut self) -> Result<i32, ClusterError> {
        let child = self.child_for(Signal::SIGKILL)?;
        let (pid, killed) = (child.pid().as_raw(), child.kill().await);
        let exit = self.reaped(killed)?;
        match exit.signal() {
            Some(signal) if signal == Signal::SIGKILL as i32 => Ok(pid),
            _ => Err(self.crashed(
                format!("exited with {exit} before it could be killed"),
                Some(exit),
            )),
        }
    }

    /// Sends a command for its disk or clock; [`LocalProcess::timed_answer`] waits for the reply. The node must have been started
    /// with [`obedient`](super::ClusterSpec::obedient).
    pub(crate) async fn send_command(&mut self, command: faults::Command) -> Result<(), ClusterError> {
        self.told_at = OsClock.now();
        let sent = match &mut self.control {
            Some(control) => control.send(command).await,
            None => Err("does not accept commands: it is not running".to_owned()),
        };
        sent.map_err(|what| self.process_error(what))
    }

    /// Waits for the reply to the last command. The times are those of this machine.
    pub(crate) async fn timed_answer(&mut self) -> Result<TimedAnswer, ClusterError> {
        Ok(TimedAnswer {
            answer: self.answer().await?,
            asked_at: self.told_at,
            answered_at: OsClock.now(),
        })
    }

    async fn answer(&mut self) -> Result<Answer, ClusterError> {
        let answer = match &mut self.control {
            Some(control) => timeout(ANSWER_TIMEOUT, control.response()).await,
            None => Ok(Err("cannot reply: it is not running".to_owned())),
        };
        let answer = answer.unwrap_or_else(|_| Err(format!("did not reply within {ANSWER_TIMEOUT:?}")));
        answer.map_err(|what| self.process_error(what))
    }

    /// Cuts the node's power: its unsynced data is lost, or only part of it if `torn` is a seed. [`LocalProcess::await_power_off`] waits until
    /// the process is gone.
    pub(crate) async fn cut_power(&mut self, torn: Option<u64>) -> Result<(), ClusterError> {
        let within_ms = POWER_CUT_DELAY_MAX.as_millis() as u64;
        self.send_command(faults::Command::PowerCut { torn, within_ms })
            .await
    }

    /// Waits until a node without power is gone. Returns its process id and what was lost.
    pub(crate) async fn await_power_off(&mut self) -> Result<(i32, Loss), ClusterError> {
        let pid = self.pid().unwrap_or_default();
        let answer = self.answer().await;
        let exit = self.wait_for_exit(STOP_TIMEOUT).await?;
        match (answer?.loss, exit.signal()) {
            (Some(loss), Some(signal)) if signal == Signal::SIGKILL as i32 => Ok((pid, loss)),
            _ => Err(self.crashed(
                format!("ended with {exit} instead of losing its power"),
                Some(exit),
            )),
        }
    }

    /// Stops the process (SIGTERM) and waits until it has exited. Returns its process id.
    pub(crate) async fn stop(&mut self) -> Result<i32, ClusterError> {
        let is_foreign = !self.kind.is_reference_store();
        let limit = match is_foreign {
            true => FOREIGN_STOP_TIMEOUT,
            false => STOP_TIMEOUT,
        };
        let child = self.child_for(Signal::SIGTERM)?;
        let (pid, stopped) = (child.pid().as_raw(), child.terminate(limit).await);
        let exit = self.reaped(stopped)?;
        let is_expected = exit.is_success() || exit.code() == Some(self.kind.stop_code());
        match is_expected || (is_foreign && exit.is_due_to(Signal::SIGTERM)) {
            true => Ok(pid),
            false => Err(self.crashed(format!("ended with {exit} after SIGTERM"), Some(exit))),
        }
    }

    /// Suspends the process (SIGSTOP), and waits until the system reports it as stopped. Returns its process id.
    pub(crate) async fn pause(&mut self) -> Result<i32, ClusterError> {
        let child = self.child_for(Signal::SIGSTOP)?;
        let (pid, paused) = (child.pid().as_raw(), child.pause().await);
        paused.map_err(|error| self.child_error(&error))?;
        self.paused = true;
        Ok(pid)
    }

    /// Suspends the process, but accepts that it may be exiting.
    pub(crate) async fn pause_unless_exiting(&mut self) -> Result<(), ClusterError> {
        let paused = self.child_for(Signal::SIGSTOP)?.pause_unless_exiting().await;
        paused.map_err(|error| self.child_error(&error))?;
        self.paused = true;
        Ok(())
    }

    /// Resumes a suspended process (SIGCONT). Returns its process id.
    pub(crate) async fn resume(&mut self) -> Result<i32, ClusterError> {
        self.check_not_held()?;
        let child = self.child_for(Signal::SIGCONT)?;
        let (pid, resumed) = (child.pid().as_raw(), child.resume().await);
        resumed.map_err(|error| self.child_error(&error))?;
        self.paused = false;
        Ok(pid)
    }

    fn check_not_held(&self) -> Result<(), ClusterError> {
        match self.pid.is_held() {
            true => Err(self.process_error("must not run again, so that its data stays as it is".to_owned())),
            false => Ok(()),
        }
    }

    /// From now on, the node may exit with this code because of an injected fault. A restart or `None` revokes this.
    pub(crate) fn allow_exit(&mut self, exit_code: Option<i32>) {
        self.allowed_exit_code = exit_code;
    }

    /// The exit of a process that was not asked to end: an expected one, or a crash. Returned once.
    pub(crate) fn ended_by_itself(&mut self) -> Option<Result<Exit, ClusterError>> {
        let exit = self.notice_exit()?;
        Some(self.classify_exit(exit))
    }

    /// Its exit, if the process has just ended. Returned once.
    fn notice_exit(&mut self) -> Option<Exit> {
        let exit = self.child.as_mut()?.try_wait()?;
        // `control` stays, because replies can still be read.
        (self.child, self.paused, self.exit) = (None, false, Some(exit));
        self.pid.set(None);
        Some(exit)
    }

    /// The expected exit of the last process, if there was one. With `wait`, the process gets time to exit.
    pub(crate) async fn allowed_exit(&mut self, wait: bool) -> Result<Option<Exit>, ClusterError> {
        if wait && self.child.is_some() {
            match self.wait_for_exit(STOP_TIMEOUT).await {
                Ok(exit) => drop(self.classify_exit(exit)?),
                // The process is still running.
                Err(error) => tracing::debug!("{error}"),
            }
        }
        Ok(self.expected_exit)
    }

    fn classify_exit(&mut self, exit: Exit) -> Result<Exit, ClusterError> {
        if exit.signal() == Some(Signal::SIGKILL as i32) {
            return Err(self.killed());
        }
        if exit.code().is_none() || exit.code() != self.allowed_exit_code {
            return Err(self.crashed(format!("exited unexpectedly with {exit}"), Some(exit)));
        }
        self.expected_exit = Some(exit);
        Ok(exit)
    }

    /// The last reply before the process ended; `None` for stores other than the reference store.
    pub(crate) async fn last_answer(&mut self) -> Option<Answer> {
        let control = self.control.as_mut()?;
        timeout(ANSWER_TIMEOUT, control.last_response()).await.ok()?
    }

    /// Copies its data at a single moment, like a snapshot of a virtual machine: a running process is suspended meanwhile.
    pub(crate) async fn copy_data(&mut self) -> Result<FolderCopy, ClusterError> {
        self.copies += 1;
        let to = format!("copy-{}", self.copies);
        let was_running = self.pid().is_some() && !self.paused;
        if was_running {
            self.pause().await?;
        }
        let copy = FolderCopy::take(&self.node_spec.data, &to).await;
        if was_running {
            self.resume().await?;
        }
        copy
    }

    /// The contents of its log.
    pub(crate) fn read_log(&self) -> Result<String, ClusterError> {
        fs::read_to_string(&self.node_spec.log)
            .map_err(|error| self.process_error(format!("its log cannot be read: {error}")))
    }

    /// Ends the process in any state, gracefully if possible. Returns an error if a node of the reference store had to be killed,
    /// reported an error, or had ended before.
    pub(crate) async fn end(&mut self) -> Result<(), ClusterError> {
        if self.child.is_none() {
            return Ok(());
        }
        if !self.kind.is_reference_store() {
            return self.kill().await.map(drop);
        }
        if self.paused {
            let _ = self.resume().await;
        }
        let result = self.stop().await;
        if self.child.is_some() {
            let _ = self.kill().await;
            let what = format!("did not stop within {STOP_TIMEOUT:?} and was killed");
            return Err(self.crashed(what, None));
        }
        result.map(drop)
    }

    /// Its process, which is about to get this signal.
    fn child_for(&mut self, signal: Signal) -> Result<&mut Child, ClusterError> {
        let not_running = self.child_error(&ChildError::NotRunning(signal));
        self.child.as_mut().ok_or(not_running)
    }

    async fn wait_for_exit(&mut self, limit: Duration) -> Result<Exit, ClusterError> {
        let Some(child) = self.child.as_mut() else {
            return Err(self.process_error("is not running".to_owned()));
        };
        let waited = child.wait(limit).await;
        self.reaped(waited)
    }

    /// Records an exit that was awaited, so that it is not taken for a crash.
    fn reaped(&mut self, waited: Result<Exit, ChildError>) -> Result<Exit, ClusterError> {
        if matches!(waited, Ok(_) | Err(ChildError::Survivor(_))) {
            self.notice_exit();
        }
        waited.map_err(|error| self.child_error(&error))
    }

    fn child_error(&self, error: &ChildError) -> ClusterError {
        self.process_error(error.to_string())
    }

    fn open_log(&self) -> Result<File, ClusterError> {
        let open = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&self.node_spec.log);
        open.map_err(|source| self.log_error(source))
    }

    fn log_error(&self, source: io::Error) -> ClusterError {
        ClusterError::Folder {
            path: self.node_spec.log.clone(),
            source,
        }
    }

    /// The error for a process that was killed, but not by this suite.
    fn killed(&self) -> ClusterError {
        let oom_kills = oom_kills().saturating_sub(self.oom_kills_at_start);
        ClusterError::killed(self.name().to_owned(), oom_kills)
    }

    fn crashed(&self, what: String, exit: Option<Exit>) -> ClusterError {
        ClusterError::Crashed {
            surroundings: self.kind.is_reference_store() && exit.is_some_and(Exit::blames_surroundings),
            node: self.name().to_owned(),
            what,
            log: self.node_spec.log.clone(),
            tail: self.node_spec.log_tail(),
        }
    }

    fn process_error(&self, what: String) -> ClusterError {
        ClusterError::Process {
            node: self.name().to_owned(),
            what,
        }
    }
}

/// The command that starts node number `node` of `plan`.
fn command(kind: &Arc<dyn StoreKind>, plan: &Plan, node: usize) -> Result<Command, ClusterError> {
    let nodes = fs::canonicalize(&plan.folder).map_err(|source| ClusterError::Folder {
        path: plan.folder.clone(),
        source,
    })?;
    let mut command = Command::from(kind.command(plan, node)?);
    command.env(NODES_VARIABLE, nodes);
    Ok(command)
}

/// The number of out-of-memory kills since the system was booted.
fn oom_kills() -> u64 {
    let counters = fs::read_to_string("/proc/vmstat").unwrap_or_default();
    let count = counters.lines().find_map(|line| line.strip_prefix("oom_kill "));
    count.and_then(|count| count.trim().parse().ok()).unwrap_or(0)
}
