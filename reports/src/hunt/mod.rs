//! What follows from the record of a hunt: its [`verdict`], and the [`merge`] of shards. Pure: no clock, no disk.

pub(crate) mod merge;
pub(crate) mod verdict;

use std::collections::BTreeMap;

use record::Outcome;

/// Later runs are only counted, unless their directories are kept.
pub const RUNS_LISTED_MAX: usize = 200;
/// This many runs keep their directories for each outcome that says nothing about the store.
pub const UNDECIDED_KEPT_MAX: u64 = 3;

/// Whether a run with this outcome says something about the store.
pub fn is_decided(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Pass | Outcome::Liveness | Outcome::Violation)
}

/// Where the options of a hunt are not the expected ones, each as `--for 1h instead of --for 8h`. An option that only one side has
/// recorded is not compared.
pub fn differences<'a>(
    options: &'a BTreeMap<String, String>,
    expected: &'a BTreeMap<String, String>,
) -> impl Iterator<Item = (&'a str, String)> {
    let shown = |name: &str, value: &str| match value {
        "" => format!("no {name}"),
        "true" => name.to_owned(),
        value => format!("{name} {value}"),
    };
    options.iter().filter_map(move |(name, value)| {
        let expected = expected.get(name).filter(|expected| *expected != value)?;
        let text = format!("{} instead of {}", shown(name, value), shown(name, expected));
        Some((name.as_str(), text))
    })
}
