//! The course of a violation: the faults, leaders and terms between the operations of its proof, and shortly before them.
//!
//! The course says what happened, not what was the cause. Several nodes may lead at once, and a store may have no terms.

use std::collections::BTreeMap;

use record::transaction::Proof;
use record::{CheckName, CheckStatus, EventKind, FaultWindow, Function, Nanos, NodeSample, Role, format};

use super::transactions::{TRANSACTIONS_MAX, outcome};
use super::{Finding, JudgedRun, operation_text_in};
use crate::detail::{Operation, seen, written};

/// A course begins this long before its proof, or with the episode of that time.
const LEAD_IN: Nanos = 3_000_000_000;
/// Roles are polled, so a node may answer as the leader this long before it is seen to lead.
const POLLING_DELAY: Nanos = 500_000_000;
/// Of more events, those nearest to the operations of the proof are kept.
const STEPS_MAX: usize = 40;

#[derive(Debug, Clone)]
pub(crate) struct Course {
    /// The start of the lead-in. Earlier steps were still in force then.
    pub(crate) since: Nanos,
    /// The first step of the proof.
    pub(crate) from: Nanos,
    /// When the violation first showed.
    pub(crate) shown_at: Nanos,
    /// In order of time.
    pub(crate) steps: Vec<Step>,
    omitted: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) time: Nanos,
    pub(crate) kind: StepKind,
    pub(crate) text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepKind {
    Fault,
    Heal,
    /// A node begins to lead.
    Leader,
    /// A leader has taken another role, or has stopped answering.
    Role,
    Client,
    Violation,
}

impl StepKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            StepKind::Fault => "fault",
            StepKind::Heal => "heal",
            StepKind::Leader | StepKind::Role => "role",
            StepKind::Client => "client",
            StepKind::Violation => "violation",
        }
    }

    fn at(self, time: Nanos, text: String) -> Step {
        Step { time, kind: self, text }
    }
}

impl Course {
    /// `None` unless the finding is a safety violation at a known time.
    pub(crate) fn of(judged: &JudgedRun<'_>, finding: &Finding<'_>) -> Option<Course> {
        let timeline = judged.run.timeline.as_ref().filter(|_| finding.status == CheckStatus::Violation)?;
        let of_transactions = finding.proofs.first().map(transactions);
        let proof = finding.witness.zip(finding.telling_operation());
        let proof = proof.filter(|_| of_transactions.is_none());
        let mut steps = of_transactions
            .or_else(|| proof.map(|(proof, telling)| operations(proof, telling)))
            .or_else(|| {
                let halt = timeline.halt.as_ref()?;
                Some(vec![StepKind::Violation.at(halt.seen, halt.sentence.clone())])
            })?;
        steps.extend(
            proof.and_then(|(_, telling)| first_violation(judged, known_at(telling))).into_iter().flatten(),
        );
        let from = steps.iter().map(|step| step.time).min()?;
        let violations = steps.iter().filter(|step| step.kind == StepKind::Violation);
        let shown_at = violations.map(|step| step.time).max()?;
        let episode = judged.episodes.runs.iter().rfind(|episode| episode.began <= from);
        let since = from.saturating_sub(LEAD_IN).min(episode.map_or(from, |episode| episode.began));
        let faults = timeline.faults.iter().filter(|fault| fault.healed.is_none_or(|at| at >= since));
        steps.extend(faults.flat_map(fault_steps).filter(|step| step.time <= shown_at));
        // For a store without terms, samples have numbers that its observer has made up.
        let mut checks = judged.run.verdict.iter().flat_map(|verdict| &verdict.checks);
        let has_terms = checks
            .any(|check| check.name == CheckName::OneLeaderPerTerm && check.status != CheckStatus::Skipped);
        steps.extend(roles(&timeline.samples, has_terms, since, shown_at.saturating_add(POLLING_DELAY)));
        let course = Course { since, from, shown_at, steps, omitted: 0 };
        Some(course.limited_to(STEPS_MAX))
    }

