//! Comparisons with a known result, and runs that are not comparable.

use std::collections::BTreeSet;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use rand_distr::{Distribution, StandardNormal};
use record::statistic::{STATISTICS, Source};
use record::{
    Counts, HostInfo, Load, LoadVerdict, LoopKind, Machine, Manifest, Measure, NodeInfo, OperationLoad,
    Percentiles, ProcessRole, Run, RunKind, ThresholdUnit,
};
use serde_json::{Value, json};

use super::*;

mod dead;

const P99: Metric = Metric::Latency(Measure::Response, 990);

fn seed() -> u64 {
    testkit::seed_or(1)
}

/// A simulated store whose runs vary by `noise` (standard deviation of the logarithm). Its latencies are correlated.
struct Store {
    slower: f64,
    noise: f64,
    random: ChaCha8Rng,
}

impl Store {
    fn new(slower: f64, noise: f64, seed: u64) -> Store {
        Store { slower, noise, random: ChaCha8Rng::seed_from_u64(seed) }
    }

    fn noise_factor(&mut self) -> f64 {
        let noise: f64 = StandardNormal.sample(&mut self.random);
        (self.noise * noise).exp()
    }

    fn run(&mut self) -> Trial {
        let common = self.noise_factor();
        let mut trial = Trial::default();
        for metric in Metric::all() {
            let own = self.noise_factor();
            let value = match metric {
                Metric::Throughput => 5000.0 * own,
                Metric::Latency(_, thousandths) => f64::from(thousandths) * 1e4 * common * own * self.slower,
                Metric::OtherLatency(..) => 1e7 * common * own * self.slower,
                Metric::ClientCpu | Metric::ServerCpu => 20_000.0 * own,
                // A load run has no faults.
                Metric::Run(_) => continue,
            };
            trial.metrics.insert(metric, value);
        }
        trial
    }

    fn trials(&mut self, count: usize) -> Vec<Trial> {
        (0..count).map(|_| self.run()).collect()
    }
}

fn change_of(comparison: &Comparison, metric: Metric) -> Change {
    comparison.metrics.iter().find(|found| found.metric == metric).unwrap().change
}

#[test]
fn the_false_positive_rate_is_at_most_five_percent() {
    for (trials, rounds) in [(6, 300), (10, 100)] {
        let mut store = Store::new(1.0, 0.05, seed());
        let alarms = (0..rounds)
            .filter(|_| {
                let comparison = compare(&store.trials(trials), &store.trials(trials), NOISE);
                let found_nothing = [ComparisonVerdict::Undecided, ComparisonVerdict::Unchanged];
                !found_nothing.contains(&comparison.verdict)
            })
            .count();
        // 5 %, plus four standard deviations for this number of rounds.
        let expected_max = f64::from(rounds) * 0.05;
        let allowed = expected_max + 4.0 * (expected_max * 0.95).sqrt();
        assert!((alarms as f64) < allowed, "{alarms} of {rounds} with {trials} trials a side");
    }
}

#[test]
fn ten_percent_more_latency_is_detected() {
    let rounds = 200;
    let mut found = 0;
    let (mut base, mut new) = (Store::new(1.0, 0.02, seed()), Store::new(1.1, 0.02, seed() + 1));
    for _ in 0..rounds {
        let comparison = compare(&base.trials(8), &new.trials(8), NOISE);
        found += u32::from(comparison.verdict == ComparisonVerdict::Regressed);
        let p99 = comparison.metrics.iter().find(|metric| metric.metric == P99).unwrap();
        assert!((1.0..1.2).contains(&p99.ratio), "{}", p99.ratio);
    }
    assert!(found * 100 >= rounds * 95, "{found} of {rounds}");
    let comparison = compare(&new.trials(8), &base.trials(8), NOISE);
    assert_eq!(comparison.verdict, ComparisonVerdict::Improved);
}

