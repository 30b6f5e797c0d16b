//! The liveness checks: while the same majority is available, each service of the store answers within a deadline.
//!
//! The timeline says when a service is due. A missed deadline is a liveness violation, unless the machine itself stalled.

mod blind_clients;
mod clients;
mod last_error;
mod nodes;
mod patience;
mod requests;
pub(super) mod services;
pub(super) mod shards;
mod streams;
mod writes;

#[cfg(test)]
mod pause_tests;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use analysis::attempts::Services;
use analysis::timeline::{NODES_MIN, Needs, Timeline};
use analysis::writes::Writes;
use analysis::{Period, seconds};
use record::{Check, CheckName, CheckStatus, Found, Nanos, Observation};

use super::{Run, RunRecord, Workloads};
use crate::brief::Brief;
use crate::facts::{Stall, stalled};

/// What the checks are based on.
struct Facts<'a> {
    brief: &'a Brief,
    workloads: &'a dyn Workloads,
    record: &'a RunRecord,
    timeline: &'a Timeline<'a>,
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
    /// Makes a liveness violation inconclusive if there is a reason.
    fn unless(mut self, doubt: Option<&str>) -> TimedCheck {
        if let Some(why) = doubt.filter(|_| self.check.status == CheckStatus::Liveness) {
            self.check = self.check.in_doubt(why);
        }
        self
    }

    /// The check. Unanswered requests follow from an `outage` of all writes, if they have not waited for `limit` before or after it.
    fn following(mut self, outage: Option<Period>, limit: Nanos) -> Check {
        let of_requests = [CheckName::ServesClients, CheckName::NodesServe, CheckName::RequestsFinish];
        if let (Some(own), Some(outage), Some(found)) = (self.period, outage, &mut self.check.found)
            && of_requests.iter().any(|name| self.check.name == *name)
            && own.overlaps(outage)
            && outage.from.saturating_sub(own.from).max(own.until.saturating_sub(outage.until)) < limit
        {
            found.follows_from = Some(CheckName::RecoversWithin.to_string());
        }
        self.check
    }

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
pub(super) fn checks(run: Run<'_>) -> Vec<Check> {
    let mut checks = checks_until(run, run.record.load.ended);
    patience::doubt_passes(run, &mut checks);
    checks
}

/// Like `checks`, for the load up to `end`.
pub(super) fn checks_until(run: Run<'_>, end: Nanos) -> Vec<Check> {
    let mut checks = Facts::new(run).map_or(Vec::new(), |facts| every_check(&Facts { end, ..facts }));
    // Without a fault, there was nothing to recover from.
    if run.context.timeline.first_fault().is_none() {
        checks.retain(|check| !matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped));
    }
    checks
}

fn every_check(facts: &Facts<'_>) -> Vec<Check> {
    let checks = Vec::from_iter(of_load(facts));
    let outage = checks.iter().find(|timed| timed.check.name == CheckName::RecoversWithin);
    let outage = outage.and_then(|timed| timed.period);
    checks.into_iter().map(|timed| timed.following(outage, facts.limit)).collect()
}

/// The period that each liveness violation names, by the name of its check.
pub(super) fn overdue_periods(run: Run<'_>) -> BTreeMap<String, Period> {
    let miss = services::miss(run.brief, run.record);
    let all =
        Facts::new(run).map(|facts| of_load(&facts).chain(miss.map(|miss| services::judge(&facts, &miss))));
    let late = all.into_iter().flatten().filter(|timed| timed.check.status == CheckStatus::Liveness);
    late.filter_map(|timed| Some((timed.check.name, timed.period?))).collect()
}

fn of_load(facts: &Facts<'_>) -> impl Iterator<Item = TimedCheck> + use<> {
    let of_writes = last_error::of_keys(&facts.record.events, false);
    let checks = [
        Some(shards::extend(facts, writes::check(facts)).with_last_error(&of_writes)),
        clients::serves_clients(facts),
        clients::nodes_serve(facts),
        requests::check(facts),
        nodes::catches_up(facts),
        Some(nodes::elections_end(facts)),
    ];
    checks.into_iter().flatten()
}

