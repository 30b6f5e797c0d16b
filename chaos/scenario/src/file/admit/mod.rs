//! Admits or refuses a run, before anything starts. Nothing else says that something is not possible.
//!
//! | who | declares | where |
//! |---|---|---|
//! | a fault | the [`Capability`]s that it needs | `NEEDS` and `capabilities` in its file |
//! | a store | the capabilities that it offers | [`Store::offers`], from its `StoreInfo` |
//! | a store file | the faults that say nothing about its store | `refuse` |
//! | a place | the capabilities that it offers | [`Site::offers`] |
//! | an engine | the stores that it runs; the simulator also its settings | [`Engine::runs`], [`simulator::SIMULATED_SETTINGS`] |
//!
//! The last tables of `chaos/docs/scenario-reference.md` are generated from these declarations. The linter reports
//! [the refusals of the store](by_store) with their lines, so a scenario that was parsed has none.

#[cfg(test)]
mod matrix;
mod memory;
mod network;
mod refusal;
mod site;
#[cfg(test)]
mod tests;
mod tracing;
mod unsuited;

use hosts::place::{ExternalNodes, Inventory};

use super::{Faults, RandomKind, Scenario, Spanned};
use crate::fault::episode::Trigger;
use crate::fault::needs_leader;
use crate::store::{Assumption, Capability, Store, needs_data};
use crate::syntax::{self, Condition, Target};
use crate::testbed::Engine;
use crate::workloads;

pub use network::admit_here;
pub use refusal::Refusal;
pub(super) use site::Site;

/// Something that a scenario needs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Need {
    capability: Capability,
    /// The name of the fault or the field that needs the capability.
    subject: &'static str,
    /// The target of the fault, if the target is what needs the capability.
    target: Option<Target>,
    /// Where the fault or the field is in the scenario file.
    location: Option<syntax::Location>,
}

/// An option of a run that is not possible everywhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunOption {
    Seeds,
    On,
    Toxiproxy,
    ProxyApi,
    NodeArguments,
    /// `--junit` or `--summary`.
    ResultFiles,
}

/// Why a scenario cannot run with its store, in this place and on this engine; empty if it can. Without a place, the nodes run on this
/// machine.
pub fn admit(scenario: &Scenario, place: Option<&Inventory>, engine: Engine) -> Vec<Refusal> {
    let store = &scenario.cluster.target.value;
    let external = place.and_then(Inventory::running);
    if !engine.runs(store) {
        return vec![Refusal::NotSimulated(store.clone())];
    }
    if scenario.is_drill() && (place.is_some() || engine == Engine::Sim) {
        return vec![Refusal::UrlWith(if place.is_some() { "--on" } else { "--engine sim" })];
    }
    let mut refusals = by_store(scenario);
    refusals.extend(place.and(scenario.crash_states.as_ref()).map(|_| Refusal::CrashStatesElsewhere));
    match (place, external) {
        (Some(place), Some(external)) => refusals.extend(by_external_cluster(scenario, place, &external)),
        (Some(place), None) => refusals.extend(by_hosts(scenario, place)),
        (None, _) => {}
    }
    let (site, mut needs) = (scenario.site(place), scenario.needs());
    if scenario.cluster.with.keys().all(|name| store.info().takes_if_external(name)) {
        needs.retain(|need| need.capability != Capability::Settings);
    }
    let by_site = first_missing(&needs, &|capability| site.offers(capability, store));
    refusals.extend(by_site.into_iter().map(|need| Refusal::SiteLacks(site, need)));
    if site == Site::Url && (scenario.has_random_faults() || scenario.has_episodes()) {
        refusals.push(Refusal::UrlWith("`random` and episodes"));
    }
    if engine == Engine::Sim {
        let of_processes = |capability| matches!(capability, Capability::Commands | Capability::Upgrades);
        let real = first_missing(&needs, &|capability| !of_processes(capability));
        refusals.extend(real.into_iter().map(Refusal::NeedsProcesses));
        let traced = first_missing(&needs, &|capability| capability != Capability::FileOperations);
        refusals.extend(traced.into_iter().map(Refusal::NoSimulatedTracer));
        refusals.extend(scenario.simulated_settings().err().map(Refusal::SimulatorSetting));
    }
    // No demand makes possible what is not.
    if refusals.is_empty() {
        refusals.extend(unsuited::refusal(scenario));
    }
    refusals
}

/// The part of admission that concerns no scenario: why these options are not possible in this place and on this engine.
pub fn admit_options(options: &[RunOption], place: Option<&Inventory>, engine: Engine) -> Vec<Refusal> {
    let refusal = |option: &RunOption| {
        // Only the simulator is fast enough for many seeds, and only real processes have the rest.
        let needed = match option {
            RunOption::ResultFiles => {
                return options.contains(&RunOption::Seeds).then_some(Refusal::ResultFilesOfSeeds);
            }
            RunOption::Seeds => Engine::Sim,
            RunOption::On | RunOption::Toxiproxy | RunOption::ProxyApi | RunOption::NodeArguments => {
                Engine::Process
            }
        };
        if engine != needed {
            return Some(Refusal::OptionNeeds(*option, needed));
        }
        let is_external = matches!(Site::of(place), Site::External(_));
        (is_external && *option == RunOption::NodeArguments).then_some(Refusal::ArgumentsForExternal)
    };
    options.iter().filter_map(refusal).collect()
}

