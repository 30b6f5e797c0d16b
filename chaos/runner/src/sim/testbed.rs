//! The simulated cluster as a testbed.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::auxiliary::{Request, Response};
use judge::facts::{RunErrors, unreported_damage};
use record::{Event, Evidence, Nanos};
use scenario::monitor::Monitor;
use scenario::probes::ProbeClients;
use scenario::syntax::{Drift, Jump};
use scenario::testbed::{
    Awaited, DiskTrouble, Injection, LinkFault, Occurrence, PowerCut, Proof, Result, Testbed, directions,
};
use server::faults::DamageKind;
use simulator::{AdminRequests, ClockSkew, ObservedEvent, Simulation, Stopping};
use tonic::Status;
use tracer::Model;

/// A simulation, and the monitor that shares its samples.
pub(super) struct SimulatedCluster {
    pub(super) simulation: Simulation,
    pub(super) monitor: Monitor,
    defers_proofs: bool,
    /// The graceful stops in progress, by the index of their fault in the plan.
    stops: BTreeMap<usize, Stopping>,
    /// The pending leadership transfers and snapshots, by the index of their fault in the plan.
    requests: BTreeMap<usize, AdminRequests>,
}

impl SimulatedCluster {
    pub(super) fn new(mut simulation: Simulation, monitor: Monitor) -> SimulatedCluster {
        let events = monitor.events().clone();
        simulation.observe(Box::new(move |observed: ObservedEvent<'_>, at| match observed {
            ObservedEvent::History(event) => events.follow(event),
            ObservedEvent::Ended(node) => events.ended(node),
            ObservedEvent::Started(node) => events.started(node, at),
            ObservedEvent::Snapshot(node) => events.note(Occurrence::Snapshot, node, at),
            ObservedEvent::Membership(node) => events.note(Occurrence::Membership, node, at),
        }));
        SimulatedCluster {
            simulation,
            monitor,
            defers_proofs: false,
            stops: BTreeMap::new(),
            requests: BTreeMap::new(),
        }
    }
}

/// The clients of the probes, which are part of the simulation.
pub(super) struct SimulatedClients;

impl ProbeClients<SimulatedCluster> for SimulatedClients {
    async fn request(
        &mut self,
        testbed: &mut SimulatedCluster,
        node: usize,
        request: Request,
        timeout: Duration,
    ) -> std::result::Result<Response, Status> {
        testbed.simulation.call(node, request, timeout)
    }

    fn record(&mut self, testbed: &mut SimulatedCluster, event: Event) {
        testbed.simulation.record(event);
    }
}

impl Testbed for SimulatedCluster {
    fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    fn now(&self) -> Nanos {
        self.simulation.now()
    }

    async fn wait_for(&mut self, awaited: &[Awaited], time: Nanos) -> bool {
        if awaited.is_empty() {
            return self.simulation.run_until(time);
        }
        let (events, awaited) = (self.monitor.events().clone(), awaited.to_vec());
        self.simulation.run_until_seen(time, Box::new(move || events.has_any(&awaited)))
    }

    fn defer_proofs(&mut self, defers: bool) {
        self.defers_proofs = defers;
        self.simulation.start_at_once(defers);
    }

    fn is_proving(&self, number: usize) -> bool {
        self.stops.contains_key(&number) || self.requests.contains_key(&number)
    }

    fn take_proofs(&mut self) -> Vec<Proof> {
        let mut proofs = Vec::new();
        if self.stops.is_empty() && self.requests.is_empty() {
            return proofs;
        }
        let mut stays = |number, ended: Option<(Nanos, Vec<Evidence>)>| {
            let stays = ended.is_none();
            proofs.extend(ended.map(|(at, evidence)| Proof {
                number,
                at,
                evidence,
                deviations: Vec::new(),
                result: Ok(()),
            }));
            stays
        };
        let simulation = &mut self.simulation;
        self.stops.retain(|&number, stopping| stays(number, simulation.end_stop(stopping)));
        self.requests.retain(|&number, requested| {
            let evidence = simulation.end_request(requested);
            stays(number, evidence.map(|evidence| (simulation.now(), evidence)))
        });
        proofs
    }

    fn errors(&mut self) -> &mut RunErrors {
        unreachable!("the simulator has no infrastructure that can fail")
    }

    fn name(&self, node: usize) -> String {
        self.simulation.name(node)
    }

    fn next_name(&self) -> String {
        format!("n{}", self.simulation.node_count() + 1)
    }

