//! The trait [`Node`]. Each operation is declared here, and nowhere else.

use std::path::PathBuf;
use std::time::Duration;

use scenario::testbed::{ClusterError, Relaunch, Relaunched};
use serde::{Deserialize, Serialize};
use server::faults::{Answer, Command, Loss};
use stores::target::{Exit, Plan};

use super::KeptCopy;
use super::declare::declare_node;

declare_node! {
    // Ordinary methods. They are never sent to an agent.
    local {
        fn name(&self) -> &str;

        /// The PID of the node's process on its host, while it has one.
        fn pid(&self) -> Option<i32>;

        /// Whether the node's process is suspended.
        fn is_paused(&self) -> bool;

        /// Whether the node has a process once all earlier operations have ended, including those whose callers have given up.
        async fn has_process(&self) -> bool {
            self.pid().is_some()
        }

        /// Whether the node can be dropped without killing or healing anything.
        fn is_idle(&self) -> bool {
            self.pid().is_none()
        }

        /// The free space on the disk with the node's data, if that is known.
        fn free_bytes(&self) -> Option<u64> {
            None
        }

        /// The exit of a process that was not asked to end: an allowed one, or a crash. Returned once.
        fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>>;

        /// Hands over a copy that [`Node::copy_data`] has made.
        fn take_copy(&mut self, _number: u32) -> Result<Box<dyn KeptCopy>, ClusterError> {
            Err(ClusterError::unsupported(self.name(), "take_copy"))
        }

        /// Changes the addresses and command line to match node number `node`, from its next start on.
        fn apply_plan(&mut self, _plan: &Plan, _node: usize) -> Result<(), ClusterError> {
            Err(ClusterError::unsupported(self.name(), "apply_plan"))
        }
    }

    // Each becomes `async fn name(&mut self, …) -> Result<…, ClusterError>`. Arguments and results must be serializable.
    operations {
        /// Appends an argument to the node's command line.
        fn add_argument(argument: String) -> ();

        /// Runs what a store file prepares before the first start. The result says what has failed.
        fn prepare_data() -> Result<(), String>;

        /// Tries a part of the set-up of a store file once. The result says what has failed.
        fn set_up(part: usize) -> Result<(), String>;

        /// Starts the process. If the last one has crashed and that is not reported yet, returns the crash instead.
        fn start() -> ();

        /// Waits until the node responds. Fails at once if its process has ended.
        fn ready() -> ();

        /// Kills the process (SIGKILL), and waits until it is gone. Returns its PID.
        fn kill() -> i32;

        /// Stops the process (SIGTERM), and waits until it has exited. Returns its PID.
        fn stop() -> i32;

        /// Suspends the process (SIGSTOP), and waits until the system reports it as stopped. Returns its PID.
        fn pause() -> i32;

        /// Resumes a suspended process (SIGCONT). Returns its PID.
        fn resume() -> i32;

        /// Sends a command for the node's disk or clock. The node must have been started with fault injection.
        fn send_command(command: Command) -> ();

        /// Waits for the reply to the last command.
        fn answer() -> TimedAnswer;

        /// The last reply before the process ended; `None` for stores other than the reference store.
        fn last_answer() -> Option<Answer>;

        /// Cuts the node's power: its unsynced data is lost, or only part of it if `torn` is a seed.
        fn cut_power(torn: Option<u64>) -> ();

        /// Waits until a node without power is gone. Returns its PID and what was lost.
        fn await_power_off() -> (i32, Loss);

        /// [`Node::take_exit`] for a caller on another host. A crash is the error.
        fn poll_exit() -> Option<RawExit>;

        /// The allowed exit of the last process, if there was one. With `wait`, the process gets time to exit.
        fn allowed_exit(wait: bool) -> Option<RawExit>;

        /// Copies the node's data at a single moment, like a snapshot of a virtual machine: a running process is suspended meanwhile.
        /// Returns the number of the copy.
        fn copy_data() -> u32;

        /// Replaces the node's data with a copy. The node must not be running.
        fn restore_copy(number: u32) -> ();

        /// Deletes the node's data, and makes it a new member from its next start on. It must not be running.
        fn replace(replacement: Replacement) -> ();

        /// Gives the node other settings or programs from its next start on.
        fn reconfigure(relaunch: Relaunch) -> Relaunched;
        /// Reads a byte of one of the node's files, given by the path that the node has reported.
        fn read_byte(file: PathBuf, offset: u64) -> u8;

        /// The contents of the node's log.
        fn read_log() -> String;

        /// After a violation: suspends the process, even if it is exiting. An external node keeps running.
        fn halt() -> ();

        /// Kills the process, if there is one, so that its data stays as it is. An external node keeps running.
        fn discard() -> ();

        /// At the end of a run: ends the process in any state, gracefully if possible. Fails if a node of the reference store had to be
        /// killed, reported an error, or had ended before. An external node is healed instead.
        fn end() -> ();
    }

    // Each becomes `fn name(&mut self, …)`, which neither waits nor fails. Nodes that do not implement one ignore it.
    notifications {
        /// From now on, the node may exit with this code because of an injected fault. A restart or `None` revokes this.
        fn allow_exit(exit_code: Option<i32>);

        /// Removes a copy of the node's data, unless the copy was restored.
        fn remove_copy(number: u32);
    }
}

