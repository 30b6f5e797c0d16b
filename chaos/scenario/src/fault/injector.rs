//! Injects and heals the faults of a run, and collects evidence that they took effect.
//!
//! A target such as `leader` is resolved when the fault is injected. Evidence is, for example, that the old process is gone, or that a
//! request through a link times out, is delayed or is refused. A fault without evidence makes the run inconclusive.

use std::collections::BTreeSet;
use std::time::Duration;

use judge::facts::Deviation;
use judge::fault::InjectedFault;
use record::{Evidence, FaultWindow, Nanos, Recovery};

use super::label::{label, label_with_kinds};
use super::restarts::Restarts;
use super::target::TargetPicker;
use super::{Fault, PlannedFault};
use crate::monitor::Monitor;
use crate::syntax::Condition;
use crate::testbed::{
    ClusterError, Healing, Injection, LinkFault, Result, Route, Testbed, Waited, evidence_of,
    neutral_evidence,
};

/// How long healing may take after a run: a new node may have to wait for three membership changes of up to ten seconds each.
pub(super) const HEAL_TIMEOUT: Duration = Duration::from_secs(35);
const HEAL_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub struct Injector {
    /// Whether injecting and healing return without waiting for proof. Slow proofs then run concurrently, and are added to the window
    /// later.
    pub defers_proofs: bool,
    /// The faults whose proof is still to come, by their index in the plan.
    unproven: BTreeSet<usize>,
    restarts: Restarts,
    target_picker: TargetPicker,
    active: Vec<Active>,
    /// The fault windows, each with the index of its fault in the plan.
    windows: Vec<(usize, FaultWindow)>,
    /// The nodes that have started on a damaged log without reporting it.
    overlooked: Vec<String>,
    /// Each with the index of its fault in the plan.
    deviations: Vec<(usize, Deviation)>,
}

#[derive(Clone)]
struct Active {
    plan_index: usize,
    window: usize,
    fault: Fault,
    length: Duration,
    /// The nodes that the fault was applied to, and that have to be healed. A node that was already down belongs to another fault.
    nodes: Vec<usize>,
    /// Set if the fault hits other links than those of its kind.
    links: Option<LinkFault>,
    via: Option<usize>,
    /// The result of its last step.
    healing: Healing,
}

/// What a fault hits.
#[derive(Debug, Default)]
pub struct Aim {
    /// The target nodes. Their order matters to some routes. Empty for a fault that adds its own node.
    pub nodes: Vec<usize>,
    /// Replaces the route of a fault of links.
    pub route: Option<Route>,
    /// Replaces the usual label.
    pub label: Option<String>,
    /// The node through which the fault is requested.
    pub via: Option<usize>,
}

enum Step {
    Inject,
    Heal,
    /// The run ends before the fault can complete.
    Abandon,
}

impl Injector {
    /// An injector whose random choices are derived from `seed`.
    pub fn new(seed: u64) -> Injector {
        Injector {
            defers_proofs: false,
            unproven: BTreeSet::new(),
            restarts: Restarts::default(),
            target_picker: TargetPicker::new(seed),
            active: Vec::new(),
            windows: Vec::new(),
            overlooked: Vec::new(),
            deviations: Vec::new(),
        }
    }

    /// Whether the target can be resolved now. Some targets need a leader.
    pub fn has_target(monitor: &Monitor, fault: &PlannedFault) -> bool {
        !fault.needs_leader() || monitor.leader().is_some()
    }

    /// Injects a fault, and returns its label. `plan_index` identifies it for [`Injector::heal`].
    pub async fn inject(
        &mut self,
        testbed: &mut impl Testbed,
        plan_index: usize,
        fault: &PlannedFault,
    ) -> Result<String> {
        let running = testbed.running();
        let nodes = match &fault.of {
            None => self.target_picker.pick(fault, &running, testbed.monitor()),
            Some(kind) => {
                let members =
                    Vec::from_iter((0..running.len()).filter(|node| testbed.kind_of(*node) == Some(kind)));
                self.target_picker.pick_among(fault.target, &members, &running, testbed.monitor())
            }
        };
        let mut via = None;
        if let Some(target) = fault.via() {
            let monitor = testbed.monitor();
            via = self.target_picker.resolve(target, &testbed.running(), monitor.leader(), monitor).pop();
            if via.is_none() {
                let why = format!("no node matches `via: {target}`; nothing was done");
                return Ok(self.give_up(testbed.now(), plan_index, fault, None, why));
            }
        }
        let aim = Aim { nodes, via, ..Aim::default() };
        self.inject_at(testbed, plan_index, fault, aim).await
    }

