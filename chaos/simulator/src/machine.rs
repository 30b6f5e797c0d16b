//! A machine: a disk, a clock, and a process while it runs.

use std::collections::BTreeMap;
use std::time::Duration;

use record::Nanos;
use server::faults::{DiskFaults, Loss};
use server::raft::{HardState, Index, NodeId, Term};

use super::clock::SimClock;
use super::disk::SimDisk;
use super::durable_state::DurableState;
use super::incarnations::Backup;
use super::node::{Node, NodeConfig, address};
use super::timer::Timer;
use super::world::{ProcessEvent, SimEvent};

/// A simulated machine.
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) id: NodeId,
    /// The removed members that ran on this machine, each with what it had synced.
    pub(super) former: Vec<(NodeId, DurableState)>,
    pub(super) disk: SimDisk,
    pub(super) node: Option<Node>,
    pub(super) incarnation: u32,
    /// When the last process of the machine has ended.
    pub(super) ended_at: Nanos,
    pub(super) config: NodeConfig,
    pub(super) paused: bool,
    /// Events that arrived while the process was paused.
    pub(super) backlog: Vec<SimEvent>,
    pub(super) clock: SimClock,
    /// A sync waits for a stalled disk.
    pub(super) sync_waiting: bool,
    /// Snapshots that have reached the machine only in part, since the last whole one.
    pub(super) snapshots_lost_in_a_row: u8,
    /// Syncs that a stalled disk has delayed.
    pub(super) syncs_held: u64,
    /// Time that slow disks have added to the machine's writes.
    pub(super) write_delay_total: Nanos,
    /// What faults do to the clock: the offset in nanoseconds and the drift, where 0.1 is 10 % fast.
    pub(super) clock_error: (i64, f64),
    /// How often the machine's processes have read a wrong time from the clock.
    pub(super) wrong_clock_reads: u64,
    pub(super) leads_term: Option<Term>,
    /// What the disk is known to hold.
    pub(super) durable: DurableState,
    /// Term, vote and commit index of the process after its last step.
    pub(super) hard_state: HardState,
    pub(super) commit: Index,
    /// Candidates that asked for a pre-vote and got no response yet, and whether their log is at least as up to date as this one.
    pub(super) pre_votes_earned: BTreeMap<NodeId, bool>,
    /// Whether the process found damage on its disk when it started.
    pub(super) noticed_damage: bool,
    /// Whether the last process ended because of an injected disk error.
    pub(super) ended_by_disk: bool,
    /// Whether a fault has damaged the log since the last start.
    pub(super) log_damaged: bool,
    /// Whether the disk was restored from a backup since the last start.
    pub(super) restored: bool,
    pub(super) backup: Option<Backup>,
    /// The incarnations that the disk knows of. A restored backup has forgotten the latest ones.
    pub(super) known_incarnations: Vec<u32>,
    /// The last incarnation of each other machine that this one was connected to.
    pub(super) peer_incarnations: BTreeMap<usize, u32>,
    /// How often the node has moved to another address.
    pub(super) moves: u32,
    /// When the next tick is due, on the clock of the machine.
    pub(super) next_tick_at: Duration,
    /// Whether a turn is queued for the process's batched input.
    pub(super) turn_scheduled: bool,
    /// The timer for the deadlines of the calls at the process.
    pub(super) call_timer: Timer,
    /// Whether the last process ended by a power loss.
    pub(super) has_lost_power: bool,
    /// Set while the power is failing: the probability that an unsynced sector survives.
    pub(super) power_failing: Option<f64>,
    /// What the last power loss destroyed.
    pub(super) power_loss: Loss,
    pub(super) removed: bool,
}

impl Machine {
    /// Resets what faults have done to a process, since it has ended.
    pub(super) fn clear_faults(&mut self) {
        self.leads_term = None;
        (self.paused, self.sync_waiting, self.turn_scheduled) = (false, false, false);
        self.backlog.clear();
        self.call_timer = Timer::default();
        self.disk.set_faults(DiskFaults::default(), 0);
        (self.clock_error, self.clock) = ((0, 0.0), SimClock::default());
    }

    /// Reads the clock for the running process.
    pub(super) fn read_clock(&mut self, now: Nanos) -> Nanos {
        let shown = self.clock.read(now);
        self.wrong_clock_reads += u64::from(shown != SimClock::default().read(now));
        shown
    }

    /// The time that disk faults add to a write.
    pub(super) fn write_delay(&self, bytes: usize) -> Nanos {
        let disk_faults = self.disk.faults();
        disk_faults.delay_us * 1_000 + disk_faults.transfer_time(bytes as u64).as_nanos() as Nanos
    }

    /// Keeps an event for a paused process. A process that was paused in the middle of a turn first reads its pending input, and
    /// reads its clocks only when the next turn begins. It reads its connections independently, so requests of clients may overtake
    /// messages of peers.
    pub(super) fn defer(&mut self, event: SimEvent) {
        let rank = |event: &SimEvent| match event {
            SimEvent::Request { .. } => 0,
            SimEvent::Process(_, _, ProcessEvent::Tick | ProcessEvent::Turn) => 2,
            _ => 1,
        };
        let is_in_turn = self.node.as_ref().is_some_and(Node::is_in_turn);
        let position = if is_in_turn {
            self.backlog.partition_point(|earlier| rank(earlier) <= rank(&event))
        } else {
            self.backlog.len()
        };
        self.backlog.insert(position, event);
    }

    /// Where peers reach the node. It changes whenever the node moves.
    pub(super) fn address(&self) -> String {
        address(&self.config.name, self.moves)
    }

    /// Compares the recovered state with what was synced before the restart. Returns what is missing.
    pub(super) fn check_recovered_state(&mut self, log_damaged: bool) -> Option<String> {
        // A node cannot detect a restored backup from its disk alone.
        let restored = std::mem::take(&mut self.restored);
        let core = self.node.as_ref()?.core();
        let mut found = DurableState::recovered(core);
        let missing = match log_damaged {
            _ if restored => {
                self.durable.note_restore(&mut found);
                None
            }
            true => {
                self.durable.note_damage(&mut found);
                // The node must know that entries are missing. Otherwise it would vote as if it had them.
                let end = self.durable.knowable_end();
                let is_unaware = end > core.last() && core.suspect().is_none_or(|suspect| suspect < end);
                is_unaware.then(|| format!("entry {}, without noticing it", end.index))
            }
            false => self.durable.missing_in(&found),
        };
        (self.hard_state, self.commit) = (found.hard_state, core.commit());
        self.pre_votes_earned.clear();
        self.durable = found;
        missing
    }

    /// Applies the combined clock error of all active faults. Without any, the clock is exactly right again.
    pub(super) fn set_clock(&mut self, now: Nanos, clock_error: (i64, f64)) {
        let before = std::mem::replace(&mut self.clock_error, clock_error);
        if clock_error == (0, 0.0) {
            self.clock = SimClock::default();
        } else if clock_error != before {
            self.clock.adjust(now, clock_error.0 - before.0, clock_error.1);
        }
    }
}
