//! The ending of a load without checks.

use super::{Ending, EndingKind};
use crate::{
    Counts, Load, LoadVerdict, LoopKind, Manifest, Operation, OperationLoad, Outcome, ThresholdResult,
    ThresholdVerdict, format,
};

/// What decides the ending of a load, besides its numbers.
#[derive(Debug, Clone, Default)]
pub struct Circumstances {
    /// Why the load ended before its plan did.
    pub stop: Option<Stop>,
    /// Whether `--fail-on` names the verdict of the load.
    pub fails_on_verdict: bool,
    /// Whether an inconclusive threshold fails.
    pub is_strict: bool,
    /// What went wrong around the load, such as a record that is incomplete. Any finding takes precedence.
    pub trouble: Option<String>,
}

/// Why a load ended early.
#[derive(Debug, Clone)]
pub enum Stop {
    /// The user has stopped it.
    Interrupted,
    /// It has stopped itself, for this reason.
    Aborted(String),
    /// Its environment has failed, for this reason.
    Failed(String),
}

impl Circumstances {
    /// What a record without an ending shows of them.
    pub(super) fn of_record(manifest: &Manifest, load: &Load) -> Circumstances {
        let aborts = |one: &&ThresholdResult| {
            one.verdict == ThresholdVerdict::Fail && one.expression.contains("abort")
        };
        let stop = manifest.partial.then(|| {
            if manifest.configuration["load"]["overflow"] == "abort" && load.counts.unsent > 0 {
                Stop::Aborted("the limit of operations in flight was reached (--overflow abort)".to_owned())
            } else {
                let threshold = load.thresholds.iter().find(aborts);
                threshold.map_or(Stop::Interrupted, |one| Stop::Aborted(described(one)))
            }
        });
        let words = Vec::from_iter(manifest.command.iter().flat_map(|word| word.splitn(2, '=')));
        let lists = words.windows(2).filter(|pair| pair[0] == "--fail-on");
        let verdict = validity(load).0.name();
        Circumstances {
            stop,
            fails_on_verdict: lists.flat_map(|pair| pair[1].split(',')).any(|name| name == verdict),
            is_strict: words.contains(&"--strict"),
            trouble: None,
        }
    }
}

impl Ending {
    /// Exit code of `loadgen`: the store returned values that were never written.
    pub const CORRUPTION: u8 = 1;
    /// Exit code of `loadgen`: `--overflow abort` or a threshold ended the run.
    pub const ABORTED: u8 = 97;
    /// Exit code of `loadgen`: `--fail-on` names the verdict of the run, or no operation has succeeded.
    pub const INVALID: u8 = 98;
    /// Exit code of `loadgen`: a threshold failed.
    pub const THRESHOLD: u8 = 99;

    /// The ending of a run of `loadgen`. The worst finding decides.
    pub fn of_load(load: &Load, circumstances: &Circumstances) -> Ending {
        let failed = load.thresholds.iter();
        let failed = failed.filter(|one| one.verdict.counts_as_failure(circumstances.is_strict));
        let failed = Vec::from_iter(failed.map(described));
        let (kind, reason) = validity(load);
        let ending = match (&circumstances.stop, &circumstances.trouble) {
            (Some(Stop::Aborted(why)), _) => {
                let reason = format!("The run was aborted: {why}");
                Ending::new(EndingKind::Aborted, reason, Ending::ABORTED)
            }
            (Some(Stop::Failed(why)), _) => Ending::of_outcome(Outcome::Error, false, why),
            (Some(Stop::Interrupted), _) => {
                let reason = "The run was stopped early; the numbers cover only the part before that.";
                Ending::of_outcome(Outcome::Interrupted, false, reason)
            }
            // Thresholds mean nothing if the run is not valid.
            _ if circumstances.fails_on_verdict => Ending::new(kind, reason, Ending::INVALID),
            _ if !failed.is_empty() => {
                Ending::new(EndingKind::ThresholdFailed, failed.join("; "), Ending::THRESHOLD)
            }
            _ if load.counts.ok == 0 => Ending::new(kind, reason, Ending::INVALID),
            (None, Some(why)) => Ending::of_outcome(Outcome::Error, false, why),
            (None, None) => Ending::new(kind, reason, 0),
        };
        after_errors(load, ending)
    }

