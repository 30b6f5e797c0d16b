//! `faults: { episodes: 3 }`: draws the size, the settings, the load, the background and the episodes of a run from its seed.
//!
//! What can be drawn is data, in `chaos/generator`: patterns, the steps of free episodes, loads and backgrounds, all in the syntax of
//! scenarios, with [choices](choice). The generator makes the choices, and draws again if the linter or the [`Limits`] of the run refuse
//! the result. So it knows no kind of fault and no store.
//!
//! This is swarm testing (Groce et al., ISSTA 2012): a run has only some of the patterns and faults. They are [dealt](Topic::deal), not
//! drawn, so that a few consecutive seeds have them all.

mod choice;
mod draft;
mod exclusions;
mod library;
mod limits;
mod setup;
mod swarm;
mod sweep;
#[cfg(test)]
mod tests;

use storefile::model::Episodes;

use self::choice::{Topic, deal};
use self::library::{Library, Runs};
use self::limits::Limits;
use self::swarm::Swarm;
pub use self::sweep::Progress;
use super::admit::Site;
use super::{Faults, Problem, Scenario, Services, Share, Spanned, Store};
use crate::store::Capability;
use crate::workloads::KINDS;

/// Steps are drawn without knowing the state of the cluster: many wait for an event that does not come, or find their node down.
const EFFECTIVE_FAULTS_DEFAULT: Share = Share(40);
/// Two of five runs remove members, if the store can.
const REMOVALS: [bool; 5] = [true, true, false, false, false];
/// One of five restores a node from a backup, if the store has to survive that.
const RESTORES: [bool; 5] = [true, false, false, false, false];
/// One of three probes the services of a node before it is restarted. The others leave a node as it is from one episode to the next.
const SERVICES: [Services; 3] = [Services::BeforeRestarts, Services::All, Services::All];

/// The generator of episodes.
#[derive(Debug, Clone, PartialEq)]
pub struct Generator {
    /// As the scenario has it.
    version: Spanned<u32>,
    site: Site,
    /// What the store and the site offer, but this machine does not.
    lacks: Vec<Capability>,
    /// Set in a hunt on processes.
    progress: Option<Progress>,
}

impl Generator {
    /// Results name it. A scenario that names an earlier one draws the same.
    pub const VERSION: u32 = 3;

    pub(super) fn new(version: Spanned<u32>) -> Generator {
        Generator { version, site: Site::ThisMachine, lacks: Vec::new(), progress: None }
    }

    /// Lets the generator draw only what this site offers.
    pub(super) fn limit_to(&mut self, site: Site) {
        self.site = site;
    }

    fn offers(&self, capability: Capability, store: &Store) -> bool {
        store.offers(capability)
            && self.site.offers(capability, store)
            && !self.lacks.contains(&capability)
            && !(store.injects_own_faults() && capability == Capability::FileOperations)
    }

    /// Reports why nothing can be drawn for a scenario.
    pub(super) fn check(&self, scenario: &Scenario, problems: &mut Vec<Problem>) {
        let place = self.version.location();
        if scenario.steps().next().is_some() {
            let message = "the generator draws `episodes` and `background`, and the scenario has its own";
            problems.push(Problem::error(place, message).note("leave out these, or `faults`"));
        }
        if !(1..=Generator::VERSION).contains(&self.version.value) {
            let message = format!("there is no version {} of the generator of episodes", self.version.value);
            problems.push(Problem::error(place, message).note(format!("write {}", Generator::VERSION)));
        }
        match Library::get() {
            Ok(library) => scenario.check_drawn_settings(&library.of(&scenario.cluster.target), problems),
            Err(error) => problems.push(Problem::error(place, error.to_owned())),
        }
    }

    /// What the generator never draws with the store and the settings of this scenario, and why.
    pub fn exclusions(&self, scenario: &Scenario) -> Vec<(String, String)> {
        let Ok(library) = Library::get() else {
            return Vec::new();
        };
        let store = &mut library.of(&scenario.cluster.target);
        store.survives_damage |= sweep::may_damage(scenario);
        let limits = Limits { scenario, generator: self, store, removes: false, restores: false };
        let sizes = (
            format!("values of more than {}", record::format::bytes(store.value_size_max.into())),
            "that is the store's `value_size_max`".to_owned(),
        );
        let named = limits.exclusions().filter(|one| self.offers(one.concerns, &scenario.cluster.target));
        named.map(|one| (one.what.to_owned(), one.why.to_owned())).chain([sizes]).collect()
    }

