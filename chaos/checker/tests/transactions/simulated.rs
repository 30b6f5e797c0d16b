//! Long histories, on which searches have to stay within their budgets.

use checker::CheckStatus;
use checker::transactions::judge;
use checker::transactions::{Isolation, check};

use super::loaded;
use super::store::Workload;

#[test]
fn a_simulated_store_gets_the_model_that_it_provides() {
    for has_registers in [false, true] {
        for (provided, broken) in [
            (Isolation::StrictSerializable, None),
            (Isolation::StrongSnapshotIsolation, Some(Isolation::Serializable)),
            (Isolation::StrongReadCommitted, Some(Isolation::SnapshotIsolation)),
        ] {
            let workload = Workload {
                transactions: 3000,
                level: provided.level(),
                has_registers,
                seed: testkit::seed_or(1),
            };
            let mut text = Vec::new();
            workload.write(&mut text).unwrap();
            let judgement = judge(&loaded(text), provided);
            let found = (judgement.check.status, judgement.strongest, judgement.weakest_broken());
            let expected = (CheckStatus::Pass, Some(provided), broken);
            assert_eq!(found, expected, "{workload:?}: {}", judgement.check.detail);
            assert!(judgement.counts.overlapping > judgement.counts.committed / 2, "{:?}", judgement.counts);
        }
    }
}

fn serially(transactions: impl Iterator<Item = String>) -> String {
    let events =
        |steps| ["invoke", "ok"].map(|kind| format!("{{:type :{kind}, :process 0, :value [{steps}]}}\n"));
    transactions.flat_map(events).collect()
}

#[test]
fn many_readers_before_many_unread_appends_need_no_edge_for_each_pair() {
    let reads = (0..20_000).map(|_| "[:r 1 nil]".to_owned());
    let appends = (0..20_000).map(|element| format!("[:append 1 {element}]"));
    let history = loaded(serially(reads.chain(appends)));
    assert_eq!(check(&history, Isolation::StrictSerializable).status, CheckStatus::Pass);
}

#[test]
fn one_stale_read_in_a_large_component_is_proved_by_two_transactions() {
    let others = (1..5000).map(|key| format!("[:append {key} 1]"));
    let all = ["[:append 0 1]".to_owned()].into_iter().chain(others).chain(["[:r 0 []]".to_owned()]);
    let text: String = serially(all).replace(":process 0, ", "");
    let judgement = judge(&loaded(text), Isolation::StrictSerializable);
    let lines: Vec<u64> = judgement.proofs[0].transactions.iter().map(|one| one.line).collect();
    assert_eq!(lines, [2, 10_002], "{}", judgement.check.detail);
}

#[test]
fn a_long_cycle_needs_no_recursion_and_has_a_short_sentence() {
    const LENGTH: usize = 20_000;
    let ring = (0..LENGTH).map(|key| format!("[:r {key} nil] [:append {} 1]", (key + 1) % LENGTH));
    let judgement = judge(&loaded(serially(ring)), Isolation::Serializable);
    assert_eq!(judgement.proofs[0].edges.len(), LENGTH);
    let detail = judgement.check.detail;
    assert!(detail.contains("and so on for 19,988 more edges") && detail.len() < 2000, "{detail}");
}