    /// Whether the numbers of a load can be used, whatever its thresholds say and however its run ended.
    pub fn of_validity(load: &Load) -> Ending {
        let (kind, reason) = validity(load);
        after_errors(load, Ending::new(kind, reason, 0))
    }
}

fn described(threshold: &ThresholdResult) -> String {
    format!("{}: {}", threshold.expression, threshold.reason)
}

/// Corrupt data and failures matter more than anything else about a load, however short it was.
fn after_errors(load: &Load, otherwise: Ending) -> Ending {
    if load.integrity_errors > 0 {
        let reads = format::plural(load.integrity_errors, "read");
        let reason = format!("{reads} returned a value never written to that key.");
        return Ending::new(EndingKind::ImpossibleValues, reason, Ending::CORRUPTION);
    }
    let Some(failures) = failures(load) else {
        return otherwise;
    };
    let more = match (otherwise.kind, &load.verdict) {
        (EndingKind::Valid, _) => "Latencies cover only the others.".to_owned(),
        // A store that fails is not cleared by a busy generator.
        (EndingKind::GeneratorBound, LoadVerdict::GeneratorBound(why)) => {
            format!("Besides, the load generator did not keep up.\n{why}")
        }
        (EndingKind::ThresholdFailed, _) => format!("Threshold failed: {}", otherwise.reason),
        _ => otherwise.reason,
    };
    Ending {
        kind: EndingKind::Failures,
        reason: format!("{failures}. {more}"),
        exit_code: otherwise.exit_code,
    }
}

fn validity(load: &Load) -> (EndingKind, String) {
    match &load.verdict {
        LoadVerdict::Valid => {
            let why = match load.kind {
                LoopKind::Closed => "the store responded throughout",
                _ => "the load generator kept to its schedule",
            };
            (EndingKind::Valid, format!("These measurements are valid: {why}."))
        }
        LoadVerdict::Overloaded(why) => {
            (EndingKind::Overloaded, format!("The store, not the load generator, was the limit.\n{why}"))
        }
        LoadVerdict::GeneratorBound(why) => {
            (EndingKind::GeneratorBound, format!("The load generator, not the store, was the limit.\n{why}"))
        }
        LoadVerdict::Noisy(why) => {
            (EndingKind::Noisy, format!("These results may not be reproducible: {why}"))
        }
        LoadVerdict::Unsteady(why) => {
            (EndingKind::Unsteady, format!("The load never reached a steady state: {why}"))
        }
        LoadVerdict::TooThin(why) => (EndingKind::TooThin, format!("Too little data for a result: {why}")),
    }
}

/// Set if at least 1 % of the operations sent failed, of all together or else of one kind.
fn failures(load: &Load) -> Option<String> {
    failed_share(load.counts, "operation").or_else(|| {
        let kinds = load.operations.iter();
        let failed =
            |(kind, of): (&Operation, &OperationLoad)| failed_share(of.counts, &format!("{kind} operation"));
        let failed: Vec<String> = kinds.filter_map(failed).collect();
        (!failed.is_empty()).then(|| failed.join("; "))
    })
}