#[test]
fn direction_and_noise_threshold_decide() {
    let trials = |throughput: f64, p99: f64| -> Vec<Trial> {
        let values = (0..6).map(|i| 1.0 + f64::from(i) * 1e-4);
        values
            .map(|noise| Trial {
                metrics: [(Metric::Throughput, throughput * noise), (P99, p99 * noise)].into(),
                ..Trial::default()
            })
            .collect()
    };
    let base = trials(1000.0, 5e6);
    for (throughput, p99, verdict) in [
        (1000.0, 5e6, ComparisonVerdict::Unchanged),
        (1200.0, 5e6, ComparisonVerdict::Improved),
        (800.0, 5e6, ComparisonVerdict::Regressed),
        (1000.0, 6e6, ComparisonVerdict::Regressed),
        (1000.0, 4e6, ComparisonVerdict::Improved),
        (1200.0, 6e6, ComparisonVerdict::Mixed),
        // A significant difference, but only of half a percent.
        (1005.0, 5.025e6, ComparisonVerdict::Unchanged),
    ] {
        let comparison = compare(&base, &trials(throughput, p99), NOISE);
        assert_eq!(comparison.verdict, verdict, "{comparison:?}");
        assert_eq!(comparison.trials, (6, 6));
    }
    let half_a_percent = compare(&base, &trials(1005.0, 5.025e6), 0.001);
    assert_eq!(half_a_percent.verdict, ComparisonVerdict::Mixed);
    assert_eq!(change_of(&half_a_percent, P99), Change::Regressed);
    assert!(
        half_a_percent.metrics[0]
            .interval
            .is_some_and(|interval| interval.low > 1.004 && interval.high < 1.006)
    );
    assert!(ComparisonVerdict::Mixed.is_regression() && !ComparisonVerdict::Improved.is_regression());
}

/// Six runs with these throughputs.
fn with_throughputs(values: [f64; 6], doubt: Option<&Doubt>) -> Vec<Trial> {
    let trial = |throughput| Trial {
        metrics: [(Metric::Throughput, throughput)].into(),
        doubts: doubt.into_iter().cloned().collect(),
        ..Trial::default()
    };
    values.map(trial).into()
}

#[test]
fn noisy_runs_are_undecided_and_not_unchanged() {
    let noisy = [700.0, 800.0, 900.0, 1100.0, 1200.0, 1300.0];
    let trials = with_throughputs(noisy, None);
    let comparison = compare(&trials, &trials, NOISE);
    assert_eq!(comparison.verdict, ComparisonVerdict::Undecided, "{comparison:?}");
}

#[test]
fn runs_limited_by_the_generator_cannot_show_a_slower_store() {
    let around = |throughput: f64| [0.0, 0.1, 0.2, 0.3, 0.4, 0.5].map(|more| throughput + more);
    let base = with_throughputs(around(1000.0), None);
    let bound = Doubt::GeneratorBound("busy".into());
    let invalid = Doubt::Invalid("too thin".into());
    for (throughput, doubt, verdict) in [
        (800.0, None, ComparisonVerdict::Regressed),
        (800.0, Some(&bound), ComparisonVerdict::Undecided),
        (1000.0, None, ComparisonVerdict::Unchanged),
        (1000.0, Some(&bound), ComparisonVerdict::Undecided),
        (1200.0, Some(&bound), ComparisonVerdict::Improved),
        (1200.0, Some(&invalid), ComparisonVerdict::Undecided),
    ] {
        let comparison = compare(&base, &with_throughputs(around(throughput), doubt), NOISE);
        assert_eq!(comparison.verdict, verdict, "{throughput}, {doubt:?}");
    }
}

#[test]
fn too_few_runs_are_undecided_and_name_the_number_needed() {
    let mut store = Store::new(1.0, 0.01, seed());
    let mut slow = Store::new(3.0, 0.01, seed() + 1);
    let (mut one, mut other) = (store.trials(1), slow.trials(1));
    one[0].within_run.insert(P99, (1e6, 2e6));
    other[0].within_run.insert(P99, (3e6, 4e6));
    let comparison = compare(&one, &other, NOISE);
    assert_eq!(comparison.verdict, ComparisonVerdict::Undecided);
    let note = comparison.notes.last().unwrap();
    assert!(note.contains("one run a side cannot show run-to-run noise"), "{note}");
    assert!(note.contains("response p99 differ") && note.contains("at least 6 a side"), "{note}");

    let comparison = compare(&store.trials(5), &slow.trials(5), NOISE);
    assert_eq!(comparison.verdict, ComparisonVerdict::Undecided);
    assert!(
        comparison.notes.last().is_some_and(|note| note.contains("at least 6 a side")),
        "{:?}",
        comparison.notes
    );
    assert_eq!(compare(&store.trials(6), &slow.trials(6), NOISE).verdict, ComparisonVerdict::Regressed);
    assert_eq!((trials_needed(1), trials_needed(5), trials_needed(8)), (4, 5, 6));

    let none = compare(&[], &store.trials(3), NOISE);
    assert_eq!(none.verdict, ComparisonVerdict::NotComparable);
}

