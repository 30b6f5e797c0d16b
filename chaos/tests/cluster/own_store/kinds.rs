//! A store with kinds of nodes: `tiers.yaml` has one data node, and two gateways of which it needs one.

use std::fs;
use std::process::Output;

use record::CheckStatus;

use super::check_without_stalls;
use crate::runs::{Scratch, chaos, faults, printed};
use crate::up::Up;

const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/tiers.yaml");

/// Runs one fault on a store, with further lines of the scenario.
pub(super) fn run(scratch: &Scratch, store: Option<&str>, seconds: u32, fault: &str, more: &str) -> Output {
    let scenario = scratch.write(&format!(
        "name: tiers\nduration: {seconds}s\nworkload: {{ rate: 30/s, clients: 4, fresh_keys: 50% }}\nfaults:\n  - {fault}\n{more}"
    ));
    scratch.run(&scenario, &["--target", store.unwrap_or(STORE), "--keep-going"])
}

/// The store file with one change.
fn changed(scratch: &Scratch, from: &str, to: &str) -> String {
    let (text, file) = (fs::read_to_string(STORE).unwrap(), scratch.path("tiers.yaml"));
    assert!(text.contains(from));
    fs::copy(STORE.replace(".yaml", ".py"), file.with_extension("py")).unwrap();
    fs::write(&file, text.replace(from, to)).unwrap();
    file.display().to_string()
}

const ONLY_DATA_NODE: &str = "kill: { target: all, of: data, at: 2s, for: 12s }";
const DEADLINE: &str = "checks: { recovers_within: 8s, min_acknowledged: 1 }";

#[test]
#[ignore = "needs time"]
fn slow_no_progress_is_due_while_a_kind_has_fewer_nodes_than_it_needs() {
    let scratch = Scratch::new();
    printed(&run(&scratch, None, 25, ONLY_DATA_NODE, DEADLINE), 0);
    assert_eq!(scratch.status_of("recovers_within"), CheckStatus::Pass);
    assert_eq!(faults(&scratch)[0].targets, ["n1"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_store_that_needs_more_nodes_of_a_kind_than_it_says_misses_its_deadline() {
    let scratch = Scratch::new();
    // The gateways know only the first data node.
    let store = changed(&scratch, "nodes: 1\n", "nodes: 2\n    needed: 1\n");
    run(&scratch, Some(&store), 25, "kill: { target: n1, at: 2s, for: 12s }", DEADLINE);
    assert_eq!(check_without_stalls(&scratch, "recovers_within").status, CheckStatus::Liveness);
}

#[test]
#[ignore = "needs time"]
fn slow_doctor_finds_no_mistake_in_a_store_with_kinds() {
    let scratch = Scratch::new();
    let doctor = chaos(&["doctor", STORE]).current_dir(scratch.folder.path()).output();
    let printed = printed(&doctor.unwrap(), 0);
    assert!(printed.contains("n1 of the kind `data`") && !printed.contains("warning"), "{printed}");
}

#[test]
fn up_prints_the_addresses_of_the_nodes_that_take_clients() {
    let (up, endpoints) = Up::start(&mut chaos(&["up", "--json", "--target", STORE]));
    assert_eq!((endpoints.len(), up.interrupt()), (2, Some(0)), "{endpoints:?}");
}
