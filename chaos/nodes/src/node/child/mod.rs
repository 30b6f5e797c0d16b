//! A node that is a child process of this one.
//!
//! The node never outlives this process, nor the thread that started it (see [`Installed`](stores::target::Installed)). So start
//! nodes on a thread that lives long enough, such as the one that drives the runtime.

mod command;
mod control;
mod log;
mod ready;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use hosts::process::{Child, ChildError, ProcessGroups};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use proxy::netns::Namespace;
use scenario::store::StoreKind;
use scenario::testbed::{ClusterError, Excuse, Relaunch, Relaunched, free_bytes};
use server::clock::{Clock as _, OsClock};
use server::faults::{self, Answer, Loss};
use stores::target::{Exit, NodeSpec, Plan};
use tokio::process::Command;
use tokio::time::timeout;
use tracer::{Request, Watch};

use super::files::{oom_kills, read_byte};
use super::tracer::{LocalTracer, NodeTracer};
use super::{FolderCopy, KeptCopy, Node, RawExit, Replacement, SharedPid, TimedAnswer, assertions};
use command::command;
use control::Control;

/// Time for a node of the reference store to stop, and for any node to exit after SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for any other node to stop. A leader of etcd tries for seven seconds to transfer its leadership, and then waits as long for its
/// clients.
const OTHER_STORE_STOP_TIMEOUT: Duration = Duration::from_secs(20);
/// Time for a node to execute a command and reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// A power cut waits at most this long for a write, so that it hits unsynced data.
const POWER_CUT_DELAY_MAX: Duration = Duration::from_millis(200);

/// A node with its command line, and with its process while there is one.
pub(crate) struct ChildNode {
    kind: Arc<dyn StoreKind>,
    /// `kind` as it was at the node's first start.
    first_kind: Arc<dyn StoreKind>,
    /// How many of the node's ports other nodes reach through proxies: the last ones.
    peer_ports: usize,
    node_spec: NodeSpec,
    /// The plan of the cluster; `number` is this node's index in it.
    plan: Plan,
    number: usize,
    /// Whether the node has ever been ready. Until then, a store file may start it with another command.
    has_been_ready: bool,
    /// Set if the node has taken the place of a removed member.
    replacement: Option<Replacement>,
    /// The length of the node's log before the last start.
    log_from: u64,
    command: Command,
    excuse: Excuse,
    tracer: Option<LocalTracer>,
    namespace: Option<Namespace>,
    child: Option<Child>,
    /// The pipes of the current or last process; `None` for stores other than the reference store.
    control: Option<Control>,
    /// When the node got its last command for its disk or clock.
    command_sent_at: Duration,
    pid: SharedPid,
    /// How the last process has ended, until the next one is started.
    exit: Option<Exit>,
    /// An exit code that is expected because of an injected fault.
    allowed_exit_code: Option<i32>,
    /// Set if the last process has ended with `allowed_exit_code`.
    expected_exit: Option<Exit>,
    paused: bool,
    /// The directory of all nodes.
    nodes: PathBuf,
    /// The kernel's count of out-of-memory kills when the process was started.
    oom_kills_at_start: u64,
    /// The number of copies made of the node's data.
    copies_made: u32,
    /// The copies that were not restored, removed or handed over, by number.
    copies: BTreeMap<u32, FolderCopy>,
}

impl ChildNode {
    /// Prepares node number `node` of `plan` without starting it.
    pub(crate) fn prepare(
        kind: &Arc<dyn StoreKind>,
        peer_ports: usize,
        plan: &Plan,
        node: usize,
    ) -> Result<ChildNode, ClusterError> {
        // Only once: programs that change their files while they run find their own version after a restart.
        match kind.startup() {
            Some(startup) => startup.write_files(plan, node)?,
            None => plan.prepare(node)?,
        }
        let command = command(kind, plan, node, true, None)?;
        Ok(ChildNode {
            kind: Arc::clone(kind),
            first_kind: Arc::clone(kind),
            peer_ports,
            node_spec: plan.seats[node].clone(),
            plan: plan.clone(),
            number: node,
            has_been_ready: false,
            replacement: None,
            log_from: 0,
            command,
            excuse: Excuse::default(),
            tracer: None,
            namespace: None,
            child: None,
            control: None,
            command_sent_at: Duration::ZERO,
            pid: if kind.has_several_processes() { SharedPid::with_children() } else { SharedPid::default() },
            exit: None,
            allowed_exit_code: None,
            expected_exit: None,
            paused: false,
            nodes: plan.folder.clone(),
            oom_kills_at_start: 0,
            copies_made: 0,
            copies: BTreeMap::new(),
        })
    }

