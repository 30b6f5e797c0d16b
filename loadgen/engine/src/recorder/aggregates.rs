//! Results of the whole run, by operation and in total.

use std::collections::BTreeMap;

use record::percentiles::Latencies;
use record::statistics::EssRatio;
use record::{Counts, ErrorCounts, Measure, Nanos, Operation, OperationLoad, OutcomeKind, OutcomeLoad};

use super::ess_ratios::EssRatios;
use super::interval::{OpenInterval, SeriesTable, record_latencies};
use super::{Class, Ended, Tag};

/// Names of the histograms without a tag.
const HEADLINE: &str = "headline";
const RMW_READ: &str = "rmw.read";
const RMW_WRITE: &str = "rmw.write";

/// Results by operation and in total.
#[derive(Debug)]
pub struct Summary {
    /// The results of each kind of operation.
    pub operations: BTreeMap<Operation, OperationLoad>,
    /// All operations together.
    pub total: OperationLoad,
}

/// Accumulates the whole run. Latencies are added per interval, so that each operation is recorded only once.
#[derive(Debug)]
pub(crate) struct Aggregates {
    open_loop: bool,
    counts: [Counts; Operation::ALL.len()],
    /// Operations that succeeded during the load, also those begun in the warm-up.
    ok_in_time: [u64; Operation::ALL.len()],
    errors: BTreeMap<Operation, ErrorCounts>,
    parts: [Latencies; 2],
    headline: Latencies,
    series: SeriesTable,
}

impl Aggregates {
    pub(super) fn new(open_loop: bool) -> Aggregates {
        Aggregates {
            open_loop,
            counts: Default::default(),
            ok_in_time: Default::default(),
            errors: BTreeMap::new(),
            parts: Default::default(),
            headline: Latencies::default(),
            series: SeriesTable::default(),
        }
    }

    /// Counts an ended operation. Its latencies follow with its interval.
    pub(super) fn ended(&mut self, ended: &Ended, in_time: bool) {
        ended.class.add_to(&mut self.counts[ended.operation as usize]);
        let counts = in_time && ended.class == Class::Ok;
        self.ok_in_time[ended.operation as usize] += u64::from(counts);
        if let Some(error) = &ended.error {
            self.errors.entry(ended.operation).or_default().add(error, 1);
        }
        if let (Some(parts), true) = (ended.parts, ended.outcome.is_good()) {
            for (part, value) in self.parts.iter_mut().zip(parts) {
                part.record(value);
            }
        }
    }

    /// Adds an operation of the warm-up to the throughput.
    pub(super) fn answered_from_warmup(&mut self, operation: Operation) {
        self.ok_in_time[operation as usize] += 1;
    }

    /// Adds the latencies of an operation whose interval is closed already.
    pub(super) fn ended_after_close(&mut self, ended: &Ended, latency: Nanos) {
        if ended.outcome.is_good() {
            self.headline.record(latency);
        }
        record_latencies(&mut self.series, ended, self.open_loop);
    }

    /// Adds the latencies of an interval.
    pub(super) fn absorb(&mut self, open: &OpenInterval) {
        self.headline.absorb(&open.headline);
        self.series.absorb(&open.series);
    }

    /// Adds the counts and errors of one operation from the record of another run.
    pub(super) fn merge_counts(&mut self, operation: Operation, load: &OperationLoad) {
        self.counts[operation as usize] += load.counts;
        self.ok_in_time[operation as usize] += load.ok_in_time.unwrap_or(load.counts.ok);
        self.errors.entry(operation).or_default().extend(&load.errors);
    }

    /// All histograms by name.
    pub(super) fn named(&self) -> Vec<(String, &Latencies)> {
        let fixed = [HEADLINE, RMW_READ, RMW_WRITE].map(str::to_owned);
        let sets = [&self.headline, &self.parts[0], &self.parts[1]];
        let tagged = self.series.iter().map(|(tag, series)| (tag.to_string(), series));
        fixed.into_iter().zip(sets).chain(tagged).collect()
    }

    /// Adds latencies to the histogram with this name; false if the name is unknown.
    pub(super) fn merge_named(&mut self, name: &str, latencies: &Latencies) -> bool {
        match name {
            HEADLINE => self.headline.absorb(latencies),
            RMW_READ => self.parts[0].absorb(latencies),
            RMW_WRITE => self.parts[1].absorb(latencies),
            _ => match Tag::parse(name) {
                Some(tag) => self.series.merge_series(tag, latencies),
                None => return false,
            },
        }
        true
    }

