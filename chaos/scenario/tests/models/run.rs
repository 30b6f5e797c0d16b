//! Runs a case, and has the real judge say what its record is worth.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex};

use judge::fault::RecordedFault;
use judge::{CheckOptions, RunRecord};
use record::{CheckName, FaultWindow, Nanos, Recovery, Verdict, evidence_of};
use scenario::Scenario;
use scenario::fault::{Fault, PlannedFault};

use crate::case::{Case, FAULTS, Harm, Mode, Model, Tick};
use crate::clients::Clients;
use crate::cluster::{Cluster, TICK};

/// A setting, and the value that the judge is told in the place of the true one.
pub(crate) type Misstatement = (&'static str, &'static str);

/// The verdict, and whether the record shows a broken promise.
pub(crate) fn run(case: &Case, misstated: Option<Misstatement>) -> (Verdict, bool) {
    let mut clients = Clients::new(Cluster::new(case));
    (0..case.end()).for_each(|now| clients.tick(now));
    let final_reads_from = Some(clients.read_back());
    let Clients { cluster, mut events, histories, observations, answers, counts, errors, .. } = clients;
    events.sort_by_key(|event| event.time);
    let mut settings =
        BTreeMap::from_iter(case.settings.iter().map(|(name, value)| (name.to_string(), value.to_string())));
    settings.extend(misstated.map(|(name, stated)| (name.to_owned(), stated.to_owned())));
    let unsupported = [
        CheckName::LogMatching,
        CheckName::LeaderCompleteness,
        CheckName::Monotonic,
        CheckName::AppliedWithinCommit,
        CheckName::SameState,
        CheckName::OneLeaderPerTerm,
    ];
    let mut record = RunRecord {
        nodes: (0..if case.has_one_address { 1 } else { case.nodes })
            .map(|node| cluster.name(node))
            .collect(),
        is_external: case.mode != Mode::Run,
        events,
        observations,
        answers,
        final_reads_from,
        final_write_acknowledged: Some(!cluster.needs_operator),
        unsupported_checks: unsupported
            .map(|name| (name.to_string(), "the model has none".to_owned()))
            .into(),
        settings_in_force: settings,
        evictions: case.evicts.then(|| "n1 has evicted keys".to_owned()),
        ..RunRecord::default()
    };
    (record.load.ended, record.load.load.counts) = (case.end() * TICK, counts);
    let scenario = scenario_of(case);
    match case.mode {
        Mode::ByHand => record_disturbances(&cluster, &errors, &mut record),
        _ => record_faults(&cluster, &scenario, &mut record),
    }
    let shows_broken_promise = cluster.truth.shows_broken_promise(case.nodes, case.model == Model::Shards);
    record.samples = cluster.samples;
    (scenario.judge(&mut record, &histories, &CheckOptions::default()).verdict, shows_broken_promise)
}

/// The scenario without its faults, but for an upgrade. The record has those.
fn scenario_of(case: &Case) -> Arc<Scenario> {
    static PARSED: Mutex<BTreeMap<String, Arc<Scenario>>> = Mutex::new(BTreeMap::new());
    let file = format!(
        "{}/tests/models/{}.yaml",
        env!("CARGO_MANIFEST_DIR"),
        format!("{:?}", case.model).to_lowercase()
    );
    let addresses =
        (1..=if case.has_one_address { 1 } else { case.nodes }).map(|port| format!("127.0.0.1:{port}"));
    let cluster = match case.mode {
        Mode::Run => format!("target: '{file}', nodes: {}", case.nodes),
        _ => format!("url: '{file}@{}'", Vec::from_iter(addresses).join(",")),
    };
    let locks = if case.has_locks { ", locks: { ttl: 1s }" } else { "" };
    let transactions = if case.has_transactions { ", transactions: {}" } else { "" };
    let upgrade = case.upgrade.map(|(name, value)| {
        format!("stop: {{ target: n1, at: 1s, for: 1s, settings: {{ {name}: {value} }} }}")
    });
    let text = format!(
        "name: model\nduration: 30s\ncluster: {{ {cluster} }}\nworkload: {{ timeout: 300ms{locks}{transactions} }}\n\
         checks: {{ recovers_within: 2s, min_acknowledged: 50 }}\nfaults: [{}]",
        upgrade.unwrap_or_default()
    );
    Arc::clone(PARSED.lock().unwrap().entry(text).or_insert_with_key(|text| Arc::new(parse(text))))
}

