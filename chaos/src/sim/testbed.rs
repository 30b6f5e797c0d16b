//! The simulated cluster as a testbed. Faults take simulated time: while one waits for a process to end, the simulation continues.

use std::collections::BTreeMap;
use std::time::Duration;

use reports::count;
use reports::record::Nanos;
use server::faults::{DamageKind, DiskFaults};
use server::raft::Index;
use tokio::sync::watch;

use super::SECOND;
use super::disk::DiskStats;
use super::joining::{self, JoiningNode};
use super::machine::Machine;
use super::node::Node;
use super::world::World;
use crate::monitor::Monitor;
use crate::syntax::{Drift, Jump};
use crate::testbed::{Injection, LinkFault, PowerCut, Result, RunErrors, Testbed, unreported_damage};

/// How long a fault waits for a node to do what was requested.
const RESPONSE_TIMEOUT: Nanos = 2 * SECOND;
const POLL_INTERVAL: Nanos = SECOND / 200;
/// How often joining and leaving nodes request their next membership change.
const MEMBERSHIP_INTERVAL: Nanos = SECOND / 20;
/// Probability that an unsynced sector survives a torn power cut.
const SECTOR_SURVIVAL: f64 = 0.5;

/// The simulated cluster and its active faults.
pub(crate) struct SimulatedCluster {
    pub(super) world: World,
    // Active faults by the number of their injection.
    disks: BTreeMap<usize, Vec<MachineFault<DiskFaults>>>,
    clocks: BTreeMap<usize, Vec<MachineFault<(Jump, Drift)>>>,
    joining_nodes: BTreeMap<usize, JoiningNode>,
    /// Turns true when the load is to end early.
    interrupt: Option<watch::Receiver<bool>>,
}

/// A disk or clock fault on a machine, with the counters of the machine when it began.
struct MachineFault<T> {
    node: usize,
    /// The process that it affects, and with which it ends.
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
            syncs_held: machine.syncs_held,
            wrong_clock_reads: machine.wrong_clock_reads,
        }
    }
}

impl SimulatedCluster {
    pub(super) fn new(world: World, interrupt: Option<watch::Receiver<bool>>) -> SimulatedCluster {
        SimulatedCluster {
            world,
            disks: BTreeMap::new(),
            clocks: BTreeMap::new(),
            joining_nodes: BTreeMap::new(),
            interrupt,
        }
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupt
            .as_ref()
            .is_some_and(|interrupt| *interrupt.borrow())
    }

    /// From now on, nothing ends early.
    pub(super) fn ignore_interrupts(&mut self) {
        self.interrupt = None;
    }

    /// Runs the simulation up to `until`, including membership changes in progress.
    pub(super) fn advance(&mut self, until: Nanos) {
        while self.world.now < until && self.world.violation.is_none() && !self.is_interrupted() {
            let step = match self.joining_nodes.is_empty() {
                true => SECOND,
                false => MEMBERSHIP_INTERVAL,
            };
            self.world.run_until((self.world.now + step).min(until));
            for joining_node in self.joining_nodes.values_mut() {
                joining_node.step(&mut self.world);
            }
        }
    }

    /// Runs the simulation until `condition` holds. Returns false after a timeout.
    fn wait_for(&mut self, condition: impl Fn(&World) -> bool) -> bool {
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

    /// Starts the nodes that are down, and waits until they run.
    fn start(&mut self, nodes: &[usize], injection: &mut Injection<'_>) {
        let down = |node: &usize| self.world.machines[*node].node.is_none();
        let down: Vec<usize> = nodes.iter().copied().filter(down).collect();
        for &node in &down {
            self.world.start(node);
        }
        self.wait_for(|world| down.iter().all(|node| world.machines[*node].node.is_some()));
        for &node in &down {
            let name = self.name(node);
            match self.world.machines[node].node.is_some() {
                true => injection.add_evidence(true, format!("{name} restarted at {}", self.address(node))),
                false => injection.add_evidence(false, format!("{name} did not restart")),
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
            let disks = self.disks.values().flatten();
            let troubles = disks.filter(|disk| (disk.node, disk.incarnation) == process);
            let trouble = troubles.fold(DiskFaults::default(), |all, disk| all.and(disk.fault));
            let clocks = self.clocks.values().flatten();
            let clocks: Vec<(Jump, Drift)> = clocks
                .filter(|clock| (clock.node, clock.incarnation) == process)
                .map(|clock| clock.fault)
                .collect();
            let offset = clocks.iter().map(|(jump, _)| jump.ms * 1_000_000).sum();
            let drift = Drift::together(clocks.iter().map(|(_, drift)| *drift)).0 / 100.0;
            self.world.set_disk(number, trouble);
            let now = self.world.now;
            self.world.machines[number].set_clock(now, (offset, drift));
        }
    }
}

impl Testbed for SimulatedCluster {
    fn monitor(&self) -> &Monitor {
        &self.world.monitor
    }

    fn now(&self) -> Nanos {
        self.world.load_time()
    }

    async fn wait_until(&mut self, time: Nanos) -> bool {
        self.advance(self.world.load_start + time);
        self.world.violation.is_none() && !self.is_interrupted()
    }

    fn errors(&mut self) -> &mut RunErrors {
        unreachable!("the simulator has no infrastructure that can fail")
    }

    fn name(&self, node: usize) -> String {
        self.world.machines[node].name.clone()
    }

    fn next_name(&self) -> String {
        format!("n{}", self.world.machines.len() + 1)
    }

    fn running(&self) -> Vec<bool> {
        (0..self.world.clients.nodes)
            .map(|node| self.world.is_up(node))
            .collect()
    }

    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.kill(node);
            injection.add_evidence(true, format!("{} was killed", self.name(node)));
        }
        Ok(())
    }

