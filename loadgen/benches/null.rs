//! The generator's overhead per operation: closed loops against an in-process target, so that only planning, request,
//! response and recording are measured.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use engine::client::{Client, ClientOptions};
use engine::clock::RunClock;
use engine::run::{LoadConfig, run};
use engine::schedule::Arrivals;
use engine::writer::{HistoryTarget, Outputs};
use stores::null::Null;
use tokio::runtime::Builder;

/// Length of one measurement. Runs have a fixed duration, so the time per operation is derived from the count.
const RUN: Duration = Duration::from_millis(200);

fn overhead(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("null target");
    group.throughput(Throughput::Elements(1));
    group.sample_size(10);
    group.bench_function("one put of 256 bytes", |bencher| {
        bencher.iter_custom(|operations| {
            let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
            let (mut done, mut spent) = (0, Duration::ZERO);
            while done < operations {
                let config = LoadConfig {
                    arrivals: Arrivals::Closed { clients: 64 },
                    duration: RUN,
                    ..LoadConfig::default()
                };
                let outcome = runtime.block_on(async {
                    let none: [&str; 0] = [];
                    let client =
                        Client::of(Arc::new(Null), &none, ClientOptions::default()).expect("a client");
                    let outputs = Outputs {
                        history: HistoryTarget::Discard,
                        latency_log: None,
                        intervals: None,
                        watch: None,
                    };
                    run(config, client, RunClock::start(), outputs, |_| {}, pending()).await
                });
                let outcome = outcome.expect("the null target accepts every operation");
                done += outcome.load.counts.ok;
                spent += Duration::from_nanos(outcome.last_operation_end - outcome.plan_start);
            }
            spent.mul_f64(operations as f64 / done as f64)
        });
    });
    group.finish();
}

criterion_group!(benches, overhead);
criterion_main!(benches);
