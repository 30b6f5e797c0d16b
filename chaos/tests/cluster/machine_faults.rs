//! Runs on real processes with disk, power and clock faults.
//!
//! * A store that acknowledges writes that are only in the page cache survives `kill -9`, but not a power failure.

//! * The correct store survives all faults, and each fault has evidence of its effect.

use crate::runs::{Scratch, assert_has, evidence, faults, without_deadlines};

fn scenario(duration: &str, faults: &str) -> String {
    format!(
        "name: machine\nduration: {duration}\nworkload: {{ rate: 300/s, clients: 16 }}\nfaults:\n{faults}"
    )
}

#[test]
#[ignore = "needs time"]
fn slow_acknowledging_writes_in_the_page_cache_is_caught_by_power_loss() {
    let mutant = ["--node-arg=--mutant=M31"];
    // Twice, so that writes are acknowledged between the faults.
    let twice = |fault| {
        scenario("9s", &format!("- {fault}: {{ target: all, at: 1500ms, for: 300ms, every: 3s, times: 2 }}"))
    };
    // The page cache outlives the process.
    Scratch::new().pass_in_time(&twice("kill"), &mutant);
    Scratch::new().ends(&without_deadlines(&twice("power-loss")), &mutant, 1);
}

#[test]
fn the_correct_store_survives_power_loss_with_lost_writes() {
    let scratch = Scratch::new();
    // An episode begins when the cluster serves again, so there are writes to lose.
    let scenario = "name: machine\nduration: 120s\nworkload: { rate: 300/s, clients: 16 }\nepisodes:\n\
                    - { name: all, times: 2, steps: [power-loss: { target: all, for: 300ms }] }\n\
                    - { name: torn, steps: [power-loss: { target: leader, torn: true, for: 500ms }] }\n";
    scratch.pass_in_time(scenario, &[]);
    let faults = faults(&scratch);
    assert_eq!(faults.len(), 3);
    for fault in faults {
        let seen = evidence(&fault);
        assert!(
            seen.contains("unsynced bytes lost") || seen.contains("unsynced bytes survived"),
            "{fault:#?}"
        );
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_stall_of_a_disk_that_stalls_already_has_its_evidence() {
    let faults = "  - disk: { target: n2, effect: stall, at: 1s, for: 3s }\n  \
                  - disk: { target: n2, effect: stall, at: 3s, for: 500ms }\n";
    Scratch::new().pass_in_time(&scenario("6s", faults), &[]);
}

#[test]
fn the_correct_store_survives_disk_and_clock_faults_that_took_effect() {
    let scratch = Scratch::new();
    let scenario = "
name: machine
duration: 120s
failover_time: 500ms
workload: { rate: 300/s, clients: 16 }
episodes:
  - { name: error, steps: [disk: { target: leader, effect: io-error, for: 500ms }] }
  - { name: stall, steps: [disk: { target: leader, effect: stall, for: 1500ms }] }
  - name: two-disk-faults
    steps:
      - disk: { id: slow, target: n3, effect: slow, delay: 5ms, rate: 1MB/s, for: 3s }
      - disk: { target: n3, effect: stall, with: slow, for: 1s }
  - { name: damage, steps: [disk: { target: n2, effect: bit-flip, for: 200ms }] }
  - name: two-clock-faults
    steps:
      - clock: { id: drift, target: n1, drift: 50%, for: 1s }
      - clock: { target: all, jump: -5s, with: drift, for: 2s }
";
    scratch.pass_in_time(scenario, &[]);
    let faults = faults(&scratch);
    for (fault, expected) in faults.iter().zip([
        "exited unexpectedly with exit code 5",
        "the disk does not respond",
        "the disk of n3 works again",
        "the disk of n3 is still affected by other faults",
        "noticed the damage",
        "the clock of n1 is left to its other faults",
        "the clock of n1 is right again",
    ]) {
        assert_has(&evidence(fault), &[expected]);
        assert!(fault.doubt().is_none(), "{fault:#?}");
    }
    assert_eq!(faults.len(), 7);
}