#[test]
fn metrics_that_not_all_runs_have_are_skipped_with_a_note() {
    let mut store = Store::new(1.0, 0.01, seed());
    let (mut base, mut new) = (store.trials(6), store.trials(6));
    base[2].metrics.remove(&P99);
    new[0].metrics.insert(Metric::ClientCpu, 0.0);
    let comparison = compare(&base, &new, NOISE);
    assert_eq!(comparison.metrics.len(), base[0].metrics.len() - 2);
    assert!(comparison.notes.contains(&"response p99 was skipped: only 11 of 12 runs have it".to_owned()));
    assert!(
        comparison
            .notes
            .contains(&"client CPU per operation was skipped: it is zero in some runs".to_owned())
    );
}

fn run() -> Run {
    let percentiles = Percentiles {
        count: 50_000,
        p50: Some(1_000_000),
        p99: Some(5_000_000),
        p999: Some(9_000_000),
        ..Percentiles::default()
    };
    let total = OperationLoad {
        response: Some(percentiles.clone()),
        service: Some(percentiles),
        ..OperationLoad::default()
    };
    Run {
        folder: "run".into(),
        manifest: Some(Manifest {
            schema: 1,
            kind: RunKind::Load,
            name: "load".into(),
            about: String::new(),
            started_at: "2026-01-01T00:00:00Z".into(),
            duration: 10_000_000_000,
            seed: 7,
            command: Vec::new(),
            tool_version: "0.1.0".into(),
            commit: None,
            binary_sha256: None,
            machine: Machine {
                cores: Some(2),
                memory_bytes: Some(4 << 30),
                fsync_p50: Some(1_000_000),
                ..Machine::default()
            },
            nodes: vec![NodeInfo { id: "n1".into(), endpoint: "a:1".into() }],
            configuration: json!({"load": {"workload": {"keys": 1000, "value_size": 256}, "seed": 7, "duration": "10s"}}),
            partial: false,
            ending: None,
        }),
        load: Some(Load {
            kind: LoopKind::Poisson,
            rate: Some(5000.0),
            counts: Counts { ok: 50_000, ..Counts::default() },
            total: Some(total),
            client_cpu: Some(1_000_000_000),
            phases: vec![record::LoadPhase {
                name: "steady".into(),
                start: 2_000_000_000,
                end: 12_000_000_000,
            }],
            verdict: LoadVerdict::Valid,
            ..Load::default()
        }),
        ..Run::default()
    }
}

#[test]
fn a_trial_is_built_from_the_record() {
    let trial = Trial::of("a", &run()).unwrap();
    assert_eq!(trial.metrics.len(), 9);
    assert_eq!(trial.metrics[&Metric::Run("error_rate")], 0.0);
    assert_eq!(trial.metrics[&Metric::Throughput], 5000.0);
    assert_eq!(trial.metrics[&P99], 5e6);
    assert_eq!(trial.metrics[&Metric::ClientCpu], 20_000.0);
    assert!(trial.warnings.is_empty(), "{:?}", trial.warnings);

    let process = |role, cpu_us_per_ok| record::ProcessUse { role, cpu_us_per_ok, ..Default::default() };
    let mut resources = record::Resources {
        processes: vec![
            process(ProcessRole::Client, Some(20.0)),
            process(ProcessRole::Server, Some(4.5)),
            process(ProcessRole::Server, Some(1.5)),
        ],
        ..Default::default()
    };
    let complete = trial.clone().with_resources(Some(&resources));
    assert_eq!(complete.metrics[&Metric::ServerCpu], 6_000.0);
    resources.processes[1].cpu_us_per_ok = None;
    let incomplete = trial.clone().with_resources(Some(&resources));
    assert_eq!(incomplete, trial, "the sum is unknown if one node is");

    let mut bad = run();
    let load = bad.load.as_mut().unwrap();
    load.verdict = LoadVerdict::GeneratorBound("late".into());
    load.counts.failed = 100;
    load.total = None;
    let trial = Trial::of("b", &bad).unwrap();
    assert_eq!(trial.metrics.len(), 3);
    for words in ["limited by the load generator: late", "100 of 50100 operations", "latency was skipped"] {
        assert!(
            trial.warnings.iter().any(|warning| warning.contains(words)),
            "{words}: {:?}",
            trial.warnings
        );
    }
    bad.load = None;
    assert!(Trial::of("c", &bad).unwrap_err().to_string().contains("c holds no load numbers"));
}

