//! The search for the highest rate that meets an objective.

use std::time::Duration;

use serde::Serialize;

use super::config::SearchConfig;
use super::probe::{ProbeRecord, ProbeVerdict, Prober, Purpose};
use reports::{Capacity, Unknown};

/// How often the highest passing rate is repeated; more than half of the runs must pass.
pub(crate) const CONFIRMATIONS: usize = 3;

/// Maximum number of recovery checks after a failed probe; the search then continues with a note.
pub(crate) const RECOVERY_TRIES_MAX: usize = 10;

/// Maximum number of recovery checks in which the generator was the limit, because such a check shows nothing.
pub(crate) const BLIND_LOOKS_MAX: usize = 2;

/// How often the search may resume above a rate that failed first and passed later.
pub(crate) const REOPENINGS_MAX: usize = 3;

/// Rate of the first probe relative to the guess.
const BASELINE_SHARE: f64 = 0.05;

/// Rate of the sustained run relative to the highest passing rate.
const SUSTAINED_SHARE: f64 = 0.9;

/// Expected number of operations in a recovery check, so that it has a meaningful median.
const RECOVERY_VALUES: f64 = 50.0;

/// Latency relative to the baseline below which the store counts as recovered.
const RECOVERED: f64 = 1.1;

/// The complete result of a search.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct SearchResult {
    /// The measured capacity.
    pub capacity: Capacity,
    /// The run at 90 % of the capacity, if any.
    pub sustained: Option<ProbeRecord>,
    /// All probes in order.
    pub probes: Vec<ProbeRecord>,
    /// Remarks for the user, one sentence each.
    pub notes: Vec<String>,
}

/// Progress of a search.
#[derive(Debug)]
pub(crate) enum Step<'a> {
    /// A probe starts.
    Begins {
        /// The probe's purpose.
        purpose: Purpose,
        /// Operations per second.
        rate: f64,
        /// Measured time.
        length: Duration,
    },
    /// A probe has ended.
    Ended(&'a ProbeRecord),
}

