//! Compares measured ratios with recorded ones.

use serde::Serialize;

use super::{Quantity, Ratio, Ratios};
use crate::compare::SideName;
use reports::compare::{Doubt, Metric};

/// Result for one ratio.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum RatioVerdict {
    /// The estimate is not worse than recorded by more than the tolerance, and there is no clear improvement.
    Ok,
    /// Even the worse end of the interval is better than recorded, by more than the tolerance.
    Better,
    /// Even the better end of the interval is worse than recorded, by more than the tolerance.
    Regression,
    /// The estimate is worse than recorded by more than the tolerance, but the better end of the interval is not: there
    /// are too few trials, or they vary too much.
    Unsure,
    /// The quantity was not measured.
    Missing,
}

/// Result for all ratios.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RatiosVerdict {
    /// No gate got worse by more than the tolerance.
    Held,
    /// At least one gate regressed.
    Regression,
    /// A target returned corrupt values.
    Damaged,
    /// The trials are invalid, or at least one gate is undecided.
    NoConclusion,
}

/// One recorded ratio, compared with the measured one.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Judged {
    pub quantity: Metric,
    /// The recorded estimate.
    pub recorded: f64,
    /// The measured ratio, if there is one.
    pub measured: Option<Ratio>,
    /// The result.
    pub verdict: RatioVerdict,
    /// Whether the ratio is a gate; other ratios are only shown.
    pub decides: bool,
}

/// Comparison of all ratios.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Judgement {
    /// The overall result.
    pub verdict: RatiosVerdict,
    /// The results in the order of the file.
    pub ratios: Vec<Judged>,
    /// Reasons for a missing conclusion, and other problems, one sentence each.
    pub reasons: Vec<String>,
    /// Further remarks, one sentence each.
    pub notes: Vec<String>,
}

/// Compares measured with recorded ratios. Only `gates` determine the verdict; `tolerance` is the relative change that
/// is accepted. The caller must ensure that both were measured with the same options ([`Ratios::differences`]).
pub(crate) fn judge(
    recorded: &Ratios,
    now: &Ratios,
    doubts: &[(SideName, &Doubt)],
    gates: &[Quantity],
    tolerance: f64,
) -> Judgement {
    let decides = |metric: Metric| Quantity::of(metric).is_some_and(|quantity| gates.contains(&quantity));
    let line = |old: &Ratio| {
        let measured = now.of(old.quantity).copied();
        Judged {
            quantity: old.quantity,
            recorded: old.ratio,
            verdict: measured.map_or(RatioVerdict::Missing, |now| classify(old.ratio, &now, tolerance)),
            measured,
            decides: decides(old.quantity),
        }
    };
    let ratios: Vec<Judged> = recorded.ratios.iter().map(line).collect();
    let (mut reasons, mut notes) = (Vec::new(), Vec::new());
    for (side, doubt) in doubts {
        let party = match side {
            SideName::Base => &recorded.first,
            SideName::New => &recorded.second,
        };
        match doubt {
            // The recorded ratio had the same limit.
            Doubt::GeneratorBound(reason) if party.generator_bound => {
                notes.push(format!("{reason} (as when it was recorded)"));
            }
            doubt => reasons.push(doubt.to_string()),
        }
    }
    let trials_are_valid = reasons.is_empty();
    let any = |verdict| ratios.iter().any(|line| line.decides && line.verdict == verdict);
    let damaged = doubts.iter().any(|(_, doubt)| matches!(doubt, Doubt::Damaged(_)));
    reasons.extend(ratios.iter().filter(|line| line.decides).filter_map(undecided_reason));
    for gate in gates {
        if !recorded.has(*gate) {
            notes.push(format!("no {gate} is recorded: record it again to compare it"));
        }
    }
    let verdict = match (damaged, trials_are_valid, any(RatioVerdict::Regression)) {
        (true, ..) => RatiosVerdict::Damaged,
        (_, false, _) => RatiosVerdict::NoConclusion,
        (_, _, true) => RatiosVerdict::Regression,
        _ if any(RatioVerdict::Missing) || any(RatioVerdict::Unsure) => RatiosVerdict::NoConclusion,
        _ => RatiosVerdict::Held,
    };
    Judgement { verdict, ratios, reasons, notes }
}

/// Why a single ratio prevents a conclusion, if it does.
fn undecided_reason(line: &Judged) -> Option<String> {
    match line.verdict {
        RatioVerdict::Missing => Some(format!("{} was recorded but not measured", line.quantity)),
        RatioVerdict::Unsure => Some(format!(
            "{} looks worse than recorded, but the difference is not certain: \
             use more trials",
            line.quantity
        )),
        RatioVerdict::Ok | RatioVerdict::Better | RatioVerdict::Regression => None,
    }
}

fn classify(recorded: f64, now: &Ratio, tolerance: f64) -> RatioVerdict {
    let (more, less) = (recorded * (1.0 + tolerance), recorded * (1.0 - tolerance));
    match now.quantity.wants_much() {
        true if now.high < less => RatioVerdict::Regression,
        true if now.ratio < less => RatioVerdict::Unsure,
        true if now.low > more => RatioVerdict::Better,
        false if now.low > more => RatioVerdict::Regression,
        false if now.ratio > more => RatioVerdict::Unsure,
        false if now.high < less => RatioVerdict::Better,
        _ => RatioVerdict::Ok,
    }
}
