//! The removal of an original member, and a node with empty data in its place.
//!
//! Data is deleted only after the committed members were seen without the node. If the reference store has dropped a single request, the
//! member stays. Other stores may forward a request much later, so their removal is always completed.

mod attempt;

use std::time::Duration;

use judge::facts::Cause;
use record::requests::Act;
use record::{Evidence, Nanos, NodeLog, NodeSample, Role, neutral_evidence};
use scenario::testbed::{ClusterError, Injection, Occurrence, Result, evidence_of};
use tokio::task::JoinSet;

use super::Processes;
use attempt::{Goal, MembershipStatus, attempt, request_removal};

/// After an attempt has begun, the next one waits at least this long.
const ATTEMPT_INTERVAL: Nanos = 100_000_000;
/// After this time, the reason why a change has not been made is recorded, once.
const PATIENCE: Nanos = 8_000_000_000;

/// How far a removal has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// One request was sent.
    Asked,
    /// Attempts are made until the node has reached this goal.
    Until(Goal),
    /// The member is gone, and its process may still run.
    Removed,
    /// The new node has a process.
    Starting,
    /// The new node is a voter, and has yet to respond.
    Joining,
    Done,
}

/// A removal in force. Dropping it stops its requests.
pub(super) struct Removal {
    node: usize,
    stage: Stage,
    since: Nanos,
    request: JoinSet<Evidence>,
    attempt: JoinSet<std::result::Result<MembershipStatus, String>>,
    /// Waits until the new node responds.
    start: JoinSet<std::result::Result<bool, ClusterError>>,
    attempts: usize,
    last_attempt: Nanos,
    has_complained: bool,
    evidence: Vec<Evidence>,
}

impl Removal {
    fn enter(&mut self, stage: Stage, now: Nanos) {
        (self.stage, self.since) = (stage, now);
    }

    fn complain(&mut self, what: String) {
        if !std::mem::replace(&mut self.has_complained, true) {
            self.evidence.push(neutral_evidence(what));
        }
    }
}

impl Processes {
    /// See [`Testbed::remove_original`](scenario::testbed::Testbed::remove_original).
    pub(super) fn begin_removal(&mut self, via: Option<usize>, injection: &Injection<'_>) {
        let Some(&node) = injection.nodes.first() else {
            return;
        };
        let is_reference_store = self.cluster.kind().is_reference_store();
        // A removed node of another store may exit, and refuse to start.
        self.cluster.node_mut(node).excuse.set((!is_reference_store).then_some(Cause::Removal));
        self.damaged.remove(&node);
        let mut removal = Removal {
            node,
            stage: Stage::Removed,
            since: self.clock.now(),
            request: JoinSet::new(),
            attempt: JoinSet::new(),
            start: JoinSet::new(),
            attempts: 0,
            last_attempt: 0,
            has_complained: false,
            evidence: Vec::new(),
        };
        if let Some(via) = via {
            removal.stage = Stage::Asked;
            removal.request.spawn(request_removal(&self.cluster, &self.monitor, self.operator(), via, node));
        } else {
            self.insist_on_removal(&mut removal);
        }
        self.removals.insert(injection.number, removal);
        self.tend_removals();
    }

    fn insist_on_removal(&self, removal: &mut Removal) {
        let (name, now) = (self.cluster.nodes()[removal.node].name(), self.clock.now());
        self.monitor.log().requests().begin(Act::Removal, name, now);
        removal.enter(Stage::Until(Goal::Removed), now);
    }

    /// Repeats the requests for removals that are not done yet.
    pub(super) fn tend_removals(&mut self) {
        let mut removals = std::mem::take(&mut self.removals);
        for removal in removals.values_mut() {
            if removal.stage == Stage::Until(Goal::Removed)
                && self.poll_attempt(removal, Goal::Removed).is_some()
            {
                self.note_removal(removal);
            }
        }
        self.removals = removals;
    }

    /// See [`Testbed::replace_removed`](scenario::testbed::Testbed::replace_removed).
    pub(super) async fn end_removal(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        self.tend_removals();
        let Some(mut removal) = self.removals.remove(&injection.number) else {
            return Ok(true);
        };
        let advanced = self.advance(&mut removal).await;
        injection.evidence.append(&mut removal.evidence);
        let is_done = removal.stage == Stage::Done;
        if !is_done {
            self.removals.insert(injection.number, removal);
        }
        advanced.map(|()| is_done)
    }

