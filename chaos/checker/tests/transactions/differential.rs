//! Holds the checker to a search of all orders, at all nine models, and checks every proof against its history.

use std::collections::BTreeSet;

use checker::CheckStatus;
use checker::transactions::Isolation;
use checker::transactions::judge;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use record::EventKind;
use record::transaction::{Action, Edge, EdgeKind, Level, Order, Phenomenon, Proof, ProofStep};

use super::random::{Sample, Step};
use super::{loaded, oracle};

#[test]
fn verdicts_on_lists_are_those_of_a_search_of_all_orders() {
    compare(false);
}

#[test]
fn verdicts_on_registers_are_those_of_a_search_of_all_orders() {
    compare(true);
}

fn compare(has_registers: bool) {
    let mut random = ChaCha8Rng::seed_from_u64(testkit::seed());
    let (mut passes, mut violations, mut undecided) = (0, 0, 0);
    let mut names = BTreeSet::new();
    for _ in 0..testkit::rounds(1000) {
        let sample = Sample::draw(&mut random, has_registers);
        let text = sample.edn();
        let history = loaded(&text);
        let holding: Vec<Isolation> =
            Isolation::ALL.iter().copied().filter(|one| oracle::satisfies(&sample, *one)).collect();
        let mut sentences = BTreeSet::new();
        let committed = sample.transactions.iter().filter(|one| one.outcome == EventKind::Ok);
        let has_read = committed.flat_map(|one| &one.steps).any(|(_, step)| matches!(step, Step::Read(_)));
        for model in Isolation::ALL.iter().copied() {
            let judgement = judge(&history, model);
            let context = format!("{model}: {}\n{text}", judgement.check.detail);
            match (judgement.check.status, holding.contains(&model)) {
                (CheckStatus::Inconclusive, _) if !has_read => continue,
                (CheckStatus::Pass, true) if has_read => passes += 1,
                (CheckStatus::Violation, false) => violations += 1,
                // Only an unknown order of writes can hide a violation, and a replay of so few transactions misses no pass.
                (CheckStatus::Inconclusive, false) if model.level() == Level::SnapshotIsolation => {
                    undecided += 1
                }
                (CheckStatus::Inconclusive, false)
                    if has_registers && model.level() == Level::Serializable =>
                {
                    undecided += 1
                }
                (status, holds) => panic!("{status:?}, but the search says {holds} for {context}"),
            }
            assert_eq!(judgement.strongest, holding.last().copied(), "{context}");
            if judgement.check.status == CheckStatus::Violation {
                assert!(model.implies(judgement.weakest_broken().unwrap()), "{context}");
            }
            if let Some(proof) = &judgement.lost_append {
                verify(&sample, proof).unwrap_or_else(|flaw| panic!("{flaw} in {proof:#?} for {context}"));
                assert_eq!(proof.transactions.len(), 2, "{context}");
            }
            for proof in &judgement.proofs {
                assert!(!holding.contains(&proof.broken.unwrap()), "{context}");
                verify(&sample, proof).unwrap_or_else(|flaw| panic!("{flaw} in {proof:#?} for {context}"));
                if sentences.insert(proof.sentence()) {
                    assert_holds_alone(&sample, proof);
                }
                names.insert(proof.name());
            }
        }
    }
    println!("{passes} passes, {violations} violations, {undecided} undecided; {names:?}");
    let all = passes + violations + undecided;
    assert!(
        all < 1000
            || (passes > all / 10 && violations > all / 10 && undecided < all / 200 && names.len() >= 8)
    );
}

/// Checks the involved steps of a proof alone. They must break its model, and not by a value whose write was left out.
fn assert_holds_alone(sample: &Sample, proof: &Proof) {
    let mut transactions = sample.transactions.clone();
    transactions.retain_mut(|one| {
        let Some(shown) = proof.transactions.iter().find(|shown| shown.line == one.end as u64 + 1) else {
            return false;
        };
        let mut steps = shown.steps.iter();
        one.steps.retain(|_| steps.next().unwrap().is_involved);
        true
    });
    let alone = Sample { transactions, ..*sample };
    let again = judge(&loaded(alone.edn()), proof.broken.unwrap());
    let context =
        format!("{}\n{}{}\nof\n{}", proof.sentence(), alone.edn(), again.check.detail, sample.edn());
    assert_eq!(again.check.status, CheckStatus::Violation, "{context}");
    let found = Vec::from_iter(again.proofs.iter().map(|one| one.phenomenon));
    if proof.phenomenon.is_cycle() {
        // A lost update is a cycle with a name of its own.
        let is_cycle = |one: &Phenomenon| one.is_cycle() || *one == Phenomenon::LostUpdate;
        assert!(found.iter().any(is_cycle), "{context}");
    } else {
        assert!(found.contains(&proof.phenomenon), "{context}");
    }
}