/// The part of [`admit`] that depends on the scenario alone: all that it needs, and its store does not offer.
pub(super) fn by_store(scenario: &Scenario) -> Vec<Refusal> {
    let store = &scenario.cluster.target.value;
    let mut needs = scenario.needs();
    needs.retain(|need| !offers(store, need.capability, need.subject));
    // One entry may need two parts of a feature.
    needs.dedup_by(|one, other| {
        let (feature, lack_data) =
            (one.capability.feature(), needs_data(one.capability) && needs_data(other.capability));
        let has_same_cause = lack_data || feature.is_some() && feature == other.capability.feature();
        has_same_cause && (one.subject, one.location) == (other.subject, other.location)
    });
    let refusals = needs.into_iter().map(|need| Refusal::StoreLacks(store.clone(), need));
    let has_no_load = scenario.lacks_whole_load();
    refusals.chain(has_no_load.then(|| Refusal::NoOperations(store.clone()))).collect()
}

/// Whether a store has a capability that this fault or field needs.
fn offers(store: &Store, capability: Capability, subject: &str) -> bool {
    store.offers(capability) && workloads::named(subject).is_none_or(|kind| kind.is_offered(store))
}

/// For each kind of fault and each field, the first of its needs that is not offered.
fn first_missing(needs: &[Need], is_offered: &dyn Fn(Capability) -> bool) -> Vec<Need> {
    let mut missing: Vec<Need> = Vec::new();
    for need in needs {
        if !is_offered(need.capability) && missing.iter().all(|other| other.subject != need.subject) {
            missing.push(*need);
        }
    }
    missing
}

/// Why a managed cluster cannot be started on the hosts of a place.
fn by_hosts(scenario: &Scenario, place: &Inventory) -> Vec<Refusal> {
    let (store, nodes) = (&scenario.cluster.target.value, scenario.cluster.nodes.value as usize);
    let has_udp = !store.udp_ports().is_empty();
    let too_few = place.hosts().filter(|hosts| *hosts < nodes);
    let refusals = [
        too_few.map(|hosts| Refusal::TooFewHosts { nodes, hosts }),
        store.relative_program().map(|program| Refusal::RelativeProgram(program.to_owned())),
        store
            .info()
            .needs_this_machine
            .or(has_udp
                .then_some("UDP is not forwarded between hosts, and its store file declares such a port"))
            .map(|why| Refusal::NeedsThisMachine(store.clone(), why)),
    ];
    refusals.into_iter().flatten().collect()
}

/// Why the external cluster in a place is not the one of the scenario.
fn by_external_cluster(scenario: &Scenario, place: &Inventory, external: &ExternalNodes) -> Vec<Refusal> {
    let (store, nodes) = (&scenario.cluster.target.value, scenario.cluster.nodes.value as usize);
    let info = store.info();
    if !store.kinds().is_empty() {
        return vec![Refusal::KindsOnExternalHosts];
    }
    let other_size = place.hosts().filter(|hosts| *hosts != nodes);
    let ports = external.ports(&info.usual_ports()).len();
    let refusals = [
        other_size.map(|hosts| Refusal::OtherSize { nodes, hosts }),
        (ports != info.installation().ports).then(|| Refusal::WrongPorts(store.clone(), ports)),
    ];
    refusals.into_iter().flatten().collect()
}

impl Scenario {
    /// What the scenario needs. Defaults need nothing, and neither does a plain `random`: they are [limited](Scenario::for_run) to what is
    /// offered.
    fn needs(&self) -> Vec<Need> {
        let mut needs = Vec::new();
        let mut add = |capabilities: &[Capability], subject, target, location| {
            needs.extend(capabilities.iter().map(|&capability| Need {
                capability,
                subject,
                target,
                location,
            }));
        };
        if !self.cluster.with.is_empty() {
            add(&[Capability::Settings], "with", None, None);
        }
        for (field, capability, count) in self.workload.auxiliary_clients() {
            // Without `suitable-scenarios`, clients that the store lacks are left out with a note.
            if count.value > 0
                && count.location().is_some()
                && self.cluster.target.assumes(Assumption::SuitableScenarios)
            {
                add(&[capability], field, None, count.location());
            }
        }
        if let Some(operator) = self.workload.operator.filter(|operator| operator.value) {
            add(&[Capability::Membership], "operator", None, operator.location());
        }
        if let Some(chores) = self.workload.chores {
            add(&[Capability::Chores], "chores", None, chores.location());
        }
        if let Some(states) = &self.crash_states {
            add(&[Capability::FileOperations, Capability::Restart], "crash_states", None, states.location());
        }
        if let Some(rate) = self.fast_clock().and(self.clock_rate) {
            add(&[Capability::Clocks], "clock_rate", None, rate.location());
        }
        let beside = self.workload.beside();
        for kind in beside.kinds() {
            add(&[Capability::Workloads], kind.name(), None, kind.place(&beside).flatten());
        }
        self.add_needs_of_faults(add);
        needs
    }

