//! `--operations`: a number of operations instead of a duration.

use record::Load;

use crate::common::*;

/// What a run has printed, and its load.
async fn run(arguments: &str) -> (String, Load) {
    let folder = tempfile::tempdir().unwrap();
    let times: String = (0..400).map(|number| format!("{}\n", number / 4 * 4_000_000)).collect();
    std::fs::write(folder.path().join("times"), times).unwrap();
    let printed =
        ends_with(0, &folder, &format!("run -q --no-report --no-sampling {arguments} --out run")).await;
    (printed, recorded(&folder).2)
}

#[tokio::test]
async fn every_kind_of_arrivals_measures_exactly_so_many() {
    check_every_kind(250, "30ms").await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_every_kind_of_arrivals_measures_exactly_so_many_without_a_warm_up() {
    check_every_kind(1, "0s").await;
    check_every_kind(250, "0s").await;
}

async fn check_every_kind(operations: u64, warmup: &str) {
    for pace in [
        "--closed --clients 7",
        "--closed --clients 500",
        "--rate 2k",
        "--rate 2k --arrival constant",
        "--stages 50ms@1k,1m@3k",
        "--arrival burst:100@50ms",
        "--arrival burst:1000@50ms",
        "--arrival replay:times",
    ] {
        let (printed, load) =
            run(&format!("--target null:// {pace} -n {operations} --warmup {warmup}")).await;
        assert_eq!((load.planned, load.counts.ok), (operations, operations), "{pace}");
        assert!(!printed.contains("was over"), "{pace}: {printed}");
    }
}

#[tokio::test]
async fn the_store_gets_so_many_and_the_load_lasts_until_they_are_over() {
    let stub = Stub::start(1).await;
    let (_, load) = run(&format!("--endpoints {} --closed --mix put=1 -n 0.3k", stub.endpoints()[0])).await;
    assert_eq!(load.ok_in_time, Some(300));
    assert!(stub.executed() >= 300);

    // The offered rate equals the planned rate.
    let (_, load) = run("--target null:// --rate 1k --arrival constant -n 200").await;
    assert_eq!((load.phases[0].end - load.phases[0].start) / 1000, 200_000);
}

#[tokio::test]
async fn a_run_whose_time_is_over_first_says_so() {
    for pace in ["--rate 100 --arrival constant -d 200ms", "--stages 200ms@100 --arrival constant"] {
        let (printed, _) = run(&format!("--target null:// {pace} -n 5k")).await;
        assert!(printed.contains("after 20 of 5000 operations"), "{printed}");
    }
}