    /// Derives the random choices of the next faults from this seed.
    pub(super) fn reseed(&mut self, seed: u64) {
        self.target_picker = TargetPicker::new(seed);
    }

    /// Like [`Injector::inject`], with the target already resolved.
    pub(crate) async fn inject_at(
        &mut self,
        testbed: &mut impl Testbed,
        plan_index: usize,
        fault: &PlannedFault,
        Aim { mut nodes, route, label, via }: Aim,
    ) -> Result<String> {
        self.collect_proofs(testbed);
        let injecting = testbed.now();
        let running = testbed.running();
        assert!(
            nodes.iter().all(|node| *node < running.len()),
            "`{fault}` is aimed at {nodes:?} of {} nodes",
            running.len()
        );
        let names: Vec<String> = if fault.kind.node_effects().adds_member {
            vec![testbed.next_name()]
        } else {
            nodes.iter().map(|node| testbed.name(*node)).collect()
        };
        if names.is_empty() {
            let why = format!("no node matches `{}`; nothing was done", fault.target);
            return Ok(self.give_up(testbed.now(), plan_index, fault, label, why));
        }
        let label = label.or_else(|| label_with_kinds(testbed, fault, &nodes));
        let window = self.open(plan_index, fault, label, names, injecting);
        nodes.retain(|&node| {
            let Some(obstacle) = self.obstacle(&fault.kind, node, running[node]) else {
                return true;
            };
            let (name, window) = (testbed.name(node), &mut self.windows[window].1);
            let what = format!("{name} {obstacle}; nothing was done to it");
            window.evidence.push(evidence_of(false, what));
            // The other fault excuses the node, and only until that fault is healed.
            window.targets.retain(|target| *target != name);
            false
        });
        let mut active = Active {
            plan_index,
            window,
            fault: fault.kind.clone(),
            length: fault.length,
            nodes,
            links: route.zip(fault.kind.on_links()).map(|(route, links)| LinkFault { route, ..links }),
            via,
            healing: Healing::Undone,
        };
        // A partial injection must be undone, after an error or if the run ends meanwhile.
        self.active.push(active.clone());
        let result = self.step(testbed, &mut active, Step::Inject).await;
        let was_void = self.windows[window].1.targets.is_empty() && !active.nodes.is_empty();
        self.windows[window].1.injected =
            (result.is_ok() && !was_void && !self.unproven.contains(&plan_index)).then(|| testbed.now());
        if was_void {
            self.active.pop();
        } else {
            self.restarts.note_injection(plan_index, &fault.kind, injecting);
        }
        result?;
        Ok(self.windows[window].1.label.clone())
    }

