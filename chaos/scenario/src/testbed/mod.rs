//! Where nodes run, and the operations that faults use there.
//!
//! A fault is written once, against [`Testbed`]. There is one for each [`Engine`]: `Processes` runs nodes as processes, here or on
//! other hosts, and the simulator is the other. Operations return evidence of what was observed, not of what was requested: this is what
//! proves a fault.

mod cluster_error;
pub mod command;
mod cut_mode;
mod disk;
mod engine;
mod errors;
mod excuse;
#[cfg(test)]
pub(crate) mod fake;
pub mod links;
mod node_names;
mod power;
mod proof;
mod relaunch;
mod service;
mod traceable;

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use judge::facts::{Deviation, RunErrors};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::requests::Act;
use record::{Evidence, Nanos};
use server::faults::DamageKind;
use tracer::Model;

use crate::monitor::Monitor;
use crate::syntax::{Drift, FileEvent, Jump};

pub use crate::monitor::Awaited;
pub(crate) use crate::monitor::ClusterEvent;
pub use crate::stalls::StallMonitor;
pub use crate::syntax::Occurrence;
pub use cluster_error::{ClusterError, LateStart, THIS_MACHINE};
pub use command::{CommandCall, CommandLog, NodePlaceholder, Unhealed, program_name};
pub use cut_mode::CutMode;
pub use disk::{CutPoints, DiskTrouble, Reached};
pub use engine::Engine;
pub use errors::free_bytes;
pub use excuse::Excuse;
pub use links::{LinkFault, Route, directions};
pub use node_names::NodeNames;
pub use power::PowerCut;
pub use proof::Proof;
pub use proxy::{Symptom, Traffic};
pub use record::{evidence_of, neutral_evidence};
pub use relaunch::{Relaunch, Relaunched};
pub use service::{Freeze, Service};
pub use traceable::check_tracing;

/// The result of an operation on a cluster.
pub type Result<T = ()> = std::result::Result<T, ClusterError>;

/// One injection of a fault, from injection to healing.
pub struct Injection<'a> {
    /// The fault's index in the plan. A testbed uses it as the key for what has to be undone.
    pub number: usize,
    /// The target nodes, counted from 0.
    pub nodes: &'a [usize],
    /// The node through which the fault is requested, if the scenario names one.
    pub via: Option<usize>,
    /// How long the fault is to last.
    pub length: Duration,
    /// The generator for all random choices of the fault.
    pub rng: &'a mut ChaCha8Rng,
    pub evidence: Vec<Evidence>,
    pub deviations: Vec<Deviation>,
    /// The nodes that have started on a damaged log without reporting it.
    pub overlooked: Vec<String>,
    /// When the fault took effect, if later than its injection.
    pub took_effect: Option<Nanos>,
    /// How the wait for an operation on a file has ended, if the injection began with one.
    pub waited: Option<Waited>,
    /// What the label of the fault has to say besides, such as the model of a file system that the tracer has applied.
    pub remark: Option<String>,
    /// What a healing that has succeeded has done.
    pub healing: Healing,
}

/// How the time of a fault has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Healing {
    Undone,
    /// The fault was made as planned, or not at all, and nothing was to undo it.
    NotPlanned,
    /// The fault was cut short, and nothing can undo it.
    Impossible,
}

/// The end of a wait. The fault excuses nothing before it.
#[derive(Debug, Clone, Copy)]
pub enum Waited {
    Until(Nanos),
    /// Nothing was done to the targets.
    InVain,
}

impl<'a> Injection<'a> {
    pub fn new(
        number: usize,
        nodes: &'a [usize],
        length: Duration,
        rng: &'a mut ChaCha8Rng,
    ) -> Injection<'a> {
        Injection {
            number,
            nodes,
            via: None,
            length,
            rng,
            evidence: Vec::new(),
            deviations: Vec::new(),
            overlooked: Vec::new(),
            took_effect: None,
            waited: None,
            remark: None,
            healing: Healing::Undone,
        }
    }

    /// Records an observation that shows whether the fault took effect.
    pub fn add_evidence(&mut self, effective: bool, what: impl Into<String>) {
        self.evidence.push(evidence_of(effective, what.into()));
    }

    /// Records an observation that proves nothing either way.
    pub fn notes(&mut self, what: impl Into<String>) {
        self.evidence.push(neutral_evidence(what.into()));
    }

    /// Records that the fault did more or less than its kind says, with a note for people.
    pub fn deviates(&mut self, deviation: Deviation, what: impl Into<String>) {
        self.deviations.push(deviation);
        self.notes(what);
    }

    /// A seed for random choices that are made elsewhere, such as in a node.
    pub fn seed(&mut self) -> u64 {
        self.rng.random()
    }
}

