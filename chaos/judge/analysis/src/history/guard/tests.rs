use record::{FaultWindow, Function, MISMATCH, Recovery, Value};
use storefile::Claim;
use storefile::guarantees::{Allows, Guarantees};

use super::*;
use crate::timeline::{Demands, Events, Timeline};

/// Operations on one key at n1, one after the other.
#[derive(Default)]
struct Script {
    events: Vec<Event>,
    faults: Vec<FaultWindow>,
    allows: Vec<Allows>,
}

fn one(value: &str) -> Value {
    Value::One(value.to_owned())
}

impl Script {
    fn add(
        mut self,
        f: Function,
        asked: Value,
        answered: Value,
        kind: EventKind,
        error: Option<String>,
    ) -> Script {
        let time = self.events.len() as u64;
        let invoke = Event::bare(time, EventKind::Invoke, f, "k".to_owned(), asked, time);
        let end = Event {
            kind,
            value: answered,
            time: time + 1,
            node: Some("n1".to_owned()),
            error,
            ..invoke.clone()
        };
        self.events.extend([invoke, end]);
        self
    }

    fn write(self, value: &str) -> Script {
        self.add(Function::Write, one(value), one(value), EventKind::Ok, None)
    }

    fn error(self, value: &str, claim: Claim<'_>, words: &str) -> Script {
        let kind = if claim == Claim::NoRule { EventKind::Info } else { EventKind::Fail };
        let error = format!("no answer, at 127.0.0.1:1: {}", claim.error(words));
        self.add(Function::Write, one(value), one(value), kind, Some(error))
    }

    fn read(self, value: Option<&str>) -> Script {
        self.add(Function::Read, Value::Absent, value.map_or(Value::Absent, one), EventKind::Ok, None)
    }

    fn mismatch(self, expected: &str, new: &str) -> Script {
        let asked = Value::Pair(Some(expected.to_owned()), Some(new.to_owned()));
        self.add(Function::Cas, asked, Value::Absent, EventKind::Fail, Some(MISMATCH.to_owned()))
    }

    /// The status of `linearizable`, and the detail of `adapter`.
    fn judge(&self, trusts_errors: bool) -> (CheckStatus, String) {
        let checks = self.judged(trusts_errors, &Options::default()).checks;
        (checks[1].status, checks[0].detail.clone())
    }

    fn judged(&self, trusts_errors: bool, options: &Options) -> Judged {
        let adapter = Adapter {
            trusts_errors,
            acknowledges: "a.yaml:1".to_owned(),
            finds_value: "a.yaml:2".to_owned(),
            finds_absent: "a.yaml:3".to_owned(),
            finds_mismatch: "a.yaml:4".to_owned(),
        };
        let mut guarantees = Guarantees::linearizable();
        for allows in &self.allows {
            guarantees.allow(*allows, "it may", "manual");
        }
        let (guarantees, demands) = (&guarantees, &Demands::default());
        let events = Events {
            faults: &self.faults,
            effects: &Vec::from_iter(
                self.faults.iter().map(record::effects::FaultEffect::of_earlier_release),
            ),
            samples: &[],
            replicas: &[],
            damage: &Default::default(),
            promises: &[],
        };
        let assumptions = &crate::timeline::Assumptions::none();
        let context = CheckContext {
            guarantees,
            demands,
            timeline: &Timeline::new(
                events,
                guarantees,
                demands,
                crate::timeline::Layout::Replicas,
                assumptions,
            ),
        };
        let history = History::new(&self.events).unwrap();
        judge_guarded(&history, options, context, &adapter).judged
    }

    fn is_withdrawn_for(&self, evidence: &str, if_trusted: CheckStatus) {
        let (status, detail) = self.judge(false);
        assert!(status == CheckStatus::Inconclusive && detail.contains(evidence), "{status:?}: {detail}");
        assert!(!detail.contains("Also"), "{detail}");
        assert_eq!(self.judge(true).0, if_trusted);
    }
}

const FAIL: Claim<'_> = Claim::Fail("a.yaml:9");

#[test]
fn a_refused_write_that_is_read_puts_its_rule_in_doubt() {
    let script =
        Script::default().write("a").mismatch("x", "c").error("b", FAIL, "503 timed out").read(Some("b"));
    script.is_withdrawn_for("`503 timed out`, which is `fail` by a.yaml:9", CheckStatus::Violation);
}

