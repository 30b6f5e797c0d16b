//! A load of groups of clients. [`Groups`] decides what starts, and what follows a failed attempt; this module sends the attempts.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::{Duration, Instant};

use record::{Nanos, OutcomeKind};
use stores::outcome::{Disposition, OperationResult, Outcome};

use super::attempts::Attempts;
use super::driver::Driver;
use super::in_flight::{Part, Pending};
use crate::client::endpoint::AttemptReason;
use crate::client::{AttemptSpec, Client, FailedAttempt, is_rejected_swap};
use crate::groups::{Group, Groups, Next, ShapeControl, Started};
use crate::workload::Workload;

pub struct GroupLoad {
    /// The groups. Their node numbers are the client's endpoint numbers.
    pub groups: Vec<Group>,
    /// Returns the leader, as far as the caller knows. Called about ten times a second.
    pub leader: Box<dyn Fn() -> Option<usize> + Send + Sync>,
    /// Changes the shape of the load while it runs.
    pub shape: ShapeControl,
}

/// The state of a load of groups.
pub(super) struct Grouped {
    load: GroupLoad,
    groups: Groups,
    /// The operations between two attempts: when the next is due, and the token.
    pauses: BinaryHeap<Reverse<(Nanos, u64)>>,
}

/// The additional state of an operation that belongs to a group.
#[derive(Debug)]
pub(super) struct GroupPart {
    started: Started,
    /// Why the current attempt is made.
    reason: AttemptReason,
    redirects: u32,
    retries: u32,
    refused: Vec<(OutcomeKind, Duration)>,
    /// Whether the operation has ended with [`Next::Refused`].
    pub(super) is_expected_refusal: bool,
}

impl Grouped {
    pub(super) fn new(
        load: GroupLoad,
        workload: &Workload,
        client: &Client,
        seed: u64,
        now: Nanos,
    ) -> Grouped {
        let given = client.endpoints().len();
        Grouped {
            groups: Groups::new(&load.groups, workload, given, seed, now)
                .for_target(&**client.target())
                .shaped_by(load.shape.clone()),
            load,
            pauses: BinaryHeap::new(),
        }
    }

    /// When the next attempt is due. New operations count only if they `may_start`.
    pub(super) fn next_due(&self, may_start: bool) -> Option<Nanos> {
        let start = may_start.then(|| self.groups.next_due()).flatten();
        let retry = self.pauses.peek().map(|Reverse((at, _))| *at);
        start.into_iter().chain(retry).min()
    }

    /// Tells the groups which node the caller considers the leader.
    pub(super) fn follow_leader(&mut self) {
        if let Some(leader) = (self.load.leader)() {
            self.groups.follow_leader(leader);
        }
    }

    /// Reports an operation that has ended to the groups, if it was answered.
    pub(super) fn ended(&mut self, part: &GroupPart, pending: Pending, outcome: Outcome, now: Nanos) {
        if let Outcome::Ok(answer) = outcome {
            self.groups.answered(part.started, pending.call, answer, now);
        }
    }
}

impl GroupPart {
    /// Adds the earlier attempts to the result of the last one, and the last attempt's node even if that node has not answered.
    pub(super) fn complete(&mut self, result: &mut OperationResult, client: &Client) {
        result.node = client.node_name(self.started.node);
        (result.redirects, result.retries) = (self.redirects, self.retries);
        result.refused = std::mem::take(&mut self.refused);
    }
}

impl Driver {
    /// Starts an operation of a group; false if none is due.
    pub(super) fn start_of_groups(&mut self, plan_end: Nanos) -> bool {
        let now = self.clock.now();
        let Some(grouped) = self.grouped.as_mut().filter(|_| now < plan_end) else {
            return false;
        };
        let Some((started, call)) = grouped.groups.start(&self.workload, now) else {
            return false;
        };
        self.noticed_until = self.noticed_until.max(now);
        self.recorder.planned(now, 0);
        self.begin_measuring();
        let process = self.processes.take();
        let template = self.template(process, &call);
        if let Some(template) = &template {
            self.history.append(template.invocation());
        }
        let token = self.in_flight.reserve();
        let pending = Pending {
            number: started.number,
            operation: started.operation,
            key: started.key,
            call,
            process,
            planned: now,
            first: now,
            measured: true,
            deadline: self.clock.instant_of(started.deadline),
            first_attempt: None,
            template,
            part: Part::Whole,
            read: None,
            group: Some(Box::new(GroupPart {
                started,
                reason: AttemptReason::First,
                redirects: 0,
                retries: 0,
                refused: Vec::new(),
                is_expected_refusal: false,
            })),
        };
        self.in_flight.insert(token, Box::new(pending));
        self.send_attempt(token);
        true
    }

    /// Sends the next attempts of operations whose pause is over.
    pub(super) fn resend_due(&mut self) {
        while let Some(grouped) = &mut self.grouped
            && let Some(&Reverse((at, token))) = grouped.pauses.peek()
            && at <= self.clock.now()
        {
            grouped.pauses.pop();
            self.send_attempt(token);
            self.in_flight.watch_deadline(token);
        }
    }

    /// A node that has not answered is not probed first: it should have requests waiting when it resumes.
    fn send_attempt(&mut self, token: u64) {
        let Some(pending) = self.in_flight.get_mut(token) else {
            return;
        };
        let Some(part) = &pending.group else { return };
        let began = Instant::now();
        let spec = AttemptSpec {
            index: part.started.node,
            reason: part.reason,
            began,
            deadline: pending.deadline.max(began),
        };
        let attempt = self.client.start_attempt_at(spec, &pending.call, token, &self.completions);
        pending.first_attempt = Some(attempt);
    }

    /// Retries or ends an operation of a group.
    pub(super) fn attempt_of_group_failed(&mut self, token: u64, failed: FailedAttempt) {
        let Some((pending, grouped)) = self.in_flight.get_mut(token).zip(self.grouped.as_mut()) else {
            return;
        };
        let Some(part) = &mut pending.group else { return };
        let (error, now) = (self.client.classify(failed), self.clock.now());
        part.refused.push((error.failure.kind, error.took));
        let (node, refusals) = (part.started.node, part.redirects + part.retries);
        if error.is_claimed {
            // The store file may be wrong. Then a write that is sent again would take effect twice.
            part.started.forbid_retries();
        }
        match grouped.groups.failed(&mut part.started, error.disposition, error.leader, now) {
            Next::Retry(pause) => {
                if error.leader == Some(part.started.node) {
                    (part.reason, part.redirects) = (AttemptReason::Redirect, part.redirects + 1);
                } else {
                    (part.reason, part.retries) = (AttemptReason::Retry, part.retries + 1);
                }
                grouped.pauses.push(Reverse((now + pause, token)));
                if is_rejected_swap(&pending.call, &error.failure)
                    && let Some(mut attempts) = Attempts::of(pending, refusals, &self.history, &self.workload)
                {
                    pending.call = attempts.renew(&error.failure, self.client.node_name(node).as_deref());
                    pending.template = Some(attempts.template);
                }
            }
            next => {
                part.is_expected_refusal = next == Next::Refused;
                let outcome = match error.disposition {
                    Disposition::Ambiguous(_) => pending.call.without_answer(error.failure),
                    _ => Outcome::Failed(error.failure),
                };
                self.ended(token, OperationResult::without_answer(outcome, error.at));
            }
        }
    }
}
