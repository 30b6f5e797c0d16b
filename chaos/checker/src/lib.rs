//! Checks the histories of key-value stores: linearizability, lost writes, the isolation of transactions, and the invariants of Raft.
//!
//! Record a history in memory with [`history::Recorder`] or read one from a file with [`history::load()`], then pass it to
//! [`check_linearizable`], or to [`check`] with [`Options`]. The example `own_store` is such a test.
//!
//! | check | passes if |
//! |---|---|
//! | `linearizable` | the history is linearizable |
//! | `lost_writes` | the final reads return every acknowledged write that was not overwritten |
//! | `index_order` | the Raft indexes in the responses agree with what clients saw; also works online ([`IndexOrder`]) |
//! | `watches`, `scans`, `exactly_once` | watches, scans and retried writes agree with the history ([`check_observations`]) |
//! | `isolation` | a history of [`transactions`] satisfies a model, from read committed to strict serializability |
//! | `converges` | all nodes reach the same state after the load ([`converges()`], or [`converges_while_others_write()`]) |
//! | `log_matching` and others | the nodes keep the invariants of Raft; also works online ([`invariants`]) |
//!
//! Every check is a pure function of events and samples: it uses no clock, network or randomness, and its result does not depend on
//! the number of processors. A check that cannot decide is inconclusive, never a pass.
//!
//! The crate has no async code, and needs no C compiler. To use it in the tests of a store, name its folder in a checkout:
//!
//! ```toml
//! [dev-dependencies]
//! checker = { path = "whitewater/chaos/checker" }
//! ```
//!
//! # Recording
//!
//! [`history::Recorder`] has an example. `cargo run -p checker --example own_store` finds the violation of a store with a stale cache.
//!
//! * Each thread or task needs its own client. Begin an operation before the call to the store, and end it after the call.
//! * End an operation with `ok` if the store returned a result, and with `fail` if it certainly did not take effect. After a timeout
//!   neither is certain: drop the operation, which makes its outcome unknown. It may then take effect at any later time, or never.
//! * Write every value only once, for example from a counter. Then each read shows which write it observed, and the check is exact and
//!   takes O(n log n). Otherwise it is a search, which can take exponential time and so has a budget ([`Options::search_budget`]).
//!
//! # Limits
//!
//! * Every operation is on a single key. [`transactions`] have a history and a check of their own.
//! * The whole history is kept in memory.
//! * The search gives up on a key with more than 2,048 open operations at once. Operations of unknown outcome stay open, but only a few of
//!   any equal ones count.
//! * Times are in nanoseconds. An operation that ends when another one starts is concurrent with it.

#![warn(missing_docs)]

mod budget;
mod convergence;
mod data_type;
mod earliest;
pub mod findings;
mod general;
mod groups;
pub mod history;
mod index;
pub mod invariants;
mod linearizable;
mod lost;
mod models;
mod objects;
mod observed;
mod proof;
mod register;
mod threads;
pub mod transactions;
mod unique;
mod witness;
mod zones;

#[cfg(test)]
mod differential;

use record::{CheckName, Event, Nanos, Observation};

use crate::history::History;
use linearizable::Parameters;

pub use convergence::{converges, converges_while_others_write};
pub use data_type::{TypeMismatch, data_type};
pub use index::{IndexFault, IndexOrder};
pub use invariants::{BrokenInvariant, Invariants};
pub use lost::{LostWrites, lost_writes};
pub use observed::{Basis, Indexes, check_answers, check_observations};
pub use record::{Check, CheckStatus, Outcome, Verdict, Witness};

/// The data types that a key can have.
pub const DATA_TYPES: &[&str] = models::NAMES;

/// The default of [`Options::search_budget`].
pub const SEARCH_BUDGET: usize = 10_000_000;

/// What to check in a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// Whether to check linearizability.
    pub linearizable: bool,
    /// The data type of every key, one of [`DATA_TYPES`]; by default it is inferred from the history.
    pub model: Option<String>,
    /// The initial value of every register or counter; by default a register is absent and a counter is 0. For a history from a file
    /// that has other values than texts, it is written as in that file: `0` is the number, and `"0"` the text.
    pub initial: Option<String>,
    /// Check registers for lost writes: reads invoked at this time or later return the final values.
    pub final_reads_from: Option<Nanos>,
    /// Whether to check the Raft indexes in the responses of registers, if there are any.
    pub index_order: bool,
    /// The maximum number of steps of the search for one key. All keys together may take ten times as many. The first hundred steps
    /// per operation do not count.
    pub search_budget: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            linearizable: true,
            model: None,
            initial: None,
            final_reads_from: None,
            index_order: true,
            search_budget: SEARCH_BUDGET,
        }
    }
}

