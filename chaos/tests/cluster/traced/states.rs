//! The crash states that a tracer keeps.

use std::collections::BTreeSet;

use tracer::{Model, Request, Watch};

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
        probe.ask(Request::BuildState(state, None));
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
fn a_tracer_leaves_nothing_beside_the_data() {
    let mut probe = Probe::start(Watch { crash_states: Some(Model::Ext4), ..DISKS });
    probe.run("write('a', 'old'), os.unlink('a')");
    let count = |probe: &Probe| std::fs::read_dir(probe.folder.path()).unwrap().count();
    assert_eq!(count(&probe), 2);
    probe.tracer = tracer::Tracer::start(env!("CARGO_BIN_EXE_chaos").as_ref(), DISKS, &probe.data()).unwrap();
    assert_eq!(count(&probe), 1);
}
