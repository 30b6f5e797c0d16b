//! `faults: { episodes: 1 }`: draws the size, the settings, the load, the background and the episodes of a run from its seed.
//!
//! What can be drawn is data, in `chaos/generator`: patterns, the steps of free episodes, loads and backgrounds, all in the syntax of
//! scenarios, with [choices](choice). The generator makes the choices, and draws again if the linter or the [`Limits`] of the run refuse
//! the result. So it knows no kind of fault and no store.
//!
//! This is swarm testing (Groce et al., ISSTA 2012): a run has only some of the patterns and faults. They are [dealt](Topic::deal), not
//! drawn, so that a few consecutive seeds have them all.
//!
//! A seed of a released version keeps drawing the same run. A new entry in the data therefore names a later version in `since`.

mod choice;
mod draft;
mod exclusions;
mod library;
mod limits;
mod setup;
#[cfg(test)]
mod tests;

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use storefile::model::Episodes;

use self::choice::{Read, Topic, Weighted, deal, decide};
use self::draft::Draft;
use self::library::{Background, Library};
use self::limits::Limits;
use super::admit::Site;
use super::{Faults, Problem, Scenario, Services, Share, Spanned, Store};
use crate::fault::episode::{Episode, Step};
use crate::store::Capability;
use crate::workloads::KINDS;

/// Steps are drawn without knowing the state of the cluster: many wait for an event that does not come, or find their node down.
const EFFECTIVE_FAULTS_DEFAULT: Share = Share(40);
/// Enough episodes are drawn for a store with this failover time, unless the scenario has one. The run starts those that fit.
const FAILOVER_TIME_MIN: Duration = Duration::from_millis(200);
/// The assumed length of an episode in multiples of `T`, with the wait before it. Episodes take longer on average.
const EPISODE_LENGTH: u32 = 4;
/// The most episodes that are drawn. A run that completes them all ends early.
const EPISODES_MAX: u32 = 5_000;
/// So many draws of a pattern or a step that are all refused mean that the run cannot have it.
const ATTEMPTS: usize = 12;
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
}

impl Generator {
    /// The number of the newest version.
    pub(crate) fn newest_version() -> u32 {
        Library::versions().map_or(1, |versions| versions.len() as u32)
    }