fn parse(text: &str) -> Scenario {
    Scenario::parse("model.yaml", text).unwrap_or_else(|error| panic!("{error}"))
}

static PLANS: LazyLock<Vec<PlannedFault>> = LazyLock::new(|| {
    let plan = |(text, ..): &(&str, Harm, u32)| {
        parse(&format!("name: a\nduration: 9s\ncluster: {{ nodes: 5 }}\nfaults: [{text}, at: 1s }}]"))
            .expand()
            .remove(0)
    };
    FAULTS.iter().map(plan).collect()
});

fn command(is_by_hand: bool) -> RecordedFault {
    RecordedFault { is_by_hand, ..PlannedFault { kind: Fault::by_hand(), ..PLANS[0].clone() }.recorded() }
}

fn record_faults(cluster: &Cluster<'_>, scenario: &Scenario, record: &mut RunRecord) {
    for hit in &cluster.hits {
        let (harm, from, until) = (hit.fault.harm, hit.fault.ticks.start, hit.fault.ticks.end);
        let targets = Vec::from_iter(hit.targets.iter().map(|node| cluster.name(*node)));
        match cluster.case.mode {
            Mode::Run if harm == Harm::Upgrade => {
                add(record, scenario.expand().remove(0).recorded(), targets.clone(), from, until)
            }
            Mode::Run => add(record, PLANS[hit.fault.row].clone().recorded(), targets.clone(), from, until),
            Mode::LoneCommands => add(record, command(false), record.nodes.clone(), from, from + 2),
            _ => add(record, command(false), record.nodes.clone(), from, until),
        }
        for node in targets.iter().filter(|_| matches!(harm, Harm::Damage | Harm::Restore)) {
            record.errors.damage.begin(node, if harm == Harm::Damage { from } else { until } * TICK);
            if !hit.is_severe && harm == Harm::Damage {
                // It has refused to start, and got its files back.
                record.errors.damage.end(node, until * TICK - 1);
            }
        }
    }
}

/// A drill by hand takes errors and silent nodes for faults.
fn record_disturbances(cluster: &Cluster<'_>, errors: &[Tick], record: &mut RunRecord) {
    let silences = cluster.hits.iter().filter(|hit| hit.fault.harm.silences());
    let mut signs = Vec::from_iter(silences.map(|hit| hit.fault.ticks.start).chain(errors.iter().copied()));
    signs.sort_unstable();
    for signs in signs.chunk_by(|one, next| next - one < 50) {
        add(
            record,
            command(true),
            record.nodes.clone(),
            signs[0].saturating_sub(3),
            signs[signs.len() - 1] + 2,
        );
    }
}

fn add(record: &mut RunRecord, planned: RecordedFault, targets: Vec<String>, from: Tick, until: Tick) {
    let at = |tick: Tick| -> Nanos { tick * TICK };
    record.evidence_counts.push(1);
    record.windows.push(FaultWindow {
        kind: String::new(),
        label: format!(
            "{} ({})",
            planned.description.split(' ').next().unwrap_or_default(),
            targets.join(" ")
        ),
        targets,
        injecting: at(from),
        injected: Some(at(from)),
        healing: Some(at(until)),
        healed: Some(at(until)),
        lacks_heal: record.is_external && until - from <= 2,
        evidence: vec![evidence_of(true, "the model has felt it".to_owned())],
        recovery: Recovery::default(),
    });
    record.plan.push(planned);
}
