//! The result of a run for readers who do not know the tool: what was tested or measured, what happened, and what that
//! means.
//!
//! Every sentence is true for any record with this outcome. A record that contradicts itself gets none.

use maud::{Html, html};
use record::{Check, CheckName, CheckStatus, FaultWindow, LoopKind, Outcome, Run, Verdict, format};

use crate::view::{self, Course, Traffic};

/// The explanation of a verdict; `None` without a verdict.
pub(super) fn section(run: &Run, traffic: Option<&Traffic<'_>>, course: Option<&Course>) -> Option<Html> {
    let (topic, property, meaning) = match (&run.verdict, &run.load) {
        (Some(verdict), _) => {
            let property = property(verdict).map(str::to_owned);
            ("What was tested", property, meaning(verdict)?)
        }
        (None, Some(load)) => {
            let meaning = meaning_of_load(view::headline(run).name)?;
            ("What was measured", Some(measured(load.kind)), meaning)
        }
        (None, None) => return None,
    };
    let events = events(run, traffic, course);
    Some(html! {
        section id="explanation" aria-label="Explanation" {
            dl.facts {
                @if let Some(property) = property { dt { (topic) } dd { (property) } }
                @if !events.is_empty() { dt { "What happened" } dd { (events) } }
                dt { "What this means" } dd { (meaning) }
            }
        }
    })
}

/// What the check that decided the verdict is about, or else the first one that says something about the store.
fn property(verdict: &Verdict) -> Option<&'static str> {
    let decided = |check: &&Check| match verdict.outcome {
        Outcome::Violation => check.status == CheckStatus::Violation,
        Outcome::Liveness => check.status == CheckStatus::Liveness,
        Outcome::Pass if has(verdict, CheckStatus::NotPromised) => check.status == CheckStatus::NotPromised,
        _ => !matches!(check.status, CheckStatus::Skipped | CheckStatus::NotPromised),
    };
    let mut checks: Vec<&Check> = verdict.checks.iter().filter(decided).collect();
    // Lost writes lead the verdict, although they fail other checks too.
    checks.sort_by_key(|check| check.name != CheckName::LostWrites || check.witness.is_none());
    checks.into_iter().find_map(property_of)
}

fn has(verdict: &Verdict, status: CheckStatus) -> bool {
    verdict.checks.iter().any(|check| check.status == status)
}

/// What a check tests, in plain words; `None` if it is unknown, or not about the store.
fn property_of(check: &Check) -> Option<&'static str> {
    Some(match CheckName::parse(&check.name)? {
        CheckName::Linearizable => {
            "Clients see a single copy of the data: once a write is acknowledged, every later read returns its value \
             or a newer one."
        }
        CheckName::LinearizableWrites => {
            "Writes take effect one after the other, and a conditional one only if its condition holds at that moment."
        }
        CheckName::MonotonicReads => {
            "No client reads an older value at a node than it has read there before."
        }
        CheckName::LostWrites => {
            "An acknowledged write is never lost: in the end, its value is there, or that of a later write."
        }
        CheckName::IndexOrder => "The order of changes that the store reports is the order that clients see.",
        CheckName::Watches => "A client that watches keys is told of every change once and in order.",
        CheckName::Scans => {
            "A scan shows all keys as they were at one moment, which is not before the request."
        }
        CheckName::ExactlyOnce => "A write takes effect only once, however often a client has to send it.",
        CheckName::OperatorAnswers => {
            "A request of an operator that is answered as done has taken effect, and one that is refused has not."
        }
        CheckName::MutualExclusion => {
            "Until a client releases its lock or the lock's time to live ends, no other client gets it."
        }
        CheckName::FencingTokens => {
            "Each holder of a lock gets a greater fencing token than all holders before it."
        }
        CheckName::LockExpiry => {
            "A lock is free again soon after its release, or the end of its time to live."
        }
        CheckName::Isolation => {
            "Transactions that run at the same time see and change the data only in ways that a model of isolation allows."
        }
        CheckName::CrashStates => {
            "A node starts on whatever a power cut could leave of its disk. The only node of a cluster then has every write that it had acknowledged."
        }
        CheckName::LostAppends => {
            "A committed transaction is never lost: in the end, every element that it appended is in its list."
        }
        CheckName::Integrity => "A read returns only what was written to its key.",
        CheckName::DamageNoticed => "A node that reads damaged data from its disk reports it.",
        CheckName::Converges => "After the load, all nodes reach the same state within a time limit.",
        CheckName::RecoversWithin => {
            "While enough nodes are up and connected, the store never stops acknowledging writes for longer than a time \
             limit."
        }
        CheckName::ServesAgain => {
            "Once all faults are over, the store acknowledges a write, and each node answers its clients."
        }
        CheckName::ServesClients => {
            "While enough nodes are up and connected, the store never stops answering reads, scans, watches or \
             sessions for longer than a time limit."
        }
        CheckName::NodesServe => {
            "A node that is up and connected to a majority answers its clients within a time limit."
        }
        CheckName::RequestsFinish => {
            "While enough nodes are up and connected, a leadership transfer or a membership change finishes within \
             a time limit."
        }
        CheckName::CatchesUp => {
            "A node that is up and connected to a majority catches up within a time limit, under load."
        }
        CheckName::ElectionsEnd => {
            "While nothing changes, a cluster keeps its leader instead of electing one after another."
        }
        CheckName::Latency => {
            "Response times stay within the limits of the scenario. An operation that fails counts as infinitely slow."
        }
        CheckName::NoCrashes => "No node exits by itself.",
        CheckName::OneLeaderPerTerm => "An election has at most one winner.",
        CheckName::LeaderCompleteness => {
            "A new leader has every write that was committed before its election."
        }
        CheckName::LogMatching => {
            "Nodes that have the same entry in their logs agree on everything before it."
        }
        CheckName::SameState => "Nodes that have applied the same writes hold the same data.",
        CheckName::Monotonic => "A node takes back neither its vote nor data that it has confirmed.",
        CheckName::AppliedWithinCommit => "A node applies a write only after it is committed.",
        _ => return None,
    })
}

