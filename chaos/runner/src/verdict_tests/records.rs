//! Two properties of verdicts, on the runs in `chaos/records`: no fault excuses a bug outside its reach, and none reaches backwards.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use analysis::history::{FIRST_STRONG_READER, shown_at};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::transaction::{Step, TransactionEvent};
use record::{
    Change, Check, CheckName, CheckStatus, Event, EventKind, Function, Observation, Outcome, Role,
    ScanAnswer, Value,
};
use reports::open_run;
use scenario::store::Assumption;
use scenario::workloads::locks::{LockOperation, LockOutcome, Verb};
use scenario::workloads::transactions::Transaction;
use storefile::guarantees::Allows;

use super::*;
use crate::folder::{SavedRun, Terms};

const SECOND: Nanos = 1_000_000_000;
/// The time from one planted operation to the next.
const STEP: Nanos = 1_000;
const PROCESS: u64 = FIRST_STRONG_READER + 1_000_000;
const KEY: &str = "planted";
const LATER_FAULTS: [&str; 7] = [
    "kill: {",
    "stop: {",
    "power-loss: {",
    "partition: { shape: isolate,",
    "disk: { effect: bit-flip,",
    "backup-restore: {",
    "clock: { jump: 60s,",
];

#[derive(Debug, Clone, Copy)]
enum Bug {
    StaleRead,
    LostUpdate,
    CircularInformationFlow,
    TwoHolders,
    InventedValueInScan,
}

impl Bug {
    const ALL: [Bug; 5] = [
        Bug::StaleRead,
        Bug::LostUpdate,
        Bug::CircularInformationFlow,
        Bug::TwoHolders,
        Bug::InventedValueInScan,
    ];

    fn check(self) -> CheckName {
        match self {
            Bug::StaleRead | Bug::LostUpdate => CheckName::Linearizable,
            Bug::CircularInformationFlow => CheckName::Isolation,
            Bug::TwoHolders => CheckName::MutualExclusion,
            Bug::InventedValueInScan => CheckName::Scans,
        }
    }

    /// Whether the scenario has the workload, and its store does not allow this bug at all times.
    fn fits(self, scenario: &Scenario) -> bool {
        let guarantees = scenario.guarantees(&scenario.given_settings(&[]));
        !guarantees.allows(Allows::Divergence)
            && match self {
                Bug::StaleRead => scenario.checks.linearizable,
                Bug::LostUpdate => scenario.checks.linearizable && !guarantees.allows(Allows::LostUpdates),
                Bug::CircularInformationFlow => scenario.workload.transactions.is_some(),
                Bug::TwoHolders => scenario.workload.locks.is_some(),
                Bug::InventedValueInScan => {
                    scenario.cluster.target.assumes(Assumption::ExactSamples)
                        && guarantees.allowances.is_empty()
                }
            }
    }

    /// Adds operations on a key of their own, which `node` answers from `at` on.
    fn plant(self, SavedRun { record, histories, .. }: &mut SavedRun, node: &str, at: Nanos) {
        let one = |value: &str| Value::One(value.to_owned());
        let swap = |new: &str| (Function::Cas, Value::Pair(Some("a".to_owned()), Some(new.to_owned())));
        let mut operations = vec![(Function::Write, one("a"))];
        match self {
            Bug::StaleRead => operations.extend([(Function::Write, one("b")), (Function::Read, one("a"))]),
            Bug::LostUpdate => operations.extend([swap("b"), swap("c")]),
            Bug::CircularInformationFlow => histories.transactions.extend([
                reads_the_other(PROCESS, ["planted-x", "planted-y"], node, at),
                reads_the_other(PROCESS + 1, ["planted-y", "planted-x"], node, at),
            ]),
            Bug::TwoHolders => {
                histories.locks.extend([grant("a", node, at), grant("b", node, at + 2 * STEP)])
            }
            Bug::InventedValueInScan => record.observations.push(Observation::Scan(ScanAnswer {
                begun: at + 2 * STEP,
                time: at + 3 * STEP,
                node: node.to_owned(),
                start: KEY.to_owned(),
                end: Some(format!("{KEY}0")),
                index: 1,
                entries: vec![Change { index: 1, key: KEY.to_owned(), value: Some("invented".to_owned()) }],
            })),
        }
        for (from, (f, value)) in (at..).step_by(2 * STEP as usize).zip(operations) {
            let asked = if f == Function::Read { Value::Absent } else { value.clone() };
            record.events.push(Event::bare(PROCESS, EventKind::Invoke, f, KEY.to_owned(), asked, from));
            record.events.push(Event {
                node: Some(node.to_owned()),
                ..Event::bare(PROCESS, EventKind::Ok, f, KEY.to_owned(), value, from + STEP)
            });
        }
        record.events.sort_by_key(|event| event.time);
        histories.transactions.sort_by_key(|one| one.invocation.time);
        histories.locks.sort_by_key(|one| one.invoked);
    }
}

