//! `--operations`: a number of operations instead of a duration.

use record::{Load, RunFolder};
use tokio::time::timeout;

use crate::common::*;

/// The exit code, standard error, and the recorded load.
async fn run(arguments: &str) -> (Option<i32>, String, Option<Load>) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = loadgen(&words(&format!("run -q --no-report --no-sampling {arguments} --out")));
    let output = timeout(TEST_TIMEOUT, command.arg(folder.path()).output()).await.unwrap().unwrap();
    let load = RunFolder::open(folder.path()).ok().and_then(|folder| folder.read_load().unwrap());
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned(), load)
}

#[tokio::test]
async fn every_kind_of_arrivals_measures_exactly_so_many() {
    let folder = tempfile::tempdir().unwrap();
    let replay = folder.path().join("times");
    let times: String = (0..400).map(|number| format!("{}\n", number / 4 * 4_000_000)).collect();
    std::fs::write(&replay, times).unwrap();
    for pace in [
        "--closed --clients 7",
        "--closed --clients 500",
        "--rate 2k",
        "--rate 2k --arrival constant",
        "--stages 50ms@1k,1m@3k",
        "--arrival burst:100@50ms",
        "--arrival burst:1000@50ms",
        &format!("--arrival replay:{}", replay.display()),
    ] {
        for (operations, warmup) in [(1, "0s"), (250, "0s"), (250, "30ms")] {
            let arguments = format!("--target null:// {pace} -n {operations} --warmup {warmup}");
            let (code, errors, load) = run(&arguments).await;
            assert_eq!(code, Some(0), "{arguments}: {errors}");
            let load = load.unwrap();
            assert_eq!((load.planned, load.counts.ok), (operations, operations), "{arguments}");
            assert!(!errors.contains("was over"), "{arguments}: {errors}");
        }
    }
}

#[tokio::test]
async fn the_store_gets_so_many_and_the_load_lasts_until_they_are_over() {
    let stub = Stub::start(1).await;
    let (code, errors, load) =
        run(&format!("--endpoints {} --closed --mix put=1 -n 0.3k", stub.endpoints()[0])).await;
    assert_eq!(code, Some(0), "{errors}");
    assert_eq!(load.unwrap().ok_in_time, Some(300));
    assert!(stub.executed() >= 300);

    // The offered rate equals the planned rate.
    let (.., load) = run("--target null:// --rate 1k --arrival constant -n 200").await;
    let phase = &load.unwrap().phases[0];
    assert_eq!((phase.end - phase.start) / 1000, 200_000);
}

#[tokio::test]
async fn a_run_whose_time_is_over_first_says_so() {
    for pace in ["--rate 100 --arrival constant -d 200ms", "--stages 200ms@100 --arrival constant"] {
        let (code, errors, _) = run(&format!("--target null:// {pace} -n 5k")).await;
        assert!(code == Some(0) && errors.contains("after 20 of 5000 operations"), "{errors}");
    }
}

#[tokio::test]
async fn what_cannot_work_is_refused_before_the_run() {
    for (arguments, advice) in [
        ("--rate 5 -n 0", "at least one operation"),
        ("--rate 5 -n 10s", "not a number"),
        ("--rate 1 -n 100m", "more than a year"),
        ("--closed -n 200 -t service:p99.9<1s", "p99.9"),
    ] {
        let (code, errors, load) = run(&format!("--target null:// {arguments}")).await;
        assert!(code == Some(2) && load.is_none() && errors.contains(advice), "{arguments}: {errors}");
    }
    let (_socket, agent) = refusing_address();
    let arguments = format!("coordinate --agents {agent} -- run --target null:// --rate 5 -n 9");
    let output = loadgen(&words(&arguments)).output().await.unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("use --duration"));
}
