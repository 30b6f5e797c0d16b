//! The deprecated injector still works on a cluster that its caller owns.

#![allow(deprecated)]

use chaos::fault::{Dice, Injector};
use chaos::monitor::Monitor;
use chaos::scenario::Scenario;
use loadgen::RunClock;

use crate::runs::{Scratch, block_on};

#[test]
fn the_injector_keeps_its_faults_between_calls_and_heals_them() {
    let text = "name: by-hand\nduration: 20s\nfaults:\n  \
                - partition: { shape: isolate, target: n1, at: 1s, for: 2s }\n  \
                - kill: { target: n2, at: 10s, for: 2s }\n";
    let plan = Scenario::parse("by-hand.yaml", text).unwrap().expand();
    let scratch = Scratch::new();
    block_on(async {
        let mut cluster = scratch.cluster().await;
        let clock = RunClock::start();
        let (monitor, _guard) = Monitor::start(&cluster, clock, Box::new(|_| {}));
        let mut injector = Injector::new(monitor, clock, Dice::new(1));
        for (number, fault) in plan.iter().enumerate() {
            assert!(injector.finds_target(fault));
            injector.inject(&mut cluster, number, fault).await.unwrap();
            assert!(injector.is_in_force(number) && injector.injected_at(number).is_some());
        }
        assert!(!cluster.nodes()[1].runs());
        let healed = injector.heal(&mut cluster, 1).await.unwrap();
        assert_eq!(healed.as_deref(), Some("kill n2"));
        assert!(cluster.nodes()[1].runs());

        assert!(injector.heal_all(&mut cluster).await.is_empty());
        assert!(!injector.is_in_force(0));
        for (_, window) in injector.into_windows() {
            assert!(
                window.healed.is_some() && !window.evidence.is_empty(),
                "{window:?}"
            );
        }
        assert!(cluster.shutdown().await.is_empty());
    });
    scratch.wait_until_gone();
}
