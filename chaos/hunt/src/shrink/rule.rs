//! How many runs decide whether a smaller scenario still reproduces a failure.
//!
//! If a single failing run were enough, the search would end with a scenario that hardly ever fails. So a smaller scenario is accepted
//! only if it fails at least half as often as the recorded one in the same number of runs.

use judge::symptom::Rate;

/// Accepts or rejects a scenario by the results of its runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Rule {
    /// Maximum number of runs.
    runs_max: u32,
    /// Runs that must reproduce the failure.
    needed: u32,
}

impl Rule {
    /// Derives the rule from runs of the recorded scenario. Returns nothing if none of them reproduced the failure.
    pub(super) fn from(recorded: Rate) -> Option<Rule> {
        (recorded.shown > 0).then(|| Rule { runs_max: recorded.runs, needed: recorded.shown.div_ceil(2) })
    }

    /// Whether to accept the scenario, as soon as the runs so far decide it.
    pub(super) fn decide(self, so_far: Rate) -> Option<bool> {
        if so_far.shown >= self.needed {
            return Some(true);
        }
        let left = self.runs_max.saturating_sub(so_far.runs);
        (so_far.shown + left < self.needed).then_some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate(shown: u32, runs: u32) -> Rate {
        Rate { shown, runs }
    }

    #[test]
    fn half_the_rate_is_enough_and_decides_early() {
        let always = Rule::from(rate(3, 3)).unwrap();
        assert_eq!(always.decide(rate(0, 0)), None);
        assert_eq!(always.decide(rate(1, 1)), None);
        assert_eq!(always.decide(rate(2, 2)), Some(true));
        assert_eq!(always.decide(rate(0, 1)), None);
        assert_eq!(always.decide(rate(0, 2)), Some(false), "one more run cannot reach two");
        let flaky = Rule::from(rate(1, 3)).unwrap();
        assert_eq!(flaky.decide(rate(0, 2)), None);
        assert_eq!(flaky.decide(rate(0, 3)), Some(false));
        assert_eq!(flaky.decide(rate(1, 3)), Some(true));
        assert_eq!(Rule::from(rate(0, 3)), None);
    }
}
