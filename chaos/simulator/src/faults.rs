//! The operations that faults use. They take simulated time: while one waits for a process to end, the simulation continues.
//!
//! `number` identifies an injection of a fault until it is healed. What an operation observes is added to `evidence`.

use std::collections::BTreeMap;
use std::time::Duration;

use proxy::Symptom;
use record::format::count;
use record::{Evidence, Nanos, evidence_of, neutral_evidence};
use server::faults::{DamageKind, DiskFaults, Loss};

use super::admin::{AdminRequests, JoiningNode};
use super::clock::combined_drift;
use super::disk::DiskStats;
use super::links::{Directions, LinkFault};
use super::machine::Machine;
use super::node::Node;
use super::removal::Removal;
use super::simulation::{SECOND, Simulation};
use super::world::World;

/// How long a fault waits for a node to do what was requested.
pub(super) const RESPONSE_TIMEOUT: Nanos = 2 * SECOND;
pub(super) const POLL_INTERVAL: Nanos = SECOND / 200;
/// Probability that an unsynced sector survives a torn power cut.
pub(super) const SECTOR_SURVIVAL: f64 = 0.5;

/// What a fault does to a clock.
#[derive(Debug, Clone, Copy)]
pub struct ClockSkew {
    /// The jump in milliseconds.
    pub jump_ms: i64,
    /// The drift in per cent.
    pub drift: f64,
}

/// The active faults by the number of their injection.
#[derive(Default)]
pub(super) struct ActiveFaults {
    disks: BTreeMap<usize, Vec<MachineFault<DiskFaults>>>,
    clocks: BTreeMap<usize, Vec<MachineFault<ClockSkew>>>,
    pub(super) joining_nodes: BTreeMap<usize, JoiningNode>,
    pub(super) removals: BTreeMap<usize, Removal>,
    /// The snapshots that were requested to meet a full disk.
    snapshots: BTreeMap<usize, AdminRequests>,
    /// Whether processes start in no time.
    starts_at_once: bool,
}

/// A disk or clock fault on a machine, with the counters of the machine when it began.
struct MachineFault<T> {
    node: usize,
    /// The process that the fault affects, and with which it ends.
    incarnation: u32,
    fault: T,
    disk_stats: DiskStats,
    write_delay_total: Nanos,
    syncs_held: u64,
    wrong_clock_reads: u64,
}

impl<T> MachineFault<T> {
    fn of(node: usize, machine: &Machine, fault: T) -> MachineFault<T> {
        MachineFault {
            node,
            incarnation: machine.incarnation,
            fault,
            disk_stats: machine.disk.stats(),
            write_delay_total: machine.write_delay_total,
            // A further stall holds the sync that waits already.
            syncs_held: machine.syncs_held - u64::from(machine.sync_waiting),
            wrong_clock_reads: machine.wrong_clock_reads,
        }
    }
}

impl Simulation {
    /// Runs the simulation until `condition` holds. Returns false after a timeout.
    pub(super) fn wait_for(&mut self, condition: impl Fn(&World) -> bool) -> bool {
        let until = self.world.now + RESPONSE_TIMEOUT;
        while !condition(&self.world) {
            if self.world.now >= until || self.world.violation.is_some() || self.is_interrupted() {
                return false;
            }
            self.advance(self.world.now + POLL_INTERVAL);
        }
        true
    }

    /// Waits until the processes of these nodes have ended.
    fn wait_for_end(&mut self, nodes: &[usize]) {
        self.wait_for(|world| nodes.iter().all(|node| world.machines[*node].node.is_none()));
    }

    /// Whether a restart takes no time from now on, so that it delays no other fault.
    pub fn start_at_once(&mut self, at_once: bool) {
        self.faults.starts_at_once = at_once;
    }

    /// Starts the nodes that are down, and waits until they run.
    pub fn restart(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        let down = |node: &usize| self.world.machines[*node].node.is_none();
        let down: Vec<usize> = nodes.iter().copied().filter(down).collect();
        for &node in &down {
            if self.faults.starts_at_once {
                self.world.boot(node);
            } else {
                self.world.start(node);
            }
        }
        if !self.faults.starts_at_once {
            self.wait_for(|world| down.iter().all(|node| world.machines[*node].node.is_some()));
        }
        for &node in &down {
            let name = self.name(node);
            if self.world.machines[node].node.is_some() {
                evidence.push(evidence_of(true, format!("{name} restarted at {}", self.address(node))));
            } else {
                evidence.push(evidence_of(false, format!("{name} did not restart")));
            }
        }
    }

