//! What a fault declares is what it uses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::*;
use crate::store::Store;
use crate::syntax::Span;
use crate::testbed::fake::Fake;
use crate::testbed::run_now;

/// Faults of every kind for the reference store, with the variety of random schedules.
pub(crate) fn samples() -> Vec<Fault> {
    let drawn = RandomKind::ALL.iter().flat_map(|kind| {
        (0..10).flat_map(|seed| {
            FaultProfile::draw(5, &Store::Raft, Some(&[*kind]), seed).faults(Duration::from_secs(120))
        })
    });
    let second = Span(Duration::from_secs(1)).into();
    let listed = Fault::RollingRestart(RollingRestart {
        at: second,
        length: second,
        between: second,
    });
    drawn.map(|fault| fault.value).chain([listed]).collect()
}

/// The capabilities of the operations that inject and heal a fault.
fn used_by(fault: &Fault) -> BTreeSet<Capability> {
    let (mut testbed, mut rng) = (Fake::new(1), ChaCha8Rng::seed_from_u64(0));
    for step in fault.steps(1).unwrap_or_else(|| vec![fault.clone()]) {
        let mut injection = Injection::new(0, &[0], Duration::ZERO, &mut rng);
        assert!(run_now(step.inject(&mut testbed, &mut injection)).is_ok());
        assert!(run_now(step.heal(&mut testbed, &mut injection)).is_ok());
    }
    testbed.used
}

#[test]
fn a_fault_declares_what_it_uses_and_a_kind_what_its_faults_use() {
    let mut by_kind = BTreeMap::<&str, BTreeSet<Capability>>::new();
    for fault in samples() {
        let used = used_by(&fault);
        assert_eq!(BTreeSet::from_iter(fault.capabilities()), used, "{fault:?}");
        by_kind.entry(fault.name()).or_default().extend(used);
    }
    for kind in RandomKind::ALL {
        let declared = kind.needs().iter().chain(kind.default_mix_needs());
        assert_eq!(
            declared.copied().collect::<BTreeSet<_>>(),
            by_kind[kind.name()],
            "{kind:?}"
        );
    }
}

#[test]
fn every_kind_has_a_sample() {
    let schema = schemars::schema_for!(Fault).to_value();
    let names: BTreeSet<&str> = samples().iter().map(Fault::name).collect();
    assert_eq!(
        schema["oneOf"].as_array().map(Vec::len),
        Some(names.len()),
        "{names:?}"
    );
}

/// A fault that was in force from `at` until `healed`, without evidence.
pub(crate) fn window(targets: &[&str], at: record::Nanos, healed: record::Nanos) -> record::FaultWindow {
    record::FaultWindow {
        kind: "kill".to_owned(),
        label: format!("kill {}", targets.join(" ")),
        targets: targets.iter().map(|name| (*name).to_owned()).collect(),
        injecting: at,
        injected: Some(at),
        healing: Some(healed),
        healed: Some(healed),
        evidence: Vec::new(),
        recovery: record::Recovery::default(),
    }
}
