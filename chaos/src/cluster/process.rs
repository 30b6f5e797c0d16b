//! One node process, on this machine or on another host: it can be started, killed, stopped, suspended, and
//! restarted on the same ports and data.

use std::io;
use std::path::Path;

use loadgen::target::{NodeSpec, Plan};
use nix::unistd::Pid;
use server::faults::{self, Answer, Loss};

use super::{ClusterError, DataCopy, Exit, LocalProcess, SharedPid, read_byte};
use crate::agent::RemoteProcess;
use crate::agent::{NodeOrder, TimedAnswer};

/// A node with its command line, and with its process while there is one.
pub struct NodeProcess {
    process: AnyProcess,
    pid: SharedPid,
    starts: u32,
}

enum AnyProcess {
    Here(Box<LocalProcess>),
    OnHost(Box<RemoteProcess>),
}

/// Calls this method of a process on this machine, or sends this order to the agent beside one on another host.
macro_rules! carry_out {
    ($node:expr, $method:ident($($argument:expr),*), $order:expr) => {
        match &mut $node.process {
            AnyProcess::Here(process) => process.$method($($argument),*).await,
            AnyProcess::OnHost(process) => process.orders.execute($order).await,
        }
    };
}

impl From<LocalProcess> for NodeProcess {
    fn from(process: LocalProcess) -> NodeProcess {
        NodeProcess {
            pid: process.shared_pid(),
            process: AnyProcess::Here(Box::new(process)),
            starts: 0,
        }
    }
}

impl From<RemoteProcess> for NodeProcess {
    fn from(process: RemoteProcess) -> NodeProcess {
        NodeProcess {
            pid: process.orders.pid().clone(),
            process: AnyProcess::OnHost(Box::new(process)),
            starts: 0,
        }
    }
}

impl NodeProcess {
    /// Changes its addresses and command line; this takes effect at the next start. Only on this machine.
    pub(super) fn apply_plan(&mut self, plan: &Plan, node: usize) -> Result<(), ClusterError> {
        match &mut self.process {
            AnyProcess::Here(process) => process.apply_plan(plan, node),
            AnyProcess::OnHost(_) => Err(ClusterError::cannot_move()),
        }
    }

    /// Appends an argument to its command line.
    pub(super) async fn add_argument(&mut self, argument: &str) -> Result<(), ClusterError> {
        match &mut self.process {
            AnyProcess::Here(process) => {
                process.add_argument(argument);
                Ok(())
            }
            AnyProcess::OnHost(process) => {
                let order = NodeOrder::AddArgument(argument.to_owned());
                process.orders.execute(order).await
            }
        }
    }

    /// Its name and ports. All hosts and this machine reach them at the same addresses.
    pub(super) fn node_spec(&self) -> &NodeSpec {
        match &self.process {
            AnyProcess::Here(process) => &process.node_spec,
            AnyProcess::OnHost(process) => &process.node_spec,
        }
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        &self.node_spec().name
    }

    /// Its direct address for clients.
    pub fn address(&self) -> String {
        self.node_spec().address()
    }

    /// The id of its process, if it has one.
    pub fn pid(&self) -> Option<i32> {
        self.pid.get().map(Pid::as_raw)
    }

    /// Always the id of the current process.
    pub(crate) fn shared_pid(&self) -> SharedPid {
        self.pid.clone()
    }

    /// Whether it has a process that is not suspended.
    pub fn runs(&self) -> bool {
        self.pid().is_some() && !self.is_paused()
    }

    /// Whether it is suspended.
    pub fn is_paused(&self) -> bool {
        match &self.process {
            AnyProcess::Here(process) => process.is_paused(),
            AnyProcess::OnHost(_) => self.pid.is_stopped(),
        }
    }

    /// Whether it has a process, according to its host: callers may have given up before they knew.
    pub(super) async fn has_process(&self) -> bool {
        if let AnyProcess::OnHost(process) = &self.process {
            process.orders.refresh().await;
        }
        self.pid().is_some()
    }

    /// The name of its host, and the free space there for its data in bytes; `None` on this machine.
    pub(crate) fn free_space_on_host(&self) -> Option<(&str, u64)> {
        match &self.process {
            AnyProcess::Here(_) => None,
            AnyProcess::OnHost(process) => Some(process.orders.free_space()),
        }
    }

    /// How often it has been started.
    pub fn starts(&self) -> u32 {
        self.starts
    }

    /// Starts the process; [`NodeProcess::ready`] waits until it responds.
    pub async fn start(&mut self) -> Result<(), ClusterError> {
        match &mut self.process {
            AnyProcess::Here(process) => process.start().await?,
            AnyProcess::OnHost(process) => process.orders.start().await?,
        }
        self.starts += 1;
        Ok(())
    }

    /// Waits until the node responds.
    pub async fn ready(&mut self) -> Result<(), ClusterError> {
        carry_out!(self, ready(), NodeOrder::Ready)
    }

    /// Kills the process (SIGKILL) and waits until it is gone. Returns its process id.
    pub async fn kill(&mut self) -> Result<i32, ClusterError> {
        carry_out!(self, kill(), NodeOrder::Kill)
    }

    /// Sends a command for its disk or clock; [`NodeProcess::answer`] waits for the reply. The node must have
    /// been started with [`obedient`](super::ClusterSpec::obedient).
    pub async fn send_command(&mut self, command: faults::Command) -> Result<(), ClusterError> {
        carry_out!(self, send_command(command), NodeOrder::SendCommand(command))
    }