    pub(crate) fn new(version: Spanned<u32>) -> Generator {
        Generator {
            version,
            site: Site::ThisMachine,
            lacks: Vec::new(),
        }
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
        let library = (version as usize)
            .checked_sub(1)
            .and_then(|index| versions.get(index));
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
    pub(crate) fn exclusions(&self, scenario: &Scenario) -> Vec<(String, String)> {
        let Ok(library) = self.library() else {
            return Vec::new();
        };
        let store = &library.of(&scenario.cluster.target);
        let limits = Limits {
            scenario,
            generator: self,
            store,
            removes: false,
            restores: false,
        };
        let sizes = (
            format!(
                "values of more than {}",
                record::format::bytes(store.value_size_max.into())
            ),
            "that is the store's `value_size_max`".to_owned(),
        );
        let named = limits
            .exclusions()
            .filter(|one| self.offers(one.concerns, &scenario.cluster.target));
        named
            .map(|one| (one.what.to_owned(), one.why.to_owned()))
            .chain([sizes])
            .collect()
    }

    /// The scenario with everything drawn.
    pub(super) fn draw(&self, mut scenario: Scenario, seed: u64) -> Scenario {
        scenario.faults = Faults::default();
        // The linter has reported the error.
        let Ok(library) = self.library() else {
            return scenario;
        };
        let store = &library.of(&scenario.cluster.target);
        scenario
            .checks
            .effective_faults
            .get_or_insert(EFFECTIVE_FAULTS_DEFAULT);
        // Elsewhere, the hosts have been counted for the size that the scenario has.
        if self.site == Site::ThisMachine {
            scenario.draw_size(&library.runs, store, seed);
        }
        if self.offers(Capability::Settings, &scenario.cluster.target) {
            scenario.draw_settings(store, seed);
        }
        // Version 1 is older than the watches and scans of other stores.
        if self.version() == 1 && scenario.cluster.target.value != Store::Raft {
            scenario.workload.drop_default_clients();
        }
        scenario.draw_load(&library.runs, store, seed);
        // With `checks.services`, the probes would ask for a service that the user has turned off.
        let may_draw_services = scenario.checks.services.is_none() && !scenario.workload.turns_clients_off();
        if self.version() > 1 && may_draw_services && scenario.services() == Services::All {
            scenario.checks.services = Some(Topic::Services.deal(&SERVICES, 1, seed, 0)[0]);
        }
        if self.offers(Capability::Workloads, &scenario.cluster.target) {
            scenario.draw_workloads(self.version(), seed);
        }
        let limits = Limits {
            scenario: &scenario,
            generator: self,
            store,
            removes: Topic::Removal.deal(&REMOVALS, 1, seed, 0)[0]
                && self.offers(Capability::Removal, &scenario.cluster.target),
            restores: self.version() > 1
                && store.survives_damage
                && Topic::Restore.deal(&RESTORES, 1, seed, 0)[0]
                && self.offers(Capability::Copies, &scenario.cluster.target),
        };
        let swarm = Swarm::deal(library, limits, seed);
        let episodes = swarm.episodes();
        let first = episodes.first().filter(|_| store.survives_delays);
        let background = first.map(|first| swarm.background(first));
        (scenario.episodes, scenario.background) = (episodes, background.unwrap_or_default());
        scenario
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

impl Scenario {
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

/// The patterns and the faults of one run.
struct Swarm<'a> {
    library: &'a Library,
    limits: Limits<'a>,
    seed: u64,
    patterns: Vec<&'a Weighted>,
    /// The patterns that every run has.
    regular: Vec<&'a Weighted>,
    faults: Vec<&'a Weighted>,
}

impl<'a> Swarm<'a> {
    /// Selects the patterns and faults for a seed, and skips any that the limits of the run refuse.
    fn deal(library: &'a Library, limits: Limits<'a>, seed: u64) -> Swarm<'a> {
        let (runs, steps) = (&library.runs, &library.steps);
        let mut swarm = Swarm {
            library,
            limits,
            seed,
            patterns: Vec::new(),
            regular: Vec::new(),
            faults: Vec::new(),
        };
        let rng = &mut Topic::Patterns.rng(seed, 0);
        let mut is_possible = |pattern: &&Weighted| swarm.pattern(pattern, rng).is_some();
        let regular = Weighted::copies(&runs.regular)
            .into_iter()
            .filter(&mut is_possible)
            .collect();
        let dealt = Topic::Patterns.deal(&Weighted::copies(&library.patterns), runs.patterns, seed, 0);
        let patterns = dealt
            .into_iter()
            .filter(is_possible)
            .take(runs.patterns)
            .collect();

        let rng = &mut Topic::Faults.rng(seed, 0);
        let mut is_possible = |fault: &&Weighted| {
            swarm
                .extended(&Draft::free(&steps.roles, rng), &[*fault], rng)
                .is_some()
        };
        let mut faults: Vec<_> = Weighted::copies(&steps.common)
            .into_iter()
            .filter(&mut is_possible)
            .collect();
        let dealt = Topic::Faults.deal(&Weighted::copies(&steps.faults), runs.faults, seed, 0);
        faults.extend(dealt.into_iter().filter(is_possible).take(runs.faults));
        (swarm.patterns, swarm.regular, swarm.faults) = (patterns, regular, faults);
        swarm
    }

    fn episodes(&self) -> Vec<Episode> {
        let scenario = self.limits.scenario;
        let failover_time = scenario.failover_time.map_or(FAILOVER_TIME_MIN, |time| time.0);
        let count = scenario
            .duration
            .0
            .div_duration_f64(failover_time * EPISODE_LENGTH)
            .ceil() as u32;
        (0..count.min(EPISODES_MAX))
            .filter_map(|number| self.episode(number))
            .collect()
    }

    /// The episode of this number. It depends on no other.
    fn episode(&self, number: u32) -> Option<Episode> {
        let (runs, rng) = (
            &self.library.runs,
            &mut Topic::Episode.rng(self.seed, number.into()),
        );
        let mut happens = |percent: u32| rng.random_range(0..100) < percent;
        let (is_free, is_extended, is_hurried) =
            (happens(runs.free), happens(runs.extended), happens(runs.hurried));
        let is_regular = (number as usize + 1).is_multiple_of(runs.every);
        let pattern = match self.regular.choose(rng) {
            Some(regular) if is_regular => Some(regular),
            _ if is_free => None,
            _ => self.patterns.choose(rng),
        };
        let drawn = pattern.and_then(|pattern| self.pattern(pattern, rng));
        let drawn = drawn.map(|drawn| {
            self.permuted(&drawn.0, number)
                .filter(|_| !is_regular)
                .unwrap_or(drawn)
        });
        let (draft, episode) = match drawn {
            Some(drawn) if is_extended && !is_regular => {
                self.extended(&drawn.0, &self.faults, rng).unwrap_or(drawn)
            }
            Some(drawn) => drawn,
            None => self.free(rng)?,
        };
        let episode = self
            .shaped(&draft, number)
            .filter(|_| !is_regular)
            .unwrap_or(episode);
        Some(Episode {
            wait: !is_hurried || is_regular || number == 0 || !self.limits.may_hurry(&episode),
            stream: Some(number),
            ..episode
        })
    }

    /// The pattern with its roles permuted, if the episode of this number is among those that have that.
    fn permuted(&self, draft: &Draft, number: u32) -> Option<(Draft, Episode)> {
        let rng = &mut Topic::Roles.rng(self.seed, number.into());
        let is_permuted = rng.random_range(0..100) < self.library.runs.permuted;
        (0..ATTEMPTS)
            .take_while(|_| is_permuted)
            .find_map(|_| self.accepted(draft.permuted(rng)?))
    }

    /// The episode under another shape of the load, if the one of this number is among those that have that.
    fn shaped(&self, draft: &Draft, number: u32) -> Option<Episode> {
        let (runs, rng) = (
            &self.library.runs,
            &mut Topic::Shape.rng(self.seed, number.into()),
        );
        if rng.random_range(0..100) >= runs.shaped {
            return None;
        }
        let load = Weighted::copies(&runs.shapes).choose(rng)?.decide(rng);
        let shaped = draft.shaped(load, self.limits.store.value_size_max);
        self.accepted(shaped).map(|(_, episode)| episode)
    }

    fn pattern(&self, pattern: &Weighted, rng: &mut ChaCha8Rng) -> Option<(Draft, Episode)> {
        (0..ATTEMPTS).find_map(|_| self.accepted(Draft::of(pattern, rng)))
    }

    fn free(&self, rng: &mut ChaCha8Rng) -> Option<(Draft, Episode)> {
        let steps = &self.library.steps;
        let length = decide(&steps.length, rng).read::<u64>().unwrap_or(1);
        let mut chain = self.extended(&Draft::free(&steps.roles, rng), &self.faults, rng)?;
        for _ in 1..length {
            chain = self.extended(&chain.0, &self.faults, rng).unwrap_or(chain);
        }
        Some(chain)
    }

    /// The draft with one more step, which is one of these faults.
    fn extended(
        &self,
        draft: &Draft,
        faults: &[&Weighted],
        rng: &mut ChaCha8Rng,
    ) -> Option<(Draft, Episode)> {
        (0..ATTEMPTS).find_map(|_| {
            let mut longer = draft.clone();
            longer.add(faults.choose(rng)?, &self.library.steps.starts, rng);
            self.accepted(longer)
        })
    }

    fn accepted(&self, draft: Draft) -> Option<(Draft, Episode)> {
        let episode = draft
            .episode(self.limits.scenario.cluster.nodes.value)
            .read()
            .ok()?;
        self.limits.allow(&episode, &[]).then_some((draft, episode))
    }

    /// A background that is possible with this episode, and so with every other.
    fn background(&self, episode: &Episode) -> Vec<Spanned<Step>> {
        let (all, rng) = (
            &self.library.runs.backgrounds,
            &mut Topic::Background.rng(self.seed, 0),
        );
        let dealt = Topic::Background.deal(&Weighted::copies(all), 1, self.seed, 0);
        let backgrounds = dealt
            .into_iter()
            .filter_map(|one| one.decide(rng).read::<Background>().ok());
        let mut steps = backgrounds.map(|Background { mut steps }| {
            if self.limits.spares_disks() {
                steps.retain(|step| !step.kind.capabilities().contains(&Capability::SlowSyncs));
            }
            steps
        });
        steps
            .find(|steps| self.limits.allow(episode, steps))
            .unwrap_or_default()
    }
}