/// A cluster and the operations on it. If an operation fails, what it did so far is undone like a complete one.
/// An operation is only called if the run was admitted with its [`Capability`](crate::store::Capability).
pub trait Testbed {
    /// The observer of the nodes.
    fn monitor(&self) -> &Monitor;

    /// Time since the start of the load, on the clock that all records use.
    fn now(&self) -> Nanos;

    /// Waits until `time`. Returns false if the run is to end. Faults wait only with this, because time may be virtual.
    async fn wait_until(&mut self, time: Nanos) -> bool {
        self.wait_for(&[], time).await
    }

    /// Like `wait_until`, but only until one of these events has [happened](Testbed::happened), which may be at once.
    async fn wait_for(&mut self, awaited: &[Awaited], time: Nanos) -> bool;

    /// The first of these events so far.
    fn happened(&self, awaited: &Awaited) -> Option<ClusterEvent> {
        self.monitor().events().first(awaited)
    }

    /// The leader according to the roles of the nodes or to the writes that they acknowledge, whichever is newer.
    fn leader(&self) -> Option<usize> {
        self.monitor().events().leader().or_else(|| self.monitor().leader())
    }

    /// The nodes that do not run, or have not shown after `since` that they serve, although they could have.
    fn not_serving(&self, since: Nanos) -> Vec<usize> {
        let (running, events) = (self.running(), self.monitor().events());
        let serves = |node: &usize| {
            running[*node] && (events.has_served(*node, since) || events.is_unasked(*node, since))
        };
        (0..running.len()).filter(|node| !serves(node)).collect()
    }

    /// Whether no write is owed `since` then, and one node leads if the store has roles.
    fn cluster_serves(&self, since: Nanos) -> bool {
        let events = self.monitor().events();
        // The leader may be a node that has joined.
        let has_leader = self.leader().is_some() || self.monitor().leader_name().is_some();
        !events.owes_write(since) && (has_leader || !events.has_roles())
    }

    /// Whether the cluster and every node have shown after `since` that they serve.
    fn all_serve(&self, since: Nanos) -> bool {
        self.not_serving(since).is_empty() && self.cluster_serves(since)
    }

    /// The nodes that have exited without a cause, and that nobody will start again. In the simulator, a wait for them costs no time.
    fn staying_down(&self) -> Vec<usize> {
        Vec::new()
    }

    /// Whether half of the nodes stay down. The verdict is then a crash, and no wait can change that.
    fn has_crashed_for_good(&self) -> bool {
        2 * self.staying_down().len() >= self.running().len()
    }

    /// Sets whether operations return right after acting, where that is safe. Their slow part then ends later, with a [`Proof`].
    fn defer_proofs(&mut self, defers: bool);

    /// Whether a proof for this fault is still to be [taken](Testbed::take_proofs).
    fn is_proving(&self, number: usize) -> bool;

    /// After a [late start](ClusterError::is_late_start): waits for these nodes again. That ends with a [`Proof`] for this fault.
    fn await_starts(&mut self, _number: usize, _nodes: &[usize]) {
        unreachable!("only the processes of a store file start late")
    }

    /// The proofs that are complete.
    fn take_proofs(&mut self) -> Vec<Proof>;

    /// The errors of the run so far that are not the effect of a fault.
    fn errors(&mut self) -> &mut RunErrors;

    fn name(&self, node: usize) -> String;