    /// Makes the node run in a network namespace.
    pub(crate) fn enclose(&mut self, namespace: &Namespace) {
        self.command = namespace.enclose(self.command.as_std()).into();
        self.namespace = Some(namespace.clone());
    }

    /// Makes the node run below a tracer, unless there is nothing to watch. `executable` has the tracer's commands.
    pub(crate) fn trace(
        &mut self,
        executable: &Path,
        watch: Watch,
    ) -> Result<Option<LocalTracer>, ClusterError> {
        if !watch.is_empty() {
            self.tracer = Some(LocalTracer::start(
                self.name(),
                self.kind.startup().map(|startup| startup.file()),
                executable,
                watch,
                &self.node_spec.data,
            )?);
        }
        Ok(self.tracer.clone())
    }

    /// The handle that allows the node to fail.
    pub(crate) fn excuse(&self) -> Excuse {
        self.excuse.clone()
    }

    /// A handle that always has the PID of the current process.
    pub(crate) fn shared_pid(&self) -> SharedPid {
        self.pid.clone()
    }

    async fn await_reply(&mut self) -> Result<Answer, ClusterError> {
        let answer = match &mut self.control {
            Some(control) => timeout(ANSWER_TIMEOUT, control.response()).await,
            None => Ok(Err("cannot reply: it is not running".to_owned())),
        };
        let answer = answer.unwrap_or_else(|_| Err(format!("did not reply within {ANSWER_TIMEOUT:?}")));
        answer.map_err(|what| self.process_error(what))
    }

    fn set_paused(&mut self, paused: bool) {
        self.paused = paused;
        self.pid.update(self.pid(), paused);
    }

    fn check_not_held(&self) -> Result<(), ClusterError> {
        if self.pid.is_held() {
            Err(self.process_error("must not run again, so that its data stays as it is".to_owned()))
        } else {
            Ok(())
        }
    }

    /// The exit status, if the process has just ended. Returned once.
    fn notice_exit(&mut self) -> Option<Exit> {
        let exit = self.child.as_mut()?.try_wait()?;
        // `control` stays, because replies can still be read.
        (self.child, self.paused, self.exit) = (None, false, Some(exit));
        self.pid.set(None);
        Some(exit)
    }

    fn classify_exit(&mut self, exit: Exit) -> Result<Exit, ClusterError> {
        // Wrappers and `node-group` pass the signal on as an exit code.
        if exit.is_due_to(Signal::SIGKILL) {
            return Err(self.killed());
        }
        if exit.code().is_none() || exit.code() != self.allowed_exit_code {
            let crash = self.crashed(format!("exited unexpectedly with {exit}"), Some(exit));
            return self.excuse.judge(crash).map(|()| exit);
        }
        self.expected_exit = Some(exit);
        Ok(exit)
    }

    /// The node's process, which is about to get this signal.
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

    /// The error for a process that was killed, but not by this suite.
    fn killed(&self) -> ClusterError {
        let oom_kills = oom_kills().saturating_sub(self.oom_kills_at_start);
        ClusterError::killed(self.name().to_owned(), oom_kills)
    }

    fn crashed(&self, what: String, exit: Option<Exit>) -> ClusterError {
        let crash = ClusterError::Crashed {
            surroundings: self.kind.is_reference_store() && exit.is_some_and(Exit::blames_surroundings),
            node: self.name().to_owned(),
            what,
            log: self.node_spec.log.clone(),
            tail: self.cause_in_log(),
        };
        self.ended(exit, crash)
    }

    fn process_error(&self, what: String) -> ClusterError {
        ClusterError::Process { node: self.name().to_owned(), what }
    }
}

#[tonic::async_trait]
impl Node for ChildNode {
    fn name(&self) -> &str {
        &self.node_spec.name
    }

    fn pid(&self) -> Option<i32> {
        self.pid.get().map(Pid::as_raw)
    }

    fn is_paused(&self) -> bool {
        self.paused
    }

    fn free_bytes(&self) -> Option<u64> {
        free_bytes(&self.nodes)
    }

    fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
        let exit = self.notice_exit()?;
        Some(self.classify_exit(exit))
    }

    fn take_copy(&mut self, number: u32) -> Result<Box<dyn KeptCopy>, ClusterError> {
        match self.copies.remove(&number) {
            Some(copy) => Ok(Box::new(copy)),
            None => Err(ClusterError::process(self.name(), "has no such copy of its data")),
        }
    }

    fn apply_plan(&mut self, plan: &Plan, node: usize) -> Result<(), ClusterError> {
        (self.plan, self.number) = (plan.clone(), node);
        self.node_spec = plan.seats[node].clone();
        self.renew_command()
    }

    async fn replace(&mut self, replacement: Replacement) -> Result<(), ClusterError> {
        self.become_replacement(replacement)
    }

    async fn reconfigure(&mut self, relaunch: Relaunch) -> Result<Relaunched, ClusterError> {
        self.relaunch(&relaunch).await
    }

    async fn add_argument(&mut self, argument: String) -> Result<(), ClusterError> {
        self.command.arg(argument);
        Ok(())
    }

    async fn prepare_data(&mut self) -> Result<Result<(), String>, ClusterError> {
        let startup =
            self.kind.startup().ok_or_else(|| ClusterError::unsupported(self.name(), "prepare_data"))?;
        Ok(startup.prepare(&self.plan, self.number).await)
    }

    async fn set_up(&mut self, part: usize) -> Result<Result<(), String>, ClusterError> {
        let startup = self.kind.startup().ok_or_else(|| ClusterError::unsupported(self.name(), "set_up"))?;
        Ok(startup.set_up(&self.plan, self.number, part).await)
    }

    async fn start(&mut self) -> Result<(), ClusterError> {
        if let Some(Err(crash)) = self.take_exit() {
            return Err(crash);
        }
        if self.child.is_some() {
            return Err(self.process_error("is already running".to_owned()));
        }
        debug_assert!(
            self.pid().is_none() && !self.paused,
            "{} has no process, but the state of one",
            self.name()
        );
        self.check_not_held()?;
        self.excuse.note_start();
        let log = self.open_log()?;
        let copy = log.try_clone().map_err(|source| self.log_error(source))?;
        self.log_from = log.metadata().map_or(0, |about| about.len());
        let assertions_file = assertions::next_file(&self.nodes.join(&self.node_spec.name))
            .map_err(|source| self.log_error(source))?;
        let mut traced =
            self.tracer.as_ref().map(|tracer| Command::from(tracer.enclose(self.command.as_std())));
        let command = traced.as_mut().unwrap_or(&mut self.command);
        command.env(assertions::VARIABLE, assertions_file);
        command.stderr(log);
        if self.kind.is_reference_store() {
            // For fault commands and replies: see `control`.
            command.stdin(Stdio::piped()).stdout(Stdio::piped())
        } else {
            command.stdin(Stdio::null()).stdout(copy)
        };
        self.oom_kills_at_start = oom_kills();
        let spawned = Child::spawn(command, self.kind.has_several_processes());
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
        let pid = self.child.insert(child).pid().as_raw();
        self.set_paused(false);
        if let Some(tracer) = &self.tracer {
            tracer.ask(Request::Attach(pid)).await?;
        }
        Ok(())
    }

    async fn ready(&mut self) -> Result<(), ClusterError> {
        let ready = self.wait_until_ready().await;
        ready.or_else(|error| self.excuse.judge(error))
    }

    async fn kill(&mut self) -> Result<i32, ClusterError> {
        let child = self.child_for(Signal::SIGKILL)?;
        let (pid, killed) = (child.pid().as_raw(), child.kill().await);
        let exit = self.reaped(killed)?;
        match exit.signal() {
            Some(signal) if signal == Signal::SIGKILL as i32 => Ok(pid),
            _ => {
                let crash = self.crashed(format!("exited with {exit} before it could be killed"), Some(exit));
                self.excuse.judge(crash).map(|()| pid)
            }
        }
    }

    async fn stop(&mut self) -> Result<i32, ClusterError> {
        let is_other_store = !self.kind.is_reference_store();
        let limit = if is_other_store { OTHER_STORE_STOP_TIMEOUT } else { STOP_TIMEOUT };
        let child = self.child_for(Signal::SIGTERM)?;
        let (pid, stopped) = (child.pid().as_raw(), child.terminate(limit).await);
        let exit = self.reaped(stopped)?;
        let is_stop_code = self.kind.stop_code().is_none_or(|code| exit.code() == Some(code));
        let is_expected = exit.is_success() || is_stop_code;
        let is_orderly = is_expected || (is_other_store && exit.is_due_to(Signal::SIGTERM));
        if is_orderly && !self.last_log().shows_crash(exit) {
            Ok(pid)
        } else {
            let crash = self.crashed(format!("ended with {exit} after SIGTERM"), Some(exit));
            self.excuse.judge(crash).map(|()| pid)
        }
    }

    async fn pause(&mut self) -> Result<i32, ClusterError> {
        let child = self.child_for(Signal::SIGSTOP)?;
        let (pid, paused) = (child.pid().as_raw(), child.pause().await);
        paused.map_err(|error| self.child_error(&error))?;
        self.set_paused(true);
        if let Some(tracer) = &self.tracer {
            tracer.await_suspension().await?;
        }
        Ok(pid)
    }

    async fn resume(&mut self) -> Result<i32, ClusterError> {
        self.check_not_held()?;
        let child = self.child_for(Signal::SIGCONT)?;
        let (pid, resumed) = (child.pid().as_raw(), child.resume().await);
        resumed.map_err(|error| self.child_error(&error))?;
        self.set_paused(false);
        Ok(pid)
    }

    async fn send_command(&mut self, command: faults::Command) -> Result<(), ClusterError> {
        self.command_sent_at = OsClock.now();
        let sent = match &mut self.control {
            Some(control) => control.send(command).await,
            None => Err("does not accept commands: it is not running".to_owned()),
        };
        sent.map_err(|what| self.process_error(what))
    }

    async fn answer(&mut self) -> Result<TimedAnswer, ClusterError> {
        Ok(TimedAnswer {
            answer: self.await_reply().await?,
            asked_at: self.command_sent_at,
            answered_at: OsClock.now(),
        })
    }

    async fn last_answer(&mut self) -> Result<Option<Answer>, ClusterError> {
        let Some(control) = &mut self.control else {
            return Ok(None);
        };
        let last = timeout(ANSWER_TIMEOUT, control.last_response()).await;
        Ok(last.ok().flatten())
    }

    async fn cut_power(&mut self, torn: Option<u64>) -> Result<(), ClusterError> {
        let within_ms = POWER_CUT_DELAY_MAX.as_millis() as u64;
        self.send_command(faults::Command::PowerCut { torn, within_ms }).await
    }

    async fn await_power_off(&mut self) -> Result<(i32, Loss), ClusterError> {
        let pid = self.pid().unwrap_or_default();
        let answer = self.await_reply().await;
        let exit = self.wait_for_exit(STOP_TIMEOUT).await?;
        match (answer?.loss, exit.signal()) {
            (Some(loss), Some(signal)) if signal == Signal::SIGKILL as i32 => Ok((pid, loss)),
            _ => Err(self.crashed(format!("ended with {exit} instead of losing its power"), Some(exit))),
        }
    }

    async fn poll_exit(&mut self) -> Result<Option<RawExit>, ClusterError> {
        Ok(self.take_exit().transpose()?.map(RawExit::from))
    }

    async fn allowed_exit(&mut self, wait: bool) -> Result<Option<RawExit>, ClusterError> {
        if wait && self.child.is_some() {
            match self.wait_for_exit(STOP_TIMEOUT).await {
                Ok(exit) => drop(self.classify_exit(exit)?),
                // The process is still running.
                Err(error) => tracing::debug!("{error}"),
            }
        }
        Ok(self.expected_exit.map(RawExit::from))
    }

    async fn copy_data(&mut self) -> Result<u32, ClusterError> {
        self.copies_made += 1;
        let to = format!("copy-{}", self.copies_made);
        let was_running = self.pid().is_some() && !self.paused;
        if was_running {
            self.pause().await?;
        }
        let copy = FolderCopy::take(&self.node_spec.data, &to).await;
        if was_running {
            self.resume().await?;
        }
        let earlier = self.copies.insert(self.copies_made, copy?);
        debug_assert!(earlier.is_none(), "copy {} was made twice", self.copies_made);
        Ok(self.copies_made)
    }

    async fn restore_copy(&mut self, number: u32) -> Result<(), ClusterError> {
        let copy = self.take_copy(number)?;
        copy.put_back().await
    }

    async fn read_byte(&mut self, file: PathBuf, offset: u64) -> Result<u8, ClusterError> {
        read_byte(&self.nodes.join(self.name()), &file, offset)
            .map_err(|error| self.process_error(format!("cannot read {}: {error}", file.display())))
    }

    async fn read_log(&mut self) -> Result<String, ClusterError> {
        fs::read(&self.node_spec.log)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .map_err(|error| self.process_error(format!("its log cannot be read: {error}")))
    }

    async fn halt(&mut self) -> Result<(), ClusterError> {
        let paused = self.child_for(Signal::SIGSTOP)?.pause_unless_exiting().await;
        paused.map_err(|error| self.child_error(&error))?;
        self.set_paused(true);
        Ok(())
    }

    async fn discard(&mut self) -> Result<(), ClusterError> {
        if self.child.is_some() {
            self.kill().await?;
        }
        Ok(())
    }

    async fn end(&mut self) -> Result<(), ClusterError> {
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

    fn allow_exit(&mut self, exit_code: Option<i32>) {
        self.allowed_exit_code = exit_code;
    }

    fn remove_copy(&mut self, number: u32) {
        self.copies.remove(&number);
    }
}