#[test]
fn a_mismatch_is_checked_and_then_doubted() {
    let written = || Script::default().write("a");
    assert_eq!(written().mismatch("x", "b").read(Some("a")).judge(true).0, CheckStatus::Pass);
    written()
        .mismatch("a", "b")
        .read(Some("a"))
        .is_withdrawn_for("held the expected value", CheckStatus::Violation);
    written()
        .mismatch("a", "b")
        .read(Some("b"))
        .is_withdrawn_for("`mismatch` by a.yaml:4", CheckStatus::Violation);
}

#[test]
fn swaps_that_race_without_a_fault_are_doubted() {
    let swap = |script: Script, new: &str| {
        let pair = Value::Pair(Some("a".to_owned()), Some(new.to_owned()));
        script.add(Function::Cas, pair.clone(), pair, EventKind::Ok, None)
    };
    let is_violation_with_note = |script: &Script| {
        let (status, detail) = script.judge(false);
        assert!(
            status == CheckStatus::Violation && detail.contains("taken for a plain write"),
            "{status:?}: {detail}"
        );
    };
    let mut script = swap(swap(Script::default().write("a"), "b"), "c").read(Some("c"));
    is_violation_with_note(&script);
    // The second swap begins before the first one ends.
    script.events.swap(3, 4);
    (script.events[3].time, script.events[4].time) = (3, 4);
    script.is_withdrawn_for("has overwritten a concurrent write", CheckStatus::Violation);
    script.faults.push(FaultWindow {
        kind: "partition".to_owned(),
        label: "isolate n1".to_owned(),
        targets: vec!["n1".to_owned()],
        injecting: 1,
        injected: Some(1),
        healing: Some(6),
        healed: Some(6),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: Recovery::default(),
    });
    is_violation_with_note(&script);
}

#[test]
fn refusals_hide_no_other_violation() {
    let script =
        Script::default().error("x", FAIL, "no").read(Some("x")).write("a").error("y", FAIL, "no").write("b");
    assert_eq!(script.mismatch("x", "c").read(Some("a")).judge(false).0, CheckStatus::Violation);
}

#[test]
fn another_violation_hides_no_loss_that_is_in_doubt() {
    let options = Options { final_reads_from: Some(14), ..Options::default() };
    let checks = |last, trusts_errors| {
        let comes_back = Script::default().write("a").read(None).read(Some("a"));
        let stale = comes_back.mismatch("x", "y").write("b").read(Some("a"));
        let checks = stale.write("c").read(last).judged(trusts_errors, &options).checks;
        assert_eq!(checks[1].status, CheckStatus::Violation, "{checks:?}");
        let lost = checks.iter().find(|check| check.name == CheckName::LostWrites);
        (lost.unwrap().clone(), checks[0].detail.clone())
    };
    let ((doubted, why), (trusted, _)) = (checks(None, false), checks(None, true));
    assert_eq!((doubted.status, trusted.status), (CheckStatus::Inconclusive, CheckStatus::Violation));
    assert_eq!(doubted.detail, format!("if the adapter is right, {}", trusted.detail));
    assert!(why.contains("`lost_writes` inconclusive: a key was absent") && !why.contains("Also"), "{why}");

    let (kept, why) = checks(Some("c"), false);
    assert_eq!(kept.status, CheckStatus::Pass);
    assert!(!why.contains("inconclusive"), "{why}");
}

#[test]
fn an_error_page_is_doubted_and_a_damaged_value_is_not() {
    let read = |text| Script::default().write("a").read(Some(text));
    read("error: no leader")
        .is_withdrawn_for("a.yaml:2 takes an error for a value", CheckStatus::Inconclusive);
    assert_eq!(read("a:k:0000").judge(false).0, CheckStatus::Violation);
}

#[test]
fn an_absence_is_doubted_only_if_the_value_comes_back() {
    let absent = || Script::default().write("a").read(None);
    absent().read(Some("a")).is_withdrawn_for("`absent` by a.yaml:3", CheckStatus::Violation);
    assert_eq!(absent().write("b").read(Some("b")).judge(false).0, CheckStatus::Violation);
}