    /// The course with only the steps that are nearest to the proof, and the last leader before it.
    pub(crate) fn limited_to(mut self, limit: usize) -> Course {
        let of_proof =
            self.steps.iter().filter(|step| matches!(step.kind, StepKind::Client | StepKind::Violation));
        let times: Vec<Nanos> = of_proof.map(|step| step.time).collect();
        let between = self.from..=self.shown_at;
        let leaders = self.steps.iter().filter(|step| step.kind == StepKind::Leader && step.time < self.from);
        let last_election = leaders.map(|step| step.time).max();
        self.steps.sort_by_key(|step| {
            if Some(step.time) == last_election {
                return (false, Some(1));
            }
            (!between.contains(&step.time), times.iter().map(|time| time.abs_diff(step.time)).min())
        });
        self.omitted += self.steps.len().saturating_sub(limit);
        self.steps.truncate(limit);
        self.steps.sort_by_key(|step| step.time);
        self
    }

    /// Says how many steps are left out, if any are.
    pub(crate) fn omission(&self) -> Option<String> {
        (self.omitted > 0)
            .then(|| format!("and {} further from the proof", format::count(self.omitted, "event")))
    }

    /// The time of the step that is nearest to `time`.
    pub(crate) fn step_nearest_to(&self, time: Nanos) -> Nanos {
        let times = self.steps.iter().map(|step| step.time);
        times.min_by_key(|step| step.abs_diff(time)).unwrap_or(self.shown_at)
    }
}

impl<'a> Finding<'a> {
    /// When the proof shows the anomaly; `None` without a proof that has times.
    pub(super) fn proved_at(&self) -> Option<Nanos> {
        let Some(proof) = self.proofs.first() else {
            return self.telling_operation().map(known_at);
        };
        let steps = transactions(proof).into_iter().filter(|_| proof.has_clock);
        let last = steps.max_by_key(|step| (step.kind == StepKind::Violation, step.time));
        last.map(|step| step.time)
    }

    /// The operation that shows the anomaly. The proof of a loss goes on to a final read, which shows that the write has stayed lost.
    pub(crate) fn telling_operation(&self) -> Option<&'a Operation> {
        let proof = self.witness?;
        let operations = proof.operations.iter().filter(|one| !is_stray_write(proof, one));
        let is_loss = self.lost.is_some() || self.check == CheckName::LostWrites.as_str();
        let reads = operations.clone().filter(|(_, end)| {
            is_loss && end.as_ref().is_some_and(|end| end.f == Function::Read || end.kind == EventKind::Fail)
        });
        reads.min_by_key(|one| known_at(one)).or_else(|| operations.max_by_key(|one| known_at(one)))
    }
}

/// Whether another operation of the proof has seen the value of this write, although it has failed or was for another key.
fn is_stray_write(proof: &record::Witness, write: &Operation) -> bool {
    let has_failed = write.1.as_ref().is_some_and(|end| end.kind == EventKind::Fail);
    let Some(name) = written(&write.0).flatten().filter(|_| has_failed || write.0.key != proof.key) else {
        return false;
    };
    let others = proof.operations.iter().filter(|other| *other != write);
    // The history has a value of another key in full: its name, a colon and more.
    others.filter_map(|other| seen(other)?).any(|text| text.split(':').next() == Some(&name))
}

/// When an operation was answered; without an answer, when it was invoked.
fn known_at((invoke, end): &Operation) -> Nanos {
    end.as_ref().filter(|end| end.kind != EventKind::Info).unwrap_or(invoke).time
}

/// The operations at which the history ceased to be linearizable, if that was `before` the gravest anomaly showed. A lost write that is
/// overwritten later is an example.
fn first_violation(judged: &JudgedRun<'_>, before: Nanos) -> Option<Vec<Step>> {
    let mut checks = judged.run.verdict.as_ref()?.checks.iter();
    let check = checks
        .find(|check| check.name == CheckName::Linearizable && check.status == CheckStatus::Violation)?;
    let proof = check.witness.as_ref()?;
    let telling =
        proof.operations.iter().max_by_key(|one| known_at(one)).filter(|one| known_at(one) < before)?;
    let mut steps = operations(proof, telling);
    for step in &mut steps {
        step.text += &format!(" (first violation of the run, key {})", proof.key);
    }
    Some(steps)
}

