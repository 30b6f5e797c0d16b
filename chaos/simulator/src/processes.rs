//! The life cycle of simulated processes: tick, disk writes, and every way to end.

use std::time::Duration;

use rand::RngExt;
use rand::seq::SliceRandom;
use record::{CheckName, Nanos};
use server::clock::{TICK, next_tick};
use server::faults::{DiskFaults, Loss};
use server::raft::{HardState, Message, NodeId, Position, RoleKind, Term};
use server::replica::Clocks;

use super::node::{Actions, Node, consume};
use super::observer::ObservedEvent;
use super::oracle::{self, CheckFailure};
use super::panics::in_node;
use super::starts::START_TIME;
use super::world::{ProcessEvent, SimEvent, World};

/// How often a node retries a write while its disk is full.
const DISK_FULL_RETRY_INTERVAL: Nanos = 100_000_000;
/// Upper bound for the duration of a snapshot, in writes.
const SNAPSHOT_SYNCS_MAX: u64 = 200;
/// Upper bound for the duration of a snapshot, in writes, on a full disk, where snapshots fail early.
const FAILED_SNAPSHOT_SYNCS_MAX: u64 = 20;
/// The power goes off after this time at the latest, even if the node writes nothing.
const POWER_OFF_DELAY_MAX: Nanos = 200_000_000;

