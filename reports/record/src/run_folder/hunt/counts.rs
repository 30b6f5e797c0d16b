//! What the runs of a hunt add up to. One sum serves for a further run, a resumed hunt and merged shards.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Cells, Chores, Nanos, Outcome};

/// The counters of some runs. None of them grows in size with the number of runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HuntCounts {
    /// The number of runs with each outcome, without those that shrank a find.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// The number of episodes in the runs that `outcomes` counts.
    pub episodes: u64,
    /// The same by their names. Earlier releases do not record them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub patterns: BTreeMap<String, u64>,
    /// The requests of each chore of the store.
    #[serde(default, skip_serializing_if = "Chores::is_empty")]
    pub chores: Chores,
    /// The store's own assertions that should hold at least once, and whether they have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub assertions: BTreeMap<String, bool>,
    /// The number of acknowledged operations in the runs that `outcomes` counts.
    pub acknowledged: u64,
    /// The number of faults with evidence of their effect, in the runs that reached a verdict about the store. Absent if a release before
    /// 1.0.0 has made some of the runs.
    #[serde(default)]
    pub proven_faults: Option<u64>,
    /// The number of inconclusive runs that missed a deadline beside other clusters, and not alone.
    #[serde(default)]
    pub unconfirmed: u64,
    /// The number of inconclusive runs that have a verdict on safety: only their deadlines were not judged.
    #[serde(default)]
    pub safety_only: u64,
    /// Where the time of the jobs went.
    #[serde(default)]
    pub times: HuntTimes,
    /// The shortest and the longest failover time T of a run.
    pub failover_times: Option<(Nanos, Nanos)>,
    /// How often the hunt was stopped and went on.
    #[serde(default)]
    pub resumed: u64,
    /// All situations that the hunt knows.
    pub situations: Vec<SituationCount>,
    /// The operations on files that the store has made. Empty if its nodes were not traced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crash_points: Vec<CrashPointCount>,
    /// The number of crash states on which a node was started.
    #[serde(default)]
    pub crash_states: u64,
    /// The combinations of fault, role, size and fault in force, in the runs that reached a verdict about the store.
    #[serde(default, skip_serializing_if = "Cells::is_empty")]
    pub cells: Cells,
    /// What the generator never draws with the store and the settings of some run, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub exclusions: BTreeMap<String, String>,
}

/// The time of all jobs of a hunt on processes, by what they did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HuntTimes {
    /// Starting clusters, and measuring their failover time.
    pub starting: Nanos,
    /// The steps of episodes.
    pub episodes: Nanos,
    /// The rest of the loads: recoveries, probes and quiet phases.
    pub between_episodes: Nanos,
    /// Final reads, judging and cleaning up.
    pub final_checks: Nanos,
    /// Repeating runs alone, with the wait for the other jobs. Those runs are in no other of these times.
    pub repeating: Nanos,
    /// Shrinking finds, and trying them on the real clock.
    pub shrinking: Nanos,
}

impl HuntTimes {
    fn add(&mut self, other: HuntTimes) {
        raise(&mut self.starting, other.starting);
        raise(&mut self.episodes, other.episodes);
        raise(&mut self.between_episodes, other.between_episodes);
        raise(&mut self.final_checks, other.final_checks);
        raise(&mut self.repeating, other.repeating);
        raise(&mut self.shrinking, other.shrinking);
    }
}

/// How often a situation arose in the runs that reached a verdict about the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SituationCount {
    /// The situation's name, such as `short_leadership`.
    pub name: String,
    /// What happened, as a sentence without a full stop.
    pub about: String,
    /// How often the situation arose.
    pub count: u64,
    /// The number of runs in which the situation arose.
    pub runs: u64,
    /// Why this hunt cannot reach the situation, if it cannot.
    pub unreachable: Option<String>,
}

/// How often the power was cut at an operation on a kind of file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashPointCount {
    /// The operation, such as `rename`.
    pub operation: String,
    /// A pattern for the paths of the files, below the data directory.
    pub files: String,
    /// The number of cuts. Earlier releases also counted the episodes that waited for the operation in vain.
    pub tries: u64,
    /// The number of power cuts just before it.
    pub before: u64,
    /// The number of power cuts just after it.
    pub after: u64,
    /// The number of nodes and runs that have made the operation.
    #[serde(default)]
    pub sightings: u64,
    /// Set only by earlier releases: whether a node has made the operation at another time than its restart.
    #[serde(default)]
    pub is_seen_under_load: bool,
}