    /// The name of the kind of a node, if the store has kinds.
    fn kind_of(&self, _node: usize) -> Option<&'static str> {
        None
    }

    /// The name that the next node to join will have.
    fn next_name(&self) -> String;

    /// Whether each node has a process that is neither suspended nor ending. It may still be starting.
    fn running(&self) -> Vec<bool>;

    /// Kills processes (SIGKILL).
    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Stops processes (SIGTERM), and waits until they have exited.
    async fn stop(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Suspends processes (SIGSTOP).
    async fn pause(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Resumes processes (SIGCONT).
    async fn resume(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Starts the nodes that have no process, on their existing data, and waits until they respond.
    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Gives nodes other settings or programs from their next start on.
    async fn reconfigure(&mut self, _relaunch: &Relaunch, _injection: &mut Injection<'_>) -> Result {
        Err(ClusterError::Unsupported("restart nodes with other settings or programs".to_owned()))
    }

    /// Like [`restart`](Testbed::restart), but at another address, which the other nodes do not know.
    async fn restart_elsewhere(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Ends processes and discards their unsynced writes. With `torn`, some unsynced sectors survive.
    async fn cut_power(&mut self, torn: bool, model: Option<Model>, injection: &mut Injection<'_>) -> Result;

    /// Makes each of these nodes stop at an operation on a file, until the breakpoint `id` is cleared.
    async fn set_breakpoint(&mut self, _id: usize, _nodes: &[usize], event: &FileEvent) -> Result {
        Err(ClusterError::Unsupported(event.to_string()))
    }

    /// The first node that has reached the breakpoint, as of the last wait.
    fn reached(&self, _id: usize) -> Option<&Reached> {
        None
    }

    /// Removes the breakpoint, if it is set, and releases the nodes that it holds.
    async fn clear_breakpoint(&mut self, _id: usize) -> Result {
        Ok(())
    }

    /// Damages logs and kills the nodes, so that the next process reads the damaged data.
    async fn corrupt_logs(&mut self, rot: DamageKind, injection: &mut Injection<'_>) -> Result;

    /// Starts nodes on damaged logs, and checks whether they detect the damage.
    async fn restart_damaged(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Injects disk faults, in addition to those of other faults.
    async fn inject_disk_fault(&mut self, trouble: DiskTrouble, injection: &mut Injection<'_>) -> Result;

    /// Removes these disk faults, and restarts the nodes that have exited because of them.
    async fn heal_disk_fault(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Skews clocks, in addition to what other faults do to them.
    async fn skew_clocks(&mut self, jump: Jump, drift: Drift, injection: &mut Injection<'_>) -> Result;

    /// Removes this skew.
    async fn correct_clocks(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Copies data directories while the nodes keep running.
    async fn copy_data(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Kills nodes, and restarts them on the copies.
    async fn restore_data(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Removes the copies that were not restored.
    fn discard_copies(&mut self, injection: &mut Injection<'_>);

    /// Applies a fault to the links of the target nodes.
    async fn inject_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result;

    /// Removes a fault from the links.
    async fn heal_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result;

    /// Runs a command of the user, and waits up to `within` until the cluster shows an effect.
    async fn run_command(
        &mut self,
        _call: CommandCall<'_>,
        _within: Duration,
        _injection: &mut Injection<'_>,
    ) -> Result {
        Err(ClusterError::Unsupported("run commands".to_owned()))
    }

    /// Runs the command that heals, for the same nodes, if there is one and the first one was started.
    async fn undo_command(&mut self, _call: CommandCall<'_>, _injection: &mut Injection<'_>) -> Result {
        Ok(())
    }

    /// Asks the leader to transfer leadership to the target.
    async fn transfer_leadership(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Requests snapshots.
    async fn take_snapshots(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Requests a snapshot of a node, or else a transfer to it, apart from any fault. Waits for the outcome.
    async fn request(&mut self, act: Act, node: usize) -> Result<Vec<Evidence>> {
        // A request makes no random choice, and leaves nothing to undo.
        let (mut rng, nodes) = (ChaCha8Rng::seed_from_u64(0), [node]);
        let mut injection = Injection::new(usize::MAX, &nodes, Duration::ZERO, &mut rng);
        self.defer_proofs(false);
        if act == Act::Snapshot {
            self.take_snapshots(&mut injection).await?;
        } else {
            self.transfer_leadership(&mut injection).await?;
        }
        Ok(injection.evidence)
    }

    /// Requests the removal of the target, an original member: once from the node `via`, or else from the leader until it is done. Does
    /// not wait for the result. The process keeps running.
    async fn remove_original(&mut self, via: Option<usize>, injection: &mut Injection<'_>) -> Result;

    /// If the target was removed, lets a node with empty data take its place as a voter. Returns false while that is still in progress.
    async fn replace_removed(&mut self, injection: &mut Injection<'_>) -> Result<bool>;

    /// Starts a new node, which then joins the cluster as a voter.
    async fn add_member(&mut self, injection: &mut Injection<'_>) -> Result;

    /// Removes the node that `add_member` has added. Returns false while the removal is still in progress.
    async fn remove_member(&mut self, injection: &mut Injection<'_>) -> Result<bool>;
}

/// Runs a future to its end where time is virtual. Operations are never pending there: they advance the time themselves.
pub fn run_now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(done) => done,
        Poll::Pending => unreachable!("where time is virtual, faults wait only with `Testbed::wait_until`"),
    }
}
