//! Collects the evidence for the verdict from the data of a run.

use super::{Evidence, Steadiness, Waits, lateness_allowed};
use crate::run_data::{ArrivalPace, RunData};

impl Evidence {
    pub(super) fn of(data: &RunData) -> Evidence {
        let (load, diagnostics) = (&data.load, &data.diagnostics);
        let service = load.total.as_ref().and_then(|total| total.service.as_ref());
        let service_p50 = service.and_then(|service| service.p50);
        let limit = lateness_allowed(diagnostics.lateness_limit, service_p50);
        let waits = Waits {
            planned: load.planned,
            waited: data.queued,
            unsent: load.counts.unsent,
            stopped: data.stopped,
            max_in_flight: diagnostics.max_in_flight,
        };
        // If slots were full, a late start is the store's fault, so only the scheduler delay counts.
        let scheduler_only = waits.exceed_limit() || diagnostics.waits_are_expected;
        let lag = load.lag.as_ref();
        let outages_count = !diagnostics.waits_are_expected && !data.stopped;
        Evidence {
            ok: load.counts.ok,
            measured: diagnostics.planned_length,
            lateness: lag.map(|lag| if scheduler_only { &lag.pacer } else { &lag.total }).cloned(),
            late: lag.map(|_| {
                if scheduler_only {
                    data.latency_totals.noticed_later_than(limit)
                } else {
                    data.latency_totals.started_later_than(limit)
                }
            }),
            lateness_limit: diagnostics.lateness_limit,
            service_p50,
            cpu: diagnostics
                .cpu
                .zip(diagnostics.client_cores)
                .map(|((used, wall), cores)| (used, wall, cores)),
            stall: diagnostics.stall.filter(|_| outages_count),
            waits: lag.filter(|_| !diagnostics.waits_are_expected).map(|_| waits),
            steadiness: steadiness(data).filter(|_| outages_count),
        }
    }
}

