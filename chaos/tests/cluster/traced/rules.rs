//! Errors, stalls and breakpoints.

use std::time::Duration;

use nix::sys::signal::Signal;
use tracer::{Action, CrashPoint, FirstSight, Hits, Model, Moment, Operation, Request, Rule, RuleId, Watch};

use super::power::with_old_file;
use super::{DISKS, Probe};
use crate::runs::signal;

const RULE: RuleId = RuleId::Fault(0);
const EIO: Action = Action::IoError { seed: 1 };

impl Probe {
    fn add(&self, action: Action, operations: &[Operation]) {
        self.ask(Request::AddRule(RULE, Rule::new(action, operations)));
    }

    fn heal(&self) -> Hits {
        self.ask(Request::RemoveRule(RULE)).hits
    }

    fn await_hit(&self) -> (Operation, String) {
        testkit::eventually("a hit", || self.ask(Request::Hits(RULE)).hits.first.ok_or("none"))
    }
}

#[test]
fn a_process_inherits_a_failed_sync_only_if_it_starts_after_the_one_that_saw_it() {
    let probe = with_old_file();
    probe.add(EIO, &[Operation::Sync]);
    probe.run("write('a', 'new'), os.system('exec sync a 2>/dev/null')");
    probe.heal();
    assert_eq!(probe.ask(Request::Status).bytes_inherited, 0);
    probe.run("os.system('true')");
    assert_eq!(probe.ask(Request::Status).bytes_inherited, 3);
}

#[test]
fn the_pages_of_a_failed_sync_count_as_clean_until_they_are_written_again() {
    let cut = Request::CutPower { model: Model::Ext4, torn: None };
    for (then, end, expected) in [
        ("sync('a')", cut.clone(), "old"),
        ("sync('a')", Request::Evict, "old"),
        ("write('a', '!', 3)", cut.clone(), "old"),
        ("write('a', '!', 3), sync('a')", cut, "new!"),
    ] {
        let probe = with_old_file();
        probe.add(EIO, &[Operation::Sync]);
        assert_eq!(probe.evaluate("write('a', 'new'), sync('a')"), "EIO");
        assert_eq!((probe.heal().bytes_dropped, probe.read("a").as_str()), (3, "new"));
        probe.run(then);
        probe.ask(end);
        assert_eq!(probe.read("a"), expected, "{then}");
    }
}

#[test]
fn each_descriptor_that_was_open_gets_the_error_of_a_sync_once() {
    let probe = with_old_file();
    probe.run("globals().update(one=os.open('a', os.O_RDWR), other=os.open('a', os.O_RDWR))");
    probe.add(EIO, &[Operation::Sync]);
    assert_eq!(probe.evaluate("os.write(one, b'new'), os.fsync(one)"), "EIO");
    probe.heal();
    assert!(probe.ask(Request::Status).owes_errors);
    let syncs = ["sync('a')", "os.fsync(one)", "os.fsync(other)", "os.fsync(other)"];
    assert_eq!(syncs.map(|call| probe.evaluate(call)), ["None", "None", "EIO", "None"]);
}

#[test]
fn a_breakpoint_at_first_sight_passes_known_points() {
    let point = |operation, moment| CrashPoint { operation, files: "*.log".to_owned(), moment };
    let known = [Operation::Create, Operation::Write, Operation::Rename]
        .map(|operation| point(operation, Moment::After));
    let probe = Probe::start(DISKS);
    let first_sight = Some(FirstSight { known: known.into(), patience: Duration::MAX });
    let operations = [Operation::Create, Operation::Write, Operation::Rename];
    probe.ask(Request::AddRule(
        RULE,
        Rule { first_sight, ..Rule::new(Action::Break(Moment::Before), &operations) },
    ));
    probe.send("write('1.log', 'x'), write('2.log', 'y'), os.rename('1.log', '3.log')");
    probe.await_hit();
    assert_eq!(probe.files(), "1.log=x 2.log=y");
    assert_eq!(probe.heal().point, Some((point(Operation::Rename, Moment::Before), 0)));
}