    /// Waits for the reply to the last command.
    pub async fn answer(&mut self) -> Result<Answer, ClusterError> {
        Ok(self.timed_answer().await?.answer)
    }

    /// Like [`answer`](NodeProcess::answer). The times are those of the machine on which the node runs.
    pub(crate) async fn timed_answer(&mut self) -> Result<TimedAnswer, ClusterError> {
        carry_out!(self, timed_answer(), NodeOrder::Answer)
    }

    /// Cuts the node's power: its unsynced data is lost, or only part of it if `torn` is a seed.
    /// [`NodeProcess::await_power_off`] waits until the process is gone.
    pub async fn cut_power(&mut self, torn: Option<u64>) -> Result<(), ClusterError> {
        carry_out!(self, cut_power(torn), NodeOrder::CutPower { torn })
    }

    /// Waits until a node without power is gone. Returns its process id and what was lost.
    pub async fn await_power_off(&mut self) -> Result<(i32, Loss), ClusterError> {
        carry_out!(self, await_power_off(), NodeOrder::AwaitPowerOff)
    }

    /// Stops the process (SIGTERM) and waits until it has exited. Returns its process id.
    pub async fn stop(&mut self) -> Result<i32, ClusterError> {
        carry_out!(self, stop(), NodeOrder::Stop)
    }

    /// Suspends the process (SIGSTOP), and waits until the system reports it as stopped. Returns its process
    /// id.
    pub async fn pause(&mut self) -> Result<i32, ClusterError> {
        carry_out!(self, pause(), NodeOrder::Pause)
    }

    /// Suspends the process, but accepts that it may be exiting.
    pub(super) async fn pause_unless_exiting(&mut self) -> Result<(), ClusterError> {
        carry_out!(self, pause_unless_exiting(), NodeOrder::PauseUnlessExiting)
    }

    /// Resumes a suspended process (SIGCONT). Returns its process id.
    pub async fn resume(&mut self) -> Result<i32, ClusterError> {
        carry_out!(self, resume(), NodeOrder::Resume)
    }

    /// From now on, the node may exit with this code because of an injected fault. A restart or `None`
    /// revokes this.
    pub fn allow_exit(&mut self, exit_code: Option<i32>) {
        match &mut self.process {
            AnyProcess::Here(process) => process.allow_exit(exit_code),
            AnyProcess::OnHost(process) => process.orders.send(NodeOrder::AllowExit(exit_code)),
        }
    }

    /// The exit of a process that was not asked to end: an expected one, or a crash. Returned once.
    pub fn ended_by_itself(&mut self) -> Option<Result<Exit, ClusterError>> {
        match &mut self.process {
            AnyProcess::Here(process) => process.ended_by_itself(),
            AnyProcess::OnHost(process) => process.orders.take_end(),
        }
    }

    /// The expected exit of the last process, if there was one. With `wait`, the process gets time to exit.
    pub async fn allowed_exit(&mut self, wait: bool) -> Result<Option<Exit>, ClusterError> {
        match &mut self.process {
            AnyProcess::Here(process) => process.allowed_exit(wait).await,
            AnyProcess::OnHost(process) => {
                let exit: Option<i32> = process.orders.execute(NodeOrder::AllowedExit { wait }).await?;
                Ok(exit.map(Exit::from_raw))
            }
        }
    }

    /// The last reply before the process ended; `None` for stores other than the reference store.
    pub async fn last_answer(&mut self) -> Option<Answer> {
        match &mut self.process {
            AnyProcess::Here(process) => process.last_answer().await,
            AnyProcess::OnHost(process) => process.orders.execute(NodeOrder::LastAnswer).await.ok()?,
        }
    }

    /// Copies its data at a single moment, like a snapshot of a virtual machine: a running process is
    /// suspended meanwhile.
    pub async fn copy_data(&mut self) -> Result<DataCopy, ClusterError> {
        match &mut self.process {
            AnyProcess::Here(process) => process.copy_data().await.map(DataCopy::from),
            AnyProcess::OnHost(process) => process.copy_data().await.map(DataCopy::from),
        }
    }

    /// The contents of its log. Empty if it cannot be read, and for a node on another host.
    pub fn said(&self) -> String {
        match &self.process {
            AnyProcess::Here(process) => process.read_log().unwrap_or_default(),
            AnyProcess::OnHost(_) => String::new(),
        }
    }

    /// The contents of its log, wherever the node runs.
    pub(crate) async fn read_log(&self) -> Result<String, ClusterError> {
        match &self.process {
            AnyProcess::Here(process) => process.read_log(),
            AnyProcess::OnHost(process) => process.orders.execute(NodeOrder::ReadLog).await,
        }
    }

    /// Reads a byte of one of its files, given by the path that the node has reported.
    pub(crate) async fn read_byte(&self, file: &Path, offset: u64) -> io::Result<u8> {
        match &self.process {
            AnyProcess::Here(_) => read_byte(file, offset),
            AnyProcess::OnHost(process) => {
                let file = file.to_owned();
                let byte = process.orders.execute(NodeOrder::ReadByte { file, offset });
                byte.await.map_err(io::Error::other)
            }
        }
    }

    /// Ends the process in any state, gracefully if possible. Returns an error if a node of the reference
    /// store had to be killed, reported an error, or had ended before.
    pub(super) async fn end(&mut self) -> Result<(), ClusterError> {
        carry_out!(self, end(), NodeOrder::End)
    }
}