    async fn stop(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.request_stop(node);
        }
        self.wait_for_end(injection.nodes);
        for &node in injection.nodes {
            let name = self.name(node);
            match self.world.machines[node].node.is_none() {
                true => injection.add_evidence(true, format!("{name} stopped on request")),
                false => injection.add_evidence(false, format!("{name} did not stop on request")),
            }
        }
        Ok(())
    }

    async fn pause(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.machines[node].paused = true;
            injection.add_evidence(true, format!("{} was paused", self.name(node)));
        }
        Ok(())
    }

    async fn resume(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.resume(node);
        }
        Ok(())
    }

    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result {
        self.start(injection.nodes, injection);
        Ok(())
    }

    async fn restart_elsewhere(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            let machine = &mut self.world.machines[node];
            machine.moves += u32::from(machine.node.is_none());
        }
        self.start(injection.nodes, injection);
        Ok(())
    }

    async fn cut_power(&mut self, torn: bool, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world
                .cut_power(node, if torn { SECTOR_SURVIVAL } else { 0.0 });
        }
        self.wait_for_end(injection.nodes);
        let mut cut = PowerCut::default();
        for &node in injection.nodes {
            let name = self.name(node);
            injection
                .evidence
                .push(cut.record_loss(&name, self.world.machines[node].power_loss));
        }
        injection.evidence.extend(cut.without_data_loss());
        Ok(())
    }

    async fn corrupt_logs(&mut self, kind: DamageKind, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.kill(node);
            let name = self.name(node);
            let machine = &mut self.world.machines[node];
            machine.log_damaged = true;
            match machine.disk.damage(&Node::log_dir(), kind, &mut self.world.rng) {
                Ok(damaged) => injection.add_evidence(
                    damaged.before != damaged.after,
                    format!(
                        "byte {} of {} of {name} was {:#04x} and is now {:#04x}; the node was killed",
                        damaged.offset,
                        damaged.file.display(),
                        damaged.before,
                        damaged.after
                    ),
                ),
                Err(error) => injection.add_evidence(false, format!("{name} was not damaged: {error}")),
            }
        }
        Ok(())
    }

    async fn restart_damaged(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.boot(node);
            let name = self.name(node);
            match self.world.machines[node].noticed_damage {
                true => injection.notes(format!("{name} noticed the damage")),
                false => {
                    injection.overlooked.push(unreported_damage(&name));
                    injection.notes(unreported_damage(&name));
                }
            }
        }
        Ok(())
    }

    async fn inject_disk_fault(&mut self, trouble: DiskFaults, injection: &mut Injection<'_>) -> Result {
        let machines = &self.world.machines;
        let fault = |node: &usize| MachineFault::of(*node, &machines[*node], trouble);
        let faults = injection.nodes.iter().map(fault).collect();
        self.disks.insert(injection.number, faults);
        self.apply_machine_faults();
        if trouble.full {
            // The log preallocates its files and may need no space for minutes. A snapshot needs some at once.
            for &node in injection.nodes {
                self.world
                    .with(node, |node, actions| node.request_snapshot(actions));
            }
        }
        Ok(())
    }

    async fn heal_disk_fault(&mut self, injection: &mut Injection<'_>) -> Result {
        let disks = self.disks.remove(&injection.number).unwrap_or_default();
        self.apply_machine_faults();
        for before in &disks {
            let (name, machine) = (self.name(before.node), &self.world.machines[before.node]);
            let now = machine.disk.stats();
            let affected =
                |calls: u64, noun: &str, how: &str| (calls > 0, format!("{} {how}", count(calls, noun)));
            let (took_effect, what) = match before.fault {
                DiskFaults { io_errors: true, .. } => affected(
                    now.syncs_failed - before.disk_stats.syncs_failed,
                    "sync",
                    "failed with EIO",
                ),
                DiskFaults { full: true, .. } => affected(
                    now.out_of_space - before.disk_stats.out_of_space,
                    "write",
                    "failed with ENOSPC",
                ),
                DiskFaults { stall: true, .. } => {
                    affected(machine.syncs_held - before.syncs_held, "sync", "stalled")
                }
                _ => {
                    let delay = Duration::from_nanos(machine.write_delay_total - before.write_delay_total);
                    (
                        !delay.is_zero(),
                        format!("writes took {delay:.1?} longer in total"),
                    )
                }
            };
            injection.add_evidence(took_effect, format!("the disk of {name}: {what}"));
        }
        // A node that another fault has ended stays down until that one is healed.
        let ended = disks
            .iter()
            .filter(|disk| disk.fault.io_errors && self.world.machines[disk.node].ended_by_disk);
        let ended: Vec<usize> = ended.map(|disk| disk.node).collect();
        self.start(&ended, injection);
        Ok(())
    }

    async fn skew_clocks(&mut self, jump: Jump, drift: Drift, injection: &mut Injection<'_>) -> Result {
        let machines = &self.world.machines;
        let fault = |node: &usize| MachineFault::of(*node, &machines[*node], (jump, drift));
        let faults = injection.nodes.iter().map(fault).collect();
        self.clocks.insert(injection.number, faults);
        self.apply_machine_faults();
        Ok(())
    }

    async fn correct_clocks(&mut self, injection: &mut Injection<'_>) -> Result {
        let clocks = self.clocks.remove(&injection.number).unwrap_or_default();
        self.apply_machine_faults();
        for before in clocks {
            let machine = &self.world.machines[before.node];
            let reads = machine.wrong_clock_reads - before.wrong_clock_reads;
            let times = count(reads, "time");
            let what = format!("{} read a wrong time from its clock {times}", machine.name);
            injection.add_evidence(reads > 0, what);
        }
        Ok(())
    }

    async fn copy_data(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.world.back_up(node);
            injection.notes(format!("the data of {} was copied", self.name(node)));
        }
        Ok(())
    }

    async fn restore_data(&mut self, injection: &mut Injection<'_>) -> Result {
        injection.took_effect = Some(self.now());
        for &node in injection.nodes {
            self.world.kill(node);
            let before = self.world.machines[node].durable.end();
            self.world.restore_backup(node);
            self.world.boot(node);
            let (name, after) = (self.name(node), self.world.machines[node].durable.end());
            let what = format!(
                "{name} had confirmed everything up to index {}, and was set back to {}",
                before.index, after.index
            );
            injection.add_evidence(after < before, what);
        }
        Ok(())
    }

    fn discard_copies(&mut self, _: &mut Injection<'_>) {
        // Copies in memory cost nothing.
    }

    async fn inject_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        self.world.disturb_links(fault, injection);
        Ok(())
    }

    async fn heal_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        let evidence = self.world.heal_links(fault, injection.number);
        injection.evidence.push(evidence);
        Ok(())
    }

    async fn transfer_leadership(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            let (name, id) = (self.name(node), self.world.machines[node].id);
            let leader = joining::leader(&self.world).map(|(leader, _)| leader);
            let begun = leader.and_then(|leader| {
                self.world
                    .with(leader, |node, actions| node.transfer(id, actions))
            });
            if begun != Some(true) {
                let what = match leader {
                    Some(leader) if leader == node => {
                        format!("{name} was already the leader; nothing was done")
                    }
                    Some(_) => format!("the leader did not transfer leadership to {name}"),
                    None => "there was no leader to transfer from".to_owned(),
                };
                injection.add_evidence(false, what);
                continue;
            }
            let leads = |world: &World| joining::leader(world).is_some_and(|(leader, _)| leader == node);
            let done = self.wait_for(leads);
            let what = match done {
                true => format!("leadership was transferred to {name}"),
                false => format!("{name} did not become leader after a transfer request"),
            };
            injection.add_evidence(done, what);
        }
        Ok(())
    }

    async fn take_snapshots(&mut self, injection: &mut Injection<'_>) -> Result {
        let applied =
            |world: &World, node: usize| world.machines[node].node.as_ref().map_or(0, Node::applied);
        let requested: Vec<(usize, Index)> = injection
            .nodes
            .iter()
            .map(|node| (*node, applied(&self.world, *node)))
            .collect();
        for (node, _) in &requested {
            self.world
                .with(*node, |node, actions| node.request_snapshot(actions));
        }
        let newest =
            |world: &World, node: usize| world.machines[node].node.as_ref().map_or(0, Node::snapshot_index);
        self.wait_for(|world| {
            requested
                .iter()
                .all(|(node, applied)| newest(world, *node) >= *applied)
        });
        for (node, applied) in requested {
            let index = newest(&self.world, node);
            let what = format!("{} has a snapshot up to index {index}", self.name(node));
            injection.add_evidence(index >= applied, what);
        }
        Ok(())
    }

    async fn add_member(&mut self, injection: &mut Injection<'_>) -> Result {
        let joining_node = JoiningNode::start(&mut self.world);
        self.joining_nodes.insert(injection.number, joining_node);
        Ok(())
    }

    async fn remove_member(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        let Some(joining_node) = self.joining_nodes.get_mut(&injection.number) else {
            return Ok(true);
        };
        if !joining_node.leave(&mut self.world) {
            return Ok(false);
        }
        injection.evidence.append(&mut joining_node.evidence);
        self.joining_nodes.remove(&injection.number);
        Ok(true)
    }
}
