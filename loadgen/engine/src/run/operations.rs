//! Starts, sends and completes the operations of a run.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hosts::proc::process_cpu;
use record::{Nanos, Operation, OutcomeKind};
use stores::outcome::{Answer, Failure, OperationResult, Outcome};
use stores::wire::Completion;
use tokio::task::JoinError;

use super::attempts::Attempts;
use super::driver::{Baseline, Driver};
use super::in_flight::{Part, Pending, ReadPart};
use super::source::{ARRIVALS_PER_ROUND_MAX, DueArrival, Source};
use crate::client::{AttemptOutcome, Call, FailedAttempt, OnRefusal};
use crate::clock::nanos;
use crate::history::EventTemplate;
use crate::recorder::{Class, Ended};
use crate::workload::Workload;

pub(super) use crate::known_keys::KnownKeys;

/// Result of an operation that needed a task of its own.
#[derive(Debug)]
pub(super) struct RetryResult {
    token: u64,
    result: OperationResult,
    /// The last attempt of a write with a history: see [`Attempts`].
    last: Option<(Call, EventTemplate)>,
}

impl Driver {
    /// Starts operation `number`, which was planned for `planned` and noticed at `noticed_at`.
    pub(super) fn begin(&mut self, number: u64, planned: Nanos, noticed_at: Nanos, measured: bool) {
        let (operation, key) = self.keys.operation(&self.workload, number);
        if operation.is_write() {
            self.recorder.write_sent(planned);
        }
        let (part, first) = match operation {
            Operation::Rmw => (Part::Read, Operation::Get),
            _ => (Part::Whole, operation),
        };
        let call = self.keys.call(&self.workload, first, number, key);
        let process = self.processes.take();
        if measured {
            self.begin_measuring();
        }
        let began = Instant::now();
        let now = self.clock.nanos_of(began);
        if measured && self.config.arrivals.is_open() {
            self.recorder.queued(now.saturating_sub(noticed_at));
        }
        let pending = Box::new(Pending {
            number,
            operation,
            key,
            template: self.template(process, &call),
            call,
            process,
            planned,
            first: now,
            measured,
            deadline: began + self.config.timeout,
            first_attempt: None,
            part,
            read: None,
            group: None,
        });
        self.send(pending, began);
    }

    /// Notes the counters, if this is the first operation after the warm-up.
    pub(super) fn begin_measuring(&mut self) {
        if self.baseline.is_none() {
            self.baseline = Some(Baseline {
                at: self.clock.now(),
                cpu: process_cpu(),
                program_cpu: self.client.target().client_cpu(),
                endpoints: self.client.endpoint_loads(),
            });
        }
    }

    /// The history events of a call, if a history is kept.
    pub(super) fn template(&self, process: u64, call: &Call) -> Option<EventTemplate> {
        if !self.history.is_kept() {
            return None;
        }
        EventTemplate::of(process, call, &self.workload)
    }

    /// Sends an operation, or one part of it.
    fn send(&mut self, mut pending: Box<Pending>, began: Instant) {
        if let Some(template) = &pending.template {
            self.history.append(template.invocation());
        }
        let token = self.in_flight.reserve();
        if let Some(result) = self.client.execute_in_process(&pending.call) {
            self.in_flight.insert(token, pending);
            self.ended(token, result);
            return;
        }
        let timeout = match pending.part {
            Part::Write => pending.deadline.saturating_duration_since(began),
            Part::Whole | Part::Read => self.config.timeout,
        };
        pending.first_attempt =
            self.client.start_attempt(&pending.call, timeout, began, token, &self.completions);
        let is_sent = pending.first_attempt.is_some();
        self.in_flight.insert(token, pending);
        if !is_sent {
            self.retry(token, None);
        }
    }

    /// Processes the result of a first attempt.
    pub(super) fn attempt_completed(&mut self, completion: Completion) {
        let token = completion.token;
        // The operation has timed out meanwhile.
        let Some(pending) = self.in_flight.get_mut(token) else {
            return;
        };
        let Some(first_attempt) = pending.first_attempt.take() else {
            return;
        };
        match self.client.finish_attempt(first_attempt, &pending.call, completion) {
            AttemptOutcome::Ended(result) => self.ended(token, result),
            AttemptOutcome::Failed(failed) => self.retry(token, Some(failed)),
        }
    }