#[test]
fn a_node_that_is_down_acknowledges_nothing() {
    let writes =
        (0..10).fold(Script::default().write("a"), |script, number| script.write(&number.to_string()));
    let mut script = writes.read(Some("a"));
    let (status, detail) = script.judge(false);
    assert!(status == CheckStatus::Violation && detail.contains("`ok` by a.yaml:1"), "{detail}");
    script.faults.push(FaultWindow {
        kind: "kill".to_owned(),
        label: "kill n1".to_owned(),
        targets: vec!["n1".to_owned()],
        injecting: 1,
        injected: Some(1),
        healing: Some(22),
        healed: Some(22),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: Recovery::default(),
    });
    script.is_withdrawn_for("10 writes got `ok` from a node that was down", CheckStatus::Inconclusive);
    // Without a known leader, the same fault may have caused a failover.
    script.allows.push(Allows::LossInOutage);
    assert_eq!(script.judge(false).0, CheckStatus::NotPromised);
}

#[test]
fn divergence_allows_no_invented_value() {
    let allowing = |script: Script| Script { allows: vec![Allows::Divergence], ..script }.judge(true).0;
    let written = || Script::default().write("a").write("b");
    assert_eq!(allowing(written().read(Some("a"))), CheckStatus::NotPromised);
    assert_eq!(allowing(written().read(Some("c")).write("c")), CheckStatus::Violation);
}

#[test]
fn errors_without_a_rule_are_counted_by_their_text() {
    let errors = ["500 request 12345", "503 busy", "500 request 67890"].into_iter();
    let script =
        errors.fold(Script::default().write("a"), |script, words| script.error(words, Claim::NoRule, words));
    let (status, detail) = script.judge(false);
    assert_eq!(status, CheckStatus::Pass);
    assert!(
        detail
            .ends_with("3 errors without a rule, taken as unknown: 2 × `500 request 12345`, 1 × `503 busy`"),
        "{detail}"
    );
}

#[test]
fn a_body_without_a_length_is_in_doubt_only_where_a_fault_can_have_cut_it() {
    // The second operation lasts from 2 to 3.
    let during = |mut script: Script, has_length: bool, (kind, node, from): (&str, &str, u64)| {
        for end in script.events.iter_mut().filter(|end| end.kind == EventKind::Ok && !has_length) {
            end.error = Some(record::NO_LENGTH.to_owned());
        }
        script.faults.push(FaultWindow {
            kind: kind.to_owned(),
            label: kind.to_owned(),
            targets: vec![node.to_owned()],
            injecting: from,
            injected: Some(from),
            healing: Some(from + 1),
            healed: Some(from + 1),
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: Recovery::default(),
        });
        script.judge(true)
    };
    let start = || Script::default().write("a");
    let scripts: [&dyn Fn() -> Script; 6] = [
        &|| start().error("b", Claim::NoRule, "closed").read(Some("b:k:12")),
        &|| start().read(Some("a:k:12")),
        &|| start().read(None),
        &|| start().write("b").read(Some("a")),
        &|| start().mismatch("a", "b"),
        &|| start().error("b", FAIL, "no").read(Some("b")),
    ];
    for script in scripts {
        for kind in ["limit-data", "kill"] {
            let (status, detail) = during(script(), false, (kind, "n1", 2));
            assert!(status == CheckStatus::Inconclusive && detail.contains("Content-Length"), "{detail}");
        }
        for (has_length, fault) in [
            (true, ("limit-data", "n1", 2)),
            (false, ("limit-data", "n2", 2)),
            (false, ("limit-data", "n1", 6)),
            (false, ("latency", "n1", 2)),
        ] {
            assert_eq!(during(script(), has_length, fault).0, CheckStatus::Violation, "{fault:?}");
        }
    }
    let stale = start().write("b").read(Some("a"));
    assert_eq!(during(stale, false, ("limit-data", "n1", 4)).0, CheckStatus::Violation);
}

#[test]
fn a_failed_write_that_took_effect_is_shown_with_its_error_and_is_no_loss() {
    let options = Options { final_reads_from: Some(6), ..Options::default() };
    let failed = || Script::default().write("a").error("b", FAIL, "busy (10164)");
    let anomalies = |script: Script| script.read(Some("b")).judged(true, &options).anomalies;
    for allows in [vec![], vec![Allows::StaleReads]] {
        let found = anomalies(Script { allows, ..failed().read(Some("b")) }).remove(0);
        assert_eq!(found.headline(), "1 of 1 write reported as failed took effect");
        let proof = found.witness.unwrap();
        assert!(proof.sentence.contains("busy (10164)") && proof.operations.len() == 2, "{proof:?}");
    }
    assert_eq!(anomalies(failed().write("b")), []);
    assert_eq!(anomalies(failed().write("c"))[0].headline(), "1 of 2 acknowledged writes lost");
}
