//! Draws the episodes and the background of one run.

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::choice::{Read, Topic, Weighted, decide};
use super::draft::Draft;
use super::library::{Background, Library};
use super::limits::Limits;
use crate::fault::episode::{Episode, Step};
use crate::file::Spanned;
use crate::store::Capability;

/// Enough episodes are drawn for a store with this failover time, unless the scenario has one. The run starts those that fit.
const FAILOVER_TIME_MIN: Duration = Duration::from_millis(200);
/// The assumed length of an episode in multiples of `T`, with the wait before it. Episodes take longer on average.
const EPISODE_LENGTH: u32 = 4;
/// The most episodes that are drawn. A run that completes them all ends early.
const EPISODES_MAX: u32 = 5_000;
/// So many draws of a pattern or a step that are all refused mean that the run cannot have it.
const ATTEMPTS: usize = 12;

/// The patterns and the faults of one run.
pub(super) struct Swarm<'a> {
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
    pub(super) fn deal(library: &'a Library, limits: Limits<'a>, seed: u64) -> Swarm<'a> {
        let (runs, steps) = (&library.runs, &library.steps);
        let mut swarm =
            Swarm { library, limits, seed, patterns: Vec::new(), regular: Vec::new(), faults: Vec::new() };
        let rng = &mut Topic::Patterns.rng(seed, 0);
        let mut is_possible = |pattern: &&Weighted| swarm.pattern(pattern, rng).is_some();
        let regular = Weighted::copies(&runs.regular).into_iter().filter(&mut is_possible).collect();
        let dealt = Topic::Patterns.deal(&Weighted::copies(&library.patterns), runs.patterns, seed, 0);
        let patterns = dealt.into_iter().filter(is_possible).take(runs.patterns).collect();

        let rng = &mut Topic::Faults.rng(seed, 0);
        let mut is_possible =
            |fault: &&Weighted| swarm.extended(&Draft::free(&steps.roles, rng), &[*fault], rng).is_some();
        let mut faults: Vec<_> =
            Weighted::copies(&steps.common).into_iter().filter(&mut is_possible).collect();
        let dealt = Topic::Faults.deal(&Weighted::copies(&steps.faults), runs.faults, seed, 0);
        faults.extend(dealt.into_iter().filter(is_possible).take(runs.faults));
        (swarm.patterns, swarm.regular, swarm.faults) = (patterns, regular, faults);
        swarm
    }

    /// Enough for so many `runs`.
    pub(super) fn episodes(&self, runs: u32) -> Vec<Episode> {
        let scenario = self.limits.scenario;
        let failover_time = scenario.failover_time.map_or(FAILOVER_TIME_MIN, |time| time.0);
        let count = scenario.duration.0.div_duration_f64(failover_time * EPISODE_LENGTH).ceil() as u32;
        (0..runs * count.min(EPISODES_MAX)).filter_map(|number| self.episode(number)).collect()
    }

    /// The episode of this number. It depends on no other.
    fn episode(&self, number: u32) -> Option<Episode> {
        let (runs, rng) = (&self.library.runs, &mut Topic::Episode.rng(self.seed, number.into()));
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
        let drawn =
            drawn.map(|drawn| self.permuted(&drawn.0, number).filter(|_| !is_regular).unwrap_or(drawn));
        let (draft, episode) = match drawn {
            Some(drawn) if is_extended && !is_regular => {
                self.extended(&drawn.0, &self.faults, rng).unwrap_or(drawn)
            }
            Some(drawn) => drawn,
            None => self.free(rng)?,
        };
        let follow_up = self.follow_up(&draft, number).filter(|_| !is_regular && number > 0);
        let is_hurried = is_hurried || follow_up.is_some();
        let (mut draft, episode) = follow_up
            .or_else(|| self.shaped(&draft, number).filter(|_| !is_regular))
            .unwrap_or((draft, episode));
        draft.damaged =
            Topic::Damaged.rng(self.seed, number.into()).random_range(1..=self.limits.damaged_max());
        let episode = if draft.damaged > 1 {
            self.accepted(draft).map_or(episode, |(_, episode)| episode)
        } else {
            episode
        };
        Some(Episode {
            wait: !is_hurried || is_regular || number == 0 || !self.limits.may_hurry(&episode),
            stream: Some(number),
            ..episode
        })
    }

    /// What takes the place of a `drawn` episode, if the one of this number is among those that follow up: either that episode with the
    /// inherited node in one of its roles, or steps that hit this node again and then make the majority depend on it.
    fn follow_up(&self, drawn: &Draft, number: u32) -> Option<(Draft, Episode)> {
        let (rule, rng) = (&self.library.steps.follow_up, &mut Topic::FollowUp.rng(self.seed, number.into()));
        if rng.random_range(0..100) >= self.library.runs.followed {
            return None;
        }
        let node = decide(&rule.node, rng);
        if rng.random_range(0..100) < rule.in_place {
            let mut draft = drawn.clone();
            draft.inherit(node, rng);
            return self.accepted(draft);
        }
        let (mut draft, mut episode) = (Draft::following(&rule.roles, node, rng), None);
        let again = [Weighted::copies(&rule.again), self.faults.clone()].concat();
        let needed = Weighted::copies(&rule.needed);
        let length = decide(&rule.length, rng).drawn::<usize>();
        for step in 0..=length {
            let longer = (0..ATTEMPTS).find_map(|_| {
                let mut longer = draft.clone();
                if step < length {
                    longer.add(again.choose(rng)?, &self.library.steps.starts, rng);
                    longer.aim_at_followed();
                } else {
                    longer.add(needed.choose(rng)?, &rule.starts, rng);
                }
                self.accepted(longer)
            });
            if let Some(longer) = longer {
                (draft, episode) = (longer.0, Some(longer.1));
            }
        }
        Some((draft, episode?))
    }

    /// The pattern with its roles permuted, if the episode of this number is among those that have that.
    fn permuted(&self, draft: &Draft, number: u32) -> Option<(Draft, Episode)> {
        let rng = &mut Topic::Roles.rng(self.seed, number.into());
        let is_permuted = rng.random_range(0..100) < self.library.runs.permuted;
        (0..ATTEMPTS).take_while(|_| is_permuted).find_map(|_| self.accepted(draft.permuted(rng)?))
    }

    /// The episode under another shape of the load, if the one of this number is among those that have that.
    fn shaped(&self, draft: &Draft, number: u32) -> Option<(Draft, Episode)> {
        let (runs, rng) = (&self.library.runs, &mut Topic::Shape.rng(self.seed, number.into()));
        if rng.random_range(0..100) >= runs.shaped {
            return None;
        }
        let load = Weighted::copies(&runs.shapes).choose(rng)?.decide(rng);
        let shaped = draft.shaped(load, self.limits.store.value_size_max);
        self.accepted(shaped)
    }

    pub(super) fn pattern(&self, pattern: &Weighted, rng: &mut ChaCha8Rng) -> Option<(Draft, Episode)> {
        (0..ATTEMPTS).find_map(|_| self.accepted(Draft::of(pattern, rng)))
    }

    fn free(&self, rng: &mut ChaCha8Rng) -> Option<(Draft, Episode)> {
        let steps = &self.library.steps;
        let length = decide(&steps.length, rng).drawn::<u64>();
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

    pub(super) fn accepted(&self, draft: Draft) -> Option<(Draft, Episode)> {
        let episode = draft.episode(self.limits.scenario.cluster.nodes.value).drawn();
        self.limits.allow(&episode, &[]).then_some((draft, episode))
    }

    /// A background that is possible with the first of these episodes, and so with every other.
    pub(super) fn background(&self, episodes: &[Episode]) -> Vec<Spanned<Step>> {
        let Some(episode) = episodes.first().filter(|_| self.limits.store.survives_delays) else {
            return Vec::new();
        };
        let (all, rng) = (&self.library.runs.backgrounds, &mut Topic::Background.rng(self.seed, 0));
        let dealt = Topic::Background.deal(&Weighted::copies(all), 1, self.seed, 0);
        let backgrounds = dealt.into_iter().map(|one| one.decide(rng).drawn());
        let mut steps = backgrounds.map(|Background { mut steps }| {
            if !self.limits.store.survives_slow_disks {
                steps.retain(|step| !step.kind.capabilities().contains(&Capability::SlowSyncs));
            }
            steps
        });
        steps.find(|steps| self.limits.allow(episode, steps)).unwrap_or_default()
    }
}
