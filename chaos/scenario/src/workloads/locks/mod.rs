//! `workload.locks`: clients that compete for locks. `chaos/docs/scenarios.md` is the manual.

mod checks;
mod clients;
mod history;
#[cfg(test)]
mod tests;
mod trial;

use std::time::Duration;

use record::{Check, CheckName, CheckStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use storefile::model::Locks as Declared;
use stores::target::BoxFuture;

use super::checks::Found;
use super::clients::Launch;
use super::plan::lint_count;
use super::workload::{Info, Workload};
use super::{Plan, Rehearsal, Rules};
use crate::syntax::{Problem, Share, Span, Spanned};

pub use self::history::{LockOperation, LockOutcome, Verb};

/// The share of the grants that are renewed by default, in a store that can.
const RENEW: Share = Share(10);
/// A lock that is renewed is free within so many TTLs.
const RENEWED_TTLS: u32 = 3;
/// The most operations per second of one client, as its pauses allow.
const CLIENT_RATE: f64 = 20.0;
const TTL: Duration = Duration::from_secs(2);
const TTL_MIN: Duration = Duration::from_millis(100);
const TTL_MAX: Duration = Duration::from_secs(3600);

/// Clients that compete for locks with a time to live (TTL), beside the load.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Locks {
    /// Number of clients, 2 to 64.
    clients: Spanned<u32>,
    /// Number of locks, 1 to 64.
    names: Spanned<u32>,
    /// The TTL of a lock, 100ms to 1h. The default is 2s, or the store's `min_ttl` if that is longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<Spanned<Span>>,
    /// How long a client holds a lock before it releases it; less than `ttl`.
    hold: Spanned<Span>,
    /// The share of the granted locks that their holders abandon, so that they have to expire. Half of these holders come back after 1.5
    /// TTLs, and release the lock late.
    abandon: Share,
    /// Of the locks that are not abandoned, the share that is renewed four times, and so outlives its TTL. The default is 10% in a store
    /// with `renewals`, if `abandon` is above 0% and the run lasts three TTLs.
    #[serde(skip_serializing_if = "Option::is_none")]
    renew: Option<Spanned<Share>>,
}

impl Default for Locks {
    fn default() -> Locks {
        Locks {
            clients: 4.into(),
            names: 4.into(),
            ttl: None,
            hold: Span(Duration::from_millis(50)).into(),
            abandon: Share(20),
            renew: None,
        }
    }
}

impl Locks {
    /// The TTL that clients ask the store for.
    fn ttl(&self, plan: &Plan<'_>) -> Duration {
        self.ttl.map_or_else(|| TTL.max(min_ttl(plan)), |ttl| ttl.0)
    }

    /// The percentage of the grants that are renewed, among those that are not abandoned.
    fn renew(&self, plan: &Plan<'_>) -> u32 {
        let default = if declared(plan).renewals && self.abandon.0 > 0 && self.renewals_fit(plan) {
            RENEW
        } else {
            Share(0)
        };
        self.renew.map_or(default, |share| share.value).0.into()
    }

    /// Whether a lock that is renewed is free again before the run ends.
    fn renewals_fit(&self, plan: &Plan<'_>) -> bool {
        self.ttl(plan).saturating_mul(RENEWED_TTLS) <= plan.duration.0
    }

    fn lint_times(&self, plan: &Plan<'_>) -> Option<Problem> {
        let (ttl, place) = (self.ttl(plan), self.ttl.and_then(|ttl| ttl.location()));
        if !(min_ttl(plan)..=TTL_MAX).contains(&ttl) {
            let note = format!("allowed for {}: {} to 1h", plan.store, Span(min_ttl(plan)));
            Some(Problem::error(place, format!("a TTL of {}", Span(ttl))).note(note))
        } else if self.hold.0 >= ttl {
            let message = format!("a lock is held for {}, but expires after {}", self.hold.value, Span(ttl));
            Some(
                Problem::error(self.hold.location(), message)
                    .note("shorten `hold`; `abandon` lets locks expire"),
            )
        } else if self.abandon.0 > 0 && ttl + declared(plan).grace() >= plan.duration.0 {
            let message = "the run ends before an abandoned lock has to be free";
            Some(
                Problem::warning(place.or(plan.duration.location()), message)
                    .note("make the run longer, or `ttl` shorter"),
            )
        } else if self.renew(plan) > 0 && !self.renewals_fit(plan) {
            let problem = Problem::warning(
                place.or(plan.duration.location()),
                "the run ends before a renewed lock is free",
            );
            Some(problem.note("make the run longer, or `ttl` shorter"))
        } else {
            None
        }
    }
}