#[test]
fn every_latency_statistic_has_a_metric_of_its_own() {
    let latencies = STATISTICS.iter().filter_map(|statistic| match statistic.source {
        Source::Latencies(point) => Some((statistic, point)),
        _ => None,
    });
    let mut metrics = BTreeSet::new();
    for (statistic, point) in latencies {
        let metric = Metric::latency(Measure::Response, statistic, point);
        assert!(metrics.insert(metric), "{metric}");
        assert_eq!(metric.to_string(), format!("response {}", statistic.label));
        assert_eq!((metric.unit(), metric.wants_much()), (ThresholdUnit::Nanoseconds, false));
    }
    assert!(metrics.contains(&P99));
}

#[test]
fn all_differences_are_listed_and_relevant_ones_block() {
    assert_eq!(differences(&run(), &run()), vec![]);
    let check = |change: &dyn Fn(&mut Run), expected: &str, blocks: bool| {
        let mut new = run();
        change(&mut new);
        let found = differences(&run(), &new);
        let texts: Vec<String> = found.iter().map(Difference::to_string).collect();
        assert_eq!(texts, [expected]);
        assert_eq!(found[0].blocks, blocks, "{expected}");
        assert_eq!(differences(&new, &run()).len(), 1, "{expected}");
    };
    let manifest = |run: &mut Run, change: fn(&mut Manifest)| change(run.manifest.as_mut().unwrap());
    check(&|run| manifest(run, |m| m.kind = RunKind::Chaos), "kind of run: Load and Chaos", true);
    check(&|run| manifest(run, |m| m.partial = true), "end of the run: completed and interrupted", true);
    check(
        &|run| manifest(run, |m| m.tool_version = "0.2.0".into()),
        "generator version: 0.1.0 and 0.2.0",
        true,
    );
    check(&|run| manifest(run, |m| m.machine.cores = Some(4)), "cores: 2 and 4", true);
    check(&|run| manifest(run, |m| m.machine.cpu = Some("x".into())), "processor: unknown and x", true);
    check(
        &|run| {
            manifest(run, |m| {
                m.machine.hosts.push(HostInfo {
                    name: "db1".into(),
                    round_trip: 420_000,
                    clock_offset_ms: 0,
                    os: None,
                    cores: Some(8),
                });
            });
        },
        "hosts of the nodes: none and unknown with cores: 8",
        true,
    );
    check(
        &|run| manifest(run, |m| m.machine.memory_bytes = Some(8 << 30)),
        "memory: 4096 MiB and 8192 MiB",
        true,
    );
    check(
        &|run| manifest(run, |m| m.machine.fsync_p50 = Some(9_000_000)),
        "median fdatasync of the disk: 1000 µs and 9000 µs",
        false,
    );
    check(&|run| manifest(run, |m| m.seed = 8), "seed: 7 and 8", false);
    check(&|run| manifest(run, |m| m.nodes[0].endpoint = "b:1".into()), "endpoints: a:1 and b:1", false);
    check(
        &|run| manifest(run, |m| m.configuration["load"]["workload"]["keys"] = json!(9)),
        "keys: 1000 and 9",
        true,
    );
    check(
        &|run| manifest(run, |m| m.configuration["server"] = json!({"fsync": "off"})),
        "server.fsync: not given and off",
        true,
    );
    check(
        &|run| manifest(run, |m| m.configuration["load"]["duration"] = json!("20s")),
        "duration: 10s and 20s",
        false,
    );
    check(&|run| run.load.as_mut().unwrap().rate = Some(6000.0), "rate: 5000/s and 6000/s", true);
    check(&|run| run.load.as_mut().unwrap().kind = LoopKind::Constant, "loop: Poisson and Constant", true);
    check(&|run| run.manifest = None, "manifest.json: present and missing", true);
    // A kernel update may reserve some memory; the machine is the same.
    let mut new = run();
    new.manifest.as_mut().unwrap().machine.memory_bytes = Some((4 << 30) - (10 << 20));
    assert_eq!(differences(&run(), &new), vec![]);
    let nothing = Run::default();
    assert!(differences(&nothing, &nothing)[0].blocks);
}