    /// Calls `add` with the fields of each [`Need`] of the faults and the steps.
    fn add_needs_of_faults(
        &self,
        mut add: impl FnMut(&[Capability], &'static str, Option<Target>, Option<syntax::Location>),
    ) {
        if let Faults::RandomOf(kinds) = &self.faults {
            for kind in kinds {
                add(kind.needs(), kind.name(), None, kind.location());
            }
        }
        for fault in self.faults.iter() {
            add(&fault.kind.capabilities(), fault.kind.name(), None, fault.location());
            if let Some(via) = fault.kind.via().filter(|via| via.as_target().is_some_and(needs_leader)) {
                add(&[Capability::Leader], "via", None, via.location());
            }
            if self.ignores_roles() {
                // A random node can stand in for a target, but not in a condition.
                for (field, condition) in [("when", fault.timing.when), ("until", fault.timing.until)] {
                    if let Some(condition) =
                        condition.filter(|one| matches!(one.value, Condition::Leader { .. }))
                    {
                        add(&[Capability::Leader], field, None, condition.location());
                    }
                }
            } else if let Some(target) = fault.target.filter(|target| needs_leader(target.value)) {
                add(&[Capability::Leader], fault.kind.name(), Some(target.value), target.location());
            }
        }
        // Where a store reports no roles, the seed chooses the nodes of a step.
        for step in self.steps() {
            add(&step.kind.capabilities(), step.kind.name(), None, step.location());
            if step.file_event().is_some() {
                add(&[Capability::FileOperations], step.kind.name(), None, step.location());
            }
            for (field, trigger) in [("on", &step.on), ("until", &step.until)] {
                if let Some(trigger) = trigger
                    && matches!(trigger.value, Trigger::Holds(Condition::Leader { .. }))
                {
                    add(&[Capability::Leader], field, None, trigger.location());
                }
            }
        }
    }

    /// The capabilities that the episodes and the background need.
    pub(super) fn needed_by_steps(&self) -> impl Iterator<Item = Capability> {
        let needs = self.needs().into_iter().map(|need| need.capability);
        let of_load = self.workload.auxiliary_clients().map(|(_, capability, _)| capability);
        needs.filter(move |capability| {
            !matches!(capability, Capability::Settings | Capability::Workloads)
                && !of_load.contains(capability)
        })
    }

    /// The flags of simulated nodes, if there are any under `with`.
    pub fn simulated_settings(&self) -> Result<Option<simulator::Settings>, simulator::SettingError> {
        let settings = self.cluster.settings();
        (!settings.is_empty()).then(|| simulator::Settings::parse(&settings)).transpose()
    }

    /// A scenario whose faults are drawn, with the auxiliary clients that run on this engine. Without groups and episodes, the simulator
    /// runs only those that the scenario names, so that its seeds keep their runs.
    pub fn with_clients_of(mut self, engine: Engine) -> Scenario {
        if !self.has_default_clients(engine) {
            self.workload.drop_default_clients();
        }
        self
    }

    /// Whether the auxiliary clients run that the scenario does not name.
    pub(super) fn has_default_clients(&self, engine: Engine) -> bool {
        engine != Engine::Sim || !self.workload.groups.is_empty() || self.has_episodes()
    }

    /// The scenario as it runs: a plain `random` is limited to what the place offers, and the rest to what the store does; the faults are
    /// drawn, and the demanded checks are on.
    pub fn for_run(&self, place: Option<&Inventory>, seed: u64) -> Scenario {
        self.for_run_up_to(place, seed, usize::MAX)
    }

    /// Like [`for_run`](Scenario::for_run), with only the first so many random faults.
    pub fn for_run_up_to(&self, place: Option<&Inventory>, seed: u64, faults_max: usize) -> Scenario {
        let limited = self.limited_to(self.site(place));
        let drawn = match limited.faults {
            // The generator has to see which fields are open, and fits what it draws.
            Faults::Episodes(_) => limited.drawn(seed),
            _ => limited.fitted().drawn_up_to(seed, faults_max),
        };
        drawn.with_demanded_checks()
    }

    /// The scenario, in which a plain `random` and the generator draw only what a site offers. If that is all that it would draw, a seed keeps its faults.
    fn limited_to(&self, site: Site) -> Scenario {
        let store: &Store = &self.cluster.target;
        let is_offered = |kind: &RandomKind| kind.needs().iter().all(|need| site.offers(*need, store));
        let kinds = RandomKind::default_kinds().iter().copied();
        let mut limited = self.clone();
        if let Faults::Episodes(generator) = &mut limited.faults {
            generator.limit_to(site);
        }
        if self.faults == Faults::Random
            && kinds.clone().any(|kind| kind.is_default_for(store) && !is_offered(&kind))
        {
            limited.faults = Faults::RandomOf(kinds.filter(is_offered).map(Spanned::from).collect());
        }
        limited
    }
}