/// Checks whether a history is linearizable.
///
/// [`CheckStatus::Pass`] and [`CheckStatus::Violation`] are proved, and a violation comes with at most 16 operations that prove
/// it. To set the data type, the initial value of keys or the search budget, use [`check`] with [`Options`].
///
/// ```
/// use checker::history::Recorder;
/// use checker::{CheckStatus, check_linearizable};
///
/// let recorder = Recorder::new();
/// let (mut alice, mut bob) = (recorder.client(), recorder.client());
/// alice.write("x", 1).ok();
/// alice.write("x", 2).ok();
/// bob.read("x").ok(Some(1));
///
/// let check = check_linearizable(&recorder.history());
/// assert_eq!(check.status, CheckStatus::Violation);
/// // For example: the store returned 1 at 0.000009 s (invoked at 0.000008 s) although 2 was acknowledged at 0.000007 s; …
/// assert!(check.detail.contains("the store returned 1 at"), "{}", check.detail);
/// ```
pub fn check_linearizable(history: &History) -> Check {
    let options = Options { index_order: false, ..Options::default() };
    let mut checks = check(history, &options);
    checks.pop().expect("every requested check has a result")
}

/// Runs the checks of `options` on the events of a run. If the events are not a valid history, the only result is the inconclusive
/// check `history`.
pub fn check_history(events: &[Event], options: &Options) -> Vec<Check> {
    check_run(events, options, &[], None)
}

/// Like [`check_history`], with the checks of watches, scans and retried writes of [`check_observations`].
pub fn check_run(
    events: &[Event],
    options: &Options,
    observations: &[Observation],
    settled: Option<Nanos>,
) -> Vec<Check> {
    match History::new(events) {
        Ok(history) => {
            let mut checks = check(&history, options);
            checks.extend(check_observations(&history, observations, settled));
            checks
        }
        Err(error) => {
            let detail = format!("invalid history: {error}");
            vec![CheckName::History.check(CheckStatus::Inconclusive, detail)]
        }
    }
}

/// Runs the checks of `options`. If the data type does not support an operation ([`data_type()`]), the only result is the
/// inconclusive check `history`.
pub fn check(history: &History, options: &Options) -> Vec<Check> {
    let data_type = match data_type(history, options.model.as_deref()) {
        Ok(data_type) => data_type,
        Err(mismatch) => {
            let detail = format!("unsupported history: {mismatch}");
            return vec![CheckName::History.check(CheckStatus::Inconclusive, detail)];
        }
    };
    let initial = options.initial.as_ref().and_then(|given| history.initial_value(given));
    let initial = initial.as_deref();
    let parameters = Parameters { data_type, initial, budget: options.search_budget };
    // The other checks assume that every change replaces the whole value.
    let is_register = data_type == "register";
    let index_order = || (is_register && options.index_order).then(|| index::check(history, initial));
    let others = || {
        let mut checks = Vec::new();
        if options.linearizable {
            checks.push(linearizable::check(history, parameters));
        }
        let from = options.final_reads_from.filter(|_| is_register);
        checks.extend(from.map(|from| lost::check(history, from, initial)));
        checks
    };
    // The check `index_order` takes the longest, and cannot use several processors.
    let (mut checks, index_order) = threads::beside(history.operations().len(), others, index_order);
    checks.extend(index_order.flatten());
    checks
}

/// The most severe outcome of the checks that were not skipped; inconclusive if there are none.
pub fn outcome(checks: &[Check]) -> Outcome {
    let outcomes = checks.iter().filter_map(|check| match check.status {
        CheckStatus::Pass | CheckStatus::NotPromised => Some(Outcome::Pass),
        CheckStatus::Inconclusive => Some(Outcome::Inconclusive),
        CheckStatus::Liveness => Some(Outcome::Liveness),
        CheckStatus::Violation => Some(Outcome::Violation),
        CheckStatus::Skipped => None,
    });
    outcomes.max().unwrap_or(Outcome::Inconclusive)
}

/// The verdict of all checks. Its reason is the first check with the most severe outcome that follows from no other.
pub fn verdict(mut checks: Vec<Check>) -> Verdict {
    findings::describe(&mut checks);
    let outcome = outcome(&checks);
    let made = checks.iter().filter(|check| check.status != CheckStatus::Skipped);
    let made: Vec<&Check> = made.collect();
    let as_severe = |check: &&&Check| self::outcome(std::slice::from_ref(**check)) == outcome;
    let reason = match made.iter().filter(as_severe).min_by_key(|check| findings::follows(check).is_some()) {
        None => String::from("no check was run"),
        Some(_) if outcome == Outcome::Pass => {
            let made = record::format::count_all(made.len(), "check");
            format!("{made} passed{}", not_checked(&checks))
        }
        Some(check) => findings::reason(check),
    };
    Verdict { outcome, reason, checks }
}

/// The suffix for the reason of a pass: `; not checked: …`, or nothing if no check was skipped.
pub fn not_checked(checks: &[Check]) -> String {
    let skipped = checks.iter().filter(|check| check.status == CheckStatus::Skipped);
    let names: Vec<&str> = skipped.map(|check| check.name.as_str()).collect();
    match names[..] {
        [] => String::new(),
        _ => format!("; not checked: {}", names.join(", ")),
    }
}
