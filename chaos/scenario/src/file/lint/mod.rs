//! Checks a scenario and reports all problems together.
//!
//! An error is something that is impossible or surely a mistake. A warning is something that is possible, but may test
//! less than intended.

#[cfg(test)]
mod episode_tests;
mod episodes;
mod faults;
mod groups;
mod load;
mod overlaps;
#[cfg(test)]
mod tests;

use std::time::Duration;

use edges::secrets::{MASK, mask_setting};

use super::{Faults, PlannedFault, Problem, Refusal, Scenario, Severity, Span, Spanned, admit};
use crate::fault::Context;

/// The most auxiliary clients of each kind: watches, scans, sessions.
const AUX_CLIENTS_MAX: u32 = 64;

/// All errors and warnings, in the order of the file.
pub(super) fn problems(scenario: &Scenario) -> Vec<Problem> {
    let mut problems = Vec::new();
    check_basics(scenario, &mut problems);
    problems.extend(admit::by_store(scenario).iter().map(Refusal::problem));
    check_workload(scenario, &mut problems);
    super::clock_rate::check(scenario, &mut problems);
    scenario.workloads().lint(&mut problems);
    if let Some(limits) = &scenario.checks.latency {
        super::latency::check_limits(limits, &mut problems);
    }
    super::kinds::check(scenario, &mut problems);
    super::upgrade::check(scenario, &mut problems);
    check_random(scenario, &mut problems);
    for fault in scenario.faults.iter() {
        faults::check_fault(scenario, fault, &mut problems);
    }
    episodes::check_episodes(scenario, &mut problems);
    // Check the schedule only if the faults are valid: otherwise it would repeat their errors.
    let plan = scenario.expand();
    if !has_errors(&problems) {
        check_fault_ends(scenario, &plan, &mut problems);
        episodes::check_fit(scenario, &mut problems);
    }
    if !has_errors(&problems) {
        overlaps::check_overlaps(scenario, &plan, &mut problems);
        overlaps::check_damage(scenario, &plan, &mut problems);
        check_recovery_time(scenario, &plan, &mut problems);
    }
    problems.sort_by_key(|problem| problem.place);
    problems
}

/// Whether a scenario has no error.
pub(super) fn accepts(scenario: &Scenario) -> bool {
    !has_errors(&problems(scenario))
}

/// Whether the episodes and the background of a scenario have no error.
pub(super) fn accepts_episodes(scenario: &Scenario) -> bool {
    let mut problems = Vec::new();
    episodes::check_episodes(scenario, &mut problems);
    if !has_errors(&problems) {
        episodes::check_fit(scenario, &mut problems);
        overlaps::check_damage(scenario, &[], &mut problems);
    }
    !has_errors(&problems)
}

fn has_errors(problems: &[Problem]) -> bool {
    problems.iter().any(|problem| problem.severity == Severity::Error)
}

fn check_basics(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let name = &scenario.name;
    if !Scenario::is_valid_name(name) {
        let message = format!("`{}` is not a valid scenario name", name.value);
        let note = format!("allowed: {}", Scenario::NAME_RULE);
        problems.push(Problem::error(name.location(), message).note(note));
    }
    let nodes = &scenario.cluster.nodes;
    if !(1..=9).contains(&nodes.value) {
        problems.push(
            Problem::error(nodes.location(), format!("a cluster of {} nodes", nodes.value))
                .note("allowed: 1 to 9"),
        );
    }
    let target = &scenario.cluster.target;
    let problem = target.configuration_error(nodes.value);
    problems.extend(problem.map(|(message, note)| Problem::error(target.location(), message).note(note)));
    check_settings(scenario, problems);
    positive(&scenario.duration, "a run", problems);
}

fn check_settings(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let (cluster, settings) = (&scenario.cluster, scenario.cluster.settings());
    let (store, nodes) = (&cluster.target, &cluster.nodes);
    let is_masked = |(name, value): &(&String, &String)| {
        value.contains(MASK) && mask_setting(name, &value.replace(MASK, "x")) == **value
    };
    if let Some((name, _)) = settings.iter().find(is_masked) {
        let problem = Problem::error(
            cluster.with[name].location(),
            format!("the password or token in `{name}` was not recorded"),
        );
        return problems.push(problem.note(format!("give it again with `--with {name}=…`")));
    }
    let error_of = |settings: &_| {
        let error = store.settings_error(settings);
        error.or_else(|| store.size_error(settings, nodes.value).filter(|_| !scenario.is_drill()))
    };
    if let Some(message) = error_of(&settings) {
        // Without the setting that is to blame, the error is gone or another one.
        let is_to_blame = |(name, _): &(&String, _)| {
            let mut others = settings.clone();
            others.remove(*name);
            error_of(&others).as_ref() != Some(&message)
        };
        let setting = cluster.with.iter().find(is_to_blame).or(cluster.with.iter().next());
        let place = setting.map_or(nodes.location(), |(_, value)| value.location());
        let mut problem = Problem::error(place, message);
        if setting.is_some() && place.is_none() {
            problem = problem.note("this setting comes from --with");
        }
        return problems.push(problem);
    }
    for (name, value) in &cluster.with {
        let doubt = store.setting_warning(name, &value.to_string());
        problems.extend(doubt.map(|doubt| Problem::warning(value.location(), doubt)));
    }
}

