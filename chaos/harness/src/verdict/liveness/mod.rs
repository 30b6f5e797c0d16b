//! The liveness checks: while the same majority is available, each service of the store answers within a deadline.
//!
//! The faults in the record decide when a service is [due](Availability::stretches). A missed deadline is a liveness violation, unless
//! the machine itself stalled.

mod blind_clients;
mod clients;
mod last_error;
mod nodes;
mod patience;
mod requests;
pub(super) mod services;
pub(super) mod shards;
mod writes;

#[cfg(test)]
mod pause_tests;
#[cfg(test)]
mod request_tests;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use record::effects::FaultEffect;
use record::{Check, CheckName, CheckStatus, Nanos, Observation};

use super::{Measured, RunRecord};
use crate::analysis::attempts::Services;
use crate::analysis::writes::Writes;
use crate::analysis::{Period, seconds};
use crate::fault::{Availability, Needs};
use crate::scenario::Scenario;
use crate::testbed::{Stall, stalled};

/// What the checks are based on.
struct Facts<'a> {
    scenario: &'a Scenario,
    nodes: &'a [String],
    record: &'a RunRecord,
    effects: Vec<FaultEffect>,
    availability: &'a Availability,
    writes: &'a Writes,
    services: Services<'a>,
    /// The periods in which no fault disturbs any node, so that none can lose a request.
    calm: Vec<Period>,
    /// The deadline for an answer.
    limit: Nanos,
    /// The deadline for what may need a copy of all data.
    copy_limit: Nanos,
    /// Nothing is due before this time.
    start: Nanos,
    /// The end of the load.
    end: Nanos,
    /// The stalls of the machine that may excuse the store.
    stalls: &'a [Stall],
}

/// The result of a check, with the period in which its deadline was missed.
struct TimedCheck {
    check: Check,
    period: Option<Period>,
}

impl TimedCheck {
    /// Ends a liveness violation with the last of `errors` in its period.
    fn with_last_error(mut self, errors: &last_error::Errors<'_>) -> TimedCheck {
        if let Some(period) = self.period.filter(|_| self.check.status == CheckStatus::Liveness) {
            self.check.detail += &last_error::during(errors, period);
        }
        self
    }
}

impl From<Check> for TimedCheck {
    fn from(check: Check) -> TimedCheck {
        TimedCheck { check, period: None }
    }
}

/// The checks of a run whose load has run to its end; none if the scenario has no deadline.
pub(super) fn checks(
    scenario: &Scenario,
    nodes: &[String],
    record: &RunRecord,
    measured: &Measured,
) -> Vec<Check> {
    let mut checks = checks_until(scenario, nodes, record, measured, record.load.ended);
    patience::doubt_passes(scenario, nodes, record, measured, &mut checks);
    checks
}

/// Like `checks`, for the load up to `end`.
pub(super) fn checks_until(
    scenario: &Scenario,
    nodes: &[String],
    record: &RunRecord,
    measured: &Measured,
    end: Nanos,
) -> Vec<Check> {
    let Some(facts) = Facts::new(scenario, nodes, record, measured) else {
        return Vec::new();
    };
    let checks = every_check(&Facts { end, ..facts });
    // Without a fault, there was nothing to recover from.
    let says_something = |check: &Check| {
        !record.windows.is_empty() || !matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped)
    };
    checks.into_iter().filter(says_something).collect()
}

fn every_check(facts: &Facts<'_>) -> Vec<Check> {
    of_load(facts).into_iter().map(|timed| timed.check).collect()
}

/// The period that each liveness violation names, by the name of its check.
pub(super) fn overdue_periods(
    scenario: &Scenario,
    nodes: &[String],
    record: &RunRecord,
    measured: &Measured,
) -> BTreeMap<String, Period> {
    let Some(facts) = Facts::new(scenario, nodes, record, measured) else {
        return BTreeMap::new();
    };
    let of_probes = services::miss(scenario, record).map(|miss| services::judge(&facts, &miss));
    of_load(&facts)
        .into_iter()
        .chain(of_probes)
        .filter(|timed| timed.check.status == CheckStatus::Liveness)
        .filter_map(|timed| Some((timed.check.name, timed.period?)))
        .collect()
}

fn of_load(facts: &Facts<'_>) -> Vec<TimedCheck> {
    let checks = [
        Some(shards::extend(facts, writes::check(facts))),
        clients::serves_clients(facts),
        clients::nodes_serve(facts),
        requests::check(facts),
        nodes::catches_up(facts),
        Some(nodes::elections_end(facts)),
    ];
    checks.into_iter().flatten().collect()
}

