//! Interleaved trials of two sides.
//!
//! In the order A B B A, a linear drift of the machine affects both sides equally (exactly so for an even number of
//! trials), and no side always goes first. Tango's paired benchmarks use the same idea.

use std::future::Future;

use serde::Serialize;

use reports::compare::Trial;

/// One of the two sides of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SideName {
    /// The baseline.
    Base,
    /// The candidate.
    New,
}

/// Runs the trials of one side. Each trial starts a fresh system, runs the load, and stops everything again.
pub(crate) trait Side {
    /// Why a trial failed.
    type Error;

    /// Runs trial `number`, counted from zero on each side. When the future resolves, nothing of the trial is left
    /// running.
    fn trial(&mut self, number: usize) -> impl Future<Output = Result<Trial, Self::Error>>;
}

/// The trials of both sides, in the form that [`reports::compare::compare`] expects.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Trials {
    /// Trials of the baseline.
    pub base: Vec<Trial>,
    /// Trials of the candidate.
    pub new: Vec<Trial>,
}

/// The order of `trials` trials per side: A B B A A B B A and so on.
pub(crate) fn trial_order(trials: usize) -> Vec<SideName> {
    let pairs = (0..trials).flat_map(|pair| match pair % 2 {
        0 => [SideName::Base, SideName::New],
        _ => [SideName::New, SideName::Base],
    });
    pairs.collect()
}

/// Runs `trials` trials per side in [`trial_order`], one at a time, and calls `watch` before each. Stops at the first
/// error.
pub(crate) async fn interleave<B: Side, N: Side<Error = B::Error>>(
    base: &mut B,
    new: &mut N,
    trials: usize,
    mut watch: impl FnMut(SideName, usize),
) -> Result<Trials, B::Error> {
    let mut finished = Trials::default();
    for side in trial_order(trials) {
        match side {
            SideName::Base => {
                let number = finished.base.len();
                watch(side, number);
                finished.base.push(base.trial(number).await?);
            }
            SideName::New => {
                let number = finished.new.len();
                watch(side, number);
                finished.new.push(new.trial(number).await?);
            }
        }
    }
    Ok(finished)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use reports::compare::{ComparisonVerdict, Metric, NOISE, compare};

    use super::*;

    fn now<T>(future: impl Future<Output = T>) -> T {
        match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => panic!("a simulated trial must not wait"),
        }
    }

    /// A store whose throughput drops by one operation a second with each trial.
    struct Simulated {
        rate: f64,
        fails_at: Option<usize>,
        numbers: Vec<usize>,
    }

    impl Simulated {
        fn new(rate: f64) -> Simulated {
            Simulated { rate, fails_at: None, numbers: Vec::new() }
        }
    }

    impl Side for Simulated {
        type Error = String;

        async fn trial(&mut self, number: usize) -> Result<Trial, String> {
            self.numbers.push(number);
            if self.fails_at == Some(number) {
                Err(format!("trial {number} did not start"))
            } else {
                Ok(Trial {
                    metrics: [(Metric::Throughput, self.rate - number as f64)].into(),
                    ..Trial::default()
                })
            }
        }
    }

    #[test]
    fn sides_alternate_so_that_drift_affects_both() {
        use SideName::{Base, New};
        assert_eq!(trial_order(3), [Base, New, New, Base, Base, New]);
        assert_eq!(trial_order(0), []);
        for trials in [2, 8, 10] {
            let order = trial_order(trials);
            let sum = |side| -> usize {
                order.iter().enumerate().filter(|(_, s)| **s == side).map(|(at, _)| at).sum()
            };
            assert_eq!(sum(Base), sum(New), "{trials}");
        }
        let (mut base, mut new) = (Simulated::new(5000.0), Simulated::new(4000.0));
        let mut seen = Vec::new();
        let finished = now(interleave(&mut base, &mut new, 8, |side, number| {
            seen.push((side, number));
        }))
        .unwrap();
        assert_eq!(seen.iter().map(|(side, _)| *side).collect::<Vec<_>>(), trial_order(8));
        assert_eq!((base.numbers, new.numbers), ((0..8).collect(), (0..8).collect()));
        assert_eq!(compare(&finished.base, &finished.new, NOISE).verdict, ComparisonVerdict::Regressed);

        let (mut base, mut new) = (Simulated::new(5000.0), Simulated::new(5000.0));
        new.fails_at = Some(1);
        let failed = now(interleave(&mut base, &mut new, 8, |_, _| {}));
        assert_eq!(failed, Err("trial 1 did not start".into()));
        assert_eq!((base.numbers.len(), new.numbers.len()), (1, 2));
    }
}
