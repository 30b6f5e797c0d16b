//! A testbed of processes on this machine or on other hosts, with a fault proxy on every link.

mod admin;
mod backup;
mod bursts;
mod chores;
mod clocks;
mod commands;
mod damage;
mod disks;
mod host_monitor;
mod lifecycle;
mod link_faults;
mod links;
mod members;
mod membership;
mod operators;
mod power;
mod probe;
mod process;
mod proofs;
mod relocation;
mod removal;
mod requests;
mod traced;
mod upgrade;
mod user_commands;

use std::collections::BTreeMap;
use std::time::Duration;

use engine::clock::RunClock;
use judge::facts::RunErrors;
use record::Nanos;
use scenario::monitor::Monitor;
use scenario::syntax::{Drift, FileEvent, Jump};
use scenario::testbed::{
    Awaited, CommandCall, DiskTrouble, Injection, LinkFault, Occurrence, Proof, Reached, Relaunch, Result,
    Testbed,
};
use server::faults::DamageKind;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tracer::Model;

use crate::cluster::{Cluster, MonitorGuard};
use backup::Backup;
use clocks::ClockFault;
use damage::DamagedNode;
use disks::DiskFault;
use host_monitor::HostMonitor;
use link_faults::ActiveLinkFault;
use membership::JoiningNode;
use proofs::{Ending, Proofs, record};
use removal::Removal;
use requests::Requester;
use traced::Traced;
use user_commands::UserCommands;

const CRASH_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A running cluster and the faults that are in force on it.
pub struct Processes {
    cluster: Cluster,
    /// The monitor has no samples until the load begins.
    monitor: Monitor,
    _guard: Option<MonitorGuard>,
    /// Set once the load has begun, if the nodes run on other hosts.
    host_monitor: Option<HostMonitor>,
    /// The run's clock, which starts with the load.
    clock: RunClock,
    interrupt: watch::Receiver<bool>,
    errors: RunErrors,
    /// Whether the nodes must not run again.
    is_held: bool,
    /// External nodes that were restarted, and have not been seen in their cluster since.
    restarted: Vec<usize>,
    proofs: Proofs,
    /// Looks for snapshots on the links, since a fault has first waited for one.
    burst_watch: Option<JoinSet<()>>,
    /// By node, until nothing is left to repair.
    damaged: BTreeMap<usize, DamagedNode>,
    /// The nodes that have not caught up since they were restored, each with the time of its restore.
    restored: BTreeMap<usize, Nanos>,
    traced: Traced,
    addresses: admin::Addresses,
    // What has to be undone, keyed by the fault's index in the plan.
    disks: BTreeMap<usize, DiskFault>,
    clocks: BTreeMap<usize, Vec<ClockFault>>,
    copies: BTreeMap<usize, Vec<Backup>>,
    joining_nodes: BTreeMap<usize, JoiningNode>,
    removals: BTreeMap<usize, Removal>,
    links: BTreeMap<usize, ActiveLinkFault>,
    user_commands: UserCommands,
}

impl Processes {
    /// A testbed for a cluster that was just started. The run ends early when `interrupt` becomes true.
    fn new(cluster: Cluster, interrupt: watch::Receiver<bool>) -> Processes {
        Processes {
            monitor: Monitor::of(cluster.nodes().len(), Box::new(|_| {})),
            cluster,
            _guard: None,
            host_monitor: None,
            clock: RunClock::start(),
            interrupt,
            errors: RunErrors::default(),
            is_held: false,
            restarted: Vec::new(),
            proofs: Proofs::default(),
            burst_watch: None,
            disks: BTreeMap::new(),
            clocks: BTreeMap::new(),
            copies: BTreeMap::new(),
            joining_nodes: BTreeMap::new(),
            removals: BTreeMap::new(),
            damaged: BTreeMap::new(),
            restored: BTreeMap::new(),
            traced: Traced::default(),
            addresses: admin::Addresses::default(),
            links: BTreeMap::new(),
            user_commands: UserCommands::default(),
        }
    }

    /// Records full disks that hold data of nodes.
    fn check_free_space(&mut self) {
        if self.cluster.hosts().is_none() {
            let folder = self.cluster.folder();
            if let Some(free) = scenario::testbed::free_bytes(folder) {
                self.errors.check_free_space(folder, free);
            }
            return;
        }
        for node in self.cluster.nodes() {
            if let Some((host, free)) = node.free_space_on_host() {
                self.errors.check_free_space_on(host, free);
            }
        }
    }