/// The load and the faults, as far as they are recorded.
fn events(run: &Run, traffic: Option<&Traffic<'_>>, course: Option<&Course>) -> String {
    let mut sentences = Vec::new();
    if let Some(counts) = traffic.map(|traffic| traffic.counts) {
        let attempted = format::plural(counts.total().saturating_sub(counts.unsent), "operation");
        let nodes = run.manifest.as_ref().map_or(0, |manifest| manifest.nodes.len());
        let store = match nodes {
            0 => "the store".to_owned(),
            _ => format::plural(nodes as u64, "node"),
        };
        sentences.push(format!("Clients attempted {attempted} on {store}."));
    }
    let faults = run.timeline.iter().flat_map(|timeline| &timeline.faults);
    // Faults that were not injected were planned, but never happened.
    let injected: Vec<&FaultWindow> = faults.filter(|fault| fault.injected.is_some()).collect();
    if let Some(fault) = injected.iter().min_by_key(|fault| fault.injecting) {
        let count = format::plural(injected.len() as u64, "fault");
        let first = if injected.len() > 1 { "first " } else { "" };
        let before = |course: &Course| {
            let earlier = injected.iter().filter(|fault| fault.injecting <= course.shown_at);
            earlier.max_by_key(|fault| fault.injecting)
        };
        let which = match course.map(before) {
            Some(None) => ", but none before the violation".to_owned(),
            Some(Some(last)) if injected.len() > 1 => {
                format!("; the last before the violation was “{}”", last.label)
            }
            _ => format!(": {first}“{}”", fault.label),
        };
        sentences.push(format!("The test injected {count} on purpose{which}."));
    }
    sentences.join(" ")
}

/// What follows from the outcome. The finding itself is in the verdict, right above.
fn meaning(verdict: &Verdict) -> Option<&'static str> {
    Some(match verdict.outcome {
        Outcome::Violation => {
            "The store failed this test; the verdict above says how. In the same situation, an application may lose \
             data or read wrong values."
        }
        _ if has(verdict, CheckStatus::Violation) => return None,
        Outcome::Liveness => {
            "The store, or a part of it, did not work when it should have; the verdict above says how. No broken \
             guarantee about the data itself was found."
        }
        Outcome::Error => {
            "The run could not be completed; the verdict above says why. It shows neither that the store keeps its guarantees \
             nor that it breaks them."
        }
        Outcome::Interrupted => "The run was stopped early, so it counts neither for nor against the store.",
        _ if has(verdict, CheckStatus::Liveness) => return None,
        Outcome::Inconclusive => {
            "This run counts neither for nor against the store; the verdict above says why."
        }
        Outcome::Pass if has(verdict, CheckStatus::Inconclusive) => return None,
        Outcome::Pass if has(verdict, CheckStatus::NotPromised) => {
            "This did not hold; the verdict above says how. The manual of the store allows it, so the exit code is 0. An \
             application that needs it cannot rely on this store with these settings. To fail such a run, name the check in \
             the scenario, or use --strict."
        }
        Outcome::Pass => {
            "The store passed every check that this run made. With other faults, or the same ones at other moments, a check \
             may still fail."
        }
    })
}

/// What the latencies of a load are about.
fn measured(kind: LoopKind) -> String {
    let question = match kind {
        LoopKind::Closed => {
            "How many operations the store completes if each client waits for an answer before it sends the next one."
        }
        _ => {
            "How long clients wait for an answer if they arrive at a planned rate, whether the store is busy or not."
        }
    };
    format!("{question} p99 is the time within which 99 of 100 successful operations were completed.")
}