/// Checks that every edge is true, and that those of a cycle are one which the model forbids.
fn verify(sample: &Sample, proof: &Proof) -> Result<(), String> {
    if let Some(edge) = proof.edges.iter().find(|edge| !is_true(sample, proof, edge)) {
        return Err(format!("a false edge: {}", edge.clause));
    }
    if !proof.phenomenon.is_cycle() {
        return Ok(());
    }
    let (model, count) = (proof.broken.unwrap(), proof.edges.len());
    let lines: BTreeSet<u64> = proof.transactions.iter().map(|one| one.line).collect();
    let ends = proof.edges.iter().map(|edge| (edge.from, edge.to));
    if count < 2
        || lines.len() < proof.transactions.len()
        || !ends.eq((0..count).map(|at| (at, (at + 1) % count)))
    {
        return Err("no simple cycle".into());
    }
    let kinds: Vec<EdgeKind> = proof.edges.iter().map(|edge| edge.kind).collect();
    let rw = kinds.iter().filter(|kind| **kind == EdgeKind::Rw).count();
    let has_adjacent = (0..count).any(|at| [kinds[at], kinds[(at + 1) % count]] == [EdgeKind::Rw; 2]);
    // An inferred edge stands for a second cycle, whose edges count for the class too.
    let is_inferred = proof.edges.iter().any(|edge| edge.clause.contains("would close a cycle"));
    let is_of_class = match (proof.phenomenon, model.level()) {
        (Phenomenon::WriteCycle, Level::ReadCommitted) => rw == 0 && !kinds.contains(&EdgeKind::Wr),
        (Phenomenon::CircularInformationFlow, Level::ReadCommitted) => {
            rw == 0 && kinds.contains(&EdgeKind::Wr)
        }
        (Phenomenon::SingleAntiDependency, Level::SnapshotIsolation) => rw == 1 || (is_inferred && rw == 0),
        (Phenomenon::NonadjacentAntiDependencies, Level::SnapshotIsolation) => rw > 1 && !has_adjacent,
        (Phenomenon::AntiDependencyCycle, Level::Serializable) => has_adjacent || is_inferred,
        _ => false,
    };
    let order = kinds.iter().map(|kind| match kind {
        EdgeKind::Process => Order::Process,
        EdgeKind::Realtime => Order::Realtime,
        _ => Order::None,
    });
    let order = order.max().unwrap();
    if !is_of_class || order > model.order() || (order < model.order() && !is_inferred) {
        return Err("a wrong name".into());
    }
    Ok(())
}

fn is_true(sample: &Sample, proof: &Proof, edge: &Edge) -> bool {
    let original = |member: usize| {
        let mut all = sample.transactions.iter();
        all.find(|one| one.end as u64 + 1 == proof.transactions[member].line).unwrap()
    };
    let (from, to) = (original(edge.from), original(edge.to));
    let is_earlier = from.outcome == EventKind::Ok && from.end < to.start;
    let Some((earlier, later)) = edge.steps else {
        return is_earlier && (edge.kind == EdgeKind::Realtime || from.process == to.process);
    };
    let shown = [&proof.transactions[edge.from].steps[earlier], &proof.transactions[edge.to].steps[later]];
    let ((key, earlier), (other_key, later)) = (&from.steps[earlier], &to.steps[later]);
    let is_same = |shown: &ProofStep, step: &Step| {
        let (values, is_write) = match step {
            Step::Write(value) => (vec![*value], true),
            Step::Read(result) => (result.clone(), false),
        };
        shown.is_involved
            && Some(&shown.key) == edge.key.as_ref()
            && is_write == matches!(shown.action, Action::Append | Action::Write)
            && shown.values.iter().map(|value| value.parse::<u32>().unwrap()).eq(values)
    };
    let acknowledged = sample.transactions.iter().filter(|one| one.outcome == EventKind::Ok);
    let mut lists = acknowledged.flat_map(|one| &one.steps).filter_map(|step| match step {
        (other, Step::Read(list)) if other == key && !sample.has_registers => Some(list),
        _ => None,
    });
    let holds = match (edge.kind, earlier, later) {
        (EdgeKind::Wr, Step::Write(value), Step::Read(result)) => result.contains(value),
        (EdgeKind::Rw, Step::Read(result), Step::Write(value)) => {
            !result.contains(value) || !proof.phenomenon.is_cycle()
        }
        (EdgeKind::Ww, Step::Write(first), Step::Write(second)) => lists.all(|list| {
            list.iter().position(|one| one == second).is_none_or(|at| list[..at].contains(first))
        }),
        _ => false,
    };
    holds
        && key == other_key
        && edge.key == Some(key.to_string())
        && is_same(shown[0], earlier)
        && is_same(shown[1], later)
}