    /// Why a fault cannot hit a node now. A member can be removed while it is down, but not while its data or its address is at stake.
    fn obstacle(&self, fault: &Fault, node: usize, runs: bool) -> Option<&'static str> {
        let others = self.active.iter().filter(|other| other.nodes.contains(&node));
        let (own, mut others) = (fault.node_effects(), others.map(|other| other.fault.node_effects()));
        if !own.allows_removal() && others.clone().any(|other| other.removes_member) {
            Some("was being removed")
        } else if own.removes_member {
            others.any(|other| !other.allows_removal()).then_some("was being damaged, restored or moved")
        } else {
            (!runs && fault.needs_running_node()).then_some("was not running")
        }
    }

    /// Records a fault that could not be injected, and why. Returns its label, which is the usual one unless another is given.
    pub(crate) fn give_up(
        &mut self,
        now: Nanos,
        plan_index: usize,
        fault: &PlannedFault,
        label: Option<String>,
        why: String,
    ) -> String {
        let window = self.open(plan_index, fault, label, Vec::new(), now);
        let window = &mut self.windows[window].1;
        window.evidence.push(evidence_of(false, why));
        window.label.clone()
    }

    fn open(
        &mut self,
        plan_index: usize,
        fault: &PlannedFault,
        own_label: Option<String>,
        names: Vec<String>,
        injecting: Nanos,
    ) -> usize {
        let window = FaultWindow {
            kind: fault.kind.name().to_owned(),
            label: own_label.unwrap_or_else(|| label(fault, &names)),
            targets: names,
            injecting,
            injected: None,
            healing: None,
            healed: None,
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: Recovery::default(),
        };
        self.windows.push((plan_index, window));
        self.windows.len() - 1
    }

    /// Performs a step and records the evidence. Returns false if the step is still in progress.
    async fn step(&mut self, testbed: &mut impl Testbed, active: &mut Active, step: Step) -> Result<bool> {
        testbed.defer_proofs(self.defers_proofs);
        let rng = self.target_picker.rng();
        let mut injection = Injection::new(active.plan_index, &active.nodes, active.length, rng);
        injection.via = active.via;
        let result = match (step, &active.links) {
            (Step::Inject, None) => active.fault.inject(testbed, &mut injection).await.map(|()| true),
            (Step::Inject, Some(links)) => {
                testbed.inject_link_fault(links, &mut injection).await.map(|()| true)
            }
            (Step::Heal, None) => active.fault.heal(testbed, &mut injection).await,
            (Step::Heal, Some(links)) => testbed.heal_link_fault(links, &mut injection).await.map(|()| true),
            (Step::Abandon, _) => {
                testbed.discard_copies(&mut injection);
                Ok(true)
            }
        };
        let Injection { evidence, deviations, overlooked, took_effect, waited, remark, healing, .. } =
            injection;
        active.healing = healing;
        self.overlooked.extend(overlooked);
        self.deviations.extend(deviations.into_iter().map(|one| (active.plan_index, one)));
        if testbed.is_proving(active.plan_index) {
            self.unproven.insert(active.plan_index);
        }
        let window = &mut self.windows[active.window].1;
        window.evidence.extend(evidence);
        match waited {
            Some(Waited::Until(at)) => window.injecting = at,
            Some(Waited::InVain) => window.targets.clear(),
            None => {}
        }
        // Each finding cites its faults by their labels.
        if let Some(remark) = remark.filter(|remark| !window.label.contains(remark)) {
            window.label = match window.label.strip_suffix(')') {
                Some(open) => format!("{open}, {remark})"),
                None => format!("{} ({remark})", window.label),
            };
        }
        if took_effect.is_some() && window.injected.is_some() {
            // The fault's nodes served normally until then, so the outage starts here.
            (window.injected, window.healing) = (took_effect, took_effect);
        }
        result
    }

    /// Adds the proofs that have arrived to their windows.
    pub fn collect_proofs(&mut self, testbed: &mut impl Testbed) {
        for proof in testbed.take_proofs() {
            self.unproven.remove(&proof.number);
            let error = proof.result.as_ref().err();
            let is_renewed =
                error.is_some_and(|error| self.renew_wait(testbed, proof.number, error, proof.at));
            let mut windows = self.windows.iter_mut();
            let Some((_, window)) = windows.rfind(|(plan_index, _)| *plan_index == proof.number) else {
                continue;
            };
            window.evidence.extend(proof.evidence);
            self.deviations.extend(proof.deviations.into_iter().map(|one| (proof.number, one)));
            // Healing waits for the proof of the injection.
            match (proof.result, window.healing) {
                _ if is_renewed => {}
                (Ok(()), None) => window.injected = Some(proof.at),
                (Ok(()), Some(_)) => window.healed = Some(proof.at),
                (Err(error), None) => {
                    let doing = format!("could not be injected: {}", window.label);
                    testbed.errors().add_tool_error(&error, &doing);
                }
                (Err(error), Some(_)) => {
                    let doing = format!("could not be healed: {}", window.label);
                    testbed.errors().add_at(proof.at, &error, &doing);
                }
            }
        }
    }

    /// Waits until all proofs have arrived, or the run is to end. Returns whether one was still to come.
    pub(super) async fn await_proofs(&mut self, testbed: &mut impl Testbed) -> bool {
        let was_pending = !self.unproven.is_empty();
        while !self.unproven.is_empty()
            && testbed.wait_until(testbed.now() + HEAL_POLL_INTERVAL.as_nanos() as Nanos).await
        {
            self.collect_proofs(testbed);
        }
        was_pending
    }

    /// If the error is a late start that another fault explains, waits for the nodes again, in the background. Returns whether it does.
    fn renew_wait(
        &mut self,
        testbed: &mut impl Testbed,
        plan_index: usize,
        error: &ClusterError,
        at: Nanos,
    ) -> bool {
        if !error.may_wait_for_peers() {
            return false;
        }
        let Some(nodes) = self.restarts.renew(plan_index, at, testbed.now()) else {
            return false;
        };
        testbed.await_starts(plan_index, nodes);
        self.unproven.insert(plan_index);
        if let Some((_, window)) = self.windows.iter_mut().rfind(|(index, _)| *index == plan_index) {
            let what = "the restart took longer than `node.starts_within` while another fault was in force, so that time began again";
            window.evidence.push(neutral_evidence(what.to_owned()));
        }
        true
    }

    /// Heals a fault, and returns its label. Returns `None` if the fault is not in force, or if healing takes longer: then it stays
    /// [in force](Injector::is_in_force) until a later call.
    pub async fn heal(&mut self, testbed: &mut impl Testbed, plan_index: usize) -> Result<Option<String>> {
        self.collect_proofs(testbed);
        let at = self.active.iter().position(|active| active.plan_index == plan_index);
        let Some(at) = at.filter(|_| !self.unproven.contains(&plan_index)) else {
            return Ok(None);
        };
        let mut active = self.active[at].clone();
        let window = active.window;
        self.windows[window].1.healing.get_or_insert(testbed.now());
        self.restarts.note_healing(plan_index, &active.nodes, testbed.now());
        let healed = match (self.step(testbed, &mut active, Step::Heal).await, testbed.now()) {
            (Err(error), now) if self.renew_wait(testbed, plan_index, &error, now) => Ok(true),
            (healed, _) => healed,
        };
        if !matches!(healed, Ok(true)) {
            // The fault is still in force, at least in part.
            return healed.map(|_| None);
        }
        self.active.remove(at);
        self.windows[window].1.lacks_heal = active.healing != Healing::Undone;
        if !self.unproven.contains(&plan_index) && active.healing != Healing::Impossible {
            let earlier = self.windows[window].1.healed.replace(testbed.now());
            debug_assert!(earlier.is_none(), "fault {plan_index} was healed twice");
        }
        Ok(Some(self.windows[window].1.label.clone()))
    }

    /// Records whether the `until` condition of a fault held, before it is healed.
    pub(crate) fn ended_by(&mut self, now: Nanos, plan_index: usize, until: Condition, held: bool) {
        let Some(active) = self.active.iter().find(|active| active.plan_index == plan_index) else {
            return;
        };
        let window = &mut self.windows[active.window].1;
        // Already recorded: a fault that takes long to heal comes here again.
        if window.healing.is_some() {
            return;
        }
        let lasted = Duration::from_nanos(now.saturating_sub(window.injecting));
        // That the condition held does not prove that the fault had an effect.
        window.evidence.push(if held {
            neutral_evidence(format!("ended {lasted:.1?} after it began, when {until}"))
        } else {
            evidence_of(false, format!("{until} did not hold within {lasted:.1?}"))
        });
    }

    /// Adds to the evidence of a fault that is in force.
    pub(super) fn note(&mut self, plan_index: usize, evidence: Evidence) {
        if let Some(active) = self.active.iter().find(|active| active.plan_index == plan_index) {
            self.windows[active.window].1.evidence.push(evidence);
        }
    }

    /// Whether the time of a fault has ended without anything that undoes it.
    pub(super) fn lacks_heal(&self, plan_index: usize) -> bool {
        let mut windows = self.windows.iter();
        windows.any(|(index, window)| *index == plan_index && window.lacks_heal)
    }

    /// Whether a fault was injected and is not healed yet.
    pub fn is_in_force(&self, plan_index: usize) -> bool {
        self.active.iter().any(|active| active.plan_index == plan_index)
    }

    /// All faults so far, each with its index in `plan`. Only those in force have their sides.
    pub(super) fn injected_faults<'a>(
        &'a self,
        plan: &'a [PlannedFault],
    ) -> impl Iterator<Item = (usize, InjectedFault<'a>)> {
        self.windows.iter().map(move |(plan_index, window)| {
            let active = self.active.iter().find(|active| active.plan_index == *plan_index);
            let first_side = match active.and_then(|active| active.links).map(|links| links.route) {
                Some(Route::Between { first, .. }) => Some(first),
                _ => None,
            };
            let fault = plan[*plan_index].kind.conduct();
            (*plan_index, InjectedFault { window, fault, first_side })
        })
    }

    /// When a fault has last begun or ended.
    pub(super) fn last_change(&self) -> Nanos {
        analysis::last_change(&self.windows)
    }

    /// When a fault that is in force was confirmed.
    pub(crate) fn injected_at(&self, plan_index: usize) -> Option<Nanos> {
        let active = self.active.iter().find(|active| active.plan_index == plan_index)?;
        self.windows[active.window].1.injected
    }

    /// Heals all faults that are still in force. Continues after errors, and returns them.
    pub async fn heal_all(&mut self, testbed: &mut impl Testbed) -> Vec<ClusterError> {
        for mut active in std::mem::take(&mut self.active) {
            // This only discards pending work and cannot fail.
            let _ = self.step(testbed, &mut active, Step::Abandon).await;
            self.active.push(active);
        }
        let until = testbed.now() + HEAL_TIMEOUT.as_nanos() as Nanos;
        let mut failed = Vec::new();
        loop {
            // In reverse order, because faults can build on each other.
            let in_force: Vec<usize> = self.active.iter().map(|active| active.plan_index).collect();
            let mut waits = false;
            for plan_index in in_force.into_iter().rev() {
                match self.heal(testbed, plan_index).await {
                    Ok(healed) => waits |= healed.is_none(),
                    Err(error) => failed.push(error),
                }
            }
            let next = testbed.now() + HEAL_POLL_INTERVAL.as_nanos() as Nanos;
            self.collect_proofs(testbed);
            // A proof has a deadline of its own.
            let is_over = self.unproven.is_empty() && (!waits || next > until);
            if is_over || !failed.is_empty() || !testbed.wait_until(next).await {
                return failed;
            }
        }
    }

    /// How the faults have deviated from their kinds, each with the index of its fault in the plan.
    pub fn take_deviations(&mut self) -> Vec<(usize, Deviation)> {
        std::mem::take(&mut self.deviations)
    }

    /// The nodes that have not reported their damage.
    pub fn take_unreported_damage(&mut self) -> Vec<String> {
        std::mem::take(&mut self.overlooked)
    }

    /// All faults that were injected or given up, in the order of the plan, each with its index there.
    pub fn into_windows(mut self) -> Vec<(usize, FaultWindow)> {
        self.windows.sort_by_key(|(plan_index, _)| *plan_index);
        self.windows
    }
}