/// What follows from the verdict of a load, by its name for programs; `None` if the run was stopped early.
fn meaning_of_load(verdict: &str) -> Option<&'static str> {
    Some(match verdict {
        "valid" => {
            "The numbers below describe this store on its hardware, under this load. On other hardware, they would be \
             different."
        }
        "overloaded" => {
            "The store cannot keep up with this load. The numbers below show what its users would notice; at a lower rate, \
             they would be better."
        }
        "generator-bound" => {
            "The numbers below say more about the program that sent the operations than about the store. Do not use them \
             to judge the store."
        }
        "noisy" => "Another run may give quite different numbers. Repeat it before you draw a conclusion.",
        "unsteady" => "Operations waited longer and longer, so a longer run would give worse numbers.",
        "too-thin" => "The numbers below may be chance. Repeat the run for longer, or with more operations.",
        "failures" => {
            "Clients did not get everything that they asked for. Find out why before you use the latencies below."
        }
        "aborted" => {
            "The numbers below cover only the part before that, so they may look better than the store is."
        }
        "threshold-failed" => "The store has missed a limit that was set for this run.",
        "impossible-values" => "An application would have read wrong data from this store.",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::CheckStatus::{Inconclusive, Liveness, NotPromised, Pass, Skipped, Violation};
    use super::*;
    use record::{Load, LoadVerdict, Recovery, Timeline};

    fn explained(outcome: Outcome, checks: &[(&str, CheckStatus)]) -> Option<String> {
        let checks = checks.iter();
        let checks = checks.map(|(name, status)| Check::new(name, *status, String::new()));
        let verdict = Verdict { outcome, reason: String::new(), checks: checks.collect() };
        let run = Run { verdict: Some(verdict), ..Run::default() };
        section(&run, None, None).map(Html::into_string)
    }

    #[test]
    fn every_outcome_is_explained_with_the_check_that_decided_it() {
        let cases = [
            (Outcome::Violation, Violation, "never lost", "failed this test"),
            (Outcome::Liveness, Liveness, "never lost", "did not work"),
            (Outcome::Pass, NotPromised, "never lost", "allows it"),
            (Outcome::Pass, Pass, "single copy", "passed every check"),
            (Outcome::Inconclusive, Inconclusive, "single copy", "says why"),
            (Outcome::Error, Liveness, "single copy", "could not be completed"),
            (Outcome::Interrupted, Inconclusive, "single copy", "stopped early"),
        ];
        for (outcome, status, property, meaning) in cases {
            let checks =
                [("scans", Skipped), ("unheard_of", status), ("linearizable", Pass), ("lost_writes", status)];
            let text = explained(outcome, &checks).unwrap();
            assert!(text.contains(property) && text.contains(meaning), "{text}");
            let text = explained(outcome, &[]).unwrap();
            assert!(!text.contains("What was tested"), "{text}");
        }
    }

    #[test]
    fn every_verdict_of_a_load_is_explained() {
        let why = || String::from("why");
        for (verdict, meaning) in [
            (LoadVerdict::Valid, "describe this store"),
            (LoadVerdict::Overloaded(why()), "cannot keep up"),
            (LoadVerdict::GeneratorBound(why()), "Do not use them"),
            (LoadVerdict::Noisy(why()), "Repeat it"),
            (LoadVerdict::Unsteady(why()), "a longer run"),
            (LoadVerdict::TooThin(why()), "may be chance"),
        ] {
            for (kind, measured) in
                [(LoopKind::Closed, "How many operations"), (LoopKind::Poisson, "planned rate")]
            {
                let load = Load { kind, verdict: verdict.clone(), ..Load::default() };
                let run = Run { load: Some(load), ..Run::default() };
                let text = section(&run, None, None).unwrap().into_string();
                assert!(text.contains(meaning) && text.contains(measured), "{text}");
            }
        }
    }

    #[test]
    fn without_a_result_nothing_is_shown_that_the_store_does_not_guarantee() {
        for outcome in [Outcome::Inconclusive, Outcome::Error, Outcome::Interrupted] {
            let text = explained(outcome, &[("linearizable", NotPromised), ("lost_writes", Pass)]).unwrap();
            assert!(text.contains("never lost") && !text.contains("single copy"), "{text}");
        }
    }

    #[test]
    fn only_injected_faults_count_and_the_earliest_is_named() {
        let fault = |label: &str, injecting, injected| FaultWindow {
            kind: "kill".to_owned(),
            label: label.to_owned(),
            targets: Vec::new(),
            injecting,
            injected,
            healing: None,
            healed: None,
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: Recovery::default(),
        };
        let faults = vec![fault("late", 9, Some(9)), fault("never", 1, None), fault("early", 5, Some(6))];
        let timeline = Timeline { faults, ..Timeline::default() };
        let mut run = Run { timeline: Some(timeline), ..Run::default() };
        assert_eq!(events(&run, None, None), "The test injected 2 faults on purpose: first “early”.");
        run.timeline.as_mut().unwrap().faults.retain(|fault| fault.injected.is_none());
        assert_eq!(events(&run, None, None), "");
    }

    #[test]
    fn a_contradictory_record_is_not_explained() {
        for (outcome, status) in [
            (Outcome::Pass, Violation),
            (Outcome::Pass, Inconclusive),
            (Outcome::Inconclusive, Liveness),
            (Outcome::Liveness, Violation),
        ] {
            assert_eq!(explained(outcome, &[("linearizable", status)]), None);
        }
        assert!(section(&Run::default(), None, None).is_none());
    }
}
