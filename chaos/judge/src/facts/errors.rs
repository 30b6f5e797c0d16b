//! Errors in a run that are not the effect of an injected fault.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use analysis::timeline::DamageLog;
use edges::secrets::mask_known;
use record::nanos::to_nanos;
use record::{Nanos, format};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::{Cause, FailedNode, FailureKind};

/// With less free space than this, a node of the reference store cannot start a new log segment.
const FREE_BYTES_MIN: u64 = 40 << 20;

/// An error of a testbed.
pub trait RunError: Display {
    /// The node that has crashed or not come back, if that is what the error says. It was noticed `at` this time.
    fn failed_node(&self, at: Nanos) -> Option<FailedNode>;
}

/// The reason to abort a run, once there is one. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Abort(watch::Sender<Option<String>>);

impl Abort {
    /// Requests an abort. Only the first reason counts; returns whether `why` is the first.
    pub fn request(&self, why: String) -> bool {
        self.0.send_if_modified(|reason| {
            let is_first = reason.is_none();
            reason.get_or_insert(why);
            is_first
        })
    }

    pub fn reason(&self) -> Option<String> {
        self.0.borrow().clone()
    }

    /// Waits until there is a reason, which may never happen.
    pub async fn requested(&self) {
        // `self` holds the sender, so the channel stays open.
        let _ = self.0.subscribe().wait_for(Option::is_some).await;
    }
}

/// The errors, grouped by cause. A record leaves out the fields that only serve to collect them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RunErrors {
    /// Full disks, by their names in messages.
    full_disks: BTreeSet<String>,
    pub failed_nodes: Vec<FailedNode>,
    /// The origin of the run's clock, set when the load begins.
    #[serde(skip)]
    pub origin: Option<Instant>,
    /// How long a node of this store may take to start, set with the origin.
    #[serde(with = "record::nanos")]
    pub start_limit: Duration,
    /// The nodes that had no process at the end of the run.
    pub down_at_end: Vec<String>,
    pub damage: DamageLog,
    /// The models of file systems in which the tracer has cut the power.
    pub models: BTreeSet<String>,
    /// Errors of this tool or of its environment that may have kept nodes from serving.
    pub outage_errors: Vec<String>,
    /// Errors that caused no outage, such as a failed injection or an incomplete cleanup. They turn a pass into an error.
    pub tool_errors: Vec<String>,
    /// Problems that do not change the verdict, such as files that were not copied.
    pub notes: Vec<String>,
    /// Why the run was ended early, to spare an external cluster.
    #[serde(skip)]
    pub abort: Abort,
    /// The errors from the cause of the abort on. Each is reported once, however often the cleanup runs into it.
    #[serde(skip)]
    since_abort: BTreeSet<String>,
    /// What the owner of an external cluster has to do after the run.
    #[serde(skip)]
    pub repairs: Vec<String>,
}

impl RunErrors {
    /// Aborts the run because of an error, unless it has been aborted before. The store is not blamed for errors that follow.
    pub fn abort_after(&mut self, what: &str, cause: &dyn Display) {
        if self.abort.request(format!("{what}: {cause}")) {
            self.since_abort.insert(cause.to_string());
        }
    }

    /// The failures of nodes to which no fault had done anything that may explain them.
    fn unexplained(&self) -> impl Iterator<Item = &FailedNode> {
        self.failed_nodes.iter().filter(|failed| failed.after.is_none())
    }

    /// The unexplained exits.
    pub fn crashes(&self) -> impl Iterator<Item = &FailedNode> {
        self.unexplained().filter(|failed| failed.kind != FailureKind::LateStart)
    }

    /// Whether this node has had an unexplained exit.
    pub fn has_crashed(&self, node: &str) -> bool {
        self.crashes().any(|crash| crash.node.as_deref() == Some(node))
    }

    fn late_starts(&self) -> impl Iterator<Item = &FailedNode> {
        self.unexplained().filter(|failed| failed.kind == FailureKind::LateStart)
    }

    /// The period in which the run has waited for each unexplained late start.
    pub fn waits_for_starts(&self) -> impl Iterator<Item = Range<Nanos>> {
        self.late_starts().map(|late| self.beginning(late)..late.at)
    }

    /// When a failure began: a late start with the wait for it, any other when it was noticed.
    pub(crate) fn beginning(&self, failed: &FailedNode) -> Nanos {
        let waited = if failed.kind == FailureKind::LateStart { to_nanos(self.start_limit) } else { 0 };
        failed.at.saturating_sub(waited)
    }