#[test]
fn settings_that_older_records_lack_are_unknown_and_not_different() {
    let with = |setting: &str, value: &Value| {
        let mut run = run();
        run.manifest.as_mut().unwrap().configuration[setting] = value.clone();
        run
    };
    let options_of = |run: &Run| options(&run.manifest.as_ref().unwrap().configuration);
    for (setting, usual, other) in [
        ("tls", json!(false), json!(true)),
        ("token", json!(false), json!(true)),
        ("allow_unreachable", json!(false), json!(true)),
        ("unreachable_nodes", json!(0), json!(1)),
        ("retry_delay", json!("10ms,200ms"), json!("50ms,50ms")),
    ] {
        let (old, usual, other) = (run(), with(setting, &usual), with(setting, &other));
        assert_eq!(differences(&old, &other), vec![]);
        assert_eq!(differences(&usual, &old), vec![]);
        let found = differences(&usual, &other);
        assert_eq!((found.len(), found[0].what.as_str()), (1, setting));
        assert!(found[0].blocks, "{setting}");
        assert_eq!(options_of(&usual), options_of(&old));
        assert_ne!(options_of(&other), options_of(&old));
    }
}

#[test]
fn the_permission_to_start_without_nodes_matters_only_if_some_were_unreachable() {
    let with = |allowed: bool, unreachable: Option<u64>| {
        let mut run = run();
        let configuration = &mut run.manifest.as_mut().unwrap().configuration;
        configuration["allow_unreachable"] = allowed.into();
        if let Some(unreachable) = unreachable {
            configuration["unreachable_nodes"] = unreachable.into();
        }
        run
    };
    let options_of = |run: &Run| options(&run.manifest.as_ref().unwrap().configuration);
    let (usual, old) = (with(false, Some(0)), with(true, None));
    for (one, other, is_comparable) in [
        (&usual, with(true, Some(0)), true),
        (&usual, with(true, Some(1)), false),
        // Older records do not say whether there were unreachable nodes.
        (&usual, with(false, None), true),
        (&usual, with(true, None), false),
        (&old, with(true, None), true),
        (&old, with(true, Some(0)), true),
        (&old, with(true, Some(1)), true),
        (&old, with(false, None), false),
    ] {
        for (one, other) in [(one, &other), (&other, one)] {
            assert_eq!(differences(one, other).is_empty(), is_comparable, "{one:?} {other:?}");
            let (one, other) = (options_of(one), options_of(other));
            let found = differing_options(&one, &other);
            assert_eq!(found.is_empty(), is_comparable, "{one:?} {other:?}");
        }
    }
    let found = differences(&with(true, Some(1)), &with(true, Some(2)));
    assert_eq!(found.len(), 1);
    assert!(found[0].blocks && found[0].what == "unreachable_nodes", "{found:?}");
}

#[test]
fn two_interrupted_runs_are_not_comparable() {
    let mut interrupted = run();
    interrupted.manifest.as_mut().unwrap().partial = true;
    let found = differences(&interrupted, &interrupted.clone());
    assert_eq!(found.len(), 1);
    assert!(found[0].blocks);
}

#[test]
fn blocking_differences_come_first() {
    let mut new = run();
    new.manifest.as_mut().unwrap().seed = 8;
    new.load.as_mut().unwrap().rate = Some(1.0);
    let blocks: Vec<bool> = differences(&run(), &new).iter().map(|difference| difference.blocks).collect();
    assert_eq!(blocks, [true, false]);
}
