//! Runs on a store that only a store file describes: the small Raft store in `store.py`.

mod bench;
mod chores;
mod commands;
mod doctor;
mod etcd_http;
mod faults;
mod gate;
mod grpc;
mod kinds;
mod launch;
mod pace;
mod programs;
mod secrets;
mod topology;
mod upgrades;
mod variant;
mod verdicts;

use std::fs;

use record::{Check, Verdict};

use crate::runs::{Scratch, chaos};

pub(crate) use variant::Variant;

/// A check of a run, judged again without the stalls of this machine, which would excuse a planted outage now and then.
fn check_without_stalls(scratch: &Scratch, name: &str) -> Check {
    let file = scratch.out().join("facts.json");
    let mut facts: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    facts["observed"]["stalls"].as_array_mut().unwrap().clear();
    fs::write(file, facts.to_string()).unwrap();
    let output = chaos(&["check", "--json"]).arg(scratch.out()).output().unwrap();
    let verdict: Verdict = serde_json::from_slice(&output.stdout).unwrap();
    verdict.checks.into_iter().find(|check| check.name == name).unwrap()
}