/// A transaction that appends to one key, and reads the append of a concurrent one to the other.
fn reads_the_other(process: u64, [own, other]: [&str; 2], node: &str, at: Nanos) -> Transaction {
    let event = |kind, time, list| {
        let (key, element) = (own.to_owned(), "1".to_owned());
        let read = Step::Read { key: other.to_owned(), list };
        TransactionEvent {
            node: Some(node.to_owned()),
            ..TransactionEvent::new(process, kind, time, vec![Step::Append { key, element }, read])
        }
    };
    Transaction {
        invocation: event(EventKind::Invoke, at, None),
        completion: Some(event(EventKind::Ok, at + STEP, Some(vec!["1".to_owned()]))),
    }
}

fn grant(owner: &str, node: &str, at: Nanos) -> LockOperation {
    LockOperation {
        client: 0,
        f: Verb::Acquire,
        name: KEY.to_owned(),
        owner: owner.to_owned(),
        node: node.to_owned(),
        invoked: at,
        completed: at + STEP,
        outcome: LockOutcome::Granted { token: Some(at), ttl: SECOND },
    }
}

/// The records in random order.
fn records(random: &mut ChaCha8Rng) -> Vec<PathBuf> {
    let entries = |folder: PathBuf| folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let stores = entries(Path::new(env!("CARGO_MANIFEST_DIR")).join("../records"));
    let mut all: Vec<PathBuf> = stores.filter(|path| path.is_dir()).flat_map(entries).collect();
    all.sort();
    all.shuffle(random);
    all
}

/// A record with all its facts, if its scenario is wanted.
fn read(path: &Path, is_wanted: impl Fn(&Scenario) -> bool) -> Option<SavedRun> {
    let folder = open_run(path).unwrap();
    let run = is_wanted(&Scenario::of_run(&folder).unwrap().0)
        .then(|| SavedRun::read(&folder, Terms::default()))?;
    Some(run.unwrap()).filter(|run| run.record.incomplete.is_none())
}

fn checks(run: &mut SavedRun) -> Vec<Check> {
    run.scenario.judge(&mut run.record, &run.histories, &CheckOptions::default()).verdict.checks
}

fn has(checks: &[Check], name: CheckName, status: CheckStatus) -> bool {
    checks.iter().any(|check| check.name == name && check.status == status)
}

/// Whether no fault can explain what `node` answers at this time. It follows the manual, and uses nothing of the timeline.
fn is_beyond_reach(run: &SavedRun, effects: &[record::effects::FaultEffect], node: &str, at: Nanos) -> bool {
    let (record, guarantees) = (&run.record, run.scenario.guarantees(&run.record.settings_in_force));
    let leaders = |from: Nanos, until: Nanos| -> BTreeSet<&String> {
        let samples = record.samples.iter().filter(|one| (from..=until).contains(&one.time));
        samples.filter(|one| one.role == Role::Leader).map(|one| &one.node).collect()
    };
    let has_roles = !leaders(0, Nanos::MAX).is_empty() && !run.scenario.cluster.target.has_shards();
    let mut begun = record.windows.iter().zip(effects).filter(|(fault, _)| fault.injecting <= at + STEP * 10);
    let is_calm = begun.all(|(fault, effect)| {
        let healed = fault.healed.unwrap_or(Nanos::MAX);
        let is_over = healed.saturating_add(if has_roles { SECOND } else { 16 * SECOND }) < at;
        let since = leaders(fault.injecting, at + 2 * SECOND);
        let is_elsewhere = has_roles
            && since.len() == 1
            && fault.targets.iter().all(|hit| hit != node && !since.contains(hit));
        (is_over || !(guarantees.needs_causes(true) || fault.kind == "clock"))
            && (is_elsewhere || guarantees.survives_damage || !effect.alters_files())
    });
    let has_one_leader = || {
        let (before, after) =
            (leaders(at.saturating_sub(2 * SECOND), at), leaders(at + SECOND, at + 2 * SECOND));
        before == after && leaders(at, at + SECOND).len() == 1 && before.len() == 1
    };
    is_calm && (!has_roles || !guarantees.needs_causes(true) || has_one_leader())
}