impl Workload for Locks {
    type Operation = LockOperation;

    const INFO: Info = Info {
        checks: &[
            (CheckName::MutualExclusion, CheckStatus::Violation),
            (CheckName::FencingTokens, CheckStatus::Violation),
            (CheckName::LockExpiry, CheckStatus::Liveness),
        ],
        outages: &[
            "no acquire of a lock was answered",
            "no renewal of a lock succeeded",
            "no release of a lock succeeded",
        ],
        is_offered: |file| file.locks.is_some(),
        is_declared: |file| file.locks.is_some(),
        declared_at: |file| file.locks.as_ref()?.location(),
        if_not_offered: "leave out `locks`, or test etcd, redis, valkey, or a store file that declares `locks`",
        trial: |trial| Box::pin(trial::run(trial)),
        if_errors: "the client needs `acquire` and `release`, and `renew` with `renewals: true`; if the store refuses short TTLs, set `min_ttl`",
        needs_real_clock: Some("locks expire before their clients expect it"),
        // These clients never pause, so the store is only idle in the other runs.
        drawn_in: &[true, true, false],
        topic: 14,
    };
    /// Format 1 has no renewals.
    const FORMAT: u32 = 2;

    fn lint(&self, plan: &Plan<'_>, problems: &mut Vec<Problem>) {
        if !declared(plan).tokens {
            plan.refuse_demand(CheckName::FencingTokens, "a store with fencing tokens", problems);
        }
        if self.abandon.0 == 0 {
            plan.refuse_demand(CheckName::LockExpiry, "`abandon` above 0%", problems);
        }
        lint_count(self.clients, (2, 64), "lock client", problems);
        lint_count(self.names, (1, 64), "lock", problems);
        if let Some(renew) = self.renew.filter(|renew| renew.0 > 0 && !declared(plan).renewals) {
            let problem = Problem::error(renew.location(), format!("{} cannot renew its locks", plan.store));
            problems.push(
                problem.note("leave out `renew`, or write `renewals: true` under `locks` in the store file"),
            );
        }
        problems.extend(self.lint_times(plan));
    }

    fn load(&self) -> (u32, f64) {
        (self.clients.value, f64::from(self.clients.value) * CLIENT_RATE)
    }

    fn rehearse<'a>(&'a self, rehearsal: Rehearsal<'a>) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(clients::rehearse(self, rehearsal))
    }

    fn start(&self, launch: Launch<'_, LockOperation>) {
        clients::start(self, launch);
    }

    fn check(
        &self,
        name: CheckName,
        history: &[LockOperation],
        rules: Rules<'_>,
    ) -> Result<Check, Box<Found>> {
        checks::check(self, name, history, rules)
    }

    fn too_thin(&self, plan: &Plan<'_>, history: &[LockOperation]) -> Option<String> {
        checks::too_thin(self.ttl(plan), history)
    }

    fn is_enough(&self, plan: &Plan<'_>, history: &[LockOperation]) -> bool {
        let is_off = plan.switch(CheckName::LockExpiry).is_some_and(|switch| switch.demand.is_none());
        self.too_thin(plan, history).is_none()
            && (self.abandon.0 == 0 || is_off || checks::has_expiry(history))
    }

    fn needs_facts(name: CheckName, is_cut: bool, has_skews: bool) -> bool {
        // The deadline of an expiry needs the stalls of the machine.
        is_cut || has_skews || name == CheckName::LockExpiry
    }

    fn header(&self, plan: &Plan<'_>) -> Value {
        json!({ "format": Self::FORMAT, "ttl": engine::clock::nanos(self.ttl(plan)) })
    }
}

/// What the store file says about locks.
fn declared(plan: &Plan<'_>) -> &'static Declared {
    let declared = plan.store.file().and_then(|file| file.locks.as_deref());
    declared.expect("the list gives locks only the plans whose store has them")
}

fn min_ttl(plan: &Plan<'_>) -> Duration {
    declared(plan).min_ttl().max(TTL_MIN)
}
