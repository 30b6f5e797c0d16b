//! Notes for the reader of a run: gaps and contradictions in its record.

use record::{
    Check, CheckName, CheckStatus, Ending, LoadVerdict, LoopKind, Manifest, NodeInfo, Outcome, Run, RunKind,
    format,
};

use super::{conflicting_leaders, effective, missed_reads, missed_reads_text, stores_nothing};

/// Warnings for the reader: gaps and contradictions in the record.
pub(crate) fn notes(run: &Run) -> Vec<String> {
    let mut notes = run.notes.clone();
    if run.manifest.as_ref().is_some_and(|m| m.partial) {
        notes.push("This run ended early; its record ends there.".into());
    }
    if let Some(halt) = run.timeline.as_ref().and_then(|timeline| timeline.halt.as_ref()) {
        let what = match &halt.invariant {
            None => "a response violated consistency".to_owned(),
            Some(check) => format!("the state of the nodes violated an invariant ({check})"),
        };
        let nodes = if run.manifest.as_ref().is_some_and(Manifest::is_external) {
            "The nodes went on, because the cluster is external".to_owned()
        } else {
            let when = match halt.frozen.saturating_sub(halt.seen) {
                0 => "at once".to_owned(),
                delay => format!("{} later", format::duration(delay)),
            };
            format!("All nodes were paused {when}, with their data and logs")
        };
        let final_reads_from = run.timeline.as_ref().and_then(|timeline| timeline.final_reads_from);
        let seen = halt.seen as f64 / 1e9;
        notes.push(if halt.invariant.is_none() && final_reads_from.is_some_and(|from| (halt.seen..=halt.frozen).contains(&from)) {
            format!("A response at {seen:.3} s ended the load early. The keys were read again; the rest of the plan was skipped.")
        } else {
            format!("This run ended at {seen:.3} s, when {what}. {nodes}; the rest of the plan was skipped.")
        });
    }
    if run.manifest.is_none() {
        notes.push("manifest.json is missing: seed, machine and command of this run are unknown.".into());
    }
    notes.extend(source_note(run));
    if let Some(history) = &run.history {
        if let Some(torn) = history.torn {
            notes.push(format!("history.jsonl ends inside line {}: its writer was stopped.", torn.line));
        }
        if let Some(damaged) = &history.damaged {
            notes.push(format!("history.jsonl is damaged; everything after this is ignored: {damaged}"));
        }
    }
    notes.extend(load_notes(run));
    notes.extend(verdict_notes(run));
    notes
}

/// The note that latencies come from the history, and so are service times.
pub(crate) fn source_note(run: &Run) -> Option<String> {
    let history = run.history.as_ref()?;
    // The simulator writes no `load.json`.
    let mut nodes = run.manifest.iter().flat_map(|manifest| &manifest.nodes);
    let start = if nodes.any(|node| node.endpoint == NodeInfo::SIMULATED) {
        "The"
    } else {
        "load.json is missing: the"
    };
    Some(format!(
        "{start} numbers come from the {} in history.jsonl. It has no planned start times, so these \
         are service times, which exclude queueing before the store.{}",
        format::plural(history.events, "event"),
        unmeasured(run).map_or_else(String::new, |what| format!(" They include {what}."))
    ))
}