/// Plants a bug into each of some records that did not have it, and has `test` look at the result and the time of the bug.
fn with_planted_bugs(count: usize, mut test: impl FnMut(SavedRun, Bug, Nanos, &mut ChaCha8Rng, &str)) {
    let mut random = ChaCha8Rng::seed_from_u64(testkit::seed());
    for bug in Bug::ALL {
        let mut planted = 0;
        for path in records(&mut random) {
            if planted == count {
                break;
            }
            let Some(mut run) = read(&path, |scenario| bug.fits(scenario)) else {
                continue;
            };
            let effects = run.record.effects(&run.scenario.brief(&run.record));
            let answers = run.record.events.iter().filter(|event| event.kind == EventKind::Ok);
            let answers = answers.filter(|event| event.time < run.record.load.ended);
            let mut places =
                Vec::from_iter(answers.filter_map(|event| Some((event.node.clone()?, event.time))));
            places.shuffle(&mut random);
            let place =
                places.into_iter().take(50).find(|(node, at)| is_beyond_reach(&run, &effects, node, *at));
            let before = checks(&mut run);
            let is_open = !has(&before, bug.check(), CheckStatus::Violation)
                && !has(&before, CheckName::Adapter, CheckStatus::Inconclusive);
            if let Some((node, at)) = place.filter(|_| is_open) {
                bug.plant(&mut run, &node, at);
                planted += 1;
                test(run, bug, at, &mut random, &format!("{bug:?} at {node} at {at} in {}", path.display()));
            }
        }
        assert!(planted >= count.min(3), "only {planted} records take {bug:?}");
    }
}

/// Adds a fault that begins soon after `time`, and perhaps a failover that follows from it. Returns what it has added.
fn add_fault(record: &mut RunRecord, time: Nanos, random: &mut ChaCha8Rng) -> String {
    let kind = LATER_FAULTS.choose(random).unwrap();
    let text = format!("name: a\nduration: 9s\nfaults: [{kind} target: n1, at: 1s, for: 1s }}]");
    let planned = Scenario::parse("a.yaml", &text).unwrap().expand().remove(0).recorded();
    let mut targets = Vec::from_iter(record.nodes.iter().map(String::as_str));
    targets.shuffle(random);
    targets.truncate(random.random_range(1..=targets.len()));
    // Nodes are polled up to every 500 ms, so that the last two samples before a failover do not show its time.
    let fails_over = random.random_bool(0.5);
    let from = time + STEP * 10 + random.random_range(0..SECOND) + if fails_over { 2 * SECOND } else { 0 };
    record.windows.push(window(&targets, from, from + SECOND));
    record.plan.push(planned);
    record.evidence_counts.push(0);
    for sample in record.samples.iter_mut().filter(|sample| fails_over && sample.time > from) {
        if let Some(place) = record.nodes.iter().position(|node| *node == sample.node) {
            sample.node.clone_from(&record.nodes[(place + 1) % record.nodes.len()]);
        }
    }
    format!("`{kind}` of {targets:?} at {from}, with a failover: {fails_over}")
}

fn planted_bugs_are_reported(count: usize) {
    with_planted_bugs(count, |mut run, bug, _, _, what| {
        let checks = checks(&mut run);
        assert!(has(&checks, bug.check(), CheckStatus::Violation), "{what}: {checks:#?}");
    });
}

fn later_faults_leave_violations(count: usize) {
    let stays = |mut run: SavedRun, name, time, random: &mut ChaCha8Rng, what: &str| {
        let faults = [(); 2].map(|()| add_fault(&mut run.record, time, random));
        let checks = checks(&mut run);
        assert!(has(&checks, name, CheckStatus::Violation), "{what}, {faults:?}: {checks:#?}");
    };
    with_planted_bugs(count, |run, bug, at, random, what| stays(run, bug.check(), at, random, what));
    let mut random = ChaCha8Rng::seed_from_u64(testkit::seed());
    let real = records(&mut random).into_iter().filter_map(|path| {
        let folder = open_run(&path).unwrap();
        let is_violation = folder.read_verdict().unwrap()?.outcome == Outcome::Violation;
        let mut run = read(&path, |_| is_violation)?;
        let mut failed = checks(&mut run).into_iter().filter(|check| check.status == CheckStatus::Violation);
        let proof = failed.find(|check| check.name == CheckName::Linearizable)?.witness?;
        Some((run, shown_at(&proof), path))
    });
    for (run, time, path) in real.take(count) {
        stays(run, CheckName::Linearizable, time, &mut random, &path.display().to_string());
    }
}

#[test]
fn a_bug_outside_the_reach_of_the_faults_is_reported() {
    planted_bugs_are_reported(3);
}

#[test]
fn a_fault_after_a_violation_does_not_take_it_away() {
    later_faults_leave_violations(3);
}

#[test]
#[ignore = "takes minutes"]
fn long_proof_both_properties_hold_for_every_record() {
    planted_bugs_are_reported(usize::MAX);
    later_faults_leave_violations(usize::MAX);
}