impl World {
    /// Calls `act` on a running node and performs the actions that result. A panic ends the process.
    pub(super) fn with<T>(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Node, &mut Actions) -> T,
    ) -> Option<T> {
        let mut actions = self.actions.take().unwrap_or_default();
        let machine = &mut self.machines[node];
        let now = Clocks {
            monotonic: Duration::from_nanos(self.now),
            clock_ms: machine.read_clock(self.now) / 1_000_000,
        };
        let process = machine.node.as_mut().filter(|process| !process.has_stopped());
        let done = process.map(|process| {
            in_node(|| {
                process.set_clocks(now);
                act(process, &mut actions)
            })
        });
        if let Some(Err(panic)) = &done {
            actions.discard();
            self.note_panic(node, panic);
            self.end(node);
        }
        let machine = &self.machines[node];
        if machine.power_failing.is_some() && machine.disk.is_powered_off() {
            // The power went off while the node was running. No output of this step leaves the machine.
            actions.discard();
            self.lose_power(node);
        }
        self.perform(node, &mut actions);
        self.actions = Some(actions);
        done?.ok()
    }

    pub(super) fn note_panic(&mut self, node: usize, message: &str) {
        self.note_crash(node, &format!("panicked: {message}"));
    }

    pub(super) fn note_crash(&mut self, node: usize, what: &str) {
        let name = &self.machines[node].name;
        self.crashes.push(crate::Crash {
            node: Some(name.to_string()),
            at: self.now,
            message: format!("{name} {what}"),
        });
    }

    /// Lets a process that is about to end write what it has queued.
    fn flush(&mut self, node: usize) {
        let process = self.machines[node].node.as_mut();
        if let Some(Err(panic)) = process.map(|process| in_node(|| process.flush())) {
            self.note_panic(node, &panic);
        }
    }

    fn perform(&mut self, node: usize, actions: &mut Actions) {
        consume(&mut actions.synced, |io| {
            self.machines[node].durable.synced(&io);
        });
        if let Err((check, sentence)) = self.check_core(node) {
            self.report_violation(check, sentence);
        }
        consume(&mut actions.send, |(to, message)| {
            if let Err((check, sentence)) = self.check_promises(node, to, &message) {
                self.report_violation(check, sentence);
            }
            if let Some(to) = self.machine_of(to) {
                self.send(node, to, message);
            }
        });
        consume(&mut actions.writes, |(ticket, command)| self.oracle.responses.requested(ticket, &command));
        consume(&mut actions.applied, |(entry, digest)| {
            self.update_trace(digest);
            if let Err((check, sentence)) = self.oracle.check_applied(node, &entry, digest) {
                self.report_violation(check, sentence);
            }
        });
        if let Some(peer) = actions.starved.take() {
            let name = self.machine_of(peer).map(|peer| self.machines[peer].name.clone());
            let sentence = format!(
                "n{} sent {} a snapshot, but did not keep the log entries that follow it",
                node + 1,
                name.unwrap_or_default()
            );
            self.report_violation(CheckName::LogKept, sentence);
        }
        self.perform_for_clients(node, actions);
        consume(&mut actions.snapshots, |peer| self.send_snapshot(node, peer));
        if let Some(bytes) = actions.write.take() {
            self.write(node, bytes);
        }
        if std::mem::take(&mut actions.snapshot_begun) {
            let syncs_max = if self.machines[node].disk.faults().full {
                FAILED_SNAPSHOT_SYNCS_MAX
            } else {
                SNAPSHOT_SYNCS_MAX
            };
            let takes = self.sync_latency * self.rng.random_range(1..syncs_max);
            self.schedule_for(node, self.now + takes, ProcessEvent::SnapshotTaken);
        }
        consume(&mut actions.disconnect, |peer| {
            if let Some(peer) = self.machine_of(peer) {
                let wire = self.network.find(Some(node), peer);
                self.disconnect(wire);
            }
        });
        let machine = &mut self.machines[node];
        if machine.node.as_ref().is_some_and(Node::is_in_turn)
            && !std::mem::replace(&mut machine.turn_scheduled, true)
        {
            self.schedule_for(node, self.now + self.batch_delay, ProcessEvent::Turn);
        }
        if let Some(time) = actions.turn_by.take() {
            self.schedule_for(node, time.max(self.now), ProcessEvent::Turn);
        }
        if std::mem::take(&mut actions.stopped) {
            // Leaves time for the last responses to go out before the connections close.
            self.schedule_for(node, self.now + START_TIME, ProcessEvent::Stopped);
        }
        self.track_leadership(node);
    }

    /// Checks what a node commits itself to by sending this message.
    fn check_promises(&mut self, node: usize, to: NodeId, message: &Message) -> Result<(), CheckFailure> {
        oracle::check_promise(node, to, message, &self.machines[node].durable)?;
        match message {
            Message::VoteResponse(vote) if vote.pre_vote => {
                let earned = self.machines[node].pre_votes_earned.remove(&to).unwrap_or(true);
                if earned || !vote.granted {
                    Ok(())
                } else {
                    let to =
                        self.machine_of(to).map_or_else(|| to.to_string(), |peer| format!("n{}", peer + 1));
                    Err((
                        CheckName::LeaderCompleteness,
                        format!(
                            "n{} grants {to} a pre-vote in term {}, although the log of {to} is behind its own",
                            node + 1,
                            vote.term
                        ),
                    ))
                }
            }
            Message::VoteResponse(vote) if vote.granted => {
                self.oracle.note_vote(vote.term, to, self.machines[node].id);
                self.oracle.check_vote(node, vote.term, to)
            }
            _ => Ok(()),
        }
    }

    /// Checks the term, the vote and the commit index of a node after each step.
    fn check_core(&mut self, node: usize) -> Result<(), CheckFailure> {
        let machine = &mut self.machines[node];
        let Some(process) = &machine.node else {
            return Ok(());
        };
        let core = process.core();
        let now = HardState { term: core.term(), vote: core.vote() };
        let before = std::mem::replace(&mut machine.hard_state, now);
        let changed_vote = now.term == before.term && before.vote.is_some() && now.vote != before.vote;
        if now.term < before.term || changed_vote {
            let sentence = format!("n{} revoked its vote in term {}", node + 1, before.term);
            return Err((CheckName::Monotonic, sentence));
        }
        let stands = matches!(core.role(), RoleKind::Candidate | RoleKind::Leader);
        if stands && now.vote != Some(machine.id) {
            let sentence = format!(
                "n{} is a candidate or leader in term {} without a vote for itself",
                node + 1,
                now.term
            );
            return Err((CheckName::OneVotePerTerm, sentence));
        }
        let index = core.commit();
        let previous = std::mem::replace(&mut machine.commit, index);
        if index <= previous || core.role() != RoleKind::Leader {
            return Ok(());
        }
        let Some(term) = core.term_at(index) else {
            return Ok(());
        };
        let commit = Position { term, index };
        let holds = |id| {
            let held = self.machine_of(id).map(|other| &self.machines[other].durable);
            let mut former = self.machines.iter().flat_map(|machine| &machine.former);
            let held = held.or_else(|| Some(&former.find(|(former, _)| *former == id)?.1));
            held.is_some_and(|durable| durable.holds(commit))
        };
        let all = self.machines.iter().map(|machine| machine.id);
        let core = self.machines[node].node.as_ref().expect("it was present above").core();
        oracle::check_commit(node, core, commit, holds, all)?;
        self.oracle.note_commit(now.term, commit);
        (0..self.machines.len()).try_for_each(|other| self.check_lease_ended(other, now.term))
    }

    /// Checks that an earlier leader has lost its lease by the time that the leader of `term` commits. A read there would be stale.
    fn check_lease_ended(&mut self, node: usize, term: Term) -> Result<(), CheckFailure> {
        let machine = &mut self.machines[node];
        let has_lease =
            |process: &Node| process.core().term() < term && process.core().lease_read().is_some();
        let process = machine.node.as_mut().filter(|process| has_lease(process));
        // A process that is paused or has stopped answers nothing now, and one in the middle of a turn cannot read its clock.
        let may_answer =
            |process: &&mut Node| !(machine.paused || process.has_stopped() || process.is_in_turn());
        let Some(process) = process.filter(may_answer) else {
            return Ok(());
        };
        // The process would read its clock before it serves a read.
        process.set_clocks(Clocks {
            monotonic: Duration::from_nanos(self.now),
            clock_ms: machine.clock.read(self.now) / 1_000_000,
        });
        if !has_lease(process) {
            return Ok(());
        }
        let sentence = format!(
            "{} still holds a lease of term {} while the leader of term {term} commits",
            machine.name,
            process.core().term()
        );
        Err((CheckName::FreshReads, sentence))
    }

    /// Records the first violation, which ends the run.
    pub(super) fn report_violation(&mut self, check: CheckName, sentence: String) {
        // A message storm always ends the run.
        if self.keep_going && check != CheckName::MessageStorm {
            self.ignored.get_or_insert(check);
            return;
        }
        let at = self.load_time();
        self.violation.get_or_insert(super::oracle::Violation { at, check: Some(check), sentence });
    }

    fn track_leadership(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        let Some(process) = &machine.node else { return };
        let core = process.core();
        let leads = (core.role() == RoleKind::Leader).then(|| core.term());
        if leads == machine.leads_term {
            return;
        }
        machine.leads_term = leads;
        if let Err((check, sentence)) = self.check_new_leader(node) {
            self.report_violation(check, sentence);
        }
        self.coverage.reigns = self.oracle.terms_led() as u64;
    }

    fn check_new_leader(&mut self, node: usize) -> Result<(), CheckFailure> {
        let machine = &self.machines[node];
        let Some(process) = machine.node.as_ref().filter(|_| machine.leads_term.is_some()) else {
            return Ok(());
        };
        self.oracle.check_leader((node, machine.incarnation), process, &machine.durable)?;
        let all = self.machines.iter().map(|machine| machine.id);
        self.oracle.check_elected(node, machine.id, process.core(), all)
    }

    /// Schedules an event for the present process of a machine.
    pub(super) fn schedule_for(&mut self, node: usize, at: Nanos, event: ProcessEvent) {
        let incarnation = self.machines[node].incarnation;
        self.queue.schedule(at, SimEvent::Process(node, incarnation, event));
    }

    pub(super) fn handle_process_event(&mut self, node: usize, event: ProcessEvent) {
        match event {
            ProcessEvent::Tick => self.tick(node),
            ProcessEvent::WriteDone => self.write_done(node),
            ProcessEvent::SnapshotTaken => {
                self.with(node, Node::snapshot_taken);
            }
            ProcessEvent::PeerDown(peer, epoch) => {
                self.with(node, |node, actions| node.peer_down(peer, epoch, actions));
            }
            ProcessEvent::Turn => {
                self.machines[node].turn_scheduled = false;
                self.with(node, Node::take_turn);
            }
            ProcessEvent::Deadline => {
                self.machines[node].call_timer.fired(self.now);
                self.with(node, Node::expire_calls);
            }
            ProcessEvent::Stopped => {
                self.flush(node);
                self.end(node);
            }
            ProcessEvent::PowerOff => self.lose_power(node),
        }
    }

    /// Ticks by the clock of the machine, as `server::node` does.
    fn tick(&mut self, node: usize) {
        let now = self.now;
        let machine = &mut self.machines[node];
        if machine.node.is_none() {
            return;
        }
        let shown = Duration::from_nanos(machine.clock.read(now));
        let is_due = shown >= machine.next_tick_at;
        machine.next_tick_at = next_tick(machine.next_tick_at, shown);
        let wait = machine.clock.sim_duration((machine.next_tick_at - shown).as_nanos() as Nanos);
        let next = now + wait.min(TICK.as_nanos() as Nanos);
        if is_due {
            self.with(node, Node::tick);
        }
        self.schedule_for(node, next, ProcessEvent::Tick);
    }

    fn write(&mut self, node: usize, bytes: usize) {
        let jitter = self.rng.random_range(0..self.sync_latency);
        let machine = &mut self.machines[node];
        let delay = machine.write_delay(bytes);
        machine.write_delay_total += delay;
        let takes = self.sync_latency + jitter + delay;
        self.schedule_for(node, self.now + takes, ProcessEvent::WriteDone);
    }

    fn write_done(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        if machine.node.is_none() {
            return;
        }
        if machine.disk.faults().stall {
            machine.sync_waiting = true;
            machine.syncs_held += 1;
            return;
        }
        let written = self.with(node, |node, actions| node.write_done(actions));
        // The power may have gone off during the write.
        if self.machines[node].node.is_none() {
            return;
        }
        match written {
            None | Some(Ok(true)) => {}
            Some(Ok(false)) => {
                let at = self.now + DISK_FULL_RETRY_INTERVAL;
                self.schedule_for(node, at, ProcessEvent::WriteDone);
            }
            Some(Err(error)) => {
                let is_injected =
                    self.machines[node].disk.faults().io_errors && super::node::is_disk_error(&error);
                if !is_injected {
                    self.note_crash(node, &format!("ended: {}", record::with_causes(&error)));
                }
                self.end(node);
                self.machines[node].ended_by_disk = is_injected;
            }
        }
    }

    /// Ends a process at once. Disk and clock faults end with it.
    pub(super) fn end(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        if let Some(process) = machine.node.take() {
            machine.durable.process_ended(process.unsynced_requests());
            machine.ended_at = self.now;
        }
        // A pending power loss happens now, even if the process ends for another reason: it must not hit the next process.
        if let Some(survives) = machine.power_failing.take() {
            machine.power_loss = machine.disk.lose_power(survives, &mut self.rng);
            machine.has_lost_power = true;
        }
        machine.clear_faults();
        self.report_process_state(node, true);
        for wire in 0..self.network.wires.len() {
            let link = &self.network.wires[wire].link;
            if link.to == node || link.from == Some(node) {
                self.disconnect(wire);
            }
        }
        self.end_silences(|_, at| at == node);
        let at = self.now + self.network.profile.delay;
        for ticket in [
            self.clients.waiting_for(node),
            self.auxiliary.waiting_for(node),
            self.operations.waiting_for(node),
        ]
        .concat()
        {
            self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
        }
    }

    /// SIGKILL. What the process has written may still be in the page cache, without a sync.
    pub(super) fn kill(&mut self, node: usize) {
        let disk = self.machines[node].disk.clone();
        if self.rng.random() && self.machines[node].node.is_some() {
            disk.unsynced(|| self.flush(node));
        }
        self.end(node);
    }

    /// SIGTERM: the node transfers leadership and finishes pending work.
    pub(super) fn request_stop(&mut self, node: usize) {
        self.with(node, Node::stop);
    }

    /// Sets the disk faults of a running node.
    pub(super) fn set_disk(&mut self, node: usize, disk_faults: DiskFaults) {
        let machine = &mut self.machines[node];
        machine.disk.set_faults(disk_faults, self.now ^ node as u64);
        if !disk_faults.stall && std::mem::take(&mut machine.sync_waiting) {
            self.schedule_for(node, self.now, ProcessEvent::WriteDone);
        }
    }

    /// SIGCONT: the node handles everything that has arrived during the pause.
    pub(super) fn resume(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        machine.paused = false;
        // A process reads its connections in any order, and groups have many. So a late request may come first, even before a tick.
        if self.clients.has_groups() && self.rng.random() {
            let is_request = |event: &SimEvent| matches!(event, SimEvent::Request { .. });
            machine.backlog.sort_by_key(|event| !is_request(event));
            let requests = machine.backlog.partition_point(is_request);
            machine.backlog[..requests].shuffle(&mut self.rng);
        }
        for event in std::mem::take(&mut machine.backlog) {
            self.queue.schedule(self.now, event);
        }
    }

    /// The power of a node goes off during one of its next syncs.
    pub(super) fn cut_power(&mut self, node: usize, survives: f64) {
        let syncs = self.rng.random_range(0..4);
        let machine = &mut self.machines[node];
        (machine.power_failing, machine.power_loss) = (Some(survives), Loss::default());
        machine.disk.schedule_power_loss(syncs);
        self.schedule_for(node, self.now + POWER_OFF_DELAY_MAX, ProcessEvent::PowerOff);
    }

    fn lose_power(&mut self, node: usize) {
        let machine = &self.machines[node];
        if machine.power_failing.is_none() {
            return;
        }
        machine.disk.power_off();
        self.flush(node);
        self.end(node);
    }

    /// Tells the sample log and the observer that a process has ended or started. Both cover only the initial members.
    pub(super) fn report_process_state(&mut self, node: usize, down: bool) {
        if node < self.clients.nodes {
            self.samples.set_down(node, down);
            self.notify(if down { ObservedEvent::Ended(node) } else { ObservedEvent::Started(node) });
        }
    }

    /// The machine with this node id.
    pub(super) fn machine_of(&self, id: NodeId) -> Option<usize> {
        self.machines.iter().position(|machine| machine.id == id)
    }
}
