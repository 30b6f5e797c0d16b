//! Probes of a real store. Each probe runs its own load through a shared client, without a run directory.
//!
//! No operation is in flight after a probe. Arrivals that wait for a free slot count as backlog, so a saturated store
//! is never blamed on the generator. Objectives are evaluated like the thresholds of a run.

use std::time::Duration;

use engine::client::Client;
use engine::clock::RunClock;
use engine::run::{LoadConfig, LoadError, Progress, run};
use engine::run_data::RunData;
use engine::schedule::{Arrivals, Rate};
use engine::writer::{HistoryTarget, Outputs};
use record::LoadVerdict;

use super::probe::{Probe, Prober};
use crate::threshold::{Threshold, evidence_with_windows};

/// Length of the intervals of a probe.
pub(crate) const SLICE: Duration = Duration::from_millis(100);

/// The clients of a pre-warming. In a closed loop, they keep a store of any speed busy, and leave it no backlog.
const PREWARM_CLIENTS: usize = 32;

/// Probes a store through a client.
#[derive(Debug)]
pub(crate) struct LoadProber {
    client: Client,
    config: LoadConfig,
    objectives: Vec<Threshold>,
    probes: u64,
}

impl LoadProber {
    /// Takes the workload, warm-up, drain, timeout and limits from `config`; each probe sets its own arrivals and
    /// duration. The preload runs once, before the first probe.
    pub(crate) fn new(client: Client, config: LoadConfig) -> LoadProber {
        LoadProber { client, config, objectives: Vec::new(), probes: 0 }
    }

    /// Keeps the data by interval that these objectives need. Without it, `over` and phases cannot be evaluated.
    pub(crate) fn with_objectives(self, objectives: Vec<Threshold>) -> LoadProber {
        LoadProber { objectives, ..self }
    }
}

impl Prober for LoadProber {
    type Error = LoadError;

    async fn probe(&mut self, rate: f64, length: Duration) -> Result<Probe, LoadError> {
        let measured = self.measure(rate, length).await;
        measured.map(|(probe, ..)| probe)
    }
}

impl LoadProber {
    /// Like [`Prober::probe`], but also returns the configuration and the whole result of the run.
    pub(crate) async fn measure(
        &mut self,
        rate: f64,
        length: Duration,
    ) -> Result<(Probe, LoadConfig, RunData), LoadError> {
        let config = self.next_config(rate, length);
        let warmup = config.warmup;
        let mut backlog = Vec::new();
        let on_progress = |progress: &Progress| {
            let measured = progress.elapsed.checked_sub(warmup);
            if let Some(measured) = measured.filter(|measured| *measured <= length) {
                let open = progress.in_flight as f64 + progress.queued as f64;
                backlog.push((measured.as_secs_f64(), open));
            }
        };
        let data = self.run(config.clone(), on_progress).await?;
        Ok((probe(&data, &self.objectives, length, backlog), config, data))
    }

    /// Loads the store for this long, and measures nothing.
    pub(crate) async fn prewarm(&mut self, length: Duration) -> Result<(), LoadError> {
        let config = LoadConfig {
            arrivals: Arrivals::Closed { clients: PREWARM_CLIENTS.min(self.config.max_in_flight) },
            warmup: Duration::ZERO,
            ..self.next_config(0.0, length)
        };
        self.run(config, |_| {}).await.map(drop)
    }

    async fn run(
        &self,
        config: LoadConfig,
        on_progress: impl FnMut(&Progress) + Send,
    ) -> Result<RunData, LoadError> {
        let outputs = Outputs { history: HistoryTarget::Discard, ..Outputs::in_memory() };
        let (client, clock) = (self.client.clone(), RunClock::start());
        run(config, client, clock, outputs, on_progress, std::future::pending()).await
    }

    fn next_config(&mut self, rate: f64, length: Duration) -> LoadConfig {
        let config = LoadConfig {
            arrivals: Arrivals::Poisson {
                rate: Rate::per_1000_seconds((rate * 1000.0).round().max(1.0) as u64),
            },
            duration: length,
            interval: SLICE,
            // A different seed for each probe, so that their random errors are independent.
            seed: self.config.seed.wrapping_add(self.probes),
            preload: self.config.preload && self.probes == 0,
            waits_are_expected: true,
            ..self.config.clone()
        };
        self.probes += 1;
        config
    }
}

