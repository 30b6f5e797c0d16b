//! The verdicts on made-up records of real stores, faults and workloads. The judge's own tests know none of these.

mod excuses;
mod histories;
mod liveness;
mod locks;
mod outages;
mod records;
mod requests;
mod transactions;

use judge::fault::RecordedFault;
use judge::{CheckOptions, Judgement, RunRecord};
use record::{FaultWindow, Nanos};
use scenario::Scenario;
use scenario::fault::PlannedFault;
use scenario::workloads::Histories;

fn plan(scenario: &Scenario) -> Vec<RecordedFault> {
    scenario.expand().into_iter().map(PlannedFault::recorded).collect()
}

fn empty_record(scenario: &Scenario) -> RunRecord {
    RunRecord { plan: plan(scenario), ..RunRecord::default() }
}

/// The judgement of a record with these nodes.
fn verdict(scenario: &Scenario, nodes: &[String], record: &mut RunRecord) -> Judgement {
    record.nodes = nodes.to_vec();
    scenario.judge(record, &Histories::default(), &CheckOptions::default())
}

/// A fault that was in force from `at` until `healed`, without evidence.
fn window(targets: &[&str], at: Nanos, healed: Nanos) -> FaultWindow {
    FaultWindow {
        kind: "kill".to_owned(),
        label: format!("kill {}", targets.join(" ")),
        targets: targets.iter().map(|name| (*name).to_owned()).collect(),
        injecting: at,
        injected: Some(at),
        healing: Some(healed),
        healed: Some(healed),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: record::Recovery::default(),
    }
}