/// The `telling` operation, which shows the anomaly, the one before it, which it contradicts, and the write of a stray value.
fn operations(proof: &record::Witness, telling: &Operation) -> Vec<Step> {
    let earlier = proof
        .operations
        .iter()
        .filter(|one| known_at(one) < known_at(telling) && !is_stray_write(proof, one));
    let answer = |kind: StepKind, operation: &Operation| {
        let (invoke, end) = (&operation.0, operation.1.as_ref());
        let node = end.and_then(|end| end.node.as_deref()).unwrap_or("the store");
        let term = in_term(end.and_then(|end| end.term).unwrap_or(0));
        kind.at(known_at(operation), format!("{node}{term}: {}", operation_text_in(&proof.key, invoke, end)))
    };
    let mut steps =
        Vec::from_iter(earlier.max_by_key(|one| known_at(one)).map(|one| answer(StepKind::Client, one)));
    for write in proof.operations.iter().filter(|one| *one != telling && is_stray_write(proof, one)) {
        steps.push(
            StepKind::Client
                .at(write.0.time, format!("the {} of the wrong value is invoked", write.0.f.as_str())),
        );
        steps.push(answer(StepKind::Client, write));
    }
    steps.push(
        StepKind::Client
            .at(telling.0.time, format!("the {} of the violation is invoked", telling.0.f.as_str())),
    );
    steps.push(answer(StepKind::Violation, telling));
    steps
}

/// The ends of the transactions of a proof. The last acknowledgement shows the anomaly.
fn transactions(proof: &Proof) -> Vec<Step> {
    let shown = || proof.transactions.iter().zip(1..).take(TRANSACTIONS_MAX);
    let acknowledged =
        shown().filter(|(one, number)| one.outcome == EventKind::Ok && !proof.is_only_source(number - 1));
    let last = acknowledged.max_by_key(|(one, _)| one.end).map(|(_, number)| number);
    let mut steps = Vec::new();
    for (transaction, number) in shown() {
        let node = transaction.node.as_deref().unwrap_or("the store");
        let kind = if Some(number) == last { StepKind::Violation } else { StepKind::Client };
        let (began, ended) =
            (format!("{node}: T{number} begins"), format!("{node}: T{number} → {}", outcome(transaction)));
        steps.extend(transaction.start.map(|start| StepKind::Client.at(start, began)));
        steps.extend(transaction.end.map(|end| kind.at(end, ended)));
    }
    steps
}

fn fault_steps(fault: &FaultWindow) -> impl Iterator<Item = Step> {
    let times = [
        (StepKind::Fault, Some(fault.injecting)),
        (StepKind::Heal, fault.healing.filter(|_| !fault.lacks_heal)),
    ];
    times.into_iter().filter_map(|(kind, time)| Some(kind.at(fault.injected.and(time)?, fault.label.clone())))
}

/// The beginning and the end of each leadership that overlaps a period.
fn roles(samples: &[NodeSample], has_terms: bool, since: Nanos, until: Nanos) -> Vec<Step> {
    let step = |sample: &NodeSample| {
        let text = format!(
            "{} is {}{}",
            sample.node,
            format::role(sample.role),
            in_term(if has_terms && sample.is_answer() { sample.term } else { 0 })
        );
        let kind = if sample.role == Role::Leader { StepKind::Leader } else { StepKind::Role };
        kind.at(sample.time, text)
    };
    let (mut leaders, mut steps) = (BTreeMap::<&str, &NodeSample>::new(), Vec::new());
    for (number, sample) in samples.iter().enumerate().filter(|(_, sample)| sample.time <= until) {
        let (node, leads) = (sample.node.as_str(), sample.role == Role::Leader);
        // One poll without an answer ends no leadership.
        let next = || samples[number + 1..].iter().find(|next| next.node == node);
        if sample.role == Role::Unreachable && next().is_some_and(|next| next.role == Role::Leader) {
            continue;
        }
        if leaders.get(node).is_some_and(|first| leads && first.term == sample.term) {
            continue;
        }
        if let Some(first) = leaders.remove(node).filter(|_| sample.time >= since) {
            steps.push(step(first));
            steps.extend((!leads).then(|| step(sample)));
        }
        leaders.extend(leads.then_some((node, sample)));
    }
    steps.extend(leaders.into_values().map(step));
    steps
}