    /// Takes the next step towards the cluster's old size, if it is due.
    async fn advance(&mut self, removal: &mut Removal) -> Result {
        let (node, now) = (removal.node, self.clock.now());
        let name = self.cluster.nodes()[node].name().to_owned();
        match removal.stage {
            Stage::Asked => {
                if let Some(answer) = removal.request.try_join_next() {
                    removal.evidence.extend(answer.ok());
                    if self.cluster.kind().is_reference_store() {
                        removal.enter(Stage::Until(Goal::Known), now);
                    } else {
                        self.insist_on_removal(removal);
                    }
                }
            }
            Stage::Until(Goal::Removed) | Stage::Done => {}
            Stage::Until(goal) => match (goal, self.poll_attempt(removal, goal)) {
                (_, None) => {}
                (Goal::Member, Some(seen)) => {
                    self.cluster.start_replacement(node, seen.absent).await?;
                    removal.enter(Stage::Starting, now);
                }
                (Goal::Voter, Some(_)) => removal.enter(Stage::Joining, now),
                (_, Some(seen)) if seen.is_member => {
                    removal.evidence.push(neutral_evidence(format!("{name} stayed a member")));
                    removal.enter(Stage::Done, now);
                }
                (_, Some(_)) => self.note_removal(removal),
            },
            Stage::Removed => {
                self.vacate(node).await?;
                self.errors.damage.end(&name, self.clock.now());
                self.monitor.log().requests().begin(Act::Replacement, &name, now);
                removal.enter(Stage::Until(Goal::Member), now);
            }
            Stage::Starting => {
                let is_voter = !self.cluster.kind().is_reference_store();
                let process = self.cluster.node_mut(node);
                if process.is_paused() {
                    return Ok(());
                }
                if removal.start.is_empty() && process.pid().is_some() {
                    removal.start.spawn(process.started());
                }
                let has_responded = match removal.start.try_join_next() {
                    Some(started) => started.expect("waiting for a node does not panic")?,
                    None if removal.start.is_empty() => false,
                    None => return Ok(()),
                };
                if let Some(failure) = process.excuse.take_failure() {
                    // The node may need its peers to start, or the members have changed again.
                    removal.complain(format!("the new {name} was started again, because {failure}"));
                    removal.enter(Stage::Until(Goal::Member), now);
                } else if process.pid().is_none() && is_voter {
                    // Another fault has killed the node, and it may have confirmed writes.
                    process.kill_if_running().await?;
                    process.start().await?;
                } else if process.pid().is_none() {
                    removal.enter(Stage::Until(Goal::Member), now);
                } else if has_responded {
                    process.excuse.set(None);
                    self.monitor.set_down(node, false);
                    removal.enter(Stage::Until(Goal::Voter), now);
                }
            }
            Stage::Joining => {
                let is_observed =
                    self.cluster.kind().operators().is_none_or(|operators| operators.shows_leader());
                if !is_observed || self.has_responded(node, removal.since) {
                    let member = self.cluster.own_name(node);
                    let what = format!(
                        "a node with empty data has taken the place of {name}, and is the voter {member}"
                    );
                    removal.evidence.push(evidence_of(true, what));
                    self.monitor.log().requests().end(&name, now, true);
                    self.monitor.note_now(Occurrence::Membership, node);
                    removal.enter(Stage::Done, now);
                }
            }
        }
        Ok(())
    }

    /// Starts the next attempt if one is due. Returns what the last one has seen, if that is the goal.
    fn poll_attempt(&self, removal: &mut Removal, goal: Goal) -> Option<MembershipStatus> {
        let now = self.clock.now();
        match removal.attempt.try_join_next() {
            Some(Ok(Ok(seen))) => return Some(seen),
            Some(Ok(Err(why))) if now > removal.since + PATIENCE => {
                let (name, waited) =
                    (self.cluster.nodes()[removal.node].name(), Duration::from_nanos(PATIENCE));
                removal.complain(format!("a change of {name} was still not made after {waited:?}: {why}"));
            }
            _ => {}
        }
        if removal.attempt.is_empty()
            && (removal.attempts == 0 || now >= removal.last_attempt + ATTEMPT_INTERVAL)
        {
            (removal.attempts, removal.last_attempt) = (removal.attempts + 1, now);
            let next =
                attempt(&self.cluster, &self.monitor, self.operator(), removal.node, goal, removal.attempts);
            removal.attempt.spawn(next);
        }
        None
    }

    fn note_removal(&self, removal: &mut Removal) {
        let (name, now) = (self.cluster.nodes()[removal.node].name(), self.clock.now());
        let what = format!("{name} was removed: the committed members no longer have it");
        removal.evidence.push(evidence_of(true, what));
        self.monitor.log().requests().end(name, now, true);
        self.monitor.note_now(Occurrence::Membership, removal.node);
        removal.enter(Stage::Removed, now);
    }

    /// Ends the removed member. From then on, nothing that it has reported is expected of its replacement.
    async fn vacate(&mut self, node: usize) -> Result {
        self.cluster.vacate(node).await?;
        self.monitor.set_down(node, true);
        if self.cluster.kind().is_reference_store() {
            self.monitor.follow(node, self.cluster.observer_of(node));
            self.update_addresses();
            // A late sample of the old process must not be taken for one of the new.
            self.monitor.wait_for_samples_of(&[node]).await;
            self.monitor.log().note_restored_data(NodeSample {
                log: Some(NodeLog::default()),
                ..NodeSample::bare(self.cluster.nodes()[node].name(), self.clock.now(), Role::Down)
            });
        }
        Ok(())
    }

    fn has_responded(&self, node: usize, since: Nanos) -> bool {
        self.monitor.log().last_sample(node).is_some_and(|sample| sample.time > since)
    }
}