    /// The unexplained failures, or without any, those whose cause is uncertain; the earliest first.
    pub(crate) fn suspicious(&self) -> Vec<&FailedNode> {
        let mut failures = Vec::from_iter(self.unexplained());
        if failures.is_empty() {
            failures.extend(
                self.failed_nodes.iter().filter(|failed| failed.after.is_some_and(Cause::is_uncertain)),
            );
        }
        failures.sort_by_key(|failed| self.beginning(failed));
        failures
    }

    /// The messages of the unexplained failures, exits first.
    pub fn failure_messages(&self) -> Vec<String> {
        let failures = self.crashes().chain(self.late_starts());
        failures.map(|failed| failed.message.clone()).collect()
    }

    /// The first error that may keep a node from serving, although no fault is to do so.
    pub fn first_outage(&self) -> Option<&String> {
        let failures = self.unexplained().map(|failed| &failed.message);
        failures.chain(&self.outage_errors).next()
    }

    /// Masks the known secrets in all messages.
    pub fn mask(&mut self) {
        let of_nodes = self.failed_nodes.iter_mut().map(|failed| &mut failed.message);
        let others = [&mut self.outage_errors, &mut self.tool_errors, &mut self.notes];
        for message in of_nodes.chain(others.into_iter().flatten()) {
            *message = mask_known(message);
        }
    }

    /// Records, once, that the disk holding `folder` on this machine is full, if it has only `free` bytes left. The store is not blamed
    /// for anything that follows.
    pub fn check_free_space(&mut self, folder: &Path, free: u64) {
        let disk = format!("the disk that holds {}", folder.display());
        self.check_disk(disk, free, "free some space or choose another disk with --out");
    }

    /// Like `check_free_space`, for the data disk of another host.
    pub fn check_free_space_on(&mut self, host: &str, free: u64) {
        let advice = "free some space there, or name another disk for the data in the file given with --on";
        self.check_disk(format!("the disk of {host}"), free, advice);
    }

    fn check_disk(&mut self, disk: String, free: u64, advice: &str) {
        if free < FREE_BYTES_MIN && !self.full_disks.contains(&disk) {
            let (free, needed) = (format::bytes(free), format::bytes(FREE_BYTES_MIN));
            self.outage_errors
                .push(format!("{disk} is full: {free} are free, and a node needs {needed}; {advice}"));
            self.full_disks.insert(disk);
        }
    }

    /// Records an error, and what was being done. `doing` is empty if the error says it all.
    pub fn add(&mut self, error: &dyn RunError, doing: &str) {
        self.add_at(self.now(), error, doing);
    }

    /// Like [`add`](RunErrors::add), for an error that occurred earlier, in the background.
    pub fn add_at(&mut self, at: Nanos, error: &dyn RunError, doing: &str) {
        if !self.add_outage(at, error) {
            self.outage_errors.push(sentence(error, doing));
        }
    }

    /// Like [`add`](RunErrors::add), for an error that kept no node from serving, unless the node has crashed.
    pub fn add_tool_error(&mut self, error: &dyn RunError, doing: &str) {
        if !self.add_outage(self.now(), error) {
            self.tool_errors.push(sentence(error, doing));
        }
    }

    /// The time of the run.
    pub fn now(&self) -> Nanos {
        self.origin.map_or(0, |origin| to_nanos(origin.elapsed()))
    }

    /// Records the error if it says that a node has crashed or not come back. Returns whether it is on record now.
    fn add_outage(&mut self, at: Nanos, error: &dyn RunError) -> bool {
        if self.abort.reason().is_some() {
            return !self.since_abort.insert(error.to_string());
        }
        error.failed_node(at).map(|failed| self.failed_nodes.push(failed)).is_some()
    }

    /// Whether there are no errors, apart from notes.
    pub fn is_empty(&self) -> bool {
        self.first_outage().is_none() && self.tool_errors.is_empty()
    }

    /// Whether the store cannot be blamed if it did not serve.
    pub fn explain_outage(&self) -> bool {
        let is_blameless = self.unexplained().next().is_none();
        !self.outage_errors.is_empty() && (is_blameless || !self.full_disks.is_empty())
    }
}

fn sentence(error: &dyn RunError, doing: &str) -> String {
    match doing {
        "" => error.to_string(),
        doing => format!("{doing}: {error}"),
    }
}