    /// Times out a first attempt.
    pub(super) fn time_out(&mut self, token: u64, now: Instant) {
        let Some(pending) = self.in_flight.get_mut(token) else {
            return;
        };
        let Some(first_attempt) = pending.first_attempt.take() else {
            return;
        };
        match self.client.time_out_attempt(first_attempt, now) {
            Ok(failed) => self.retry(token, Some(failed)),
            // The result has arrived already and will be processed next.
            Err(first_attempt) => pending.first_attempt = Some(first_attempt),
        }
    }

    fn retry(&mut self, token: u64, failed: Option<FailedAttempt>) {
        let Some(pending) = self.in_flight.get_mut(token) else {
            return;
        };
        let failed = match failed {
            Some(failed) if pending.group.is_some() => return self.attempt_of_group_failed(token, failed),
            failed => failed,
        };
        let (client, call, deadline) = (self.client.clone(), pending.call.clone(), pending.deadline);
        let mut attempts = Attempts::of(pending, 0, &self.history, &self.workload);
        self.retries.spawn(async move {
            let mut renew = attempts.as_mut().map(|attempts| {
                |failure: &Failure, node: Option<Arc<str>>| attempts.renew(failure, node.as_deref())
            });
            let on_refusal = renew.as_mut().map(|renew| -> OnRefusal<'_> { renew });
            let result = client.retry(&call, failed, deadline, on_refusal).await;
            let last = attempts.map(|attempts| (attempts.call, attempts.template));
            RetryResult { token, result, last }
        });
    }

    /// Processes the result of an operation that had a task of its own.
    pub(super) fn retry_ended(&mut self, ended: Result<RetryResult, JoinError>) {
        match ended {
            Ok(RetryResult { token, result, last }) => {
                if let Some((pending, (call, template))) = self.in_flight.get_mut(token).zip(last) {
                    (pending.call, pending.template) = (call, Some(template));
                }
                self.ended(token, result);
            }
            // A panic is a bug in the generator; a result without this operation would be wrong.
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => unreachable!("retries are aborted only when the run is over"),
            },
        }
    }

    /// Completes an operation, or one part of it.
    pub(super) fn ended(&mut self, token: u64, mut result: OperationResult) {
        let Some(mut pending) = self.in_flight.take(token) else {
            return;
        };
        let mut group = pending.group.take();
        if let Some(part) = &mut group {
            part.complete(&mut result, &self.client);
        }
        let intact = match &pending.template {
            Some(template) => {
                let (event, intact) = template.completion(&result, &self.workload);
                self.history.append(event);
                intact
            }
            None => self.is_intact(&pending.call, &result),
        };
        if let (Part::Read, true, true) = (pending.part, result.is_ok(), intact) {
            self.write_after_read(*pending, result);
            return;
        }
        self.processes.give_back(pending.process, &result.outcome);
        let ended = self.measurement(&pending, &mut result, intact);
        if let Some((part, grouped)) = group.zip(self.grouped.as_mut()) {
            grouped.ended(&part, *pending, result.outcome, ended.done);
            if part.is_expected_refusal {
                self.recorder.withdraw(ended.planned);
            } else {
                self.recorder.ended(&ended);
            }
            return;
        }
        if pending.operation == Operation::Insert {
            self.keys.inserts.end(pending.key, result.is_ok());
        }
        if let Outcome::Ok(answer) = result.outcome {
            self.keys.update(pending.key, pending.call, answer);
        }
        self.record(&ended, pending.measured);
    }

    fn is_intact(&self, call: &Call, result: &OperationResult) -> bool {
        let value = match (result.answer(), call) {
            (Some(Answer::Read { value: Some(value), .. }), Call::Get { key })
            | (Some(Answer::Mismatch { current: Some(value), .. }), Call::Cas { key, .. }) => (key, value),
            _ => return true,
        };
        Workload::name_of(value.0, value.1).is_some()
    }

