//! Compares the incremental checks with the definitions of the invariants, which compare all pairs of samples, on correct and on
//! faulty clusters.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{CheckStatus, NodeLog, NodeSample, Role};

use super::raft_model::{Cluster, FAULTS, Fault};
use super::{BrokenInvariant, Invariants};
use testkit::seed;

/// Samples of a cluster in order of arrival, which is the order of time for each node, but not between nodes. `fault` is injected
/// repeatedly from a random step on.
fn samples(rng: &mut ChaCha8Rng, fault: Option<Fault>) -> Vec<NodeSample> {
    let nodes = rng.random_range(2..=5);
    let mut cluster = Cluster::new(nodes);
    let mut waiting = vec![VecDeque::new(); nodes];
    let mut arrived: Vec<NodeSample> = Vec::new();
    let steps = rng.random_range(10..300);
    let faulty_from = rng.random_range(0..steps);
    for step in 0..steps {
        cluster.step(rng);
        if let Some(fault) = fault.filter(|_| step >= faulty_from && rng.random_bool(0.1)) {
            cluster.inject(fault, rng);
        }
        if rng.random_bool(0.3) {
            let node = rng.random_range(0..nodes);
            waiting[node].push_back(cluster.sample(node, 0));
        }
        if rng.random_bool(0.25) {
            arrived.extend(waiting[rng.random_range(0..nodes)].pop_front());
        }
    }
    arrived.extend(waiting.into_iter().flatten());
    for (at, sample) in arrived.iter_mut().enumerate() {
        sample.time = at as u64;
    }
    arrived
}

/// A sample with its log expanded to single entries.
struct ExpandedSample<'a> {
    sample: &'a NodeSample,
    log: &'a NodeLog,
    /// The term of each entry, by index.
    entries: BTreeMap<u64, u64>,
    /// For each term, the index of its first entry and the term before it.
    begins: BTreeMap<u64, (u64, u64)>,
}

impl ExpandedSample<'_> {
    fn by(sample: &NodeSample) -> ExpandedSample<'_> {
        let log = sample.log.as_ref().unwrap();
        let seen = log.start.0.max(1)..=log.last;
        let entries: BTreeMap<u64, u64> =
            seen.filter_map(|index| Some((index, log.term_at(index)?))).collect();
        let first_of_all = (log.start.0 == 0).then_some(0);
        let begin = |(index, term): (&u64, &u64)| {
            let before = entries.get(&(index - 1)).copied().or(first_of_all)?;
            (before != *term).then_some((*term, (*index, before)))
        };
        let begins = entries.iter().filter_map(begin).collect();
        ExpandedSample { sample, log, entries, begins }
    }

    /// Whether the log still has the last entry of an earlier sample, or has compacted it.
    fn has_last_of(&self, before: &ExpandedSample<'_>) -> bool {
        let last = before.log.last;
        last < self.log.start.0 || self.log.term_at(last) == before.log.term_at(last)
    }

    /// The leaders that the node reports.
    fn leaders(&self) -> impl Iterator<Item = &str> {
        let own = (self.sample.role == Role::Leader).then_some(self.sample.node.as_str());
        own.into_iter().chain(self.sample.leader.as_deref())
    }

    fn committed(&self) -> impl Iterator<Item = (u64, u64)> {
        let committed = self.entries.range(..=self.sample.commit);
        committed.map(|(index, term)| (*index, *term))
    }
}

/// The invariants that two samples violate together, or a sample by itself; `first` came before `second`. `next` means that there was
/// no sample of the same node between them.
fn broken_by(
    first: &ExpandedSample<'_>,
    second: &ExpandedSample<'_>,
    next: bool,
) -> impl Iterator<Item = &'static str> {
    let (before, after) = (first.sample, second.sample);
    let rivals = first.leaders().any(|one| second.leaders().any(|other| one != other));
    let same_process = next && before.incarnation == after.incarnation;
    let broken = [
        ("one_leader_per_term", before.term == after.term && rivals),
        ("log_matching", forked(first, second) || forked(second, first)),
        (
            "leader_completeness",
            replaced(first, second)
                || replaced(second, first)
                || lacks_committed(first, second)
                || lacks_committed(second, first),
        ),
        (
            "monotonic",
            before.node == after.node
                && (first.log.term_at(first.log.durable) > Some(after.term)
                    || (same_process && decreased(first, second))),
        ),
        ("applied_within_commit", after.applied > after.commit),
        ("same_state", before.applied == after.applied && before.digest != after.digest),
    ];
    broken.into_iter().filter(|(_, broken)| *broken).map(|(name, _)| name)
}

/// Whether something decreased between two samples of a process.
fn decreased(first: &ExpandedSample<'_>, second: &ExpandedSample<'_>) -> bool {
    let (before, after) = (first.sample, second.sample);
    let same_term = before.term == after.term;
    let both_lead = before.role == Role::Leader && after.role == Role::Leader;
    after.term < before.term
        || after.commit < before.commit
        || after.applied < before.applied
        || (same_term && both_lead && !second.has_last_of(first))
        || (same_term && first.log.voted_for.is_some() && first.log.voted_for != second.log.voted_for)
}

/// Whether terms decrease in a log, or the entries of a term start at different places in the two logs.
fn forked(one: &ExpandedSample<'_>, other: &ExpandedSample<'_>) -> bool {
    let elsewhere = |(term, begin): (&u64, &(u64, u64))| {
        let other_begin = other.begins.get(term);
        let mut of_term = other.entries.iter().filter(|(_, other)| *other == term);
        other_begin.is_some_and(|other| other != begin) || of_term.any(|(index, _)| *index < begin.0)
    };
    !one.entries.values().is_sorted() || one.begins.iter().any(elsewhere)
}

