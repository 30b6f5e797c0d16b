//! How long it takes to read a run folder and judge it: a simulated run of one minute, and one of ten, with the same load and faults.

use std::path::Path;

use criterion::{Criterion, SamplingMode, criterion_group, criterion_main};
use runner::folder::judge_folder;
use runner::{Engine, RunOptions, run};
use scenario::Scenario;

/// Records a run with 400 operations a second, and a fault of the leader every ten seconds.
fn record(minutes: u32, folder: &Path) {
    let text = format!(
        "name: judged\nduration: {minutes}m\nworkload: {{ rate: 400/s, clients: 32 }}\nfaults:\n\
         - kill: {{ target: leader, at: 2s, for: 2s, every: 20s }}\n\
         - partition: {{ shape: isolate, mode: drop, target: leader, at: 12s, for: 2s, every: 20s }}\n"
    );
    let scenario = Scenario::parse("judged.yaml", &text).expect("the scenario is valid");
    let options = RunOptions {
        engine: Engine::Sim,
        folder: folder.to_owned(),
        seed: 1,
        command: Vec::new(),
        node_command: Vec::new(),
        node_arguments: Vec::new(),
        toxiproxy: None,
        proxy_api: None,
        keep_data: false,
        keep_going: false,
    };
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
    let (_interrupter, interrupt) = tokio::sync::watch::channel(false);
    let executed = runtime.block_on(run(None, &scenario, &options, interrupt, &|_| {}));
    let verdict = executed.verdict().expect("the run is recorded");
    assert_eq!(verdict.outcome.exit_code(), 0, "{}", verdict.reason);
    assert_eq!(judge_folder(folder).expect("the run can be read").verdict, verdict);
}

fn judge(c: &mut Criterion) {
    let mut group = c.benchmark_group("judge");
    group.sample_size(10).sampling_mode(SamplingMode::Flat);
    for minutes in [1, 10] {
        let folder = tempfile::tempdir().expect("there is a temporary directory");
        record(minutes, folder.path());
        group.bench_function(format!("{minutes} min"), |b| b.iter(|| judge_folder(folder.path())));
    }
    group.finish();
}

criterion_group!(benches, judge);
criterion_main!(benches);