    /// Sends the write of a read-modify-write after its read. The write has the remaining time.
    fn write_after_read(&mut self, pending: Pending, read: OperationResult) {
        let read = ReadPart {
            took: self.clock.nanos_of(read.at).saturating_sub(pending.first),
            outcome: read.answer().map_or(OutcomeKind::Ok, Answer::kind),
            result: read,
        };
        let call = self.keys.call(&self.workload, pending.operation, pending.number, pending.key);
        let began = Instant::now();
        let next = Pending {
            template: self.template(pending.process, &call),
            call,
            part: Part::Write,
            first_attempt: None,
            read: Some(Box::new(read)),
            ..pending
        };
        self.send(Box::new(next), began);
    }

    fn measurement(&self, pending: &Pending, result: &mut OperationResult, intact: bool) -> Ended {
        let done = self.clock.nanos_of(result.at).max(pending.first);
        let (class, outcome, error) = match &result.outcome {
            Outcome::Ok(_) if !intact => (Class::Ok, OutcomeKind::Integrity, None),
            Outcome::Ok(answer) => (Class::Ok, answer.kind(), None),
            Outcome::Failed(failure) => (Class::Failed, failure.kind, Some(failure.label())),
            Outcome::Unknown(failure) => (Class::Unknown, failure.kind, Some(failure.label())),
        };
        let parts = pending.read.as_ref().map(|read| {
            add_read_attempts(result, read);
            [read.took, done.saturating_sub(pending.first + read.took)]
        });
        let refused = std::mem::take(&mut result.refused);
        Ended {
            operation: pending.operation,
            planned: pending.planned,
            first: pending.first,
            done,
            class,
            outcome,
            error,
            acknowledged_write: result.answer().is_some_and(Answer::is_acknowledged_write),
            term: result.term,
            redirects: result.redirects,
            retries: result.retries,
            answered_after: result.answered_after.map(nanos),
            refused: refused.into_iter().map(|(kind, took)| (kind, nanos(took))).collect(),
            parts,
        }
    }

    fn record(&mut self, ended: &Ended, measured: bool) {
        if measured {
            self.recorder.ended(ended);
        } else {
            ended.class.add_to(&mut self.warmup);
            self.recorder.ended_from_warmup(ended);
        }
    }

    /// Drops an arrival without sending it.
    pub(super) fn shed(&mut self, due: DueArrival) {
        let planned = self.begins + due.at;
        if planned >= self.measured_from() {
            let operation = self.workload.kind(due.number);
            self.recorder.unsent(operation, planned, self.clock.now().max(planned));
            self.queued += u64::from(due.position < self.limited_below);
        } else {
            self.warmup.unsent += 1;
        }
    }

    /// Ends open operations as unknown, and drops arrivals that never started.
    pub(super) async fn abandon_open(&mut self) {
        while let Some(ended) = self.retries.try_join_next() {
            self.retry_ended(ended);
        }
        // A task must not add to the history after its operation has ended there.
        self.retries.shutdown().await;
        for token in self.in_flight.tokens() {
            let Some(pending) = self.in_flight.get_mut(token) else {
                continue;
            };
            if let Some(first_attempt) = pending.first_attempt.take() {
                self.client.cancel_attempt(&first_attempt);
            }
            let now = Instant::now();
            let age = Duration::from_nanos(self.clock.nanos_of(now).saturating_sub(pending.first));
            let failure = Failure::new(OutcomeKind::Unfinished, format!("open for {age:?}"));
            self.ended(token, OperationResult::without_answer(Outcome::Unknown(failure), now));
        }
        for number in 1.. {
            let Source::Planned(plan) = &mut self.source else {
                break;
            };
            let Some(due) = plan.take() else { break };
            self.shed(due);
            if number % ARRIVALS_PER_ROUND_MAX == 0 {
                tokio::task::yield_now().await;
            }
        }
    }
}

/// Adds the attempts of the read to the result of a read-modify-write; they come before those of the write.
fn add_read_attempts(write: &mut OperationResult, read: &ReadPart) {
    let OperationResult { redirects, retries, answered_after, refused, .. } = &read.result;
    write.redirects += redirects;
    write.retries += retries;
    let answered = answered_after.map(|took| (read.outcome, took));
    let before = refused.iter().copied().chain(answered);
    write.refused.splice(0..0, before);
}
