//! Checks watches, scans and retried writes against the operations on single keys.
//!
//! - `watches`: every change is reported exactly once and in order, even if the stream breaks and resumes on another node.
//! - `scans`: each scan returns a consistent snapshot that is not older than the request.
//! - `exactly_once`: no write took effect twice, however often it was retried, and all responses to it are equal.
//!
//! Each observation is compared with the history and with all other observations. Changes are ordered by the Raft indexes in the
//! responses: a correct store with correct indexes causes no contradictions.

mod known;
mod scans;
mod stamps;
mod watches;

#[cfg(test)]
mod tests;

use record::{Change, Check, CheckName, CheckStatus, Nanos, Observation, Witness};

use self::known::KnownChanges;
use self::scans::Scans;
use self::watches::Watches;
use super::witness::{display_value, seconds};
use crate::history::History;

/// Runs the checks for which there are observations. `settled_at` is the time at which the run began to wait for its watches, if it
/// did: each watch must then have reported all changes that were known before.
pub fn check_observations(
    history: &History,
    observations: &[Observation],
    settled_at: Option<Nanos>,
) -> Vec<Check> {
    if observations.is_empty() {
        return Vec::new();
    }
    let mut known = KnownChanges::of(history);
    // All observations are collected first, since each check compares with all of them.
    let watches = Watches::read(&mut known, observations);
    let scans = Scans::read(&mut known, observations);
    let mut checks = Vec::new();
    checks.extend(watches.map(|watches| watches.check(&known, settled_at)));
    checks.extend(scans.map(|scans| scans.check(&known)));
    checks.extend(stamps::check(&known, observations));
    checks
}

/// Converts the result of a check: its detail, or a violation.
fn to_check(name: CheckName, found: Result<String, Box<Witness>>) -> Check {
    match found {
        Ok(detail) => name.check(CheckStatus::Pass, detail),
        Err(witness) => Check {
            name: name.to_string(),
            status: CheckStatus::Violation,
            detail: format!("{}: {}", witness.key, witness.sentence),
            witness: Some(*witness),
        },
    }
}

/// A change in a message: `k1 = v`, or `the delete of k1`.
fn display_change(key: &str, value: Option<&str>) -> String {
    match value {
        Some(_) => format!("{key} = {}", display_value(value)),
        None => format!("the delete of {key}"),
    }
}

fn display_reported(reported: &Change) -> String {
    display_change(&reported.key, reported.value.as_deref())
}

/// A node and a time in a message: `n1 at 3.2 s`.
fn node_at(node: &str, time: Nanos) -> String {
    format!("{node} at {}", seconds(time))
}
