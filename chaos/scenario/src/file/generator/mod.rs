//! `faults: { episodes: 1 }`: draws the size, the settings, the load, the background and the episodes of a run from its seed.
//!
//! What can be drawn is data, in `chaos/generator`: patterns, the steps of free episodes, loads and backgrounds, all in the syntax of
//! scenarios, with [choices](choice). The generator makes the choices, and draws again if the linter or the [`Limits`] of the run refuse
//! the result. So it knows no kind of fault and no store.
//!
//! This is swarm testing (Groce et al., ISSTA 2012): a run has only some of the patterns and faults. They are [dealt](Topic::deal), not
//! drawn, so that a few consecutive seeds have them all.
//!
//! A new entry in the data names a later version in `since`, and one that is replaced names its last in `through`.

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

/// The generator of episodes, in one of its versions.
#[derive(Debug, Clone, PartialEq)]
pub struct Generator {
    version: Spanned<u32>,
    site: Site,
    /// What the store and the site offer, but this machine does not.
    lacks: Vec<Capability>,
    /// Set in a hunt on processes.
    progress: Option<Progress>,
}

impl Generator {
    /// The number of the newest version.
    pub fn newest_version() -> u32 {
        Library::versions().map_or(1, |versions| versions.len() as u32)
    }

    pub fn new(version: Spanned<u32>) -> Generator {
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
            && self.draws(capability, store)
    }

    /// Version 1 draws for other stores what it did before they had the tracer, so that its seeds keep their runs.
    fn draws(&self, capability: Capability, store: &Store) -> bool {
        let is_here = self.site == Site::ThisMachine;
        match capability {
            _ if store.injects_own_faults() => capability != Capability::FileOperations,
            _ if self.version() > 1 => true,
            Capability::TornWrites | Capability::Disks | Capability::Clocks => false,
            Capability::SlowSyncs => is_here,
            Capability::PowerLoss => is_here && hosts::process::own_uid() == 0,
            _ => true,
        }
    }

    pub(super) fn version(&self) -> u32 {
        self.version.value
    }

    fn library(&self) -> Result<&'static Library, Problem> {
        let (place, version) = (self.version.location(), self.version());
        let versions = Library::versions().map_err(|error| Problem::error(place, error.to_owned()))?;
        let library = (version as usize).checked_sub(1).and_then(|index| versions.get(index));
        library.ok_or_else(|| {
            let allowed: Vec<String> = (1..=versions.len()).map(|known| known.to_string()).collect();
            let message = format!("there is no version {version} of the generator of episodes");
            Problem::error(place, message).note(format!("allowed: {}", allowed.join(", ")))
        })
    }

    /// Reports why nothing can be drawn for a scenario.
    pub(super) fn check(&self, scenario: &Scenario, problems: &mut Vec<Problem>) {
        let place = self.version.location();
        if scenario.steps().next().is_some() {
            let message = "the generator draws `episodes` and `background`, and the scenario has its own";
            problems.push(Problem::error(place, message).note("leave out these, or `faults`"));
        }
        match self.library() {
            Ok(library) => scenario.check_drawn_settings(&library.of(&scenario.cluster.target), problems),
            Err(problem) => problems.push(problem),
        }
    }

    /// What the generator never draws with the store and the settings of this scenario, and why.
    pub fn exclusions(&self, scenario: &Scenario) -> Vec<(String, String)> {
        let Ok(library) = self.library() else {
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
        (scenario.faults, scenario.drawn_by) =
            (Faults::default(), DrawnBy { version: Some(self.version()), is_sweep: false });
        // The linter has reported the error.
        let Ok(library) = self.library() else {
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
        // Version 1 is older than the watches and scans of other stores.
        if self.version() == 1 && scenario.cluster.target.value != Store::Raft {
            scenario.workload.drop_default_clients();
        }
        let has_operator = self.offers(Capability::Membership, &scenario.cluster.target);
        scenario.draw_load(runs, store, has_operator, seed);
        // With `checks.services`, the probes would ask for a service that the user has turned off.
        let may_draw_services = scenario.checks.services.is_none() && !scenario.workload.turns_clients_off();
        if self.version() > 1 && may_draw_services && scenario.services() == Services::All {
            scenario.checks.services = Some(Topic::Services.deal(&SERVICES, 1, seed, 0)[0]);
        }
        if self.offers(Capability::Workloads, &scenario.cluster.target) {
            scenario.draw_workloads(self.version(), seed);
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
            restores: self.version() > 1
                && target.file().map_or(store.survives_damage, |file| file.episodes.survives_damage)
                && Topic::Restore.deal(&RESTORES, 1, seed, 0)[0]
                && self.offers(Capability::Copies, target),
        }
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

/// The version of the generator that has drawn the episodes of a scenario, if one has. Scenarios that differ only in it run alike, and are equal.
#[derive(Debug, Clone, Copy, Default)]
pub struct DrawnBy {
    version: Option<u32>,
    is_sweep: bool,
}

impl PartialEq for DrawnBy {
    fn eq(&self, _: &DrawnBy) -> bool {
        true
    }
}

impl Scenario {
    /// The version of the generator that draws the scenario's episodes, or has drawn them.
    pub fn generator_version(&self) -> Option<u32> {
        match &self.faults {
            Faults::Episodes(generator) => Some(generator.version()),
            _ => self.drawn_by.version,
        }
    }

    /// Whether a hunt has drawn only simple episodes that it had never done.
    pub fn is_sweep(&self) -> bool {
        self.drawn_by.is_sweep
    }

    /// Adds some of the workloads that the store file declares.
    fn draw_workloads(&mut self, version: u32, seed: u64) {
        let (file, is_fast) = (self.cluster.target.file(), self.fast_clock().is_some());
        self.choose_workloads(|chosen| {
            for kind in KINDS {
                let info = kind.info();
                let fits =
                    file.is_some_and(info.is_declared) && !(is_fast && info.needs_real_clock.is_some());
                if fits && info.since <= version && kind.place(chosen).is_none() {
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
