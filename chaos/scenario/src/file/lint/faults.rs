//! Checks of a single fault that apply to every kind.

use super::super::{Links, ListedFault, Location, Problem, Scenario, Spanned, Target, Timing};
use super::positive;
use crate::fault::{Context, INJECTIONS_MAX};
use crate::testbed::Route;

/// Checks one fault.
pub(super) fn check_fault(scenario: &Scenario, fault: &Spanned<ListedFault>, problems: &mut Vec<Problem>) {
    check_repetition(scenario, fault.timing, problems);
    let before = problems.len();
    let cluster = Context {
        nodes: scenario.cluster.nodes.value,
        place: fault.location(),
        target: fault.target,
        length: fault.timing.length(),
    };
    fault.kind.check(cluster, problems);
    let route = fault.kind.on_links().map(|links| links.route);
    if route == Some(Route::All(Links::Peers)) && cluster.nodes < 2 {
        let message = "this fault acts on links between nodes, and the cluster has only one node";
        return problems
            .push(Problem::error(fault.location(), message).note("add nodes, or `links: clients`"));
    }
    if let Some(via) = fault.kind.via()
        && let Some(target) = via.as_target()
    {
        problems.extend(check_target(scenario, target, via.location()));
    }
    // Skip the target if the fault's own check has already rejected it.
    let Some(target) = fault.target else { return };
    let concerns_target = |problem: &Problem| problem.place.is_some() && problem.place == target.location();
    if !problems[before..].iter().any(concerns_target) {
        problems.extend(check_target(scenario, target.value, target.location()));
    }
}

fn check_repetition(scenario: &Scenario, timing: Timing, problems: &mut Vec<Problem>) {
    let Timing { length, every, times, .. } = timing;
    if let Some(length) = length {
        positive(&length, "a fault", problems);
        if let Some(every) = every.filter(|every| every.0 <= length.0) {
            let message = format!("the fault lasts {} and begins again every {}", length.value, every.value);
            let note = "`every` counts from one beginning to the next";
            problems.push(Problem::error(every.location(), message).note(note));
        }
    } else if let Some(every) = every {
        positive(&every, "a pause", problems);
    }
    if let Some(every) = every.filter(|every| !every.0.is_zero()) {
        let injections_in_run = scenario.duration.0.as_nanos() / every.0.as_nanos();
        let count = times.map_or(injections_in_run, |times| u128::from(times.value));
        if count > u128::from(INJECTIONS_MAX) {
            let note = format!("allowed: up to {INJECTIONS_MAX}");
            problems.push(
                Problem::error(every.location(), format!("{count} injections of one fault")).note(note),
            );
        }
    }
    if let Some(times) = times {
        if times.value == 0 {
            let message = "`times: 0` means that the fault never happens";
            problems.push(Problem::error(times.location(), message).note("leave the fault out"));
        } else if every.is_none() && times.value > 1 {
            let message = format!("{} times, but the interval between them is missing", times.value);
            problems
                .push(Problem::error(times.location(), message).note("add `every`, for example `every: 6s`"));
        }
    }
}

/// Checks that the cluster has a node that fits the target.
pub(super) fn check_target(scenario: &Scenario, target: Target, place: Option<Location>) -> Option<Problem> {
    let nodes = scenario.cluster.nodes.value;
    let problem = match target {
        Target::Node(number) if u32::from(number) > nodes => {
            let message = format!("there is no {} in a cluster of {nodes}", target);
            let last = if nodes > 1 { format!("n1 to n{nodes}") } else { String::from("n1") };
            Problem::error(place, message).note(format!("allowed: {last}, or a role"))
        }
        Target::Follower | Target::MostBehind | Target::MostUpToDate | Target::Minority
            if target.count(nodes as usize) == 0 =>
        {
            let message = format!("a cluster of {nodes} has no {}", target);
            Problem::error(place, message).note("add nodes, or aim at `all`")
        }
        _ => return None,
    };
    Some(problem)
}