impl Fault {
    /// Whether the fault has no effect on a node that is not running.
    pub(crate) fn needs_running_node(&self) -> bool {
        self.on_links().is_none() && self.has_target()
    }
}

/// Why a fault that waited for its `when` condition was not injected.
pub(crate) fn condition_never_held(fault: &PlannedFault) -> String {
    let when = fault.when.map_or_else(String::new, |when| when.to_string());
    format!("{when} never held; nothing was done")
}

#[cfg(test)]
mod tests {
    use record::{NodeSample, Role};

    use super::*;
    use crate::file::Scenario;
    use crate::testbed::fake::Fake;
    use crate::testbed::run_now;

    #[test]
    fn a_fault_restarts_only_the_nodes_that_it_has_ended() {
        let text = "name: kills\nduration: 20s\nfaults:\n\
                    - kill: { target: leader, at: 5s, for: 4s }\n- kill: { target: n2, at: 6s, for: 1s }\n";
        let scenario = Scenario::parse("kills.yaml", text).unwrap_or_else(|error| panic!("{error}"));
        let mut testbed = Fake::new(3);
        testbed.monitor().log().note(1, NodeSample::bare("n2", 0, Role::Leader));
        let mut injector = Injector::new(1);
        for (number, fault) in scenario.expand().iter().enumerate() {
            run_now(injector.inject(&mut testbed, number, fault)).unwrap();
        }
        run_now(injector.heal(&mut testbed, 1)).unwrap();
        assert_eq!(testbed.running(), [true, false, true]);
        run_now(injector.heal(&mut testbed, 0)).unwrap();
        assert_eq!(testbed.running(), [true; 3]);

        let windows = injector.into_windows();
        let doubts: Vec<Option<&str>> = windows.iter().map(|(_, window)| window.doubt()).collect();
        assert_eq!(doubts, [None, Some("n2 was not running; nothing was done to it")]);
        assert_eq!(windows[1].1.targets, [""; 0], "only the first fault excuses n2");
    }
}