/// Searches for the highest rate at which a probe passes, and reports every step to `watch`. The configuration must have passed
/// [`SearchConfig::check`]. If `stop` completes first, the result covers only the completed probes.
pub(crate) async fn search_until<P: Prober>(
    prober: &mut P,
    config: &SearchConfig,
    watch: impl FnMut(Step<'_>),
    stop: impl Future<Output = ()>,
) -> Result<SearchResult, P::Error> {
    let mut search = Search {
        prober,
        config,
        watch,
        probes: Vec::new(),
        notes: Vec::new(),
        spent: 0,
        baseline: None,
        needs_recovery: false,
        passed: Vec::new(),
        failed: Vec::new(),
        thin: None,
        use_max_length: false,
        confirmed: None,
        failed_again: None,
        reopenings: 0,
    };
    let ended = tokio::select! {
        ended = search.answer() => Some(ended?),
        () = stop => None,
    };
    let (capacity, sustained) = ended.unwrap_or_else(|| (search.capacity_so_far().interrupted(), None));
    Ok(SearchResult { capacity, sustained, probes: search.probes, notes: search.notes })
}

/// The next action of the search.
enum Next {
    Try(Purpose, f64),
    Confirm(f64),
    ConfirmLimit(f64),
    Done(Capacity),
    /// More probes are needed, but the budget is used up.
    BudgetExhausted,
}

/// A rate that did not pass.
#[derive(Debug, Clone, Copy)]
struct Failure {
    rate: f64,
    cause: FailureCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FailureCause {
    Store,
    /// No probe was decided against the store, so the rate may meet the objectives.
    Undecided,
    Generator,
    /// There were too few operations to evaluate.
    Thin,
}

impl FailureCause {
    fn of(verdict: ProbeVerdict) -> FailureCause {
        match verdict {
            ProbeVerdict::GeneratorBound => FailureCause::Generator,
            ProbeVerdict::TooThin => FailureCause::Thin,
            ProbeVerdict::Marginal => FailureCause::Undecided,
            ProbeVerdict::Passed | ProbeVerdict::Failed => FailureCause::Store,
        }
    }

    /// The reason for an inconclusive result, unless the store is the cause.
    fn unknown(self) -> Option<Unknown> {
        match self {
            FailureCause::Store => None,
            FailureCause::Undecided => Some(Unknown::Undecided),
            FailureCause::Generator => Some(Unknown::GeneratorBound),
            FailureCause::Thin => Some(Unknown::TooThin),
        }
    }
}

struct Search<'a, P, W> {
    prober: &'a mut P,
    config: &'a SearchConfig,
    watch: W,
    probes: Vec<ProbeRecord>,
    notes: Vec<String>,
    /// Number of probes without recovery checks.
    spent: usize,
    /// Rate and median latency of the first probe that passed.
    baseline: Option<(f64, u64)>,
    /// The last probe did not pass, and no recovery check has followed.
    needs_recovery: bool,
    /// Rates that passed, in ascending order. All are below those in `failed`.
    passed: Vec<f64>,
    /// Rates that did not pass, in descending order.
    failed: Vec<Failure>,
    /// The highest rate with too few operations, below all rates that passed.
    thin: Option<f64>,
    /// A probe of normal length had too few operations, so all further ones have the maximum length.
    use_max_length: bool,
    confirmed: Option<f64>,
    failed_again: Option<f64>,
    reopenings: usize,
}

impl<P: Prober, W: FnMut(Step<'_>)> Search<'_, P, W> {
    /// The capacity, and the run at 90 % of it.
    async fn answer(&mut self) -> Result<(Capacity, Option<ProbeRecord>), P::Error> {
        let capacity = loop {
            match self.next() {
                Next::Try(purpose, rate) => self.try_rate(purpose, rate).await?,
                Next::Confirm(rate) => self.confirm(rate).await?,
                Next::ConfirmLimit(rate) => self.confirm_limit(rate).await?,
                Next::Done(capacity) => break capacity,
                Next::BudgetExhausted => {
                    self.notes.push(
                        "--max-probes was reached before the result had the requested precision and confirmation"
                            .into(),
                    );
                    break self.capacity_so_far();
                }
            }
        };
        self.notes.extend(self.undecided());
        self.notes.extend(self.too_thin(capacity));
        let (Capacity::Exactly { rate, .. }
        | Capacity::Between { rate, .. }
        | Capacity::AtLeast { rate, .. }) = capacity
        else {
            return Ok((capacity, None));
        };
        self.wait_for_recovery().await?;
        let sustained_rate = round_rate(rate * SUSTAINED_SHARE);
        // If the highest passing rate needed longer probes, the sustained run needs that length too.
        let length = self.length(sustained_rate).max(self.length(rate));
        let sustained = self.probe(Purpose::Sustained, sustained_rate, length).await?;
        Ok((capacity, Some(sustained)))
    }

    fn next(&self) -> Next {
        match self.next_without_budget() {
            Next::Done(capacity) => Next::Done(capacity),
            _ if self.spent >= self.config.probes_max => Next::BudgetExhausted,
            next => next,
        }
    }

    /// The next action without regard to the budget.
    fn next_without_budget(&self) -> Next {
        let rate_max = self.config.rate_max;
        match (self.passed.last().copied(), self.failed.last().copied()) {
            (None, None) => match self.thin {
                None => Next::Try(Purpose::Baseline, self.first_rate()),
                Some(thin) if thin >= rate_max => Next::Done(Capacity::Unknown { because: Unknown::TooThin }),
                Some(thin) => Next::Try(Purpose::Climb, round_rate(thin * 2.0).min(rate_max)),
            },
            (None, Some(failure)) => match (self.lower_rate(failure.rate), failure.cause.unknown()) {
                (Some(rate), None | Some(Unknown::GeneratorBound | Unknown::Undecided)) => {
                    Next::Try(Purpose::Descend, rate)
                }
                (_, Some(because)) => Next::Done(self.without_pass(because)),
                (None, None) => Next::Done(Capacity::Below { rate: failure.rate }),
            },
            (Some(rate), None) if rate >= rate_max => {
                self.finish_or_confirm(rate, Capacity::AtLeast { rate, because: Unknown::RateMax })
            }
            (Some(rate), None) => Next::Try(Purpose::Climb, round_rate(rate * 2.0).min(rate_max)),
            (Some(rate), Some(failure)) => self.bisect(rate, failure),
        }
    }

    /// The first rate: far below the guess, but high enough for a conclusive probe.
    fn first_rate(&self) -> f64 {
        let rate_min = self.config.rate_min.max(self.config.conclusive_rate().ceil());
        let rate_max = self.config.rate_max;
        round_rate((self.config.guess * BASELINE_SHARE).clamp(rate_min.min(rate_max), rate_max))
    }

    /// The next lower rate, if it is allowed and gives enough operations.
    fn lower_rate(&self, rate: f64) -> Option<f64> {
        let half = round_rate(rate / 2.0).max(self.config.conclusive_rate().ceil());
        let conclusive = self.thin.is_none_or(|thin| half > thin);
        (half >= self.config.rate_min && half < rate && conclusive).then_some(half)
    }

    /// The next action between a passed and a failed rate.
    fn bisect(&self, rate: f64, failure: Failure) -> Next {
        let middle = round_rate((rate * failure.rate).sqrt());
        let gap_is_wide = failure.rate > rate * (1.0 + self.config.precision);
        if gap_is_wide && rate < middle && middle < failure.rate {
            Next::Try(Purpose::Bisect, middle)
        } else if let Some(because @ (Unknown::GeneratorBound | Unknown::TooThin)) = failure.cause.unknown() {
            self.finish_or_confirm(rate, Capacity::AtLeast { rate, because })
        } else if self.confirmed != Some(rate) {
            Next::Confirm(rate)
        } else if self.failed_again != Some(failure.rate) && self.reopenings < REOPENINGS_MAX {
            Next::ConfirmLimit(failure.rate)
        } else {
            Next::Done(self.bounded(rate))
        }
    }

    /// The capacity if `rate` is the highest that passed. An undecided rate is no upper bound.
    fn bounded(&self, rate: f64) -> Capacity {
        let lowest = self.failed.last().map(|failure| failure.rate);
        match self.lowest_certain_failure() {
            Some(fails_at) if Some(fails_at) == lowest => Capacity::Exactly { rate, fails_at },
            Some(fails_at) => Capacity::Between { rate, fails_at },
            None => Capacity::AtLeast { rate, because: Unknown::Undecided },
        }
    }

    /// The capacity if no rate passed, and the lowest one was inconclusive.
    fn without_pass(&self, because: Unknown) -> Capacity {
        match self.lowest_certain_failure() {
            Some(rate) if because == Unknown::Undecided => Capacity::Below { rate },
            _ => Capacity::Unknown { because },
        }
    }

    fn lowest_certain_failure(&self) -> Option<f64> {
        let mut failures = self.failed.iter();
        let certain = failures.rfind(|failure| failure.cause == FailureCause::Store);
        certain.map(|failure| failure.rate)
    }

    /// Why the lowest rate that did not pass is undecided, if it is.
    fn undecided(&self) -> Option<String> {
        let lowest = self.failed.last();
        let Failure { rate, .. } = *lowest.filter(|failure| failure.cause == FailureCause::Undecided)?;
        let mut latest = self.probes.iter().rev();
        let probe = latest.find(|probe| probe.rate == rate && probe.verdict == ProbeVerdict::Marginal)?;
        let option = if probe.has_open_interval() { "--max-probe-length" } else { "--probe-length" };
        Some(format!(
            "{rate}/s neither passed nor failed for certain; longer probes may decide it ({option}): {}",
            probe.reasons.join("; ")
        ))
    }

    /// The capacity according to the probes so far.
    fn capacity_so_far(&self) -> Capacity {
        let passed = self.passed.last().copied();
        let because = match self.failed.last() {
            // More probes might have decided this rate.
            Some(failure) if failure.cause == FailureCause::Undecided => None,
            Some(failure) => failure.cause.unknown(),
            None if passed.is_some_and(|rate| rate >= self.config.rate_max) => Some(Unknown::RateMax),
            None if passed.is_none() && self.thin.is_some() => Some(Unknown::TooThin),
            None => None,
        };
        let because = because.unwrap_or(Unknown::ProbesUsed);
        match passed {
            Some(rate) => Capacity::AtLeast { rate, because },
            None => Capacity::Unknown { because },
        }
    }

    /// Advice if longer probes would give a better result.
    fn too_thin(&self, capacity: Capacity) -> Option<String> {
        let lowest = self.failed.last().map(|failure| failure.rate);
        match capacity {
            Capacity::AtLeast { because, .. } | Capacity::Unknown { because }
                if because == Unknown::TooThin =>
            {
                let thin = lowest.or(self.thin).unwrap_or(self.config.rate_max);
                Some(self.config.advice(thin))
            }
            Capacity::Below { rate } => {
                let lowest = lowest.unwrap_or(rate);
                let half = round_rate(lowest / 2.0);
                (half >= self.config.rate_min).then(|| {
                    let advice = self.config.advice(half);
                    format!("rates below {lowest}/s were not tried: {advice}")
                })
            }
            _ => None,
        }
    }

    fn finish_or_confirm(&self, rate: f64, capacity: Capacity) -> Next {
        if self.confirmed == Some(rate) { Next::Done(capacity) } else { Next::Confirm(rate) }
    }

    /// Probes a rate. Repeats the probe with a greater length if it was undecided, limited by the generator, or had too few
    /// operations.
    async fn try_rate(&mut self, purpose: Purpose, rate: f64) -> Result<(), P::Error> {
        self.wait_for_recovery().await?;
        let length = self.length(rate);
        let record = self.probe(purpose, rate, length).await?;
        let longer = match record.verdict {
            ProbeVerdict::Marginal | ProbeVerdict::GeneratorBound => Some(self.length(rate).max(length * 2)),
            ProbeVerdict::TooThin => {
                self.use_max_length = true;
                Some(self.config.length_max).filter(|longest| *longest > length)
            }
            ProbeVerdict::Passed | ProbeVerdict::Failed => None,
        };
        let mut verdict = record.verdict;
        if let Some(longer) = longer.filter(|_| self.spent < self.config.probes_max) {
            self.wait_for_recovery().await?;
            verdict = self.probe(Purpose::Repeat, rate, longer).await?.verdict;
        }
        match verdict {
            ProbeVerdict::Passed => self.passed.push(rate),
            ProbeVerdict::TooThin if self.passed.is_empty() => self.thin = Some(rate),
            verdict => self.failed.push(Failure { rate, cause: FailureCause::of(verdict) }),
        }
        Ok(())
    }

    /// Repeats the highest passing rate. If most of the runs fail, the rate counts as failed. The result stays open if
    /// the budget runs out.
    async fn confirm(&mut self, rate: f64) -> Result<(), P::Error> {
        let mut verdicts = Vec::new();
        let probes_left = self.config.probes_max.saturating_sub(self.spent);
        for _ in 0..CONFIRMATIONS.min(probes_left) {
            self.wait_for_recovery().await?;
            let length = self.length(rate);
            verdicts.push(self.probe(Purpose::Confirm, rate, length).await?.verdict);
        }
        let majority = |expected: ProbeVerdict| {
            2 * verdicts.iter().filter(|verdict| **verdict == expected).count() > CONFIRMATIONS
        };
        let passed = verdicts.iter().filter(|v| **v == ProbeVerdict::Passed).count();
        if majority(ProbeVerdict::Passed) {
            self.confirmed = Some(rate);
        } else if 2 * (passed + CONFIRMATIONS - verdicts.len()) <= CONFIRMATIONS {
            self.notes.push(format!(
                "{rate}/s passed once, but then only {passed} of {}",
                record::format::count(verdicts.len(), "time")
            ));
            self.passed.pop();
            let others = [ProbeVerdict::GeneratorBound, ProbeVerdict::TooThin];
            let cause = match others.into_iter().find(|verdict| majority(*verdict)) {
                Some(verdict) => FailureCause::of(verdict),
                None if verdicts.contains(&ProbeVerdict::Failed) => FailureCause::Store,
                None => FailureCause::Undecided,
            };
            self.failed.push(Failure { rate, cause });
        }
        Ok(())
    }

    /// Repeats the rate above the result, which did not pass. If it passes now, the search resumes above it.
    async fn confirm_limit(&mut self, rate: f64) -> Result<(), P::Error> {
        self.wait_for_recovery().await?;
        let length = self.length(rate);
        match self.probe(Purpose::ConfirmLimit, rate, length).await?.verdict {
            ProbeVerdict::Passed => {
                let before = match self.failed.pop() {
                    Some(failure) if failure.cause == FailureCause::Undecided => "was undecided",
                    _ => "failed once",
                };
                self.notes.push(format!("{rate}/s {before} and then passed"));
                self.reopenings += 1;
                self.passed.push(rate);
            }
            verdict => {
                self.failed_again = Some(rate);
                if let (ProbeVerdict::Failed, Some(lowest)) = (verdict, self.failed.last_mut()) {
                    lowest.cause = FailureCause::Store;
                }
            }
        }
        Ok(())
    }

    /// After a probe that did not pass, waits until the latency at the baseline rate is back to normal.
    async fn wait_for_recovery(&mut self) -> Result<(), P::Error> {
        let Some((rate, median)) = self.baseline.filter(|_| self.needs_recovery) else {
            return Ok(());
        };
        self.needs_recovery = false;
        let after = self.probes.len();
        let (mut checks, mut generator_bound) = (0, 0);
        while checks < RECOVERY_TRIES_MAX && generator_bound < BLIND_LOOKS_MAX {
            let length = Duration::from_secs_f64(RECOVERY_VALUES / rate).max(self.config.recovery_length);
            let record = self.run(Purpose::Recovery, rate, length).await?;
            let recovered = |p50: u64| p50 as f64 <= median as f64 * RECOVERED;
            if record.latency.p50.is_some_and(recovered) {
                return Ok(());
            }
            checks += 1;
            generator_bound += usize::from(record.verdict == ProbeVerdict::GeneratorBound);
        }
        self.notes.push(if generator_bound < BLIND_LOOKS_MAX {
            format!(
                "the store had not recovered (at {rate}/s) after probe {after} and \
                 {RECOVERY_TRIES_MAX} checks: later results may be too low"
            )
            } else {
            format!(
                "the load generator fell behind in the recovery checks after probe {after}, so the store may not have \
                 recovered (at {rate}/s): later results may be too low"
            )
        });
        Ok(())
    }

    /// The length of the next probe at `rate`: at least as long as any earlier probe at this rate, which may have needed that length.
    fn length(&self, rate: f64) -> Duration {
        let earlier = || self.probes.iter().filter(|probe| probe.rate == rate);
        let longest = earlier().map(|probe| probe.seconds).fold(0.0, f64::max);
        let usual = if self.use_max_length || earlier().any(ProbeRecord::has_open_interval) {
            self.config.length_max
        } else {
            self.config.length(rate)
        };
        usual.max(Duration::from_secs_f64(longest))
    }

    async fn probe(
        &mut self,
        purpose: Purpose,
        rate: f64,
        length: Duration,
    ) -> Result<ProbeRecord, P::Error> {
        self.spent += 1;
        let record = self.run(purpose, rate, length).await?;
        let passed = record.verdict == ProbeVerdict::Passed;
        // Too few operations cannot have overloaded the store.
        self.needs_recovery |= !passed && record.verdict != ProbeVerdict::TooThin;
        if self.baseline.is_none() && passed {
            self.baseline = record.latency.p50.map(|p50| (rate, p50));
        }
        Ok(record)
    }

    async fn run(&mut self, purpose: Purpose, rate: f64, length: Duration) -> Result<ProbeRecord, P::Error> {
        (self.watch)(Step::Begins { purpose, rate, length });
        let probe = self.prober.probe(rate, length).await?;
        let record = ProbeRecord::new(purpose, rate, probe, &self.config.limits);
        (self.watch)(Step::Ended(&record));
        self.probes.push(record.clone());
        Ok(record)
    }
}

/// Rounds to four significant digits.
fn round_rate(rate: f64) -> f64 {
    let digits = 3 - rate.log10().floor() as i32;
    // Division keeps tenths exact.
    match digits {
        0.. => (rate * 10_f64.powi(digits)).round() / 10_f64.powi(digits),
        _ => (rate / 10_f64.powi(-digits)).round() * 10_f64.powi(-digits),
    }
}

#[cfg(test)]
#[test]
fn rates_have_four_digits() {
    for (rate, rounded) in
        [(14_873.2, 14_870.0), (1234.56, 1235.0), (0.123_456, 0.1235), (99_999.0, 100_000.0), (50.0, 50.0)]
    {
        assert_eq!(round_rate(rate), rounded);
    }
}
