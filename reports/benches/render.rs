//! How long a page takes: ten minutes of run, 100,000 operations, sixty faults.

#[allow(dead_code, clippy::unwrap_used, reason = "written for tests, which use all of it")]
#[path = "../tests/common/mod.rs"]
mod common;

use criterion::{Criterion, criterion_group, criterion_main};
use reports::document::Depth;
use reports::{ColorMode, JudgedRun};

fn render(c: &mut Criterion) {
    let run = common::ten_minutes();
    c.bench_function("render", |b| {
        b.iter(|| reports::render(&run, &reports::detail::Detail::default()));
    });
    c.bench_function("summary", |b| {
        b.iter(|| JudgedRun::new(&run, Vec::new()).document().text(Depth::Full, ColorMode::Never));
    });
}

criterion_group!(benches, render);
criterion_main!(benches);