impl<'a> Facts<'a> {
    fn new(run: Run<'a>) -> Option<Facts<'a>> {
        let (brief, record, timeline) = (run.brief, run.record, run.context.timeline);
        let limit = record.recovery_limit(brief)?;
        let copy_limit = record.convergence_limit(brief).unwrap_or_default().max(limit);
        let session_keys = record.observations.iter().filter_map(|observation| match observation {
            Observation::Stamped(answer) => Some(answer.key.as_str()),
            _ => None,
        });
        Some(Facts {
            brief,
            workloads: run.workloads,
            record,
            timeline,
            writes: run.writes,
            services: Services::from_events(&record.events, &session_keys.collect()),
            calm: timeline.availability.stretches(Needs::AllNodes),
            limit: limit.as_nanos() as Nanos,
            copy_limit: copy_limit.as_nanos() as Nanos,
            start: 0,
            end: record.load.ended,
            stalls: record.excusing_stalls(limit),
        })
    }

    fn load(&self) -> Period {
        let (from, until) = (self.record.load.started.max(self.start), self.end);
        Period { from, until }
    }

    /// The parts of `period` in which a service with these needs was due.
    fn due(&self, needs: Needs<'_>, period: Period) -> impl Iterator<Item = Period> + use<> {
        let stretches = self.timeline.availability.stretches(needs).into_iter();
        stretches.map(move |stretch| stretch.within(period))
    }

    /// The parts of the load in which a service with these needs was due.
    fn during_load(&self, needs: Needs<'_>) -> Vec<Period> {
        let Needs::Node(node) = needs else {
            return self.due(needs, self.load()).collect();
        };
        // A damaged node may refuse to serve. If it still does at the end, `serves_again` is inconclusive.
        let sound = self.timeline.damage.sound_periods(node).into_iter();
        let due = sound.flat_map(|period| self.due(needs, period.within(self.load())));
        due.filter(|due| due.length() > 0).collect()
    }

    /// Says that these needs were met.
    fn met(&self, needs: Needs<'_>) -> String {
        match needs {
            Needs::Majority if !self.brief.tolerance.kinds.is_empty() => {
                "enough nodes of each kind were available".to_owned()
            }
            Needs::Majority if self.brief.cluster.is_drill && self.record.nodes.len() >= NODES_MIN => {
                "most addresses answered".to_owned()
            }
            Needs::Majority if self.brief.cluster.is_drill => "clients kept asking".to_owned(),
            Needs::Majority => "the same majority was available".to_owned(),
            Needs::Node(node) | Needs::Place(node) => format!("{node} and the same majority were available"),
            Needs::AllBut(_) | Needs::AllNodes => "all nodes were available".to_owned(),
        }
    }

    /// The result for something that went on for `period`, longer than `limit`, although its needs were met.
    fn overdue(
        &self,
        name: CheckName,
        what: &str,
        period: Period,
        needs: Needs<'_>,
        limit: Nanos,
    ) -> TimedCheck {
        let met = self.met(needs);
        let (from, until) = (0, period.from + self.limit);
        let last = self.timeline.last_fault(Period { from, until });
        let last = last.map_or_else(String::new, |fault| format!("; the last fault was {fault}"));
        let (length, from) = (seconds(period.length()), seconds(period.from));
        let nodes = match needs {
            Needs::Node(node) | Needs::Place(node) => vec![node.to_owned()],
            _ => Vec::new(),
        };
        let found = Found { nodes, ..Found::new(format!("{what} for {length}")) };
        self.missed(name, period, limit, found, &format!(" from {from} on, although {met}{last}"))
    }

    /// The result for a deadline that was missed in `period`: inconclusive if the clients could not have seen a service, or if the
    /// machine never ran for that long without a stall. Its detail is the sentence of `found`, continued by `more`.
    fn missed(&self, name: CheckName, period: Period, limit: Nanos, found: Found, more: &str) -> TimedCheck {
        let deadline = self.record.recovery_deadline(self.brief);
        let origin = deadline.filter(|_| name == CheckName::RecoversWithin);
        let origin = origin.map_or_else(String::new, |deadline| format!("; the deadline is {deadline}"));
        let detail = format!("{}{more} (limit {}){origin}", found.sentence, seconds(limit));
        let check =
            name.check(CheckStatus::Liveness, detail).with(Found { time: Some(period.from), ..found });
        let after_stalls = self.stalls.iter().map(|stall| stall.to.max(period.from));
        let mut starts = after_stalls.chain([period.from]);
        let has_run =
            starts.any(|from| from + limit <= period.until && stalled(self.stalls, from, from + limit) == 0);
        let stall = format!(
            "the test machine or one with nodes stalled for {} of that time (disk, CPU or network)",
            seconds(stalled(self.stalls, period.from, period.until))
        );
        let doubt = self.blind_clients(name, period, limit).or(self.record.unnoticeable_cut(period, limit));
        TimedCheck { check, period: Some(period) }.unless(doubt.or((!has_run).then_some(&stall)))
    }
}

/// The most severe of the results for missed deadlines, or a pass.
fn conclude(name: CheckName, missed: impl Iterator<Item = TimedCheck>, passed: String) -> TimedCheck {
    let worst = missed.min_by_key(|timed| timed.check.status != CheckStatus::Liveness);
    worst.unwrap_or_else(|| name.check(CheckStatus::Pass, passed).into())
}