fn check_workload(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let workload = &scenario.workload;
    if !workload.groups.is_empty() {
        groups::check_groups(scenario, problems);
    } else if workload.mix.total() == 0 {
        problems.push(Problem::error(workload.mix.location(), "all weights are zero"));
    } else if workload.mix.get == 0 {
        problems.push(
            Problem::warning(workload.mix.location(), "nothing is read before the end")
                .note("stale reads cannot be found; give `get` a weight above zero"),
        );
    } else if workload.mix.put == 0 {
        let message = "without `put`, a key stays absent unless a `cas` creates it";
        problems.push(Problem::warning(workload.mix.location(), message));
    }
    if let Some(share) = workload.fresh_keys.filter(|_| workload.mix.put == 0) {
        let problem =
            Problem::error(share.location(), "`fresh_keys` is a share of the puts, and there are none");
        problems.push(problem.note("give `put` a weight above zero"));
    }
    for (count, what) in [(&workload.keys, "keys"), (&workload.clients, "clients")] {
        if count.value == 0 {
            problems.push(Problem::error(count.location(), format!("no {what}, so there is nothing to do")));
        }
    }
    for (what, _, count) in workload.auxiliary_clients() {
        if count.value > AUX_CLIENTS_MAX {
            let message = format!("{} {what} besides the load", count.value);
            let note = format!("allowed: up to {AUX_CLIENTS_MAX}; to add load, use `clients`");
            problems.push(Problem::error(count.location(), message).note(note));
        }
    }
    if !(16..=1_000_000).contains(&workload.value_size.value) {
        let message = format!("a value of {}", record::format::count(workload.value_size.value, "byte"));
        let note = "allowed: 16 to 1000000; a value contains its writer, which makes it unique";
        problems.push(Problem::error(workload.value_size.location(), message).note(note));
    }
    let (shortest, longest) = (super::model::KEY_SIZE_MIN, engine::KEY_BYTES_MAX as u32);
    if let Some(size) = workload.key_size.filter(|size| !(shortest..=longest).contains(&size.value)) {
        let message = format!("a key of {}", record::format::count(size.value, "byte"));
        let note = format!("allowed: {shortest} to {longest}; leave out `key_size` for the shortest keys");
        problems.push(Problem::error(size.location(), message).note(note));
    }
    if let Some(rate) = &workload.rate {
        if workload.closed.value {
            let message = "`rate` has no effect in a closed loop";
            problems.push(Problem::error(rate.location(), message).note("leave out `rate`, or `closed`"));
        } else if !(rate.0 > 0.0 && rate.0 <= 1e6) {
            problems.push(
                Problem::error(rate.location(), format!("a rate of {}", rate.value))
                    .note("allowed: up to 1000000/s"),
            );
        }
    }
    positive(&workload.timeout, "a timeout", problems);
}

fn check_random(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let (run, needed) = (&scenario.duration, Span(scenario.random_duration_min()));
    let kinds = match &scenario.faults {
        Faults::Listed(_) => return,
        Faults::Episodes(generator) => return generator.check(scenario, problems),
        Faults::Random => &[][..],
        Faults::RandomOf(kinds) => kinds,
    };
    for kind in kinds {
        let cluster = Context {
            nodes: scenario.cluster.nodes.value,
            place: kind.location(),
            target: None,
            length: std::time::Duration::ZERO,
        };
        kind.check_random(cluster, problems);
    }
    if run.0 < needed.0 {
        let message =
            format!("a run of {} is too short for random faults and the quiet phase after them", run.value);
        problems.push(Problem::error(run.location(), message).note(format!("allowed: {needed} and more")));
    }
}

pub(super) fn positive(span: &Spanned<Span>, what: &str, problems: &mut Vec<Problem>) {
    if span.0.is_zero() {
        problems.push(Problem::error(span.location(), format!("{what} of no length")));
    }
}

/// Checks that every fault ends before the run does: recovery is only tested under load.
fn check_fault_ends(scenario: &Scenario, plan: &[PlannedFault], problems: &mut Vec<Problem>) {
    let run = scenario.duration.value;
    for (index, fault) in scenario.faults.iter().enumerate() {
        let last = plan.iter().filter(|planned| planned.fault == index).max_by_key(|planned| planned.end());
        match last {
            Some(last) if last.end() > run.0 => {
                let subject = match last.repetition {
                    0 => String::from("the fault"),
                    n => format!("the fault's injection no. {}", n + 1),
                };
                let message = format!("{subject} ends at {}, but the run lasts {run}", Span(last.end()));
                let note = "raise `duration`, or start the fault earlier";
                problems.push(Problem::error(fault.timing.at.location(), message).note(note));
            }
            Some(_) => {}
            None => {
                let message = format!("the fault never starts in a run of {run}");
                problems.push(Problem::error(fault.timing.at.location(), message));
            }
        }
    }
}

impl Scenario {
    /// If the last fault ends less than this before the end of the load, the load does not wait for a recovery.
    pub const RECOVERY_TIME_MIN: Duration = Duration::from_millis(500);
}

/// Warns if the load will not wait for a recovery from the last fault, because the deadline can then be met but not missed.
fn check_recovery_time(scenario: &Scenario, plan: &[PlannedFault], problems: &mut Vec<Problem>) {
    // A paced load goes on until the deadline.
    let deadline = scenario.checks.recovers_within.deadline();
    let Some(deadline) = deadline.filter(|_| !scenario.measures_deadlines()) else {
        return;
    };
    let Some(last) = plan.iter().max_by_key(|fault| fault.end()) else {
        return;
    };
    let remaining = scenario.duration.0.saturating_sub(last.end());
    if remaining < deadline.min(Scenario::RECOVERY_TIME_MIN) {
        let message = format!(
            "the run ends {} after the last fault, and recovery may take {}",
            Span(remaining),
            Span(deadline)
        );
        problems.push(
            Problem::warning(scenario.duration.location(), message)
                .note("if the store does not recover, the run is inconclusive; make the run longer"),
        );
    }
}