    /// The scenario with everything drawn.
    pub(super) fn draw(&self, mut scenario: Scenario, seed: u64) -> Scenario {
        (scenario.faults, scenario.drawn_by) = (Faults::default(), DrawnBy::Swarm);
        // The linter has reported the error.
        let Ok(library) = Library::get() else {
            return scenario;
        };
        if let Some(progress) = &self.progress {
            return self.draw_for_hunt(library, progress, &scenario, seed);
        }
        let store = &library.of(&scenario.cluster.target);
        self.set_up(&library.runs, store, &mut scenario, seed);
        let swarm = Swarm::deal(library, self.limits(&scenario, store, seed), seed);
        let episodes = swarm.episodes(1);
        (scenario.background, scenario.episodes) = (swarm.background(&episodes), episodes);
        scenario
    }

    /// Draws all but the faults.
    fn set_up(&self, runs: &Runs, store: &Episodes, scenario: &mut Scenario, seed: u64) {
        scenario.checks.effective_faults.get_or_insert(EFFECTIVE_FAULTS_DEFAULT);
        // Elsewhere, the hosts have been counted for the size that the scenario has.
        if self.site == Site::ThisMachine {
            scenario.draw_size(runs, store, seed);
        }
        if self.offers(Capability::Settings, &scenario.cluster.target) {
            scenario.draw_settings(store, seed);
        }
        let has_operator = self.offers(Capability::Membership, &scenario.cluster.target);
        scenario.draw_load(runs, store, has_operator, seed);
        // With `checks.services`, the probes would ask for a service that the user has turned off.
        let may_draw_services = scenario.checks.services.is_none() && !scenario.workload.turns_clients_off();
        if may_draw_services && scenario.services() == Services::All {
            scenario.checks.services = Some(Topic::Services.deal(&SERVICES, 1, seed, 0)[0]);
        }
        if self.offers(Capability::Workloads, &scenario.cluster.target) {
            scenario.draw_workloads(seed);
        }
    }

    fn limits<'a>(&'a self, scenario: &'a Scenario, store: &'a Episodes, seed: u64) -> Limits<'a> {
        let target = &scenario.cluster.target;
        Limits {
            scenario,
            generator: self,
            store,
            removes: Topic::Removal.deal(&REMOVALS, 1, seed, 0)[0]
                && self.offers(Capability::Removal, target),
            restores: target.file().map_or(store.survives_damage, |file| file.episodes.survives_damage)
                && Topic::Restore.deal(&RESTORES, 1, seed, 0)[0]
                && self.offers(Capability::Copies, target),
        }
    }
}

impl Default for Generator {
    fn default() -> Generator {
        Generator::new(Generator::VERSION.into())
    }
}

impl Library {
    /// What a store allows to be drawn.
    fn of(&self, store: &Store) -> Episodes {
        match store.file() {
            Some(file) => file.episodes.clone(),
            None if *store == Store::Raft => self.reference_store.clone(),
            None => Episodes::default(),
        }
    }
}

/// What has drawn the episodes of a scenario. Scenarios that differ only in it run alike, and are equal.
#[derive(Debug, Clone, Copy, Default)]
pub enum DrawnBy {
    #[default]
    Nothing,
    Swarm,
    Sweep,
}

impl PartialEq for DrawnBy {
    fn eq(&self, _: &DrawnBy) -> bool {
        true
    }
}

impl Scenario {
    /// The version of the generator that draws the scenario's episodes, or has drawn them.
    pub fn generator_version(&self) -> Option<u32> {
        let is_drawn =
            matches!(self.faults, Faults::Episodes(_)) || !matches!(self.drawn_by, DrawnBy::Nothing);
        is_drawn.then_some(Generator::VERSION)
    }

    /// Whether a hunt has drawn only simple episodes that it had never done.
    pub fn is_sweep(&self) -> bool {
        matches!(self.drawn_by, DrawnBy::Sweep)
    }

    /// Adds some of the workloads that the store file declares.
    fn draw_workloads(&mut self, seed: u64) {
        let (file, is_fast) = (self.cluster.target.file(), self.fast_clock().is_some());
        self.choose_workloads(|chosen| {
            for kind in KINDS {
                let info = kind.info();
                let fits =
                    file.is_some_and(info.is_declared) && !(is_fast && info.needs_real_clock.is_some());
                if fits && kind.place(chosen).is_none() {
                    kind.set(chosen, deal(info.topic, info.drawn_in, 1, seed, 0)[0]);
                }
            }
        });
    }

    /// The scenario whose generator, if it has one, draws nothing that needs this capability, unless this machine `has_it`.
    pub(crate) fn drawing_if(mut self, capability: Capability, has_it: impl FnOnce() -> bool) -> Scenario {
        if let Faults::Episodes(generator) = &mut self.faults
            && !has_it()
        {
            generator.lacks.push(capability);
        }
        self
    }
}