fn load_notes(run: &Run) -> Vec<String> {
    let Some(load) = &run.load else { return Vec::new() };
    let mut notes = Vec::new();
    let total = load.counts.total();
    if total != load.planned {
        notes.push(format!(
            "The counts do not add up: {} planned, and {} accounted for.",
            format::plural(load.planned, "operation"),
            format::grouped(total)
        ));
    }
    // The check also counts the final reads, and knows which answers are in doubt.
    let reports_them =
        |check: &Check| check.name == CheckName::Integrity && check.status == CheckStatus::Violation;
    if load.integrity_errors > 0
        && run.verdict.as_ref().is_some_and(|verdict| !verdict.checks.iter().any(reports_them))
    {
        notes.push(format!(
            "{} returned a value never written to that key.",
            format::plural(load.integrity_errors, "read")
        ));
    }
    // The load's own verdict is a note if something else is the headline.
    if run.verdict.is_some() || !matches!(run.ending().exit_code, Some(0 | Ending::INVALID)) {
        match &load.verdict {
            LoadVerdict::Valid => {}
            LoadVerdict::Overloaded(why) => notes.push(format!("The store was overloaded: {why}")),
            LoadVerdict::GeneratorBound(why) => {
                notes.push(format!(
                    "The load generator was the limit, so latency and throughput do not describe the store: {why}"
                ));
            }
            LoadVerdict::Noisy(why) => notes.push(format!("The measurement was noisy: {why}")),
            LoadVerdict::Unsteady(why) => notes.push(format!("The load never reached a steady state: {why}")),
            LoadVerdict::TooThin(why) => notes.push(format!("Too little load to judge performance: {why}")),
        }
    }
    notes.extend(missed_note(run));
    if load.kind == LoopKind::Closed {
        notes.push(
            "Closed loop: each client waits for a response before its next request, so a slow store gets fewer requests. \
             These latencies are service times; do not compare them with response times."
                .into(),
        );
    }
    notes
}

/// The warning that a history includes preload or warm-up, which the numbers of a finished run leave out.
fn unmeasured(run: &Run) -> Option<&'static str> {
    let load = run.manifest.as_ref()?.configuration.get("load")?;
    let preload = load.get("preload").and_then(|preload| preload.as_bool());
    let warmup = load.get("warmup").and_then(|length| length.as_str());
    match (preload == Some(true), warmup.is_some_and(|length| length != "0s")) {
        (true, true) => Some("the preload and the warm-up"),
        (true, false) => Some("the preload"),
        (false, true) => Some("the warm-up"),
        (false, false) => None,
    }
}

/// The note on reads of missing keys, which say little about a store with data.
pub(crate) fn missed_note(run: &Run) -> Option<String> {
    let load = run.load.as_ref()?;
    let (missed, all) = missed_reads(load)?;
    let manifest = run.manifest.as_ref()?;
    let configuration = &manifest.configuration;
    let unloaded = configuration.pointer("/load/preload")?.as_bool() == Some(false);
    let text = missed_reads_text(load).filter(|_| unloaded && !stores_nothing(run) && missed > all / 2)?;
    let advice = match manifest.kind {
        RunKind::Load => {
            " Pass --preload, or read the records of `loadgen load` with --no-preload and the same --key-prefix, --key-space and --key-size."
        }
        RunKind::Chaos => "",
    };
    Some(format!(
        "{text}: this run has not preloaded its keys, and reads of missing keys are cheaper.{advice}"
    ))
}

fn verdict_notes(run: &Run) -> Vec<String> {
    let Some(verdict) = &run.verdict else {
        return Vec::new();
    };
    let mut notes = Vec::new();
    for check in &verdict.checks {
        let at_least = match check.status {
            CheckStatus::Pass | CheckStatus::Skipped | CheckStatus::NotPromised => Outcome::Pass,
            // An interrupted run may have had no time to decide a check.
            CheckStatus::Inconclusive if verdict.outcome == Outcome::Interrupted => Outcome::Interrupted,
            CheckStatus::Inconclusive => Outcome::Inconclusive,
            CheckStatus::Liveness => Outcome::Liveness,
            CheckStatus::Violation => Outcome::Violation,
        };
        if at_least > verdict.outcome {
            notes.push(format!(
                "The verdict says “{}”, but the check {} says “{}”.",
                verdict.outcome.name(),
                check.name,
                format::check_status(check.status)
            ));
        }
    }
    if verdict.outcome == Outcome::Pass {
        let idle = run.timeline.iter().flat_map(|t| &t.faults).filter(|f| !effective(f)).count() as u64;
        if idle > 0 {
            notes.push(format!(
                "The verdict says “{}”, but {} showed no effect.",
                super::headline(run).word.to_lowercase(),
                format::plural(idle, "fault")
            ));
        }
    }
    for (term, nodes) in conflicting_leaders(run.timeline.as_ref().map_or(&[], |t| &t.samples)) {
        notes.push(format!(
            "Two leaders in one term: {} each reported to lead term {term}.",
            nodes.join(", ")
        ));
    }
    notes
}
