//! Holds any workload to the three rules.

use std::borrow::Cow;

use analysis::kinds::Kinds;
use analysis::timeline::{CheckContext, Excuse, Judged, Rollback, Standing};
use analysis::writes::Writes;
use analysis::{Period, seconds};
use judge::Requests;
use record::{Anomaly, CheckName, CheckStatus, Nanos};

use super::Plan;
use super::workload::{Operation, Workload};

/// What the history of a workload is judged by.
#[derive(Clone, Copy)]
pub struct Rules<'a> {
    pub plan: &'a Plan<'a>,
    pub context: CheckContext<'a>,
    /// The writes of the load.
    pub writes: &'a Writes,
    /// The periods in which a machine stalled, or a shard took no write.
    pub pauses: &'a [Period],
    /// The end of the load; `None` if the run was stopped or interrupted.
    pub ended: Option<Nanos>,
    /// Where the history is cut.
    pub rollbacks: &'a [&'a Rollback<'a>],
    /// The option or setting that demands the check.
    pub demand: Option<&'a str>,
}

/// An anomaly with its proof, and whether it counts against the store.
pub struct Found {
    pub(super) anomaly: Anomaly,
    pub(super) detail: String,
    pub(super) standing: Standing,
}

impl<'a> Rules<'a> {
    /// The rollbacks that may lose acknowledged changes, each with its excuse.
    pub(super) fn losses(self, is_wanted: impl Fn(&Rollback<'_>) -> bool) -> impl Iterator<Item = Excuse> {
        let losses = self.rollbacks.iter().filter(move |one| one.is_loss() && is_wanted(one));
        losses.map(move |loss| Excuse::of(loss, self.context, self.demand))
    }
}

/// The checks of a workload that the user has not turned off.
pub(super) fn judge<W: Workload>(workload: &W, history: &[W::Operation], rules: Rules<'_>) -> Judged {
    let (mut judged, too_thin) = (Judged::default(), too_thin(workload, history, rules));
    for &(name, failure) in W::INFO.checks {
        let switch = rules.plan.switch(name);
        let demand = switch.and_then(|switch| switch.demand.clone());
        let demand = demand.or_else(|| rules.context.demands.source(name));
        if switch.is_some() && demand.is_none() {
            continue;
        }
        // A demand makes a finding count even if it needs a suspect node.
        let (timeline, mut history) = (rules.context.timeline, Cow::Borrowed(history));
        if demand.is_none() && timeline.has_suspects() {
            let is_doubted = |one: &&mut W::Operation| {
                timeline.is_suspect(one.attempt().span.node, one.attempt().span.until)
            };
            history.to_mut().iter_mut().filter(is_doubted).for_each(Operation::forget);
        }
        let check = match (
            workload.check(name, &history, Rules { demand: demand.as_deref(), ..rules }),
            too_thin.clone(),
        ) {
            (Err(found), why) => {
                judged.extend(found.report(name, failure, why));
                continue;
            }
            (Ok(check), _) if check.status == CheckStatus::Skipped => check,
            _ if rules.ended.is_none() => name.check(CheckStatus::Skipped, "the run ended early".to_owned()),
            (Ok(_), Some(why)) => name.check(CheckStatus::Inconclusive, why),
            (Ok(check), None) => check,
        };
        judged.checks.push(check);
    }
    judged
}

impl Found {
    /// The check and the anomaly. Reports take any anomaly that is not allowed for a violation of safety, so others are only in the check.
    fn report(mut self, name: CheckName, failure: CheckStatus, too_thin: Option<String>) -> Judged {
        let standing = self.standing.unless_in_doubt(too_thin);
        let found = self.detail.len();
        let mut check = standing.conclude(name.check(failure, self.detail), Some(&mut self.anomaly));
        (check.witness, self.anomaly.checks) = (self.anomaly.witness.clone(), vec![check.name.clone()]);
        if matches!(check.status, CheckStatus::Violation | CheckStatus::NotPromised) {
            return Judged::new(vec![check], vec![self.anomaly]);
        }
        check.witness.iter_mut().for_each(|proof| proof.sentence += &check.detail[found..]);
        Judged::new(vec![check], Vec::new())
    }
}

/// Why the history of a whole run is no pass: it is too short, or its answers stop before both the last healing and the last quarter of the
/// load.
fn too_thin<W: Workload>(workload: &W, history: &[W::Operation], rules: Rules<'_>) -> Option<String> {
    let ended = rules.ended?;
    let of_load = || history.iter().map(Operation::attempt).filter(|one| !one.span.is_final);
    let served = of_load().filter(|one| one.kind == 0 && one.is_served);
    let last = served.map(|one| one.span.until).max().unwrap_or(0);
    let due = rules.context.timeline.last_healing().unwrap_or(Nanos::MAX).min(ended / 4 * 3);
    let silence = (last < due).then(|| format!("{} after {}", W::INFO.outages[0], seconds(last)));
    let why = workload.too_thin(rules.plan, history).or(silence)?;
    let error = of_load().rev().find_map(|one| one.error.filter(|_| one.span.until < ended));
    Some(error.map_or(why.clone(), |error| format!("{why}; last error: {error}")))
}

pub(super) fn requests<W: Workload>(history: &[W::Operation], by_key: bool) -> Vec<Requests<'_>> {
    let kinds = W::INFO.outages.iter().enumerate().flat_map(|(kind, outage)| {
        let alike = || history.iter().map(Operation::attempt).filter(|one| one.kind == kind);
        let errors = Vec::from_iter(alike().filter_map(|one| Some((one.span.until, one.error?))));
        let mut kinds = Kinds::new(by_key);
        alike().for_each(|one| kinds.add(outage, one.span.key, one.span.period(), one.is_served));
        kinds.failing().map(move |(outage, attempts)| (outage, attempts, errors.clone()))
    });
    kinds.collect()
}
