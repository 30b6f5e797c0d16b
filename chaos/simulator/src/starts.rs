//! How simulated processes start.

use std::time::Duration;

use rand::RngExt;
use record::{CheckName, Nanos};

use super::faults::SECTOR_SURVIVAL;
use super::node::Node;
use super::panics::in_node;
use super::world::{ProcessEvent, SimEvent, World};

/// A process starts after this time, or up to twice as much.
pub(super) const START_TIME: Nanos = 30_000_000;
/// The share of the starts after a power loss or damage that the power interrupts, if it may.
const INTERRUPTED_SHARE: f64 = 0.5;
/// The power goes off during one of so many first syncs of such a start, or else at its end.
const SYNCS_OF_START: u32 = 6;

impl World {
    /// Starts a process after a short delay.
    pub(super) fn start(&mut self, node: usize) {
        let at = self.now + START_TIME + self.rng.random_range(0..START_TIME);
        self.queue.schedule(at, SimEvent::Boot { node });
    }

    /// Starts a process now.
    pub(super) fn boot(&mut self, node: usize) {
        let (seed, batches) = (self.rng.random(), self.batch_delay > 0);
        let now = self.now;
        let machine = &mut self.machines[node];
        if machine.node.is_some() || machine.removed {
            return;
        }
        machine.config.seed = seed;
        let entry = (machine.config.name.to_string(), machine.address());
        machine.config.directory.borrow_mut().insert(machine.id, entry);
        let has_noticed = self.interrupt_start(node);
        let machine = &mut self.machines[node];
        machine.ended_by_disk = false;
        machine.incarnation += 1;
        machine.known_incarnations.push(machine.incarnation);
        match in_node(|| Node::start(&machine.disk, machine.config.clone(), batches)) {
            Ok(Ok((process, recovery))) => {
                machine.node = Some(process);
                machine.next_tick_at = Duration::from_nanos(machine.clock.read(now));
                machine.noticed_damage =
                    has_noticed || recovery.damaged || recovery.truncated || recovery.repaired;
                let log_damaged = std::mem::take(&mut machine.log_damaged);
                let is_unexpected = recovery.damaged && !log_damaged;
                let missing = machine.check_recovered_state(log_damaged);
                let name = machine.name.clone();
                self.coverage.logs_cut += u64::from(recovery.truncated);
                self.coverage.logs_damaged += u64::from(recovery.damaged);
                self.report_process_state(node, false);
                self.schedule_for(node, now, ProcessEvent::Tick);
                if let Some(what) = missing {
                    let sentence = format!("{name} lost synced data in a restart: {what}");
                    self.report_violation(CheckName::DurablePromises, sentence);
                }
                if is_unexpected {
                    self.note_crash(node, "found damaged entries in its log, although no fault damaged it");
                }
            }
            Err(panic) => self.note_panic(node, &panic),
            Ok(Err(error)) => self.note_crash(node, &format!("failed to start: {error}")),
        }
    }

    /// Sometimes lets the power fail while a node recovers its data. Returns whether that start has noticed damage, and may have repaired it.
    fn interrupt_start(&mut self, node: usize) -> bool {
        let machine = &mut self.machines[node];
        let has_to_recover = std::mem::take(&mut machine.has_lost_power) || machine.log_damaged;
        if !(self.interrupts_starts && has_to_recover && self.rng.random_bool(INTERRUPTED_SHARE)) {
            return false;
        }
        machine.disk.schedule_power_loss(self.rng.random_range(0..SYNCS_OF_START));
        let started = in_node(|| {
            Node::start(&machine.disk, machine.config.clone(), false).map(|(_, recovery)| recovery)
        });
        let was_interrupted = machine.disk.is_powered_off();
        machine.disk.power_off();
        // A node that has both damage and a torn write cannot tell how far its log went, and rightly refuses to start.
        let is_torn = !machine.log_damaged && self.rng.random();
        machine.disk.lose_power(if is_torn { SECTOR_SURVIVAL } else { 0.0 }, &mut self.rng);
        match started {
            Ok(Ok(recovery)) => recovery.damaged || recovery.truncated || recovery.repaired,
            // The next start fails too, unless the power was the cause.
            Ok(Err(_)) => was_interrupted,
            Err(panic) => {
                self.note_panic(node, &panic);
                false
            }
        }
    }
}