/// `None` if the planned rate changes, because throughput and backlog then change by design.
fn steadiness(data: &RunData) -> Option<Steadiness> {
    let diagnostics = &data.diagnostics;
    let rate = match diagnostics.pace {
        ArrivalPace::Constant(rate) => Some(rate),
        ArrivalPace::Closed => None,
        ArrivalPace::Changing => return None,
    };
    let planned = data.load.intervals.iter();
    let planned = planned.filter(|interval| interval.end <= diagnostics.plan_ends);
    Some(Steadiness {
        slices: planned.cloned().collect(),
        backlog: match rate {
            Some(_) => diagnostics.backlog.clone(),
            None => Vec::new(),
        },
        latency: data.latency.clone(),
        steal: diagnostics.steal,
        rate,
    })
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use record::hlog::IntervalLog;
    use record::{Load, LoadVerdict, LoopKind, MachineUse, OutcomeKind, ProcessRole, ProcessUse, Resources};

    use super::super::LATENESS_LIMIT;
    use super::super::decision::{check_generator, set_verdict};
    use super::*;
    use crate::recorder::Recorder;
    use crate::recorder::tests::ended;

    const MS: u64 = 1_000_000;

    /// Two hundred puts in two seconds, each completed after two milliseconds.
    fn data() -> RunData {
        puts(200, 10 * MS, |_| 2 * MS)
    }

    /// An open loop with one put after each `pause`, which takes as long as `took` says for its number.
    fn puts(count: u64, pause: u64, took: impl Fn(u64) -> u64) -> RunData {
        let mut recorder = Recorder::new(true, 0, 1000 * MS);
        for number in 0..count {
            let planned = number * pause;
            recorder.planned(planned, 0);
            recorder.queued(0);
            recorder.ended(&ended(planned, planned, planned + took(number), OutcomeKind::Ok));
        }
        let end = count * pause;
        let totals = recorder.finish(end, end + took(count - 1));
        let load = Load {
            kind: LoopKind::Constant,
            planned: totals.planned,
            counts: totals.counts,
            total: Some(totals.summary.total),
            lag: Some(totals.lag),
            intervals: totals.intervals,
            ..Load::default()
        };
        let mut data = RunData::bare(load, IntervalLog::empty(UNIX_EPOCH), totals.latency_totals);
        data.diagnostics.lateness_limit = LATENESS_LIMIT;
        data.diagnostics.planned_length = Some(Duration::from_nanos(end));
        data.diagnostics.plan_ends = end;
        data.diagnostics.max_in_flight = 10;
        data
    }

    fn verdict(change: impl FnOnce(&mut RunData)) -> LoadVerdict {
        let mut data = data();
        change(&mut data);
        set_verdict(data).load.verdict
    }

    /// Two cores, of which the processes of the run used only a small part.
    fn busy_machine() -> Resources {
        let process = |role| ProcessUse { role, cores_used: Some(0.1), ..ProcessUse::default() };
        Resources {
            span: 5000 * MS,
            machine: MachineUse { cores: Some(2), busy_share: Some(0.9), ..MachineUse::default() },
            processes: vec![process(ProcessRole::Client), process(ProcessRole::Server)],
            ..Resources::default()
        }
    }

    #[test]
    fn the_verdict_combines_all_evidence() {
        assert_eq!(verdict(|_| {}), LoadVerdict::Valid);
        let noisy = verdict(|data| data.resources = Some(busy_machine()));
        assert!(matches!(noisy, LoadVerdict::Noisy(why) if why.contains("1.60 of this machine's 2 cores")));
        let waited = |data: &mut RunData| data.queued = 50;
        assert!(matches!(verdict(waited), LoadVerdict::Overloaded(_)));
        let both = verdict(|data| {
            waited(data);
            data.resources = Some(busy_machine());
        });
        assert!(
            matches!(both, LoadVerdict::Overloaded(why) if why.contains("50 of 200") && why.contains("1.60"))
        );
        let bound = verdict(|data| {
            data.resources = Some(busy_machine());
            data.diagnostics.client_cores = Some(1);
            data.diagnostics.cpu = Some((9 * MS, 10 * MS));
        });
        assert!(matches!(bound, LoadVerdict::GeneratorBound(why) if why.contains("90 %")));
    }

    #[test]
    fn a_generator_without_cpu_time_is_not_the_fault_of_the_store() {
        let starved = |client_cores| {
            verdict(|data| {
                data.queued = 50;
                data.diagnostics.client_cores = client_cores;
                let mut resources = busy_machine();
                resources.processes[0].busiest_thread = Some(0.1);
                resources.processes[0].run_queue_share = Some(0.8);
                data.resources = Some(resources);
            })
        };
        assert!(
            matches!(starved(Some(1)), LoadVerdict::GeneratorBound(why) if why.contains("waited for a core"))
        );
        // The threads of a process that does other work too say nothing about the generator.
        assert!(matches!(starved(None), LoadVerdict::Overloaded(_)));
    }

    #[test]
    fn a_generator_without_cpu_time_is_noticed_without_samples() {
        let usage = |throttled| {
            let mut usage = busy_machine();
            usage.processes[0].cpu_limit_share = Some(throttled);
            usage
        };
        let judged = |usage: &Resources, sampled: Option<Resources>| {
            let mut data = data();
            data.diagnostics.client_cores = Some(1);
            let mut data = check_generator(data, usage);
            data.resources = sampled;
            set_verdict(data).load.verdict
        };
        assert!(
            matches!(judged(&usage(0.9), None), LoadVerdict::GeneratorBound(why) if why.contains("90 % of the periods"))
        );
        assert_eq!(judged(&usage(0.1), None), LoadVerdict::Valid);
        // Samples during the run show more.
        let mut idle = usage(0.1);
        idle.machine.busy_share = Some(0.1);
        assert_eq!(judged(&usage(0.9), Some(idle)), LoadVerdict::Valid);
    }

    /// If waits are expected, a valid verdict does not say that the planned load was reached.
    #[test]
    fn a_starved_generator_is_the_limit_of_a_probe() {
        let probed = |waits_are_expected| {
            verdict(|data| {
                data.diagnostics.waits_are_expected = waits_are_expected;
                data.diagnostics.client_cores = Some(1);
                let mut resources = busy_machine();
                resources.processes[0].busiest_thread = Some(0.1);
                resources.processes[0].run_queue_share = Some(0.8);
                data.resources = Some(resources);
            })
        };
        assert!(matches!(probed(true), LoadVerdict::GeneratorBound(_)));
        assert!(matches!(probed(false), LoadVerdict::Noisy(_)));
    }

    /// Whether the median has a confidence interval after a jump depends on the number of operations.
    #[test]
    fn a_jump_of_the_latency_is_noisy_with_and_without_an_interval() {
        for (count, has_interval, words) in [
            (30_000, true, "the confidence interval of the median is"),
            (20_000, false, "the latency drifted or jumped too much"),
            (1_200, false, "the run was too short"),
        ] {
            let took = |number| if number < count / 2 { MS } else { 10 * MS };
            let mut data = puts(count, MS, took);
            data.diagnostics.pace = ArrivalPace::Constant(1000.0);
            let confidence = data.latency.confidence.as_ref();
            assert_eq!(confidence.is_some_and(|confidence| confidence.p50.is_some()), has_interval);
            let verdict = set_verdict(data).load.verdict;
            assert!(
                matches!(&verdict, LoadVerdict::Noisy(why) if why.starts_with(words)),
                "{count}: {verdict:?}"
            );
        }
    }

    #[test]
    fn a_small_jump_of_the_latency_is_valid_with_and_without_an_interval() {
        for count in [30_000, 20_000, 1_200] {
            let took = |number| if number < count / 2 { MS } else { MS * 106 / 100 };
            let mut data = puts(count, MS, took);
            data.diagnostics.pace = ArrivalPace::Constant(1000.0);
            assert_eq!(set_verdict(data).load.verdict, LoadVerdict::Valid, "{count}");
        }
    }

    #[test]
    fn planned_outages_and_interrupts_do_not_affect_the_verdict() {
        let stalled = |data: &mut RunData| {
            data.diagnostics.stall =
                Some(crate::run_data::Stall { length: 1900 * MS, from: 0, measured: 2000 * MS });
        };
        assert!(matches!(verdict(stalled), LoadVerdict::Noisy(why) if why.contains("no response for")));
        let on_purpose = verdict(|data| {
            stalled(data);
            data.queued = 50;
            data.diagnostics.waits_are_expected = true;
        });
        assert_eq!(on_purpose, LoadVerdict::Valid);
        let interrupted = verdict(|data| {
            stalled(data);
            data.stopped = true;
        });
        assert_eq!(interrupted, LoadVerdict::Valid);
    }

    #[test]
    fn the_worst_agent_decides_and_is_named() {
        let parts = |verdicts: [LoadVerdict; 2]| {
            verdict(|data| {
                let names = ["a", "b"].map(str::to_owned);
                data.diagnostics.parts = names.into_iter().zip(verdicts).collect();
            })
        };
        let bound = LoadVerdict::GeneratorBound("busy".into());
        assert_eq!(
            parts([LoadVerdict::Noisy("steal".into()), bound]),
            LoadVerdict::GeneratorBound("agent b: busy".into())
        );
        // Together the agents have enough operations.
        let thin = LoadVerdict::TooThin("few".into());
        assert_eq!(parts([thin.clone(), thin]), LoadVerdict::Valid);
    }
}