fn in_term(term: u64) -> String {
    match term {
        0 => String::new(),
        term => format!(" in term {term}"),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use record::{Event, Outcome, Run, Timeline, Value, Verdict, Witness};

    use super::*;
    use crate::ColorMode;
    use crate::document::Depth;

    pub(crate) const SECOND: Nanos = 1_000_000_000;

    fn leader(node: &str, at: u64, term: u64) -> NodeSample {
        NodeSample { term, ..NodeSample::bare(node, at * SECOND, Role::Leader) }
    }

    /// A write at 19 s that reads miss at 23 s and at 87 s.
    pub(crate) fn lost_write() -> Run {
        let operation = |f, value, node: &str, at: u64| {
            let invoke = Event::bare(at, EventKind::Invoke, f, "k".into(), value, at * SECOND - 1);
            let end =
                Event { kind: EventKind::Ok, time: at * SECOND, node: Some(node.into()), ..invoke.clone() };
            (invoke, Some(end))
        };
        let fault = |at: u64| FaultWindow {
            kind: "pause".into(),
            label: format!("pause at {at}"),
            targets: Vec::new(),
            injecting: at * SECOND,
            injected: Some(at * SECOND),
            healing: Some((at + 2) * SECOND),
            healed: Some((at + 2) * SECOND),
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: record::Recovery::default(),
        };
        let mut check = CheckName::LostWrites.check(CheckStatus::Violation, "lost".into());
        check.witness = Some(Witness {
            key: "k".into(),
            sentence: "lost".into(),
            operations: vec![
                operation(Function::Write, Value::One("a".into()), "n1", 19),
                operation(Function::Read, Value::Absent, "n3", 23),
                operation(Function::Read, Value::Absent, "n2", 87),
            ],
        });
        Run {
            verdict: Some(Verdict {
                outcome: Outcome::Violation,
                reason: "lost".into(),
                checks: vec![check, CheckName::OneLeaderPerTerm.check(CheckStatus::Pass, String::new())],
            }),
            timeline: Some(Timeline {
                faults: [2, 20, 50].map(fault).into(),
                samples: vec![
                    leader("n1", 1, 1),
                    leader("n1", 5, 2),
                    leader("n1", 18, 2),
                    leader("n3", 21, 3),
                    leader("n2", 51, 4),
                ],
                ..Timeline::default()
            }),
            ..Run::default()
        }
    }

    #[test]
    fn faults_and_leaders_stand_between_a_write_and_the_first_read_that_misses_it() {
        let text = JudgedRun::of(&lost_write()).document().text(Depth::Brief, ColorMode::Never);
        let events = text.split_once("events:").expect(&text).1.lines();
        // The lines that continue the fact have no label.
        let events = (0..).zip(events).take_while(|(n, line)| *n == 0 || line.starts_with("    "));
        let events: Vec<String> =
            events.map(|(_, line)| Vec::from_iter(line.split_whitespace()).join(" ")).collect();
        let expected = [
            "5.000 s role n1 is leader in term 2",
            "19.000 s client n1: write “a” → ok",
            "20.000 s fault pause at 20",
            "21.000 s role n3 is leader in term 3",
            "22.000 s heal pause at 20",
            "22.999 s client the read of the violation is invoked",
            "23.000 s violation n3: read → absent",
        ];
        assert_eq!(events, expected);
        assert!(text.ends_with(" chaos explain lost_writes\n"), "{text}");
    }

    #[test]
    fn an_earlier_violation_on_another_key_comes_first_with_its_fault() {
        let mut run = lost_write();
        let checks = &mut run.verdict.as_mut().expect("it was judged").checks;
        let mut proof = checks[0].witness.clone().expect("it has a proof");
        proof.key = "j".into();
        proof.operations.pop();
        for (invoke, end) in &mut proof.operations {
            end.iter_mut()
                .chain([invoke])
                .for_each(|event| (event.time, event.key) = (event.time - 18 * SECOND, "j".into()));
        }
        checks.push(record::Check {
            witness: Some(proof),
            ..CheckName::Linearizable.check(CheckStatus::Violation, "stale".into())
        });
        let text = JudgedRun::of(&run).document().text(Depth::Brief, ColorMode::Never);
        assert!(
            text.contains("n3: read → absent (first violation of the run, key j)")
                && text.contains("pause at 2\n"),
            "{text}"
        );
    }

    #[test]
    fn leaders_of_shards_are_named_once_each_and_without_terms() {
        let samples = [leader("n1", 1, 1), leader("n2", 1, 2), leader("n1", 2, 1), leader("n2", 2, 2)];
        let steps = roles(&samples, false, 0, Nanos::MAX).into_iter().map(|step| step.text);
        assert_eq!(Vec::from_iter(steps), ["n1 is leader", "n2 is leader"]);
    }

    #[test]
    fn a_leadership_ends_when_its_node_stops_answering() {
        let silent = |at: u64| NodeSample::bare("n1", at * SECOND, Role::Unreachable);
        let samples = [leader("n1", 1, 1), silent(2), leader("n1", 3, 1), silent(4), silent(5)];
        let steps = roles(&samples, true, 0, Nanos::MAX);
        let steps = steps.iter().map(|step| (step.time / SECOND, step.text.as_str()));
        assert_eq!(Vec::from_iter(steps), [(1, "n1 is leader in term 1"), (4, "n1 is unreachable")]);
        assert!(roles(&samples, true, 9 * SECOND, Nanos::MAX).is_empty());
    }

    /// A read at 23 s of a value whose write ends only at 24 s.
    fn stray_value(key: &str, outcome: EventKind) -> record::Anomaly {
        let event = |kind, f, key: &str, at: u64| {
            Event::bare(0, kind, f, key.into(), Value::One("b".into()), at * SECOND)
        };
        let proof = Witness {
            key: "k".into(),
            sentence: "stray".into(),
            operations: vec![
                (
                    event(EventKind::Invoke, Function::Write, key, 3),
                    Some(event(outcome, Function::Write, key, 24)),
                ),
                (
                    event(EventKind::Invoke, Function::Read, "k", 22),
                    Some(event(EventKind::Ok, Function::Read, "k", 23)),
                ),
            ],
        };
        record::Anomaly::new(record::AnomalyKind::ImpossibleReads, (1, 1), Some(proof))
    }

    #[test]
    fn the_events_begin_with_the_write_of_a_failed_or_foreign_value() {
        let run = lost_write();
        for (key, outcome, answer) in
            [("k", EventKind::Fail, "→ failed"), ("j", EventKind::Ok, "→ ok (key j)")]
        {
            let judged = JudgedRun::new(&run, vec![stray_value(key, outcome)]);
            let course = judged.course().expect("it has a proof");
            assert_eq!((course.from, course.shown_at), (3 * SECOND, 23 * SECOND));
            assert!(course.steps.iter().any(|step| step.text.ends_with(answer)), "{course:?}");
        }
    }

    #[test]
    fn the_proofs_of_a_page_begin_with_that_of_its_headline_and_say_which_faults_were_healed() {
        let run = lost_write();
        let page = JudgedRun::new(&run, vec![stray_value("k", EventKind::Fail)]).page(&Default::default());
        let proofs = page.split_once("id=\"witness\"").expect("it has proofs").1;
        let order = [">stray<", "pause at 20, healed at 22.000", "Another proof: lost writes"];
        assert!(order.map(|text| proofs.find(text).expect(text)).is_sorted());
    }
}
