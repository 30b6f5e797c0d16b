//! Tests that each fault declares the capabilities that it uses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::*;
use crate::store::Store;
use crate::testbed::fake::Fake;
use crate::testbed::{Injection, run_now};

/// Faults of every kind for the reference store, with the variety of random schedules.
pub(crate) fn samples() -> Vec<ListedFault> {
    let drawn = RandomKind::ALL.iter().flat_map(|kind| {
        (0..10).flat_map(|seed| {
            FaultProfile::draw(5, &Store::Raft, Some(&[*kind]), seed)
                .faults(Duration::from_secs(120), usize::MAX)
        })
    });
    let others = "[rolling-restart: { at: 1s, for: 1s, between: 1s }, remove: { target: n1, via: n2, at: 1s, for: 1s }, \
                  command: { run: [stop], heal: [start], at: 1s, for: 1s }]";
    let others: Vec<ListedFault> = serde_saphyr::from_str(others).expect("these are faults");
    drawn.map(|fault| fault.value).chain(others).collect()
}

/// The capabilities of the operations that inject and heal a fault.
fn used_by(fault: &ListedFault) -> BTreeSet<Capability> {
    let (mut testbed, mut rng) = (Fake::new(1), ChaCha8Rng::seed_from_u64(0));
    for part in fault.parts(1) {
        let mut injection = Injection::new(0, &[0], Duration::ZERO, &mut rng);
        assert!(run_now(part.kind.inject(&mut testbed, &mut injection)).is_ok());
        assert!(run_now(part.kind.heal(&mut testbed, &mut injection)).is_ok());
    }
    testbed.used
}

#[test]
fn a_fault_declares_what_it_uses_and_a_kind_what_its_faults_use() {
    let mut by_kind = BTreeMap::<&str, BTreeSet<Capability>>::new();
    for fault in samples() {
        let used = used_by(&fault);
        assert_eq!(BTreeSet::from_iter(fault.kind.capabilities()), used, "{fault:?}");
        by_kind.entry(fault.kind.name()).or_default().extend(used);
    }
    for kind in RandomKind::ALL {
        let declared = kind.needs().iter().chain(kind.default_mix_needs());
        assert_eq!(declared.copied().collect::<BTreeSet<_>>(), by_kind[kind.name()], "{kind:?}");
    }
}

#[test]
fn every_kind_has_a_sample() {
    let schema = schemars::schema_for!(ListedFault).to_value();
    let names: BTreeSet<&str> = samples().iter().map(|fault| fault.kind.name()).collect();
    assert_eq!(schema["oneOf"].as_array().map(Vec::len), Some(names.len()), "{names:?}");
}

#[test]
fn a_kind_has_the_same_fields_in_a_list_and_in_a_step() {
    for fault in samples().iter().flat_map(|fault| fault.parts(1)) {
        let mut written = serde_json::to_value(&fault).expect("a fault is JSON");
        assert_eq!(ListedFault::deserialize(&written).ok().as_ref(), Some(&fault));
        let fields = written[fault.kind.name()].as_object_mut();
        fields.expect("a fault is written below its name").remove("at");
        if fault.kind.name() == "command" {
            assert!(Step::deserialize(&written).is_err(), "an episode has no commands");
            continue;
        }
        let step = Step::deserialize(&written).unwrap_or_else(|error| panic!("{written}: {error}"));
        assert_eq!(step.kind, fault.kind);
        assert_eq!(serde_json::to_value(&step).ok(), Some(written));
    }
}

#[test]
fn a_list_takes_neither_roles_nor_multiples_of_the_failover_time() {
    for fields in ["latency: { target: n1, delay: 0.1T", "remove: { target: n1, via: old"] {
        assert!(serde_saphyr::from_str::<Step>(&format!("{fields}, for: 1s }}")).is_ok());
        assert!(serde_saphyr::from_str::<ListedFault>(&format!("{fields}, at: 1s, for: 1s }}")).is_err());
    }
}

#[test]
fn only_a_partition_without_a_link_across_it_cuts_a_cluster_apart() {
    use judge::fault::Cut;
    for (shape, cut) in [
        ("isolate", Cut::Apart),
        ("split", Cut::Apart),
        ("bridge", Cut::Bridge),
        ("clients-only", Cut::Other),
    ] {
        let text = format!("partition: {{ shape: {shape}, at: 1s, for: 1s }}");
        let fault: ListedFault = serde_saphyr::from_str(&text).expect("it is a fault");
        assert_eq!(fault.kind.conduct().cut, Some(cut), "{shape}");
    }
}