fn failed_share(counts: Counts, noun: &str) -> Option<String> {
    let sent = counts.total().saturating_sub(counts.unsent);
    let failed = sent.saturating_sub(counts.ok);
    // Among a few operations, one failure may be chance, unless none succeeded.
    let least = if counts.ok == 0 { 1 } else { 2 };
    (failed >= sent.div_ceil(100).max(least)).then(|| {
        format!(
            "{} of {} did not succeed ({} failed, {} unknown)",
            format::grouped(failed),
            format::plural(sent, noun),
            format::grouped(counts.failed),
            format::grouped(counts.unknown)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ThresholdUnit;

    fn counts(ok: u64, failed: u64) -> Counts {
        Counts { ok, failed, ..Counts::default() }
    }

    /// The headline of a valid load with 100,000 reads, and with writes that succeeded and failed.
    fn with_writes(ok: u64, failed: u64) -> Ending {
        let of = |counts| OperationLoad { counts, ..OperationLoad::default() };
        Ending::of_validity(&Load {
            counts: counts(100_000 + ok, failed),
            operations: [(Operation::Get, of(counts(100_000, 0))), (Operation::Put, of(counts(ok, failed)))]
                .into(),
            verdict: LoadVerdict::Valid,
            ..Load::default()
        })
    }

    #[test]
    fn failures_of_one_kind_of_operation_lead() {
        for (ok, failed, word) in [
            (0, 199, "Failures"),
            (198, 2, "Failures"),
            (199, 2, "Valid"),
            (20, 2, "Failures"),
            // One failure among a few writes may be chance, unless none succeeded.
            (20, 1, "Valid"),
            (0, 1, "Failures"),
            (0, 0, "Valid"),
        ] {
            assert_eq!(with_writes(ok, failed).kind.word(), word, "{ok} ok, {failed} failed");
        }
        assert_eq!(
            with_writes(0, 199).reason,
            "199 of 199 put operations did not succeed (199 failed, 0 unknown). Latencies cover only the others."
        );
        assert_eq!(
            with_writes(0, 2_000).reason,
            "2,000 of 102,000 operations did not succeed (2,000 failed, 0 unknown). Latencies cover only the others."
        );
    }

    #[test]
    fn a_busy_generator_does_not_clear_a_store_that_fails() {
        let reason = |failed| {
            let load = Load {
                counts: counts(100, failed),
                verdict: LoadVerdict::GeneratorBound("it was late".to_owned()),
                ..Load::default()
            };
            Ending::of_validity(&load).reason
        };
        assert_eq!(reason(0), "The load generator, not the store, was the limit.\nit was late");
        assert!(reason(50).ends_with("unknown). Besides, the load generator did not keep up.\nit was late"));
    }

    #[test]
    fn the_worst_finding_decides_the_word_and_the_exit_code() {
        let mut load = Load { counts: counts(1_000, 0), verdict: LoadVerdict::Valid, ..Load::default() };
        let mut around = Circumstances::default();
        let check = |load: &Load, around: &Circumstances, expected| {
            let ending = Ending::of_load(load, around);
            assert_eq!((ending.kind.name(), ending.exit_code.unwrap_or(u8::MAX)), expected);
        };
        check(&load, &around, ("valid", 0));
        load.verdict = LoadVerdict::TooThin("few".into());
        load.thresholds.push(ThresholdResult {
            expression: "response:p99<20ms".into(),
            verdict: ThresholdVerdict::Inconclusive,
            measured: None,
            interval: None,
            limit: 20e6,
            unit: ThresholdUnit::Nanoseconds,
            reason: "too close".into(),
        });
        check(&load, &around, ("too-thin", 0));
        around.trouble = Some("the disk is full".into());
        check(&load, &around, ("error", 5));
        load.counts.ok = 0;
        check(&load, &around, ("too-thin", 98));
        around.is_strict = true;
        check(&load, &around, ("threshold-failed", 99));
        around.fails_on_verdict = true;
        check(&load, &around, ("too-thin", 98));
        for (stop, expected) in [
            (Stop::Interrupted, ("interrupted", 130)),
            (Stop::Failed("an agent is lost".into()), ("error", 5)),
            (Stop::Aborted("too many".into()), ("aborted", 97)),
        ] {
            around.stop = Some(stop);
            check(&load, &around, expected);
        }
        load.counts.failed = 10;
        check(&load, &around, ("failures", 97));
        load.integrity_errors = 1;
        check(&load, &around, ("impossible-values", 1));
    }
}