    /// Records nodes that exited unexpectedly, and full disks.
    fn check_for_crashes(&mut self) {
        self.check_free_space();
        self.errors.outage_errors.extend(self.cluster.take_network_failure());
        for node in 0..self.cluster.nodes().len() {
            let Some(exit) = self.cluster.node_mut(node).ended_by_itself() else {
                continue;
            };
            self.monitor.set_down(node, true);
            if let Err(crash) = exit {
                self.errors.add(&crash, "");
            }
        }
    }

    /// Waits briefly until killed processes are gone, before an operation that depends on whether a node has one.
    async fn await_kills(&mut self) {
        for node in 0..self.cluster.nodes().len() {
            if self.proofs.ending(node) == Some(Ending::Kill) {
                self.cluster.node_mut(node).as_node().has_process().await;
            }
        }
    }

    /// Updates link faults and the operator after a node has got other ports.
    fn update_addresses(&mut self) {
        for other in self.links.values_mut() {
            links::update_addresses(&mut other.changes, &self.cluster);
        }
        self.addresses.update(&self.cluster);
    }
}

/// Waits until the run is to be interrupted; forever if the sender is gone.
pub async fn wait_for_interrupt(interrupt: &mut watch::Receiver<bool>) {
    if interrupt.wait_for(|wanted| *wanted).await.is_err() {
        std::future::pending::<()>().await;
    }
}

impl Testbed for Processes {
    fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    fn now(&self) -> Nanos {
        self.clock.now()
    }

    async fn wait_for(&mut self, awaited: &[Awaited], time: Nanos) -> bool {
        if self.burst_watch.is_none() && awaited.iter().any(|awaited| awaited.kind == Occurrence::Snapshot) {
            self.burst_watch = Some(bursts::watch(&self.cluster, &self.monitor));
        }
        let time = Instant::from(self.clock.instant_of(time));
        loop {
            let next_check = Instant::now() + CRASH_CHECK_INTERVAL;
            tokio::select! {
                biased;
                () = wait_for_interrupt(&mut self.interrupt) => return false,
                // An external cluster is checked for outages before every fault.
                () = self.monitor.events().wait_for_any(awaited) => {
                    if !self.cluster.is_external() {
                        return true;
                    }
                }
                () = sleep_until(time.min(next_check)) => {}
            }
            self.poll_breakpoints().await;
            self.check_for_crashes();
            self.tend_removals();
            self.tend_damaged_nodes().await;
            if self.has_crashed_for_good()
                || self.cluster.is_external() && self.errors.first_outage().is_some()
            {
                return false;
            }
            if Instant::now() >= time || self.monitor.events().has_any(awaited) {
                return true;
            }
        }
    }

    fn defer_proofs(&mut self, defers: bool) {
        // Each step on an external cluster has to succeed before the next one begins.
        self.proofs.are_deferred = defers && !self.cluster.is_external();
    }

    fn is_proving(&self, number: usize) -> bool {
        self.proofs.is_pending(number)
    }

    fn await_starts(&mut self, number: usize, nodes: &[usize]) {
        let started = process::await_starts(&self.cluster, nodes, &self.monitor);
        self.proofs.defer(self.clock, number, started);
    }

    fn take_proofs(&mut self) -> Vec<Proof> {
        self.proofs.take()
    }

    fn errors(&mut self) -> &mut RunErrors {
        &mut self.errors
    }

    fn name(&self, node: usize) -> String {
        self.cluster.nodes()[node].name().to_owned()
    }

