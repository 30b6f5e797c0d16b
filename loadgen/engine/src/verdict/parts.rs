//! The verdict of a run with several generators.

use record::LoadVerdict;

use super::OK_MIN;

/// The worst of the combined verdict and the agents' own verdicts, whose reasons name the agent. A single agent may
/// have too few operations if `ok`, the total, is enough.
pub(super) fn worst(combined: LoadVerdict, parts: &[(String, LoadVerdict)], ok: u64) -> LoadVerdict {
    let each = parts.iter().map(|(name, verdict)| named(name, verdict));
    let thin = ok < OK_MIN;
    let each = each.filter(|verdict| thin || !matches!(verdict, LoadVerdict::TooThin(_)));
    // On a tie, the combined verdict wins.
    each.fold(combined, |worst, next| if severity(&next) > severity(&worst) { next } else { worst })
}

fn severity(verdict: &LoadVerdict) -> u8 {
    match verdict {
        LoadVerdict::Valid => 0,
        LoadVerdict::Noisy(_) => 1,
        LoadVerdict::Unsteady(_) => 2,
        LoadVerdict::Overloaded(_) => 3,
        LoadVerdict::GeneratorBound(_) => 4,
        LoadVerdict::TooThin(_) => 5,
    }
}

fn named(agent: &str, verdict: &LoadVerdict) -> LoadVerdict {
    let name = |reason: &String| format!("agent {agent}: {reason}");
    match verdict {
        LoadVerdict::Valid => LoadVerdict::Valid,
        LoadVerdict::Noisy(reason) => LoadVerdict::Noisy(name(reason)),
        LoadVerdict::Unsteady(reason) => LoadVerdict::Unsteady(name(reason)),
        LoadVerdict::Overloaded(reason) => LoadVerdict::Overloaded(name(reason)),
        LoadVerdict::GeneratorBound(reason) => LoadVerdict::GeneratorBound(name(reason)),
        LoadVerdict::TooThin(reason) => LoadVerdict::TooThin(name(reason)),
    }
}
