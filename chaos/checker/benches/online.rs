//! Measures the cost of the online index check in the load generator, for both events of an operation.
//!
//! It must stay below a microsecond. Histories are short, so that events are in the processor cache, as in a run, where each event has
//! just been created.

#[allow(dead_code, clippy::unwrap_used, reason = "written for tests, which use all of it")]
#[path = "../tests/support/mod.rs"]
mod support;

use std::hint::black_box;

use checker::IndexOrder;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use support::{Simulation, simulate};

const OPERATIONS: usize = 5000;

fn follow(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("online");
    group.throughput(Throughput::Elements(OPERATIONS as u64));
    for (keys, clients) in [(1, 100), (16, 32), (1000, 64)] {
        let simulation = Simulation {
            operations: OPERATIONS,
            clients,
            keys,
            unknown: 0.01,
            failed: 0.01,
            ..Simulation::default()
        };
        let events = simulate(simulation, 1).events;
        let name = BenchmarkId::from_parameter(format!("{keys}-keys-{clients}-clients"));
        group.bench_function(name, |bencher| {
            bencher.iter(|| {
                let mut order = IndexOrder::default();
                for event in &events {
                    order.follow(black_box(event)).expect("the simulated store is linearizable");
                }
                order
            });
        });
    }
    group.finish();
}

criterion_group!(benches, follow);
criterion_main!(benches);
