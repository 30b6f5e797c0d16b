//! Holds the answers of watches, scans, sessions and operators' requests to what they say.
//!
//! - `watches`: every change is reported exactly once and in order, even if the stream breaks and resumes on another node.
//! - `scans`: each scan returns a consistent snapshot of its range that is not older than the request.
//! - `exactly_once`: no write took effect twice, however often it was retried, and all responses to it are equal.
//! - `operator_answers`: a change that is answered as done has happened, and one that is refused has not.
//!
//! Each answer is compared with the history and with all other answers. Values and real time tell most: see [`timeline`] and
//! [`sequence`]. The [`indexes`] in the responses tell the rest.

mod finding;
mod indexes;
mod operators;
mod refusals;
mod scans;
mod sequence;
mod sessions;
mod sources;
mod timeline;
mod watches;

#[cfg(test)]
mod tests;

use record::answers::Answer;
use record::format::count;
use record::{Check, CheckName, CheckStatus, Nanos, NodeSample, Observation, Witness};

use self::finding::{Finding, conclude};
use self::sequence::Sequences;
use self::sources::Sources;
use self::timeline::Timeline;
use crate::history::History;

/// What the checks of answers may rely on.
#[derive(Debug, Clone, Copy)]
pub struct Basis<'a> {
    /// What the indexes in the responses mean.
    pub indexes: Indexes,
    /// Whether the reads of the history show the state at some moment between their invocation and their response.
    pub reads_are_fresh: bool,
    /// The same for the scans that do not ask for a node's local state.
    pub scans_are_fresh: bool,
    /// As in [`check_observations`].
    pub settled_at: Option<Nanos>,
    /// Later answers are not judged.
    pub until: Option<Nanos>,
    /// What the nodes have reported. They count only with indexes that are ordered.
    pub samples: &'a [NodeSample],
}

/// What the indexes in the responses mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Indexes {
    /// Nothing: only values and real time count.
    Unused,
    /// They are only compared for equality: a change has the same one in all answers, and no other change has it. So are terms.
    Compared,
    /// Each is that of a change. For an absent key, it is that of its deletion.
    OfChanges,
    /// The same, but for an absent key it may be any index.
    OfValues,
}

impl Indexes {
    /// Whether a larger index or term is a later one.
    fn are_ordered(self) -> bool {
        matches!(self, Indexes::OfChanges | Indexes::OfValues)
    }

    /// Whether an index or term is known to be no earlier than another.
    fn reaches(self, one: u64, other: u64) -> bool {
        self != Indexes::Unused && (one == other || (self.are_ordered() && one > other))
    }
}

/// Runs the checks for which there are observations. `settled_at` is the time at which the run began to wait for its watches, if it
/// did: each watch must then have reported all changes that were known before.
pub fn check_observations(
    history: &History,
    observations: &[Observation],
    settled_at: Option<Nanos>,
) -> Vec<Check> {
    let basis = Basis {
        indexes: Indexes::OfChanges,
        reads_are_fresh: false,
        scans_are_fresh: true,
        settled_at,
        until: None,
        samples: &[],
    };
    check_answers(history, observations, &[], &basis)
}

/// Like [`check_observations`], with all further answers of a run.
pub fn check_answers(
    history: &History,
    observations: &[Observation],
    answers: &[Answer],
    basis: &Basis<'_>,
) -> Vec<Check> {
    let mut sources = Sources::of(observations, answers, basis.until.unwrap_or(Nanos::MAX));
    if !basis.scans_are_fresh {
        sources.scans.iter_mut().for_each(|scan| scan.not_before = 0);
    }
    let has_clients = !observations.is_empty()
        || answers.iter().any(|answer| !matches!(answer, Answer::Operator(_) | Answer::Limits(_)));
    let mut checks = if has_clients { check_clients(history, &sources, basis) } else { Vec::new() };
    checks.extend(operators::check(history, &sources.operators, basis));
    checks
}

/// The checks of the services that have answered. A finding by indexes comes first, because it names the entry.
fn check_clients(history: &History, sources: &Sources<'_>, basis: &Basis<'_>) -> Vec<Check> {
    let by_indexes = indexes::check(history, sources, basis);
    let timeline = &Timeline::of(history, sources, basis.reads_are_fresh);
    let untrue_error = |name| refusals::untrue(history, &sources.refusals, name);
    let (sequences, by_values) = match Sequences::of(timeline, &sources.watches) {
        Ok(sequences) => {
            let finding = watches::check(timeline, &sequences, basis.settled_at);
            (sequences, finding)
        }
        Err(witness) => (Sequences::default(), Some(Finding::Violation(witness))),
    };
    let mut checks = Vec::new();
    let error = untrue_error(CheckName::Watches).map(Finding::Violation);
    // Values would show a violation again that indexes have.
    let is_shown = matches!(by_indexes.watches.first(), Some(Finding::Violation(_)));
    let findings =
        Vec::from_iter(by_indexes.watches.into_iter().chain(by_values.filter(|_| !is_shown)).chain(error));
    // An order that is wrong would accuse the scans.
    let order = if findings.is_empty() { sequences } else { Sequences::default() };
    if !(findings.is_empty() && sources.watches.is_empty()) {
        checks.push(conclude(CheckName::Watches, findings, || watches::summary(&sources.watches, &order)));
    }
    let violation = by_indexes.scans.or_else(|| scans::check(timeline, &order, sources));
    let violation = violation.or_else(|| untrue_error(CheckName::Scans));
    if violation.is_some() || !sources.scans.is_empty() {
        checks.push(conclude(CheckName::Scans, violation.map(Finding::Violation), || {
            scans::summary(&sources.scans)
        }));
    }
    let violation = by_indexes.exactly_once.or_else(|| untrue_error(CheckName::ExactlyOnce));
    checks.extend(exactly_once(timeline, sources, basis.indexes, violation));
    for check in checks.iter_mut().filter(|check| check.status == CheckStatus::Pass) {
        check.detail.extend(refusals::unjudged(&sources.refusals, &check.name));
    }
    checks
}

/// `None` if there was no write in a session, and no `violation` was found elsewhere.
fn exactly_once(
    timeline: &Timeline<'_>,
    sources: &Sources<'_>,
    indexes: Indexes,
    violation: Option<Box<Witness>>,
) -> Option<Check> {
    let name = CheckName::ExactlyOnce;
    let retries = match violation.or_else(|| sessions::untrue_answer(timeline, sources)) {
        Some(witness) => Err(witness),
        None if sources.stamped.is_empty() => return None,
        None => sessions::agree(timeline.history, sources),
    };
    Some(match retries {
        Err(witness) => conclude(name, [Finding::Violation(witness)], String::new),
        Ok(0) => name.check(CheckStatus::Inconclusive, "no write got more than one response".to_owned()),
        Ok(retries) => {
            let twice = if indexes == Indexes::Unused { "" } else { "; no write took effect twice" };
            let detail = format!(
                "{} to retried writes, all equal to the first one{twice}",
                count(retries, "response")
            );
            name.check(CheckStatus::Pass, detail)
        }
    })
}
