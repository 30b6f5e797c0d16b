//! Episodes on real processes.

use crate::runs::{Scratch, faults, without_deadlines};

const SCENARIO: &str = "
name: episodes
duration: 120s
failover_time: 300ms
workload: { rate: 200/s, clients: 64 }
episodes:
  - name: successor
    roles: { old: leader }
    steps:
      - partition: { id: cut, target: old, for: 100T, until: election }
      - kill: { target: successor, after: cut, for: 0.5T }
  - name: pair
    roles: { old: leader, a: follower }
    steps:
      - partition: { between: [old, a], mode: refuse, for: 2T }
";

#[test]
fn episodes_follow_the_cluster_and_record_their_roles() {
    let scratch = Scratch::new();
    scratch.ends(&without_deadlines(SCENARIO), &[], 0);
    let episodes = scratch.record().read_episodes().unwrap();
    let (faults, [first, second]) = (faults(&scratch), &episodes.runs[..]) else {
        panic!("{episodes:#?}");
    };
    assert_ne!(first.roles["old"], first.roles["successor"]);
    assert_eq!(faults[first.steps[1].fault].targets, first.roles["successor"]);
    assert_eq!(second.steps[0].between, [second.roles["old"].clone(), second.roles["a"].clone()]);
    let page = scratch.read("report.html");
    assert!(page.contains(&format!("successor: {}", first.roles["successor"][0])));
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_measures_its_failover_time_and_proves_steps_that_hit_a_starting_node() {
    let scenario = "
name: at-once
duration: 120s
workload: { rate: 200/s, clients: 64 }
episodes:
  - name: blinks
    steps:
      - kill: { id: first, target: all, on: acknowledgement, within: 60s, for: 25ms }
      - kill: { id: second, target: n1, after: first, for: 25ms }
      - stop: { target: n1, after: second, for: 0.1T }
";
    let scratch = Scratch::new();
    scratch.ends(&without_deadlines(scenario), &[], 0);
    let stored = scratch.read("scenario.yaml");
    assert!(stored.contains("\nfailover_time: "), "{stored}");
    let faults = faults(&scratch);
    assert_eq!(faults.len(), 3, "{faults:#?}");
    for fault in faults {
        let times = [Some(fault.injecting), fault.injected, fault.healing, fault.healed];
        assert!(fault.doubt().is_none() && times.is_sorted(), "{fault:#?}");
    }
}

/// Galera acknowledges a write that changes nothing without asking the other nodes.
#[test]
#[ignore = "needs MariaDB Galera Cluster (Debian: mariadb-server, galera-4 and rsync)"]
fn the_failover_time_of_galera_includes_its_suspect_timeout() {
    let scenario = "
name: measured
cluster: { target: galera, with: { wsrep_sync_wait: 1 } }
duration: 120s
workload: { rate: 50/s, mix: { put: 1, get: 1 } }
episodes: [{ name: blink, steps: [pause: { target: n2, for: 0.1T }] }]
";
    let scratch = Scratch::shared();
    scratch.ends(&without_deadlines(scenario), &[], 0);
    let stored = scratch.read("scenario.yaml");
    let time = stored.lines().find_map(|line| line.strip_prefix("failover_time: "));
    let time = edges::units::duration(time.unwrap()).unwrap();
    assert!(time.as_secs() >= 4, "`evs.suspect_timeout` is 5 s, and T is {time:?}");
}