    /// Latency of all successful operations: response time in an open loop, service time in a closed one.
    pub(super) fn headline(&self) -> &Latencies {
        &self.headline
    }

    /// Time from the planned start to the first attempt, of all operations that were sent.
    pub(super) fn lag(&self) -> Latencies {
        self.sum(|tag| tag.measure == Measure::Lag)
    }

    /// Computes the results.
    pub(super) fn summarize(&self, ess_ratios: &EssRatios) -> Summary {
        let present: Vec<Operation> = Operation::ALL
            .into_iter()
            .filter(|operation| self.counts[*operation as usize].total() > 0)
            .collect();
        let errors = &self.errors;
        let mut all_errors = ErrorCounts::default();
        errors.values().for_each(|counts| all_errors.extend(&counts.texts()));
        let failures = ess_ratios.failures;
        let mut total = self.load(self.total_counts(), ess_ratios.total, failures, |_| true);
        total.errors = all_errors.texts();
        total.ok_in_time = Some(self.ok_in_time());
        let operations = present.into_iter().map(|operation| {
            let counts = self.counts[operation as usize];
            let ess_ratio = ess_ratios.of(operation);
            let mut load = self.load(counts, ess_ratio, failures, |tag| tag.operation == operation);
            load.errors = errors.get(&operation).map(ErrorCounts::texts).unwrap_or_default();
            load.ok_in_time = Some(self.ok_in_time[operation as usize]);
            if operation == Operation::Rmw {
                let parts = ["read", "write"].into_iter().zip(&self.parts);
                load.parts = parts.map(|(name, part)| (name.to_owned(), part.percentiles())).collect();
            }
            (operation, load)
        });
        Summary { operations: operations.collect(), total }
    }

    /// Operations that succeeded during the load, also those begun in the warm-up.
    pub(super) fn ok_in_time(&self) -> u64 {
        self.ok_in_time.iter().sum()
    }

    fn total_counts(&self) -> Counts {
        let mut total = Counts::default();
        self.counts.iter().for_each(|counts| total += *counts);
        total
    }

    /// The sum of all matching series.
    fn sum(&self, matches: impl Fn(Tag) -> bool) -> Latencies {
        let mut sum = Latencies::default();
        for (tag, series) in self.series.iter() {
            if matches(tag) {
                sum.absorb(series);
            }
        }
        sum
    }

    /// `ess_ratio` and `failures` are the ratios of effective to actual sample size of latencies and of failures.
    fn load(
        &self,
        counts: Counts,
        ess_ratio: EssRatio,
        failures: f64,
        matches: impl Fn(Tag) -> bool,
    ) -> OperationLoad {
        let good = |measure| self.sum(|tag| matches(tag) && tag.measure == measure && tag.outcome.is_good());
        let service = good(Measure::Service);
        let response = self.open_loop.then(|| good(Measure::Response));
        let attempt = good(Measure::Attempt);
        let if_not_empty = |latencies: &Latencies| {
            (latencies.count() > 0).then(|| latencies.percentiles_with_intervals(ess_ratio))
        };
        let mut outcomes = BTreeMap::new();
        for outcome in OutcomeKind::ALL {
            let measure = Measure::main(self.open_loop);
            let latency = self.sum(|tag| matches(tag) && tag.outcome == outcome && tag.measure == measure);
            if latency.count() > 0 {
                let count = latency.count();
                let latency = latency.percentiles();
                outcomes.insert(outcome, OutcomeLoad { count, latency });
            }
        }
        OperationLoad {
            counts,
            scheduled: response.as_ref().map(|response| {
                let planned = counts.total();
                let failed = planned.saturating_sub(response.count()) as f64 / planned.max(1) as f64;
                response.percentiles_among(planned, ess_ratio.with_failures(failed, failures))
            }),
            response: response.map(|response| response.percentiles_with_intervals(ess_ratio)),
            service: if_not_empty(&service),
            attempt: if_not_empty(&attempt),
            outcomes,
            ..OperationLoad::default()
        }
    }
}
