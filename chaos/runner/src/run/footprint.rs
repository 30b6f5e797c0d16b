//! What a run demands of an external cluster, as far as its scenario tells.

use std::fmt;

use judge::fault::Process;
use record::format::{self, plural};
use scenario::fault::PlannedFault;
use scenario::{Mix, Pace, Scenario};

/// What a store keeps of a write besides its value: the key, revisions, and the headers of its pages.
const WRITE_OVERHEAD_BYTES: u64 = 100;

/// The writes of a load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteVolume {
    /// The number of writes; `None` in a closed loop, where it depends on the cluster.
    pub writes: Option<u64>,
    pub bytes_each: u64,
}

impl WriteVolume {
    /// Every compare-and-swap counts, although some will fail, and so does every write of a pool, although its node may refuse it.
    pub fn of(scenario: &Scenario) -> WriteVolume {
        let (workload, nodes) = (&scenario.workload, scenario.cluster.nodes.value);
        let groups = workload.groups.iter();
        let groups = groups.map(|group| (group.mix.value, group.rate.0 * f64::from(group.pools(nodes))));
        let (loads, is_closed): (Vec<(Mix, f64)>, _) = match workload.pace() {
            _ if !workload.groups.is_empty() => (groups.collect(), false),
            Pace::Open(rate) => (vec![(workload.mix.value, rate)], false),
            Pace::Closed => (vec![(workload.mix.value, 1.0)], true),
        };
        let per_second = |weight: fn(&Mix) -> u32| -> f64 {
            let shares = loads.iter().map(|(mix, rate)| rate * f64::from(weight(mix)) / mix.total() as f64);
            shares.sum()
        };
        let with_value = per_second(|mix| mix.put) + per_second(|mix| mix.cas);
        let writing = with_value + per_second(|mix| mix.delete);
        let share_with_value = if writing > 0.0 { with_value / writing } else { 0.0 };
        let (seconds, large_bytes) = (
            scenario.duration.0.as_secs_f64() + scenario.burst_seconds(|shape| shape.writes),
            scenario.large_bytes(),
        );
        let writes = (writing * seconds).round() as u64;
        WriteVolume {
            writes: (!is_closed || writing == 0.0).then_some(writes),
            bytes_each: (f64::from(workload.value_size.value) * share_with_value).round() as u64
                + large_bytes.div_ceil(writes.max(1))
                + WRITE_OVERHEAD_BYTES,
        }
    }

    pub fn bytes(self) -> Option<u64> {
        Some(self.writes?.saturating_mul(self.bytes_each))
    }
}

impl fmt::Display for WriteVolume {
    /// `about 1.28 MiB in 8,160 writes`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.bytes().zip(self.writes) {
            Some((bytes, writes)) => {
                write!(f, "about {} in {}", format::bytes(bytes), plural(writes, "write"))
            }
            None => write!(
                f,
                "about {} per write, as fast as the cluster responds",
                format::bytes(self.bytes_each)
            ),
        }
    }
}

/// Whether the command that starts a node has to be tried on each host before the faults. If it fails during a run, the nodes that are down
/// then stay down, and with these faults, that could cost the majority. The faults have to be drawn.
pub fn needs_trial_restarts(scenario: &Scenario) -> bool {
    // The steps of an episode may overlap in any way.
    if scenario.steps().any(|step| step.kind.node_effects().process == Process::Ends) {
        return true;
    }
    let nodes = scenario.cluster.nodes.value as usize;
    let mut plan = scenario.expand();
    plan.retain(|fault| fault.kind.node_effects().process == Process::Ends);
    // A fault that waits for a condition may begin at any time after its `at`.
    let may_last_at =
        |fault: &PlannedFault, time| fault.at <= time && (fault.when.is_some() || time < fault.end());
    let down_at_start_of = |fault: &PlannedFault| -> usize {
        let in_force = plan.iter().filter(|other| *other == fault || may_last_at(other, fault.at));
        in_force.map(|other| other.target.count(nodes)).sum()
    };
    // A trial restart itself takes one node down.
    let tolerated = (nodes.saturating_sub(1) / 2).max(1);
    plan.iter().any(|fault| down_at_start_of(fault).min(nodes) > tolerated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(rest: &str) -> Scenario {
        let text = format!("name: example\nduration: 30s\n{rest}\n");
        Scenario::parse("example.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn the_writes_of_a_load_are_estimated() {
        let volume =
            |workload: &str| WriteVolume::of(&scenario(&format!("workload: {workload}"))).to_string();
        let large = "{ mix: { put: 60, get: 30, cas: 10 }, rate: 60/s, value_size: 8000 }";
        assert_eq!(volume(large), "about 9.73 MiB in 1,260 writes");
        let groups = "{ groups: [{ mix: { put: 1, get: 1 }, rate: 20/s }, { at: leader, mix: { put: 1 }, rate: 10/s }] }";
        assert!(volume(groups).ends_with("in 1,200 writes"));
        let closed = "{ mix: { put: 1, delete: 1 }, closed: true, value_size: 200 }";
        assert_eq!(volume(closed), "about 200 B per write, as fast as the cluster responds");
    }

    #[test]
    fn restarts_are_tried_first_if_a_majority_may_be_down_at_once() {
        let first = "{ kill: { target: n1, at: 2s, for: 3s } }";
        for (nodes, faults, expected) in [
            (3, first.to_owned(), false),
            (3, "{ kill: { target: all, at: 2s, for: 1s } }".to_owned(), true),
            (1, "{ kill: { target: all, at: 2s, for: 1s } }".to_owned(), false),
            (3, "{ pause: { target: all, at: 2s, for: 1s } }".to_owned(), false),
            (5, "{ stop: { target: minority, at: 2s, for: 1s } }".to_owned(), false),
            (5, "{ stop: { target: majority, at: 2s, for: 1s } }".to_owned(), true),
            (3, "{ rolling-restart: { at: 2s, for: 1s, between: 1s } }".to_owned(), false),
            (3, format!("{first}, {{ stop: {{ target: n2, at: 4s, for: 3s }} }}"), true),
            (3, format!("{first}, {{ stop: {{ target: n2, at: 6s, for: 3s }} }}"), false),
        ] {
            let scenario = scenario(&format!("cluster: {{ nodes: {nodes} }}\nfaults: [{faults}]"));
            assert_eq!(needs_trial_restarts(&scenario), expected, "{nodes} nodes: {faults}");
        }
    }
}