impl HuntCounts {
    /// Adds the counters of other runs.
    pub fn add(&mut self, other: &HuntCounts) {
        // Without `..`, so that a new counter cannot be forgotten.
        let HuntCounts {
            outcomes,
            episodes,
            patterns,
            chores,
            assertions,
            acknowledged,
            failover_times,
            resumed,
            situations,
            crash_points,
            crash_states,
            cells,
            exclusions,
            proven_faults,
            unconfirmed,
            safety_only,
            times,
        } = other;
        let [own, added] = [(self.proven_faults, self.runs()), (*proven_faults, other.runs())]
            .map(|(faults, runs)| faults.or((runs == 0).then_some(0)));
        self.proven_faults = own.zip(added).map(|(own, added)| own.saturating_add(added));
        raise(&mut self.unconfirmed, *unconfirmed);
        raise(&mut self.safety_only, *safety_only);
        self.times.add(*times);
        for (outcome, runs) in outcomes {
            raise(self.outcomes.entry(*outcome).or_default(), *runs);
        }
        raise(&mut self.episodes, *episodes);
        for (name, count) in patterns {
            raise(self.patterns.entry(name.clone()).or_default(), *count);
        }
        chores.0.iter().for_each(|(name, count)| self.chores.add(name, count));
        for (message, has_held) in assertions {
            *self.assertions.entry(message.clone()).or_default() |= has_held;
        }
        raise(&mut self.crash_states, *crash_states);
        raise(&mut self.acknowledged, *acknowledged);
        raise(&mut self.resumed, *resumed);
        let times = self.failover_times.into_iter().chain(*failover_times);
        self.failover_times = times.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        situations.iter().for_each(|one| self.add_situation(one));
        crash_points.iter().for_each(|one| self.add_crash_point(one));
        self.cells.add(cells);
        self.exclusions.extend(exclusions.clone());
    }

    /// A situation is out of reach only if it is so for both sides.
    fn add_situation(&mut self, other: &SituationCount) {
        let Some(known) = self.situations.iter_mut().find(|known| known.name == other.name) else {
            return self.situations.push(other.clone());
        };
        raise(&mut known.count, other.count);
        raise(&mut known.runs, other.runs);
        if other.unreachable.is_none() {
            known.unreachable = None;
        }
    }

    fn add_crash_point(&mut self, other: &CrashPointCount) {
        let is_same =
            |known: &&mut CrashPointCount| known.operation == other.operation && known.files == other.files;
        let Some(known) = self.crash_points.iter_mut().find(is_same) else {
            return self.crash_points.push(other.clone());
        };
        raise(&mut known.tries, other.tries);
        raise(&mut known.before, other.before);
        raise(&mut known.after, other.after);
        raise(&mut known.sightings, other.sightings);
        known.is_seen_under_load |= other.is_seen_under_load;
    }

    /// The number of all runs.
    pub fn runs(&self) -> u64 {
        self.runs_with(|_| true)
    }

    /// The number of runs with some outcomes.
    pub fn runs_with(&self, is_meant: impl Fn(Outcome) -> bool) -> u64 {
        let counts = self.outcomes.iter().filter(|(outcome, _)| is_meant(**outcome));
        counts.fold(0, |sum, (_, runs)| sum.saturating_add(*runs))
    }

    /// The situations that the hunt has reached.
    pub fn reached(&self) -> impl Iterator<Item = &SituationCount> {
        self.situations.iter().filter(|one| one.count > 0)
    }

    /// The situations that the hunt could have reached, but has not.
    pub fn missed(&self) -> impl Iterator<Item = &SituationCount> {
        let situations = self.situations.iter();
        situations.filter(|one| one.count == 0 && one.unreachable.is_none())
    }

    /// The situations that the hunt cannot reach, each with the reason.
    pub fn unreachable(&self) -> impl Iterator<Item = (&SituationCount, &str)> {
        let never = self.situations.iter().filter(|one| one.count == 0);
        never.filter_map(|one| Some((one, one.unreachable.as_deref()?)))
    }
}

/// A record from elsewhere may have any numbers.
fn raise(counter: &mut u64, by: u64) {
    *counter = counter.saturating_add(by);
}
