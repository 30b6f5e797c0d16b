//! What the workloads know of a scenario.

use std::time::Duration;

use record::CheckName;
use record::transaction::Isolation;
use storefile::Adapter;

use super::{Chosen, KINDS};
use crate::store::Store;
use crate::syntax::{Location, Problem, Span, Spanned};

/// The workloads of a scenario, and the rest of it that concerns them.
pub struct Plan<'a> {
    pub chosen: Chosen,
    pub store: &'a Store,
    pub nodes: u32,
    pub duration: Spanned<Span>,
    /// How long a client waits for an answer.
    pub timeout: Duration,
    /// What the user has said about their checks. The first entry of a check counts.
    pub(crate) switches: Vec<Switch>,
    /// The model that the user demands in the place of the promised one.
    pub isolation: Option<Isolation>,
}

/// A check that the user demands, or has turned off.
pub(crate) struct Switch {
    pub check: CheckName,
    /// The option or setting that demands it; `None` if it is off.
    pub demand: Option<String>,
    pub location: Option<Location>,
}

impl Plan<'_> {
    pub(super) fn switch(&self, check: CheckName) -> Option<&Switch> {
        self.switches.iter().find(|switch| switch.check == check)
    }

    /// Whether each `fail` of the store's client is known to be right.
    pub(super) fn trusts_errors(&self) -> bool {
        let adapter = self.store.file().and_then(Adapter::of);
        adapter.is_none_or(|adapter| adapter.trusts_errors)
    }

    /// Reports what cannot be tested.
    pub(crate) fn lint(&self, problems: &mut Vec<Problem>) {
        for kind in KINDS {
            let name = kind.name();
            let missing = match (kind.is_offered(self.store), kind.place(&self.chosen)) {
                (_, Some(_)) => {
                    kind.lint(self, problems);
                    continue;
                }
                (true, None) => format!("`{name}` under `workload`"),
                (false, None) => format!("a store with {name}"),
            };
            for (check, _) in kind.info().checks {
                self.refuse_demand(*check, &missing, problems);
            }
        }
    }

    /// Reports a demand in the scenario for a check that lacks something. Nothing would check it, so it must not pass silently.
    pub(super) fn refuse_demand(&self, check: CheckName, missing: &str, problems: &mut Vec<Problem>) {
        let demands = self.switches.iter().filter(|one| one.check == check && one.demand.is_some());
        let places = demands.filter_map(|demand| demand.location);
        problems
            .extend(places.map(|place| Problem::error(Some(place), format!("`{check}` needs {missing}"))));
    }
}

/// Reports a `count` of things that is outside `least..=most`.
pub(super) fn lint_count(
    count: Spanned<u32>,
    (least, most): (u32, u32),
    thing: &str,
    problems: &mut Vec<Problem>,
) {
    if !(least..=most).contains(&count.value) {
        let problem = Problem::error(count.location(), record::format::count(count.value, thing));
        problems.push(problem.note(format!("allowed: {least} to {most}")));
    }
}