    fn kind_of(&self, node: usize) -> Option<&'static str> {
        self.cluster.kind_of(node)
    }

    fn next_name(&self) -> String {
        self.cluster.next_newcomer()
    }

    fn staying_down(&self) -> Vec<usize> {
        // An external node may have a supervisor.
        if self.cluster.is_external() {
            return Vec::new();
        }
        let running = self.running();
        let stays_down = |node: &usize| !running[*node] && self.errors.has_crashed(&self.name(*node));
        (0..running.len()).filter(stays_down).collect()
    }

    fn running(&self) -> Vec<bool> {
        let nodes = self.cluster.nodes().iter().enumerate();
        nodes
            .map(|(node, process)| {
                self.cluster.is_at_url() || (process.runs() && self.proofs.ending(node).is_none())
            })
            .collect()
    }

    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result {
        self.confirm_restarts().await?;
        let killed = process::kill(&self.cluster, &self.monitor, injection.nodes);
        self.proofs.conclude(self.clock, injection, killed).await?;
        self.proofs.note_ending(injection, Ending::Kill);
        Ok(())
    }

    async fn stop(&mut self, injection: &mut Injection<'_>) -> Result {
        self.confirm_restarts().await?;
        // While a stop runs in the background, other faults may keep any store from stopping.
        let may_kill = self.proofs.are_deferred || self.cluster.kills_after_stop_timeout();
        let stopped = process::stop(&self.cluster, &self.monitor, injection.nodes, may_kill);
        self.proofs.conclude(self.clock, injection, stopped).await?;
        self.proofs.note_ending(injection, Ending::Stop);
        Ok(())
    }

    async fn pause(&mut self, injection: &mut Injection<'_>) -> Result {
        record(process::pause(&self.cluster, injection.nodes).await, injection)
    }

    async fn resume(&mut self, injection: &mut Injection<'_>) -> Result {
        self.await_kills().await;
        record(process::resume(&self.cluster, injection.nodes).await, injection)
    }

    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result {
        let started = process::start(&mut self.cluster, injection.nodes, &self.monitor).await;
        self.proofs.conclude(self.clock, injection, started).await?;
        self.check_restarts(injection.nodes).await
    }

    async fn reconfigure(&mut self, relaunch: &Relaunch, injection: &mut Injection<'_>) -> Result {
        upgrade::reconfigure(&mut self.cluster, relaunch, injection).await
    }

    async fn restart_elsewhere(&mut self, injection: &mut Injection<'_>) -> Result {
        relocation::restart_elsewhere(&mut self.cluster, &self.monitor, injection).await?;
        self.update_addresses();
        Ok(())
    }

    async fn cut_power(&mut self, torn: bool, model: Option<Model>, injection: &mut Injection<'_>) -> Result {
        if !self.cluster.has_traced_disks() {
            return power::cut(&mut self.cluster, &self.monitor, torn, injection).await;
        }
        let usual = if self.cluster.kind().is_reference_store() { Model::Posix } else { Model::Ext4 };
        self.cut_traced_power(torn, model.unwrap_or(usual), injection).await
    }

    async fn set_breakpoint(&mut self, id: usize, nodes: &[usize], event: &FileEvent) -> Result {
        self.add_breakpoint(id, nodes, event).await
    }

    fn reached(&self, id: usize) -> Option<&Reached> {
        self.traced.reached(id)
    }

    async fn clear_breakpoint(&mut self, id: usize) -> Result {
        self.remove_breakpoint(id).await
    }

    async fn corrupt_logs(&mut self, kind: DamageKind, injection: &mut Injection<'_>) -> Result {
        if !self.cluster.kind().is_reference_store() {
            return self.damage_files(kind, injection).await;
        }
        power::damage(&mut self.cluster, &self.monitor, kind, injection).await
    }

    async fn restart_damaged(&mut self, injection: &mut Injection<'_>) -> Result {
        if !self.cluster.kind().is_reference_store() {
            return self.restart_on_damaged_files(injection).await;
        }
        power::restart_damaged(&mut self.cluster, &self.monitor, injection).await
    }

    async fn inject_disk_fault(&mut self, trouble: DiskTrouble, injection: &mut Injection<'_>) -> Result {
        let Some(trouble) = trouble.own.filter(|_| !self.cluster.has_traced_disks()) else {
            return self.add_disk_rule(trouble, injection).await;
        };
        let fault = DiskFault::prepare(&mut self.cluster, injection.nodes, trouble).await?;
        let (others, operator) = (Vec::from_iter(self.disks.values()), self.operator());
        let begun = fault.begin(&mut self.cluster, &operator, &others, &mut injection.evidence).await;
        // Even after an error: a partial change must be undone.
        self.disks.insert(injection.number, fault);
        begun
    }

    async fn heal_disk_fault(&mut self, injection: &mut Injection<'_>) -> Result {
        self.await_kills().await;
        let Some(fault) = self.disks.remove(&injection.number) else {
            return self.remove_disk_rule(injection).await;
        };
        let others: Vec<&DiskFault> = self.disks.values().collect();
        let ended = fault.end(&mut self.cluster, &others, &self.monitor, &mut injection.evidence).await;
        if ended.is_err() {
            self.disks.insert(injection.number, fault);
        }
        ended
    }

    async fn skew_clocks(&mut self, jump: Jump, drift: Drift, injection: &mut Injection<'_>) -> Result {
        if !self.cluster.kind().is_reference_store() {
            return self.add_skew(jump, drift, injection).await;
        }
        let (mut clocks, others) = (Vec::new(), &mut self.clocks);
        let set = clocks::skew(&mut self.cluster, others, jump, drift, &mut clocks, injection).await;
        self.clocks.insert(injection.number, clocks);
        set
    }

    async fn correct_clocks(&mut self, injection: &mut Injection<'_>) -> Result {
        self.await_kills().await;
        let Some(mut clocks) = self.clocks.remove(&injection.number) else {
            return self.remove_skew(injection).await;
        };
        let others = &mut self.clocks;
        let set = clocks::correct(&mut self.cluster, others, &mut clocks, &mut injection.evidence).await;
        if set.is_err() {
            self.clocks.insert(injection.number, clocks);
        }
        set
    }

    async fn copy_data(&mut self, injection: &mut Injection<'_>) -> Result {
        let copies = self.copies.entry(injection.number).or_default();
        let evidence = &mut injection.evidence;
        backup::take(&mut self.cluster, injection.nodes, &self.monitor, copies, evidence).await
    }

    async fn restore_data(&mut self, injection: &mut Injection<'_>) -> Result {
        self.await_kills().await;
        if self.copies.get(&injection.number).is_some_and(|copies| backup::is_pending(copies)) {
            injection.took_effect = Some(self.clock.now());
            self.excuse_restored(injection.nodes);
        }
        let Some(copies) = self.copies.get_mut(&injection.number) else {
            return Ok(());
        };
        backup::restore(&mut self.cluster, copies, &self.monitor, self.clock, &mut injection.evidence).await
    }

    fn discard_copies(&mut self, injection: &mut Injection<'_>) {
        if let Some(copies) = self.copies.get_mut(&injection.number) {
            backup::discard(copies, &mut injection.evidence);
        }
    }

    async fn inject_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        self.change_links(fault, injection).await
    }

    async fn heal_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        self.restore_links(fault, injection).await
    }

    async fn run_command(
        &mut self,
        call: CommandCall<'_>,
        within: Duration,
        injection: &mut Injection<'_>,
    ) -> Result {
        self.run_and_prove(call, within, injection).await
    }

    async fn undo_command(&mut self, call: CommandCall<'_>, injection: &mut Injection<'_>) -> Result {
        self.run_healing(call, injection).await
    }

    async fn transfer_leadership(&mut self, injection: &mut Injection<'_>) -> Result {
        let proven =
            Requester::of(&self.cluster, &self.monitor, self.operator()).transfers(injection.nodes.to_vec());
        self.proofs.conclude(self.clock, injection, proven).await
    }

    async fn take_snapshots(&mut self, injection: &mut Injection<'_>) -> Result {
        let proven =
            Requester::of(&self.cluster, &self.monitor, self.operator()).snapshots(injection.nodes.to_vec());
        self.proofs.conclude(self.clock, injection, proven).await
    }

    async fn remove_original(&mut self, via: Option<usize>, injection: &mut Injection<'_>) -> Result {
        self.begin_removal(via, injection);
        Ok(())
    }

    async fn replace_removed(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        self.await_kills().await;
        self.end_removal(injection).await
    }

    async fn add_member(&mut self, injection: &mut Injection<'_>) -> Result {
        let joining_node = self.join().await?;
        self.joining_nodes.insert(injection.number, joining_node);
        Ok(())
    }

    async fn remove_member(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        let Some(joining_node) = self.joining_nodes.get_mut(&injection.number) else {
            return Ok(true);
        };
        if !joining_node.leave() {
            return Ok(false);
        }
        joining_node.end(&mut self.cluster, &mut injection.evidence).await?;
        self.joining_nodes.remove(&injection.number);
        Ok(true)
    }
}
