//! `workload.transactions`: clients that run transactions on lists. `chaos/docs/scenarios.md` is the manual.

mod checks;
mod cleanup;
mod clients;
mod generator;
mod history;
#[cfg(test)]
mod tests;
mod trial;

use std::time::Duration;

use record::transaction::Order;
use record::{Check, CheckName, CheckStatus, RecordError, RunFolder};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use storefile::guarantees::Guarantees;
use stores::target::BoxFuture;

use self::history::events;
use super::checks::Found;
use super::clients::Launch;
use super::plan::lint_count;
use super::workload::{Info, Workload};
use super::{Plan, Rehearsal, Rules};
use crate::store::Capability;
use crate::syntax::{At, Problem, Rate, Spanned};

pub use self::cleanup::delete_lists;
pub use self::history::Transaction;

const RATE_MAX: f64 = 10_000.0;

/// Clients that run transactions beside the load. Each key holds a list, and each step of a transaction appends to one list or reads it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Transactions {
    /// Number of clients, 2 to 64. They start their transactions at the same moments, so that these overlap.
    clients: Spanned<u32>,
    /// Number of keys in use at a time, 1 to 1,000.
    keys: Spanned<u32>,
    /// The maximum number of steps in a transaction, 1 to 16.
    steps: Spanned<u32>,
    /// The maximum number of transactions per second of all clients together, 1/s to 10,000/s. A client that is still busy starts none.
    rate: Spanned<Rate>,
    /// Where the clients send their transactions. With `any`, the default, each client looks for a node that commits, and now and then
    /// tries another node.
    pub at: Spanned<At>,
}

impl Default for Transactions {
    fn default() -> Transactions {
        Transactions {
            clients: 10.into(),
            keys: 10.into(),
            steps: 4.into(),
            rate: Rate(200.0).into(),
            at: At::Any.into(),
        }
    }
}

impl Transactions {
    /// The time between two moments at which the clients start.
    fn period(&self) -> Duration {
        Duration::from_secs_f64(f64::from(self.clients.value) / self.rate.0)
    }
}

impl Workload for Transactions {
    type Operation = Transaction;

    const INFO: Info = Info {
        checks: &[
            (CheckName::LostAppends, CheckStatus::Violation),
            (CheckName::Isolation, CheckStatus::Violation),
        ],
        outages: &["no transaction that writes committed", "no transaction that only reads committed"],
        is_offered: |file| file.has_transactions(),
        is_declared: |file| file.declares_transactions(),
        declared_at: |file| file.client.location(),
        if_not_offered: "leave out `transactions`, or test postgres, galera, redis, valkey, etcd, or a client program with `txn`",
        trial: |trial| Box::pin(trial::run(trial)),
        if_errors: "the client needs `txn`; if the store has no transactions, list the `operations` without it",
        needs_real_clock: None,
        drawn_in: &[true, false],
        topic: 9,
    };

    fn drawn() -> Transactions {
        Transactions { clients: 6.into(), keys: 5.into(), rate: Rate(60.0).into(), ..Transactions::default() }
    }

    fn lint(&self, plan: &Plan<'_>, problems: &mut Vec<Problem>) {
        lint_count(self.clients, (2, 64), "transaction client", problems);
        lint_count(self.keys, (1, 1000), "key", problems);
        lint_count(self.steps, (1, 16), "step", problems);
        if !(1.0..=RATE_MAX).contains(&self.rate.0) {
            let problem =
                Problem::error(self.rate.location(), format!("transactions at {}", self.rate.value));
            problems.push(problem.note(format!("allowed: 1/s to {}", Rate(RATE_MAX))));
        }
        let (message, note) = match self.at.value {
            At::Node(number) if u32::from(number) > plan.nodes => (
                format!("there is no node n{number}"),
                format!("the cluster has {}", record::format::count(plan.nodes, "node")),
            ),
            At::Leader if !plan.store.offers(Capability::Leader) => (
                format!("{} has no leader", plan.store),
                "name a node, such as `n1`, or leave out `at`".to_owned(),
            ),
            _ => return,
        };
        problems.push(Problem::error(self.at.location(), message).note(note));
    }

    /// Each step counts as an operation.
    fn load(&self) -> (u32, f64) {
        (self.clients.value, self.rate.0 * f64::from(1 + self.steps.value) / 2.0)
    }

    fn rehearse<'a>(&'a self, rehearsal: Rehearsal<'a>) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(clients::rehearse(self, rehearsal))
    }

    fn start(&self, launch: Launch<'_, Transaction>) {
        clients::start(self, launch);
    }

    fn check(&self, name: CheckName, history: &[Transaction], rules: Rules<'_>) -> Result<Check, Box<Found>> {
        checks::check(name, history, rules)
    }

    fn too_thin(&self, _plan: &Plan<'_>, history: &[Transaction]) -> Option<String> {
        checks::too_thin(history)
    }

    fn reaches_any_node(&self, plan: &Plan<'_>) -> bool {
        match self.at.value {
            At::Any | At::Leader => true,
            At::EachNode => self.clients.value >= plan.nodes,
            At::Node(_) => false,
        }
    }

    /// The file is in the order of time, so its beginning is a history too.
    fn needs_facts(_name: CheckName, _is_cut: bool, _has_skews: bool) -> bool {
        false
    }

    fn lines(history: &[Transaction]) -> usize {
        history.len() + history.iter().filter(|one| one.completion.is_some()).count()
    }

    /// The file has the format that the checker reads.
    fn write(
        &self,
        _plan: &Plan<'_>,
        history: &[Transaction],
        folder: &RunFolder,
        _file: &str,
    ) -> Result<(), RecordError> {
        let mut writer = folder.transaction_writer()?;
        for event in events(history) {
            writer.append(&event)?;
        }
        writer.finish().map(drop)
    }

    fn read(folder: &RunFolder, _file: &str) -> Result<(Vec<Transaction>, bool), RecordError> {
        let lines = folder.read_transactions()?;
        Ok(lines.map_or((Vec::new(), true), |lines| (Transaction::all(lines.events), lines.torn.is_some())))
    }
}

/// Whether a transaction that only reads may see an old snapshot, by the manual of the store.
fn may_read_old_snapshots(guarantees: &Guarantees) -> bool {
    let model = guarantees.promised_isolation().model;
    model.is_none_or(|model| model.order() != Order::Realtime)
}