/// Whether two nodes report committed entries that cannot be in one log.
fn replaced(before: &ExpandedSample<'_>, after: &ExpandedSample<'_>) -> bool {
    let mut earlier = before.committed().peekable();
    let mut highest = 0;
    after.committed().any(|(index, term)| {
        while let Some((_, term)) = earlier.next_if(|(earlier, _)| *earlier <= index) {
            highest = highest.max(term);
        }
        highest > term
    })
}

/// Whether `leader` leads a later term without the entries that `witness` reports as committed.
fn lacks_committed(witness: &ExpandedSample<'_>, leader: &ExpandedSample<'_>) -> bool {
    let Some((index, term)) = witness.committed().last() else {
        return false;
    };
    leader.sample.role == Role::Leader
        && witness.sample.term < leader.sample.term
        && leader.log.start.0 <= index
        && leader.log.term_at(index) != Some(term)
}

/// The invariants that are violated after each sample, according to the definitions.
fn by_definition(samples: &[NodeSample]) -> Vec<BTreeSet<&'static str>> {
    let expanded: Vec<ExpandedSample<'_>> = samples.iter().map(ExpandedSample::by).collect();
    let mut broken = BTreeSet::new();
    let mut after = Vec::new();
    for (at, last) in expanded.iter().enumerate() {
        let latest = samples[..at].iter().rposition(|before| before.node == last.sample.node);
        for (number, before) in expanded[..=at].iter().enumerate() {
            broken.extend(broken_by(before, last, latest == Some(number)));
        }
        after.push(broken.clone());
    }
    after
}

fn json_lines(samples: &[NodeSample]) -> String {
    let line = |sample| serde_json::to_string(sample).unwrap() + "\n";
    samples.iter().map(line).collect()
}

/// Compares the result after each sample with the definitions.
fn agrees_with_the_definitions(samples: &[NodeSample]) -> BTreeSet<&'static str> {
    let mut invariants = Invariants::of_cluster(3, true);
    let mut found = BTreeSet::new();
    for (at, (sample, expected)) in samples.iter().zip(by_definition(samples)).enumerate() {
        let first = invariants.follow(sample).err();
        let broken = invariants.checks().into_iter();
        let broken = broken.filter(|check| check.status == CheckStatus::Violation);
        let now: Vec<(String, String)> = broken.map(|check| (check.name, check.detail)).collect();
        let names: BTreeSet<&str> = now.iter().map(|(name, _)| name.as_str()).collect();
        let context = || format!("{now:?}, expected {expected:?}:\n{}", json_lines(&samples[..=at]));
        assert!(names.iter().all(|name| expected.contains(name)), "false alarm: {}", context());
        // The comparison of committed entries assumes that logs match and that each term has one leader, which only appends.
        let assumptions = ["log_matching", "one_leader_per_term", "monotonic"];
        let is_assumption_broken = assumptions.iter().any(|ground| names.contains(ground));
        let missing = expected.iter().filter(|name| !names.contains(*name));
        let mut missing = missing.filter(|name| !is_assumption_broken || **name != "leader_completeness");
        assert_eq!(missing.next(), None, "missed violation: {}", context());
        // `follow` returns the first of the new violations.
        let new = now.iter().find(|(name, _)| !found.contains(name.as_str()));
        let new = new.map(|(name, sentence)| (name.as_str(), sentence.clone()));
        let first = first.map(|BrokenInvariant { check, sentence }| (check, sentence));
        assert_eq!(first, new, "{}", context());
        found.extend(expected.iter().filter(|name| names.contains(**name)));
    }
    let at_once = Invariants::of_cluster(3, true).judge(samples);
    assert_eq!(at_once, invariants.checks(), "{}", json_lines(samples));
    found
}

#[test]
fn a_correct_cluster_passes() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for _ in 0..200 {
        let samples = samples(&mut rng, None);
        let found = agrees_with_the_definitions(&samples);
        assert_eq!(found, BTreeSet::new(), "false alarm:\n{}", json_lines(&samples));
    }
}

/// The minimum and the maximum number of random clusters for each fault. The test ends early once the check has caught the fault.
const CLUSTERS: (usize, usize) = (60, 2000);

#[test]
fn every_fault_is_caught_by_its_check() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for fault in FAULTS {
        let check = match fault {
            Fault::SecondLeader => "one_leader_per_term",
            Fault::LeaderWithoutLog | Fault::CommitsAlone => "leader_completeness",
            Fault::ForkedLog => "log_matching",
            Fault::ForgottenTerm | Fault::SecondVote | Fault::ShortenedLog => "monotonic",
            Fault::AppliedEarly => "applied_within_commit",
            Fault::OtherState => "same_state",
        };
        let mut caught = BTreeMap::new();
        for number in 0..CLUSTERS.1 {
            if number >= CLUSTERS.0 && caught.contains_key(check) {
                break;
            }
            for name in agrees_with_the_definitions(&samples(&mut rng, Some(fault))) {
                *caught.entry(name).or_insert(0) += 1;
            }
        }
        println!("{fault:?}: {caught:?}");
        assert!(caught.contains_key(check), "{fault:?} was never caught by {check}");
    }
}