    fn address(&self, node: usize) -> String {
        self.world.machines[node].address()
    }

    /// Applies the combined disk and clock faults to every machine.
    fn apply_machine_faults(&mut self) {
        for number in 0..self.world.machines.len() {
            let machine = &self.world.machines[number];
            if machine.node.is_none() {
                continue;
            }
            let process = (number, machine.incarnation);
            let disks = self.faults.disks.values().flatten();
            let of_process = disks.filter(|disk| (disk.node, disk.incarnation) == process);
            let disk_faults = of_process.fold(DiskFaults::default(), |all, disk| all.and(disk.fault));
            let clocks = self.faults.clocks.values().flatten();
            let clocks: Vec<ClockSkew> = clocks
                .filter(|clock| (clock.node, clock.incarnation) == process)
                .map(|clock| clock.fault)
                .collect();
            let offset = clocks.iter().map(|skew| skew.jump_ms * 1_000_000).sum();
            let drift = combined_drift(clocks.iter().map(|skew| skew.drift)) / 100.0;
            self.world.set_disk(number, disk_faults);
            let now = self.world.now;
            self.world.machines[number].set_clock(now, (offset, drift));
        }
    }

    /// Kills processes.
    pub fn kill(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.kill(node);
            evidence.push(evidence_of(true, format!("{} was killed", self.name(node))));
        }
    }

    /// Asks processes to stop, and waits until they have.
    pub fn stop(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.request_stop(node);
        }
        self.wait_for_end(nodes);
        for &node in nodes {
            let name = self.name(node);
            if self.world.machines[node].node.is_none() {
                evidence.push(evidence_of(true, format!("{name} stopped on request")));
            } else {
                evidence.push(evidence_of(false, format!("{name} did not stop on request")));
            }
        }
    }

    /// Suspends processes.
    pub fn pause(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.machines[node].paused = true;
            evidence.push(evidence_of(true, format!("{} was paused", self.name(node))));
        }
    }

    /// Resumes processes.
    pub fn resume(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.world.resume(node);
        }
    }

    /// Like [`restart`](Self::restart), but at another address.
    pub fn restart_elsewhere(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            let machine = &mut self.world.machines[node];
            machine.moves += u32::from(machine.node.is_none());
        }
        self.restart(nodes, evidence);
    }

    /// Cuts the power, and returns what each node has lost. With `torn`, some unsynced sectors survive.
    pub fn cut_power(&mut self, torn: bool, nodes: &[usize]) -> Vec<Loss> {
        for &node in nodes {
            self.world.cut_power(node, if torn { SECTOR_SURVIVAL } else { 0.0 });
        }
        self.wait_for_end(nodes);
        let loss = |node: &usize| self.world.machines[*node].power_loss;
        nodes.iter().map(loss).collect()
    }

    /// Kills processes, and damages their logs.
    pub fn corrupt_logs(&mut self, kind: DamageKind, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.kill(node);
            let name = self.name(node);
            let machine = &mut self.world.machines[node];
            machine.log_damaged = true;
            match machine.disk.damage(&Node::log_dir(), kind, &mut self.world.rng) {
                Ok(damaged) => evidence.push(evidence_of(
                    damaged.before != damaged.after,
                    format!(
                        "byte {} of {} of {name} was {:#04x} and is now {:#04x}; the node was killed",
                        damaged.offset,
                        damaged.file.display(),
                        damaged.before,
                        damaged.after
                    ),
                )),
                Err(error) => evidence.push(evidence_of(false, format!("{name} was not damaged: {error}"))),
            }
        }
    }

    /// Starts a node on its damaged log. Returns whether it has noticed the damage; `None` if it has crashed instead.
    pub fn restart_damaged(&mut self, node: usize) -> Option<bool> {
        self.world.boot(node);
        let machine = &self.world.machines[node];
        machine.node.is_some().then_some(machine.noticed_damage)
    }

    /// Injects disk faults, in addition to those of other faults.
    pub fn inject_disk_fault(&mut self, number: usize, disk_faults: DiskFaults, nodes: &[usize]) {
        let machines = &self.world.machines;
        let fault = |node: &usize| MachineFault::of(*node, &machines[*node], disk_faults);
        let faults = nodes.iter().map(fault).collect();
        self.faults.disks.insert(number, faults);
        self.apply_machine_faults();
        if disk_faults.full {
            // The log preallocates its files and may need no space for minutes. A snapshot needs some at once.
            let requested = self.request_snapshots(nodes);
            self.faults.snapshots.insert(number, requested);
        }
    }

    /// Removes the disk faults of an injection, and restarts the nodes that have exited because of them.
    pub fn heal_disk_fault(&mut self, number: usize, evidence: &mut Vec<Evidence>) {
        let disks = self.faults.disks.remove(&number).unwrap_or_default();
        self.faults.snapshots.remove(&number);
        self.apply_machine_faults();
        for before in &disks {
            let (name, machine) = (self.name(before.node), &self.world.machines[before.node]);
            let now = machine.disk.stats();
            let affected =
                |calls: u64, noun: &str, how: &str| (calls > 0, format!("{} {how}", count(calls, noun)));
            let (took_effect, what) = match before.fault {
                DiskFaults { io_errors: true, .. } => {
                    affected(now.calls_failed - before.disk_stats.calls_failed, "call", "failed with EIO")
                }
                DiskFaults { full: true, .. } => {
                    affected(now.out_of_space - before.disk_stats.out_of_space, "write", "failed with ENOSPC")
                }
                DiskFaults { stall: true, .. } => {
                    affected(machine.syncs_held - before.syncs_held, "sync", "stalled")
                }
                _ => {
                    let delay = Duration::from_nanos(machine.write_delay_total - before.write_delay_total);
                    (!delay.is_zero(), format!("writes took {delay:.1?} longer in total"))
                }
            };
            evidence.push(evidence_of(took_effect, format!("the disk of {name}: {what}")));
        }
        // A node that another fault has ended stays down until that one is healed.
        let ended =
            disks.iter().filter(|disk| disk.fault.io_errors && self.world.machines[disk.node].ended_by_disk);
        let ended: Vec<usize> = ended.map(|disk| disk.node).collect();
        self.restart(&ended, evidence);
    }

    /// Skews clocks, in addition to what other faults do to them.
    pub fn skew_clocks(&mut self, number: usize, skew: ClockSkew, nodes: &[usize]) {
        let machines = &self.world.machines;
        let fault = |node: &usize| MachineFault::of(*node, &machines[*node], skew);
        let faults = nodes.iter().map(fault).collect();
        self.faults.clocks.insert(number, faults);
        self.apply_machine_faults();
    }

    /// Removes the clock skew of an injection.
    pub fn correct_clocks(&mut self, number: usize, evidence: &mut Vec<Evidence>) {
        let clocks = self.faults.clocks.remove(&number).unwrap_or_default();
        self.apply_machine_faults();
        for before in clocks {
            let machine = &self.world.machines[before.node];
            let reads = machine.wrong_clock_reads - before.wrong_clock_reads;
            let times = count(reads, "time");
            let what = format!("{} read a wrong time from its clock {times}", machine.name);
            evidence.push(evidence_of(reads > 0, what));
        }
    }

    /// Copies disks while the nodes keep running.
    pub fn copy_data(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.back_up(node);
            evidence.push(neutral_evidence(format!("the data of {} was copied", self.name(node))));
        }
    }

    /// Kills processes, and restarts them on the disk copies of [`copy_data`](Self::copy_data).
    pub fn restore_data(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            self.world.kill(node);
            let before = self.world.machines[node].durable.end();
            self.world.restore_backup(node);
            self.world.boot(node);
            let (name, after) = (self.name(node), self.world.machines[node].durable.end());
            let what = format!(
                "{name} had confirmed everything up to index {}, and was set back to {}",
                before.index, after.index
            );
            evidence.push(evidence_of(after < before, what));
        }
    }

    /// Applies a fault to links, and probes some of them.
    pub fn inject_link_fault(
        &mut self,
        number: usize,
        fault: &LinkFault,
        directions: Directions<'_>,
        evidence: &mut Vec<Evidence>,
    ) {
        self.world.apply_link_fault(number, fault, directions, evidence);
    }

    /// Removes a fault from its links.
    pub fn heal_link_fault(&mut self, number: usize, symptom: Symptom, evidence: &mut Vec<Evidence>) {
        evidence.push(self.world.heal_links(symptom, number));
    }
}