#[test]
fn each_error_reaches_the_program() {
    let probe = Probe::start(Watch { reads: true, ..DISKS });
    probe.run("write('a', 'old')");
    let full = Action::Full { always: false };
    for (action, operation, call, expected) in [
        (EIO, Operation::Read, "read('a')", "EIO"),
        (EIO, Operation::Rename, "os.rename('a', 'b')", "EIO"),
        (EIO, Operation::Sync, "write('a', 'new', flags=os.O_SYNC)", "EIO"),
        (EIO, Operation::Write, "write('../outside', 'new')", "3"),
        (Action::ShortWrite, Operation::Write, "write('a', 'four'), read('a')", "(2, 'fow')"),
        (
            Action::ShortWrite,
            Operation::Write,
            "os.writev(os.open('a', os.O_WRONLY), [b'abc', b'd']), read('a')",
            "(2, 'abw')",
        ),
        (full, Operation::Write, "write('a', 'x' * 5000)", "4096"),
        (full, Operation::Write, "write('a', 'x', 4096)", "ENOSPC"),
        (full, Operation::Write, "write('a', 'x'), os.statvfs('.').f_bavail", "(1, 0)"),
        (full, Operation::Write, "os.truncate('a', 1 << 20), write('a', 'x', 8192)", "ENOSPC"),
        (full, Operation::Create, "os.mkdir('d')", "ENOSPC"),
        (Action::Full { always: true }, Operation::Write, "write('a', 'x')", "ENOSPC"),
    ] {
        probe.add(action, &[operation]);
        assert_eq!(probe.evaluate(call), expected, "{action:?}: {call}");
        probe.heal();
    }
}

#[test]
fn a_rule_hits_only_its_files_and_its_count() {
    let probe = Probe::start(DISKS);
    probe.ask(Request::AddRule(
        RULE,
        Rule {
            files: Some("*.log".to_owned()),
            skip: 1,
            count: Some(1),
            ..Rule::new(EIO, &[Operation::Write])
        },
    ));
    let answers =
        ["1.log", "db", "2.log", "3.log"].map(|name| probe.evaluate(&format!("write('{name}', 'x')")));
    assert_eq!(answers, ["1", "1", "EIO", "1"]);
    let seen = probe.ask(Request::TakeOperations).operations;
    let seen = Vec::from_iter(seen.iter().map(|one| format!("{} {}", one.operation, one.files)));
    assert_eq!(seen, ["create *.log", "create db", "write *.log", "write db"]);
}

#[test]
fn a_stalled_sync_is_not_durable_and_its_node_can_be_paused() {
    let probe = with_old_file();
    probe.add(Action::Stall, &[Operation::Sync]);
    probe.send("sync('a')");
    probe.await_hit();
    signal(&probe.process, Signal::SIGSTOP);
    assert_eq!(probe.heal().calls, 1);
    testkit::eventually("a suspension", || {
        probe.ask(Request::Status).is_suspended.then_some(()).ok_or("it runs")
    });
    assert!(probe.answers.try_recv().is_err());
    signal(&probe.process, Signal::SIGCONT);
    assert_eq!(probe.answer(), "None");

    probe.add(Action::Stall, &[Operation::Sync]);
    probe.send("write('a', 'new', flags=os.O_DSYNC)");
    probe.await_hit();
    probe.cut(Model::Ext4, None);
    assert_eq!(probe.files(), "a=old");
}

#[test]
fn a_breakpoint_holds_the_node_exactly_there_also_after_a_restart() {
    for (moment, expected) in [(Moment::Before, "a=old"), (Moment::After, "b=old")] {
        let mut probe = with_old_file();
        probe.add(Action::Break(moment), &[Operation::Rename]);
        probe.restart();
        probe.send("os.rename('a', 'b'), os.unlink('b')");
        assert_eq!(probe.await_hit(), (Operation::Rename, "b".to_owned()));
        assert_eq!(probe.files(), expected);
        probe.heal();
        assert_eq!([probe.answer(), probe.files()], ["(None, None)", ""]);
    }
}
