//! `workload.locks`: clients that compete for locks.

use std::time::Duration;

use record::CheckName;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::{Checks, Problem, Scenario, Share, Span, Spanned, Store};

const TTL: Duration = Duration::from_secs(2);
const TTL_MIN: Duration = Duration::from_millis(100);
const TTL_MAX: Duration = Duration::from_secs(3600);

/// Clients that compete for locks with a time to live (TTL), beside the load.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Locks {
    /// Number of clients, 2 to 64.
    pub(crate) clients: Spanned<u32>,
    /// Number of locks, 1 to 64.
    pub(crate) names: Spanned<u32>,
    /// The TTL of a lock, 100ms to 1h. The default is 2s, or the store's `min_ttl` if that is longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<Spanned<Span>>,
    /// How long a client holds a lock before it releases it; less than `ttl`.
    pub(crate) hold: Spanned<Span>,
    /// The share of the grants that have to expire. Every second one is released late, after 1.5 TTLs.
    pub(crate) abandon: Share,
}

impl Default for Locks {
    fn default() -> Locks {
        Locks {
            clients: 4.into(),
            names: 4.into(),
            ttl: None,
            hold: Span(Duration::from_millis(50)).into(),
            abandon: Share(20),
        }
    }
}

impl Locks {
    /// The default workload of a store; `None` if it has no locks.
    pub(crate) fn default_for(store: &Store) -> Option<Spanned<Locks>> {
        declared(store).map(|_| Locks::default().into())
    }

    /// The TTL that clients ask this store for.
    pub(crate) fn ttl(&self, store: &Store) -> Duration {
        self.ttl.map_or_else(|| TTL.max(min_ttl(store)), |ttl| ttl.0)
    }

    /// Reads a bare `locks:` as the defaults.
    pub(super) fn even_if_empty<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Spanned<Locks>>, D::Error> {
        Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
    }
}

impl Scenario {
    /// The workload of locks, and what the store declares of them.
    pub(crate) fn locks(&self) -> Option<(&Locks, &'static storefile::model::Locks)> {
        self.workload.locks.as_deref().zip(declared(&self.cluster.target))
    }
}

impl Checks {
    /// The checks of locks, each with what the scenario says about it.
    pub(crate) fn of_locks(&self) -> [(CheckName, Option<Spanned<bool>>); 3] {
        [
            (CheckName::MutualExclusion, self.mutual_exclusion),
            (CheckName::FencingTokens, self.fencing_tokens),
            (CheckName::LockExpiry, self.lock_expiry),
        ]
    }
}

fn declared(store: &Store) -> Option<&'static storefile::model::Locks> {
    store.file()?.locks.as_deref()
}

fn min_ttl(store: &Store) -> Duration {
    declared(store).map_or(TTL_MIN, |locks| locks.min_ttl().max(TTL_MIN))
}

pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Problem>) {
    check_demands(scenario, problems);
    let Some((locks, declared)) = scenario.locks() else {
        return;
    };
    for (count, least, what) in [(locks.clients, 2, "lock client"), (locks.names, 1, "lock")] {
        if !(least..=64).contains(&count.value) {
            problems.push(
                Problem::error(count.location(), reports::count(count.value, what))
                    .note(format!("allowed: {least} to 64")),
            );
        }
    }
    let store = &scenario.cluster.target.value;
    let (ttl, place) = (locks.ttl(store), locks.ttl.and_then(|ttl| ttl.location()));
    if !(min_ttl(store)..=TTL_MAX).contains(&ttl) {
        let note = format!("allowed for {store}: {} to 1h", Span(min_ttl(store)));
        problems.push(Problem::error(place, format!("a TTL of {}", Span(ttl))).note(note));
    } else if locks.hold.0 >= ttl {
        let message = format!(
            "a lock is held for {}, but expires after {}",
            locks.hold.value,
            Span(ttl)
        );
        problems.push(
            Problem::error(locks.hold.location(), message)
                .note("shorten `hold`; `abandon` lets locks expire"),
        );
    } else if locks.abandon.0 > 0 && ttl + declared.grace() >= scenario.duration.0 {
        let message = "the run ends before an abandoned lock has to be free";
        problems.push(
            Problem::warning(place.or(scenario.duration.location()), message)
                .note("make the run longer, or `ttl` shorter"),
        );
    }
}

/// A demand that nothing would check must not pass silently.
fn check_demands(scenario: &Scenario, problems: &mut Vec<Problem>) {
    for (name, named) in scenario.checks.of_locks() {
        let Some(demand) = named.filter(|named| named.value) else {
            continue;
        };
        let missing = match scenario.locks() {
            None if Locks::default_for(&scenario.cluster.target).is_none() => "a store with locks",
            None => "`locks` under `workload`",
            Some((_, store)) if name == CheckName::FencingTokens && !store.tokens => {
                "a store with fencing tokens"
            }
            Some((locks, _)) if name == CheckName::LockExpiry && locks.abandon.0 == 0 => "`abandon` above 0%",
            Some(_) => continue,
        };
        problems.push(Problem::error(
            demand.location(),
            format!("`{name}` needs {missing}"),
        ));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn parse(store: &str, rest: &str) -> Result<Scenario, String> {
        let text = format!("name: a\nduration: 30s\ncluster: {{ target: {store} }}\n{rest}\n");
        Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn the_default_locks_of_a_store_are_valid_and_survive_being_written() {
        for (store, locks) in [("etcd", "{}"), ("redis", ""), ("valkey", "{ names: 4 }")] {
            let scenario = parse(
                store,
                &format!("checks: {{ lock_expiry: true }}\nworkload:\n  locks: {locks}"),
            )
            .unwrap();
            assert_eq!(
                scenario.workload.locks,
                Locks::default_for(&scenario.cluster.target)
            );
            assert_eq!(Scenario::parse("a.yaml", &scenario.to_yaml()).unwrap(), scenario);
        }
        assert_eq!(Locks::default_for(&Store::Raft), None);
    }

    #[test]
    fn locks_that_cannot_be_tested_are_refused() {
        for (store, rest, expected) in [
            ("raft", "workload: { locks: {} }", "no client for locks"),
            ("nats", "workload: { locks: {} }", "no client for locks"),
            ("etcd", "workload: { locks: { clients: 1 } }", "allowed: 2 to 64"),
            ("etcd", "workload: { locks: { names: 0 } }", "allowed: 1 to 64"),
            ("etcd", "workload: { locks: { ttl: 5ms } }", "a TTL of 5ms"),
            ("etcd", "workload: { locks: { hold: 2s } }", "expires after 2s"),
            ("etcd", "checks: { mutual_exclusion: true }", "needs `locks`"),
            (
                "redis",
                "workload: { locks: {} }\nchecks: { fencing_tokens: true }",
                "with fencing tokens",
            ),
        ] {
            let error = parse(store, rest).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