impl NodeRequest {
    /// Whether the request only waits or runs a step of the start, so that it can be cancelled when its caller gives up. All others run to
    /// completion.
    pub(crate) fn only_waits(&self) -> bool {
        matches!(
            self,
            NodeRequest::ready { .. }
                | NodeRequest::prepare_data { .. }
                | NodeRequest::set_up { .. }
                | NodeRequest::answer { .. }
                | NodeRequest::last_answer { .. }
                | NodeRequest::await_power_off { .. }
                | NodeRequest::allowed_exit { .. }
        )
    }
}

/// The cluster that a node joins in the place of a removed member.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Replacement {
    /// What each node calls itself, this one included.
    pub names: Vec<String>,
    /// The nodes that are no members.
    pub absent: Vec<usize>,
}

/// An [`Exit`] that can be serialized.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RawExit(i32);

impl From<Exit> for RawExit {
    fn from(exit: Exit) -> RawExit {
        RawExit(exit.into_raw())
    }
}

impl RawExit {
    pub(crate) fn into_exit(self) -> Exit {
        Exit::from_raw(self.0)
    }
}

/// The reply of a node to a command for its disk or clock. The times come from the [`OsClock`](server::clock::OsClock) of its host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TimedAnswer {
    pub answer: Answer,
    /// When the command was sent to the node.
    pub(crate) asked_at: Duration,
    /// When the reply had arrived.
    pub(crate) answered_at: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Supports one operation, which returns its argument.
    struct Reader;

    #[tonic::async_trait]
    impl Node for Reader {
        fn name(&self) -> &str {
            "n1"
        }

        fn pid(&self) -> Option<i32> {
            None
        }

        fn is_paused(&self) -> bool {
            false
        }

        fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
            None
        }

        async fn read_byte(&mut self, _file: PathBuf, offset: u64) -> Result<u8, ClusterError> {
            Ok(offset as u8)
        }
    }

    #[tokio::test]
    async fn a_request_reaches_its_method_and_keeps_its_types_as_json() {
        let request = NodeRequest::read_byte { file: "log".into(), offset: 7 };
        let request: NodeRequest = serde_json::from_str(&serde_json::to_string(&request).unwrap()).unwrap();
        let response = request.dispatch(&mut Reader).await.unwrap();
        let response: NodeResponse =
            serde_json::from_str(&serde_json::to_string(&response).unwrap()).unwrap();
        assert!(matches!(response, NodeResponse::read_byte(7)), "{response:?}");
    }

    #[tokio::test]
    async fn what_a_node_does_not_implement_is_unsupported() {
        let error = Reader.cut_power(None).await.unwrap_err();
        assert!(matches!(error, ClusterError::Unsupported(_)) && !error.is_crash());
        assert_eq!(error.to_string(), "this testbed cannot do `cut_power` on node n1");
    }
}