    fn running(&self) -> Vec<bool> {
        let running = self.simulation.running();
        if self.stops.is_empty() {
            return running;
        }
        let is_stopping = |node: usize| self.stops.values().any(|stopping| stopping.includes(node));
        let running = running.into_iter().enumerate();
        running.map(|(node, runs)| runs && !is_stopping(node)).collect()
    }

    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.kill(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn stop(&mut self, injection: &mut Injection<'_>) -> Result {
        if self.defers_proofs {
            let stopping = self.simulation.begin_stop(injection.nodes);
            self.stops.insert(injection.number, stopping);
        } else {
            self.simulation.stop(injection.nodes, &mut injection.evidence);
        }
        Ok(())
    }

    async fn pause(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.pause(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn resume(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.resume(injection.nodes);
        Ok(())
    }

    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.restart(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn restart_elsewhere(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.restart_elsewhere(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn cut_power(&mut self, torn: bool, _: Option<Model>, injection: &mut Injection<'_>) -> Result {
        let losses = self.simulation.cut_power(torn, injection.nodes);
        let mut cut = PowerCut::default();
        for (&node, loss) in injection.nodes.iter().zip(losses) {
            injection.evidence.push(cut.record_loss(&self.name(node), loss));
        }
        cut.conclude(None, injection);
        Ok(())
    }

    async fn corrupt_logs(&mut self, kind: DamageKind, injection: &mut Injection<'_>) -> Result {
        self.simulation.corrupt_logs(kind, injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn restart_damaged(&mut self, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            let name = self.name(node);
            match self.simulation.restart_damaged(node) {
                None => injection.notes(format!("{name} did not restart")),
                Some(true) => injection.notes(format!("{name} noticed the damage")),
                Some(false) => {
                    injection.overlooked.push(name.clone());
                    injection.notes(unreported_damage(&name));
                }
            }
        }
        Ok(())
    }

    async fn inject_disk_fault(&mut self, trouble: DiskTrouble, injection: &mut Injection<'_>) -> Result {
        let trouble = trouble.own.expect("faults of the tracer are not admitted to the simulator");
        self.simulation.inject_disk_fault(injection.number, trouble, injection.nodes);
        Ok(())
    }

    async fn heal_disk_fault(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.heal_disk_fault(injection.number, &mut injection.evidence);
        Ok(())
    }

    async fn skew_clocks(&mut self, jump: Jump, drift: Drift, injection: &mut Injection<'_>) -> Result {
        let skew = ClockSkew { jump_ms: jump.ms, drift: drift.0 };
        self.simulation.skew_clocks(injection.number, skew, injection.nodes);
        Ok(())
    }

    async fn correct_clocks(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.correct_clocks(injection.number, &mut injection.evidence);
        Ok(())
    }

    async fn copy_data(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.copy_data(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    async fn restore_data(&mut self, injection: &mut Injection<'_>) -> Result {
        injection.took_effect = Some(self.now());
        self.simulation.restore_data(injection.nodes, &mut injection.evidence);
        Ok(())
    }

    fn discard_copies(&mut self, _: &mut Injection<'_>) {
        // Copies in memory cost nothing.
    }

    async fn inject_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        let effect = simulator::LinkFault { toxic: fault.toxic, symptom: fault.symptom };
        let affected = |(from, to)| directions(from, to, fault.route, injection.nodes);
        self.simulation.inject_link_fault(injection.number, &effect, &affected, &mut injection.evidence);
        Ok(())
    }

    async fn heal_link_fault(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        self.simulation.heal_link_fault(injection.number, fault.symptom, &mut injection.evidence);
        Ok(())
    }

    async fn transfer_leadership(&mut self, injection: &mut Injection<'_>) -> Result {
        let (nodes, evidence) = (injection.nodes, &mut injection.evidence);
        if self.defers_proofs {
            let requested = self.simulation.request_transfers(nodes, evidence);
            self.requests.insert(injection.number, requested);
        } else {
            self.simulation.transfer_leadership(nodes, evidence);
        }
        Ok(())
    }

    async fn take_snapshots(&mut self, injection: &mut Injection<'_>) -> Result {
        if self.defers_proofs {
            let requested = self.simulation.request_snapshots(injection.nodes);
            self.requests.insert(injection.number, requested);
        } else {
            self.simulation.take_snapshots(injection.nodes, &mut injection.evidence);
        }
        Ok(())
    }

    async fn remove_original(&mut self, via: Option<usize>, injection: &mut Injection<'_>) -> Result {
        if let Some(&node) = injection.nodes.first() {
            self.simulation.remove_original(injection.number, node, via);
        }
        Ok(())
    }

    async fn replace_removed(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        Ok(self.simulation.replace_removed(injection.number, &mut injection.evidence))
    }

    async fn add_member(&mut self, injection: &mut Injection<'_>) -> Result {
        self.simulation.add_member(injection.number);
        Ok(())
    }

    async fn remove_member(&mut self, injection: &mut Injection<'_>) -> Result<bool> {
        Ok(self.simulation.remove_member(injection.number, &mut injection.evidence))
    }
}
