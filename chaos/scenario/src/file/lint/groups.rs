//! Checks the groups of clients.

use crate::file::{At, Group, Problem, Scenario};

const GROUPS_MAX: usize = 32;
/// The most clients in a pool.
const CLIENTS_MAX: u32 = 1000;
/// The most operations per second of a pool.
const RATE_MAX: f64 = 100_000.0;
/// The most keys of each kind. Every one is read after the load, at every node.
const KEYS_MAX: u32 = 1_000_000;

pub(super) fn check_groups(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let (workload, groups) = (&scenario.workload, &scenario.workload.groups);
    for (field, place) in [
        ("mix", workload.mix.location()),
        ("keys", workload.keys.location()),
        ("fresh_keys", workload.fresh_keys.and_then(|share| share.location())),
        ("clients", workload.clients.location()),
        ("rate", workload.rate.and_then(|rate| rate.location())),
        ("closed", workload.closed.location()),
    ] {
        if place.is_some() {
            let note = "leave it out; each group has its own `mix`, `keys`, `clients` and `rate`";
            problems
                .push(Problem::error(place, format!("`{field}` has no effect beside `groups`")).note(note));
        }
    }
    if let Some(group) = groups.get(GROUPS_MAX) {
        let problem = Problem::error(group.mix.location(), format!("{} groups", groups.len()));
        problems.push(problem.note(format!("allowed: up to {GROUPS_MAX}")));
    }
    for group in groups {
        check_group(scenario, group, problems);
    }
    if groups.iter().any(|group| group.mix.total() == 0) {
        return;
    }
    let first = groups.first().and_then(|group| group.mix.location());
    let nodes = scenario.cluster.nodes.value;
    if !groups.iter().any(|group| group.mix.has_values() && group.is_anywhere(nodes)) {
        let note = "an outage is a time without acknowledged writes; add a group with `put` and `at: each-node`, `leader` or `any`";
        problems.push(Problem::error(first, "no group writes wherever the leader is").note(note));
    }
    if groups.iter().all(|group| group.mix.get == 0) {
        let note = "stale reads cannot be found; add a group with `get`";
        problems.push(Problem::warning(first, "nothing is read before the end").note(note));
    }
}

fn check_group(scenario: &Scenario, group: &Group, problems: &mut Vec<Problem>) {
    let mut error =
        |place, message: String, note: String| problems.push(Problem::error(place, message).note(note));
    let nodes = scenario.cluster.nodes.value;
    if let At::Node(number) = group.at.value
        && u32::from(number) > nodes
    {
        let note = format!("the cluster has {}", record::format::count(nodes, "node"));
        error(group.at.location(), format!("there is no node n{number}"), note);
    }
    if group.mix.total() == 0 {
        let note = "give `put`, `get`, `cas` or `delete` a weight above zero";
        error(group.mix.location(), "all weights are zero".into(), note.into());
    }
    if !(1..=CLIENTS_MAX).contains(&group.clients.value) {
        let message = format!("a pool of {} clients", group.clients.value);
        error(group.clients.location(), message, format!("allowed: 1 to {CLIENTS_MAX}"));
    }
    if !(group.rate.0 > 0.0 && group.rate.0 <= RATE_MAX) {
        let message = format!("a rate of {}", group.rate.value);
        error(group.rate.location(), message, format!("allowed: above 0/s, up to {RATE_MAX}/s"));
    }
    if let Some(timeout) = group.timeout.filter(|timeout| timeout.is_zero()) {
        let note = "write a duration such as 500ms, or a multiple of the failover time such as 2T";
        error(timeout.location(), "a timeout of no length".into(), note.into());
    }
    let place = group.keys.location();
    if let Some(count) = group.keys.shared() {
        if !(1..=KEYS_MAX).contains(&count) {
            error(place, format!("{count} keys"), format!("allowed: hot, fresh, or 1 to {KEYS_MAX}"));
        }
        return;
    }
    if group.mix.delete > 0 {
        let note = "they are written once; delete in a group with `keys: hot` or a number of keys";
        error(place, "fresh keys cannot be deleted".into(), note.into());
    }
    if group.mix.get > 0 && !scenario.workload.groups.iter().any(Group::writes_fresh_keys) {
        let note = "add `put` to this mix, or a group that writes with `keys: fresh`";
        error(place, "no group writes the fresh keys that this one reads".into(), note.into());
    }
    let share = (f64::from(group.mix.put) + f64::from(group.mix.cas)) / group.mix.total().max(1) as f64;
    let seconds = scenario.duration.0.as_secs_f64() + scenario.burst_seconds(|shape| shape.writes);
    let keys = group.rate.0 * share * f64::from(group.pools(nodes)) * seconds;
    if keys > f64::from(KEYS_MAX) {
        let message = format!("up to {keys:.0} fresh keys, which all have to be read after the load");
        error(place, message, format!("allowed: up to {KEYS_MAX}; lower `rate` or `duration`"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(workload: &str) -> String {
        format!("name: a\nduration: 20s\nworkload: {{ {workload} }}\n")
    }

    #[test]
    fn groups_are_written_as_they_were_read() {
        let text = text(
            "groups: [{ mix: { get: 1 }, timeout: 2T }, { at: n2, mix: { cas: 1 }, keys: 7 }, \
             { at: leader, mix: { put: 1 }, keys: fresh, retries: 0 }]",
        );
        let scenario = Scenario::parse("a", &text).unwrap();
        assert_eq!(Scenario::parse("a", &scenario.to_yaml()).unwrap(), scenario);
        assert_eq!(scenario.workload.shared_keys(), 7);
    }

    #[test]
    fn mistakes_are_named() {
        let writers = "{ mix: { put: 1, get: 1 } }";
        let beside = |group: &str| format!("groups: [{writers}, {{ {group} }}]");
        for (workload, expected) in [
            (format!("rate: 5/s, groups: [{writers}]"), "`rate` has no effect beside"),
            ("groups: [{ at: n1, mix: { put: 1 } }]".to_owned(), "wherever the leader is"),
            (beside("at: n4, mix: { get: 1 }"), "there is no node n4"),
            (beside("at: follower, mix: { get: 1 }"), "each-node, leader, any"),
            (beside("mix: {}"), "all weights are zero"),
            (beside("mix: { get: 1 }, clients: 0"), "a pool of 0 clients"),
            (beside("mix: { get: 1 }, rate: 0/s"), "0/s"),
            (beside("mix: { get: 1 }, timeout: 0T"), "a timeout of no length"),
            (beside("mix: { get: 1 }, keys: 0"), "0 keys"),
            (beside("mix: { get: 1 }, keys: cold"), "hot, fresh, or a number"),
            (beside("mix: { get: 1 }, keys: fresh"), "no group writes the fresh keys"),
            (beside("mix: { delete: 1 }, keys: fresh"), "cannot be deleted"),
            (beside("mix: { put: 1 }, keys: fresh, rate: 50000/s"), "3000000 fresh keys"),
        ] {
            let error = Scenario::parse("a", &text(&workload)).unwrap_err().to_string();
            assert!(error.contains(expected), "{workload}: {error}");
        }
    }
}