fn probe(data: &RunData, objectives: &[Threshold], length: Duration, backlog: Vec<(f64, f64)>) -> Probe {
    let load = &data.load;
    let open = |point: Option<&(f64, f64)>| point.map_or(0.0, |(_, open)| *open);
    let growth = open(backlog.last()) - open(backlog.first());
    Probe {
        planned: load.planned,
        answered: (load.planned as f64 - growth).max(0.0) as u64,
        achieved_rate: load.ok_per_second().unwrap_or(0.0),
        errors: load.counts.total() - load.counts.ok,
        length,
        latency: data.latency.clone(),
        backlog,
        generator_bound: match &load.verdict {
            LoadVerdict::GeneratorBound(because) => Some(because.clone()),
            _ => None,
        },
        evidence: Box::new(evidence_with_windows(objectives, load, &data.latencies, data.measured_from())),
        folder: None,
    }
}

#[cfg(test)]
mod tests {
    use engine::recorder::{Class, Ended, Recorder};
    use record::hlog::{Entry, IntervalLog};
    use record::{Load, LoadPhase, LoopKind, Nanos, Operation, OutcomeKind, ThresholdVerdict};

    use super::*;
    use crate::threshold::evaluate;

    const MS: Nanos = 1_000_000;
    const S: Nanos = 1000 * MS;

    /// Ten seconds with 200 operations each. Every fourth is a put, and their latency drifts.
    fn data() -> RunData {
        let mut recorder = Recorder::new(true, 0, S);
        recorder.load_ends_at(10 * S);
        for number in 0..2000_u64 {
            let (planned, is_put) = (number * 5 * MS, number % 4 == 0);
            let took =
                if is_put { (10 + (number % 500).abs_diff(250) / 5) * MS } else { (1 + number % 7) * MS };
            recorder.planned(planned, 0);
            recorder.ended(&Ended {
                operation: if is_put { Operation::Put } else { Operation::Get },
                acknowledged_write: is_put,
                planned,
                first: planned,
                done: planned + took,
                class: Class::Ok,
                outcome: OutcomeKind::Ok,
                error: None,
                term: Some(3),
                redirects: 0,
                retries: 0,
                answered_after: Some(took),
                refused: Vec::new(),
                parts: None,
            });
        }
        let totals = recorder.finish(10 * S, 10 * S + 200 * MS);
        let mut latencies = IntervalLog::empty(std::time::UNIX_EPOCH);
        for interval in &totals.histograms {
            let (start, length) = (interval.start as i64, interval.length as i64);
            for (tag, histogram) in &interval.tagged {
                let entry = Entry::new(Some(&tag.to_string()), start, length, histogram);
                latencies.entries.push(entry);
            }
        }
        let load = Load {
            kind: LoopKind::Poisson,
            planned: totals.planned,
            counts: totals.counts,
            ok_in_time: Some(totals.ok_in_time),
            operations: totals.summary.operations,
            total: Some(totals.summary.total),
            intervals: totals.intervals,
            phases: vec![LoadPhase { name: "steady".into(), start: 0, end: 10 * S }],
            ..Load::default()
        };
        RunData::bare(load, latencies, totals.latency_totals)
    }

    #[test]
    fn objectives_have_the_confidence_intervals_of_the_record() {
        let data = data();
        let all = &data.load.total;
        let puts = data.load.operations.get(&Operation::Put);
        for (objective, recorded) in [("response:p50<1s", all.as_ref()), ("response{op=put}:p50<1s", puts)] {
            let objectives = [objective.parse::<Threshold>().unwrap()];
            let probe = probe(&data, &objectives, Duration::from_secs(10), Vec::new());
            let confidence = recorded.unwrap().response.as_ref().unwrap().confidence.as_ref();
            let (low, high) = confidence.unwrap().p50.unwrap();
            let found = evaluate(&objectives[0], probe.evidence.as_ref()).interval;
            assert_eq!(found, Some((low as f64, Some(high as f64))), "{objective}");
        }
    }

    #[test]
    fn objectives_may_have_windows() {
        let data = data();
        for objective in ["response:p50<1s over 1s", "response{op=put,phase=steady}:p50<1s"] {
            let objectives = [objective.parse::<Threshold>().unwrap()];
            let probe = probe(&data, &objectives, Duration::from_secs(10), Vec::new());
            let result = evaluate(&objectives[0], probe.evidence.as_ref());
            assert_eq!(result.verdict, ThresholdVerdict::Pass, "{}", result.reason);
        }
    }

    #[test]
    fn a_slow_store_keeps_up_if_its_backlog_does_not_grow() {
        let data = data();
        let completed = |from, to| {
            let backlog = vec![(0.0, from), (9.9, to)];
            let probe = probe(&data, &[], Duration::from_secs(10), backlog);
            assert_eq!(Some(probe.achieved_rate), data.load.ok_per_second());
            (probe.planned, probe.answered)
        };
        assert_eq!(completed(80.0, 80.0), (2000, 2000));
        assert_eq!(completed(80.0, 480.0), (2000, 1600));
    }
}
