//! Measures the check of transactions: reading a file of EDN, and judging a history with and without anomalies.
//!
//! With `--write FILE`, it measures nothing and writes a history for `chaos check` instead:
//!
//! | argument | meaning |
//! |---|---|
//! | `--write FILE` | the absolute path of the history |
//! | `--transactions N` | its length; a million by default |
//! | `--isolation MODEL` | a model whose level the simulated store provides; `serializable` by default |
//! | `--registers` | writes registers instead of lists |

#[path = "../tests/transactions/store.rs"]
mod store;

use std::error::Error;
use std::fs::{self, File};
use std::hint::black_box;
use std::io::{BufWriter, Write};
use std::path::Path;

use checker::CheckStatus;
use checker::transactions::{Isolation, check, load};
use criterion::{BenchmarkId, Criterion, Throughput};
use store::Workload;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().collect();
    let has = |flag: &str| words.iter().any(|word| word == flag);
    let value = |flag: &str| words.iter().skip_while(|word| *word != flag).nth(1);
    if let Some(path) = value("--write") {
        let model: Option<Isolation> = value("--isolation").map(|name| name.parse()).transpose()?;
        let workload = Workload {
            transactions: value("--transactions").map_or(Ok(1_000_000), |count| count.parse())?,
            level: model.unwrap_or_default().level(),
            has_registers: has("--registers"),
            seed: 1,
        };
        return write(Path::new(path), workload);
    }
    let mut criterion = Criterion::default().sample_size(10).configure_from_args();
    let transactions = if has("--test") { 2_000 } else { 100_000 };
    for (name, model, has_registers) in [
        ("lists", Isolation::StrictSerializable, false),
        ("lists-with-write-skew", Isolation::StrongSnapshotIsolation, false),
        ("lists-with-lost-updates", Isolation::StrongReadCommitted, false),
        ("registers", Isolation::StrictSerializable, true),
    ] {
        let workload = Workload { transactions, level: model.level(), has_registers, seed: 1 };
        let path = std::env::temp_dir().join(format!("checker-{}-{name}.edn", std::process::id()));
        let done = write(&path, workload).and_then(|()| measure(&mut criterion, name, &path, model));
        fs::remove_file(&path)?;
        done?;
    }
    criterion.final_summary();
    Ok(())
}

fn write(path: &Path, workload: Workload) -> Result<()> {
    let mut out = BufWriter::with_capacity(1 << 20, File::create(path)?);
    workload.write(&mut out)?;
    out.flush()?;
    // Otherwise the kernel writes during the measurement.
    Ok(out.get_ref().sync_all()?)
}

fn measure(criterion: &mut Criterion, name: &str, path: &Path, model: Isolation) -> Result<()> {
    let (history, _) = load(path, None, |_, _| {})?;
    let result = check(&history, model);
    assert_eq!(result.status, CheckStatus::Pass, "{name}: {}", result.detail);
    let mut group = criterion.benchmark_group("transactions");
    group.throughput(Throughput::Elements(history.len() as u64));
    group.bench_function(BenchmarkId::new("load", name), |bencher| {
        bencher.iter(|| load(black_box(path), None, |_, _| {}));
    });
    group.bench_function(BenchmarkId::new("check", name), |bencher| {
        bencher.iter(|| check(black_box(&history), Isolation::StrictSerializable));
    });
    group.finish();
    Ok(())
}
