//! The crash states that a tracer keeps.

use std::collections::BTreeSet;

use tracer::{CrashState, Model, Request, Watch};

use super::{DISKS, Probe};

/// The files in each state that was kept before the last of these calls. The disk had the file `a` with the text `old`.
fn states_of(model: Model, calls: &str) -> BTreeSet<String> {
    let probe = Probe::start(Watch { crash_states: Some(model), ..DISKS });
    probe.run("write('a', 'old')");
    probe.ask(Request::SyncAll);
    probe.run(&format!("{calls}, os.mkdir('last')"));
    let (whole, states) =
        (probe.files(), probe.ask(Request::ListStates(testkit::seed())).crash_states.states);
    let build = |state| {
        probe.ask(Request::state(state));
        probe.files().replace('\0', "")
    };
    let last = (0..states.len()).filter(|state| states[*state].point == "before `create` of last");
    let built = last.map(build).collect();
    assert_eq!(build(0), whole, "the first state is the data at the end");
    built
}

#[test]
fn the_states_of_one_moment_are_all_that_its_model_allows() {
    let replace = "write('b', 'new'), sync('b'), os.rename('b', 'a'), write('c', '')";
    assert_eq!(Vec::from_iter(states_of(Model::Ext4, replace)), ["a=new", "a=new c=", "a=old b=new"]);
    assert_eq!(
        Vec::from_iter(states_of(Model::Posix, replace).into_iter().filter(|files| files.ends_with("c="))),
        ["a=new c=", "a=old b=new c=", "a=old c="]
    );
    assert_eq!(
        Vec::from_iter(states_of(Model::Posix, "write('a', 'new', flags=os.O_TRUNC)")),
        ["a=", "a=new", "a=old"]
    );
    assert_eq!(Vec::from_iter(states_of(Model::Posix, "write('a', 'new'), sync('a')")), ["a=new"]);
}

#[test]
fn an_undone_change_can_be_taken_back_as_far_as_the_model_allows() {
    let probe = Probe::start(Watch { crash_states: Some(Model::Ext4), ..DISKS });
    probe.run("write('a', 'old'), write('b1', 'old')");
    probe.ask(Request::SyncAll);
    probe.run("write('a', 'new'), write('b1', 'new'), os.mkdir('c'), os.mkdir('d')");
    let states = probe.ask(Request::ListStates(testkit::seed())).crash_states.states;
    let is_all_lost = |state: &CrashState| state.point == "at the end of the run" && state.undone.len() == 4;
    let index = states.iter().position(is_all_lost).unwrap();
    let undone = probe.ask(Request::state(index)).undone;
    let with_only = |kind: &str| {
        let only = undone.iter().filter(|change| change.kind == kind).map(|change| change.id).collect();
        probe.ask(Request::BuildState { index, only: Some(only), into: None });
        probe.files()
    };
    assert_eq!(with_only("nothing"), "a=new b1=new c/ d/");
    assert_eq!(with_only("creation of d"), "a=new b1=new c/");
    assert_eq!(with_only("creation of c"), "a=new b1=new", "ext4 keeps the order of names");
    assert_eq!(with_only("write to *"), "a=new b1=old c/ d/");
}

#[test]
fn an_undone_change_has_its_age_and_that_of_the_last_sync_by_the_node() {
    let probe = Probe::start(Watch { crash_states: Some(Model::Ext4), ..DISKS });
    probe.run("write('a', 'old'), sync('a'), write('b', 'old')");
    probe.ask(Request::SyncAll);
    probe.run("write('a', 'new'), write('b', 'new'), os.mkdir('c')");
    let states = probe.ask(Request::ListStates(testkit::seed())).crash_states.states;
    let is_all_lost = |state: &CrashState| state.point == "at the end of the run" && state.undone.len() == 3;
    let undone = probe.ask(Request::state(states.iter().position(is_all_lost).unwrap())).undone;
    assert_eq!(
        Vec::from_iter(undone.iter().map(|one| (one.what.as_str(), one.is_of_name, one.sync_age.is_some()))),
        [("creation of c", true, false), ("write to b", false, false), ("write to a", false, true)]
    );
    let ages = [undone[0].age, undone[1].age, undone[2].age, undone[2].sync_age].map(Option::unwrap);
    assert!(ages.is_sorted(), "{ages:?}");
}

#[test]
fn a_tracer_leaves_nothing_beside_the_data() {
    let mut probe = Probe::start(Watch { crash_states: Some(Model::Ext4), ..DISKS });
    probe.run("write('a', 'old'), os.unlink('a')");
    let count = |probe: &Probe| std::fs::read_dir(probe.folder.path()).unwrap().count();
    assert_eq!(count(&probe), 2);
    probe.tracer = tracer::Tracer::start(env!("CARGO_BIN_EXE_chaos").as_ref(), DISKS, &probe.data()).unwrap();
    assert_eq!(count(&probe), 1);
}