impl<'a> Facts<'a> {
    fn new(
        scenario: &'a Scenario,
        nodes: &'a [String],
        record: &'a RunRecord,
        measured: &'a Measured,
    ) -> Option<Facts<'a>> {
        let limit = record.recovery_limit(scenario)?;
        let copy_limit = record.convergence_limit(scenario).unwrap_or_default().max(limit);
        let session_keys = record
            .observations
            .iter()
            .filter_map(|observation| match observation {
                Observation::Stamped(answer) => Some(answer.key.as_str()),
                _ => None,
            });
        Some(Facts {
            scenario,
            nodes,
            record,
            effects: record.effects(scenario),
            availability: &measured.availability,
            writes: &measured.writes,
            services: Services::from_events(&record.events, &session_keys.collect()),
            calm: measured.availability.stretches(Needs::AllNodes),
            limit: limit.as_nanos() as Nanos,
            copy_limit: copy_limit.as_nanos() as Nanos,
            start: 0,
            end: record.load.ended,
            stalls: record.excusing_stalls(limit),
        })
    }

    fn load(&self) -> Period {
        Period {
            from: self.record.load.started.max(self.start),
            until: self.end,
        }
    }

    /// The parts of the load in which a service with these needs was due.
    fn during_load(&self, needs: Needs<'_>) -> Vec<Period> {
        self.during_load_from(self.start, needs)
    }

    /// Like `during_load`, from another start.
    fn during_load_from(&self, start: Nanos, needs: Needs<'_>) -> Vec<Period> {
        let load = Period {
            from: self.record.load.started.max(start),
            until: self.end,
        };
        let stretches = self.availability.stretches(needs).into_iter();
        let stretches = stretches.map(|stretch| stretch.within(load));
        let Needs::Node(node) = needs else {
            return stretches.collect();
        };
        // A damaged node may refuse to serve. If it still does at the end, `serves_again` is inconclusive.
        let stretches: Vec<Period> = stretches.collect();
        let sound = self.record.errors.damage.sound_periods(node).into_iter();
        let due = sound.flat_map(|period| stretches.iter().map(move |stretch| stretch.within(period)));
        due.filter(|due| due.length() > 0).collect()
    }

    /// The sentence for something that went on for `period` although its needs were met.
    fn although(&self, what: &str, period: Period, needs: Needs<'_>) -> String {
        let met = match needs {
            Needs::Majority => "the same majority was available".to_owned(),
            Needs::Node(node) | Needs::Place(node) => format!("{node} and the same majority were available"),
            Needs::AllBut(_) | Needs::AllNodes => "all nodes were available".to_owned(),
        };
        let begun = self
            .record
            .windows
            .iter()
            .filter(|window| window.injecting <= period.from + self.limit);
        let last = begun.max_by_key(|window| window.injecting);
        let last = last.map_or_else(String::new, |window| {
            format!(
                "; the last fault was {} at {}",
                window.label,
                seconds(window.injecting)
            )
        });
        let (length, from) = (seconds(period.length()), seconds(period.from));
        format!("{what} for {length} from {from} on, although {met}{last}")
    }

    /// The result for a deadline that was missed in `period`: inconclusive if the clients could not have seen a service, or if the
    /// machine never ran for that long without a stall.
    fn missed(&self, name: CheckName, period: Period, limit: Nanos, what: &str) -> TimedCheck {
        TimedCheck {
            check: self.judge_miss(name, period, limit, what),
            period: Some(period),
        }
    }

    fn judge_miss(&self, name: CheckName, period: Period, limit: Nanos, what: &str) -> Check {
        let what = format!("{what} (limit {})", seconds(limit));
        if let Some(why) = self.blind_clients(name, period, limit) {
            return name.check(CheckStatus::Inconclusive, format!("{what}; but {why}"));
        }
        let mut breaks = self.record.client_breaks.iter();
        let is_of_clients = matches!(
            name,
            CheckName::RecoversWithin | CheckName::ServesClients | CheckName::NodesServe
        );
        if is_of_clients && breaks.any(|one| one.from <= period.until && one.until >= period.from) {
            return name.check(
                CheckStatus::Inconclusive,
                what + "; but the client program did not work all that time",
            );
        }
        let after_stalls = self.stalls.iter().map(|stall| stall.to.max(period.from));
        let mut starts = after_stalls.chain([period.from]);
        if starts.any(|from| from + limit <= period.until && stalled(self.stalls, from, from + limit) == 0) {
            let error = match name {
                CheckName::RecoversWithin => {
                    last_error::during(&last_error::of_keys(&self.record.events, false), period)
                }
                _ => String::new(),
            };
            let deadline = self
                .record
                .recovery_deadline(self.scenario)
                .filter(|_| name == CheckName::RecoversWithin);
            let origin = deadline.map(|deadline| format!("; the deadline is {deadline}"));
            return name.check(CheckStatus::Liveness, what + &error + &origin.unwrap_or_default());
        }
        let detail = format!(
            "{what}; but the test machine or one with nodes stalled for {} of that time (disk, CPU or network)",
            seconds(stalled(self.stalls, period.from, period.until))
        );
        name.check(CheckStatus::Inconclusive, detail)
    }
}

/// The most severe of the results for missed deadlines, or a pass.
fn conclude(name: CheckName, missed: impl Iterator<Item = TimedCheck>, passed: String) -> TimedCheck {
    let worst = missed.min_by_key(|timed| timed.check.status != CheckStatus::Liveness);
    worst.unwrap_or_else(|| name.check(CheckStatus::Pass, passed).into())
}
