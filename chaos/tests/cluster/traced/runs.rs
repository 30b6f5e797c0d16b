//! Whole runs on the store in `log.py`. Each fault catches a bug, and all of them together leave the sound store alone.

use std::process::{Command, Output};

use record::CheckStatus;
use tracer::{Request, Tracer};

use super::DISKS;
use crate::runs::{Scratch, assert_has, assert_judged_alike, chaos, faults, printed, without_deadlines};

pub(crate) const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/traced/log.yaml");

// The steps of episodes.
const FAILED_SYNC: &str = "disk: { id: a, target: n1, effect: io-error, count: 1, for: 1s }, \
     power-loss: { target: n1, after: a, on: { before: sync, skip: 9 }, within: 30s, for: 50ms }";
const SHORT_WRITES: &str =
    "disk: { id: a, target: n1, effect: short-write, for: 1s }, kill: { target: n1, after: a, for: 50ms }";
const POSIX_CUT: &str =
    "power-loss: { target: n1, model: posix, on: { after: rename, skip: 1 }, within: 30s, for: 50ms }";
const AIMED_CUT: &str = "power-loss: { target: source, torn: true, on: { before: rename, files: 'check*', skip: 1 }, within: 30s, for: 50ms }";
const FULL: &str = "disk: { target: n1, effect: full, for: 1s }";
const CLOCK: &str = "clock: { target: n1, jump: -1h, drift: 50%, for: 1s }";

fn scenario(episodes: &[&str]) -> String {
    let episodes: String =
        episodes.iter().map(|steps| format!("- {{ name: e, steps: [{steps}] }}\n")).collect();
    format!(
        "name: traced\nfailover_time: 200ms\nduration: 300s\nworkload: {{ mix: {{ put: 3, get: 1 }}, rate: 80/s, clients: 4, fresh_keys: 90% }}\n\
         checks: {{ recovers_within: 30s, min_acknowledged: 10 }}\nepisodes:\n{episodes}"
    )
}

pub(crate) fn with_every_fault() -> String {
    scenario(&[SHORT_WRITES, POSIX_CUT, AIMED_CUT, FULL, CLOCK, FAILED_SYNC])
}

/// Asserts that a run of [`with_every_fault`] has passed, with a proof for each.
pub(crate) fn assert_proven(scratch: &Scratch, output: &Output) {
    printed(output, 0);
    let evidence = format!("{:?}", faults(scratch));
    assert_has(
        &evidence,
        &[
            "cut short",
            "n1 was held just before `rename` of checkpoint",
            "found no space",
            "No space left on device",
            "read a clock of n1 while it drifted",
            "1 sync failed with EIO",
        ],
    );
}

fn assert_caught(bug: &str, steps: &str, named: &str) {
    let scratch = Scratch::new();
    // A bug may lose a single write, and a later one to its key would hide that.
    let scenario = scenario(&[steps]).replace("fresh_keys: 90%", "fresh_keys: 100%");
    let output =
        scratch.run(&scratch.write(&scenario), &["--target", STORE, "--with", &format!("bug={bug}")]);
    let printed = printed(&output, 1);
    assert!(String::from_utf8_lossy(&output.stdout).contains(named), "{printed}");
    scratch.wait_until_gone();
}

#[test]
fn a_sound_store_survives_every_fault() {
    let scratch = Scratch::new();
    assert_proven(&scratch, &scratch.run(&scratch.write(&with_every_fault()), &["--target", STORE]));
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_jump_of_a_clock_that_nobody_reads_has_worked() {
    let (scratch, locker) = (Scratch::new(), concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/locks"));
    // This store reads only the monotonic clock.
    let scenario = without_deadlines(&format!(
        "name: unread\nduration: 3s\ncluster: {{ nodes: 1, target: {locker}/store.yaml }}\nworkload: {{ mix: {{ put: 1, get: 1 }}, rate: 80/s }}\n\
         faults: [clock: {{ target: n1, jump: 1h, at: 500ms, for: 500ms }}]\n"
    ));
    scratch.ends(&scenario, &[], 0);
    let evidence = format!("{:?}", faults(&scratch));
    assert!(evidence.contains("no process read the wall clock of n1"), "{evidence}");
}

#[test]
#[ignore = "needs time"]
fn slow_a_cut_that_finds_nothing_unsynced_has_worked_unless_the_data_is_elsewhere() {
    let locker = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/locks");
    for (before, status, said) in [
        ("cd \"$0\"; echo >f; sync f .", CheckStatus::Pass, "no unsynced data"),
        ("cd \"$1\"; echo >f; sync f .", CheckStatus::Inconclusive, "has written nothing"),
        (
            "cd \"$0\"; echo >f; (while :; do echo >>../wal; sleep 0.1; done) & :",
            CheckStatus::Inconclusive,
            "wal (outside of the data directory)",
        ),
        ("true", CheckStatus::Inconclusive, "has written nothing"),
    ] {
        let scratch = Scratch::new();
        // The node touches its disk only when it starts, so the cut cannot fall before a sync.
        let script = format!("{before}; exec python3 \"$2\" $3 none");
        let command =
            format!("[sh, -c, '{script}', '{{data}}', '{{folder}}', '{locker}/locker.py', '{{api.port}}']");
        let store = format!(
            "name: idle\nports: [api]\nnode: {{ command: {command}, network: host }}\n\
             client: {{ command: [python3, -B, '{locker}/locker_client.py'] }}\n\
             guarantees: [{{ allows: [lost-writes], after: restart, source: locker.py }}]\n"
        );
        std::fs::write(scratch.path("idle.yaml"), store).unwrap();
        let scenario = scratch.write(&without_deadlines(
            "name: idle\nduration: 3s\ncluster: { nodes: 1, target: idle.yaml }\nworkload: { mix: { put: 1 }, rate: 80/s }\n\
             faults: [power-loss: { target: n1, at: 500ms, for: 50ms }]\n",
        ));
        let output = scratch.run(&scenario, &[]);
        assert_eq!(scratch.status_of("faults_effective"), status, "{output:?}");
        let evidence = format!("{:?}", faults(&scratch));
        assert!(evidence.contains(said), "{evidence}");
    }
}

/// Runs the store without a fault, and starts it on its crash states.
fn try_states(scratch: &Scratch, bug: &str, states: &str) -> Output {
    let scenario = scratch.write(&without_deadlines(&format!(
        "name: states\nduration: 2s\nworkload: {{ mix: {{ put: 9, get: 1 }}, rate: 80/s, fresh_keys: 100% }}\ncrash_states: {states}\n"
    )));
    scratch.run(&scenario, &["--target", STORE, "--with", &format!("bug={bug}")])
}

#[test]
#[ignore = "needs time"]
fn slow_a_sound_store_passes_its_crash_states() {
    let scratch = Scratch::new();
    printed(&try_states(&scratch, "none", "{ model: posix, for: 8s }"), 0);
    assert_eq!(scratch.status_of("crash_states"), CheckStatus::Pass);
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_crash_state_shows_a_loss_without_any_aim_and_is_kept_with_a_command() {
    let scratch = Scratch::new();
    let said = printed(&try_states(&scratch, "removes-first", "{ for: 10m }"), 1);
    let state = scratch.out().join("crash-states/1");
    assert!(said.contains("n1 loses") && said.contains(state.to_str().unwrap()), "{said}");
    assert!(said.contains("was acknowledged at") && said.contains("the last sync seen"), "{said}");
    assert_judged_alike(&scratch.out());
    let again = scratch.path("again");
    let replay =
        chaos(&["replay", state.to_str().unwrap(), "--out", again.to_str().unwrap()]).output().unwrap();
    assert!(printed(&replay, 1).contains("; reproduced"), "{replay:?}");

    // Whoever gets the packed run has the programs of the store elsewhere.
    let (run, archive) = (scratch.out(), scratch.path("find.tar.gz"));
    let pack =
        || chaos(&["pack", run.to_str().unwrap(), "--out", archive.to_str().unwrap()]).output().unwrap();
    printed(&pack(), 0);
    let (sent, files) = (scratch.path("sent"), std::fs::File::open(&archive).unwrap());
    tar::Archive::new(flate2::read::GzDecoder::new(files)).unpack(&sent).unwrap();
    let read = |name: &str| std::fs::read_to_string(sent.join("run").join(name)).unwrap();
    assert!(read("verdict.json").contains("\"crash-states/1\""));
    std::fs::write(sent.join("run/scenario.yaml"), read("scenario.yaml").replace("/masked/log.yaml", STORE))
        .unwrap();
    let replay = chaos(&["replay", "run/crash-states/1", "--trust", "--out", "again"])
        .current_dir(&sent)
        .output()
        .unwrap();
    assert!(printed(&replay, 1).contains("; reproduced"), "{replay:?}");

    std::fs::write(state.join("data/conf"), "password=SeCrEt99\n").unwrap();
    let packed = pack();
    assert!(String::from_utf8_lossy(&packed.stderr).contains("crash-states/1 is left out"), "{packed:?}");
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_file_that_is_never_synced_is_one_finding_with_its_name() {
    let scratch = Scratch::new();
    let said = printed(&try_states(&scratch, "unsynced-key", "{ for: 8s }"), 3);
    assert!(said.contains("n1 does not start if a power cut undoes the write to key"), "{said}");
    assert!(said.contains("the undone write to key was made") && !said.contains("unknown time"), "{said}");
    assert!(said.contains("the file was never synced before the cut"), "{said}");
    assert_judged_alike(&scratch.out());
    let (kept, again) = (scratch.out().join("crash-states"), scratch.path("again"));
    assert_eq!(std::fs::read_dir(&kept).unwrap().count(), 1, "{said}");
    let state = std::fs::read_to_string(kept.join("1/crash-state.json")).unwrap();
    assert!(state.contains(r#""undone":["write to key (the file was not synced)"]"#), "{state}");
    let replay = chaos(&["replay", kept.join("1").to_str().unwrap(), "--out", again.to_str().unwrap()])
        .output()
        .unwrap();
    assert!(printed(&replay, 3).contains("; reproduced"), "{replay:?}");
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_store_that_repeats_a_failed_sync_loses_a_write() {
    assert_caught("retries-syncs", FAILED_SYNC, "io-error");
}

#[test]
#[ignore = "slow; `.ci/release disks` runs it"]
fn a_store_that_ignores_short_writes_loses_them() {
    assert_caught("ignores-short-writes", SHORT_WRITES, "short-write");
}

#[test]
#[ignore = "slow; `.ci/release disks` runs it"]
fn a_missing_sync_of_a_directory_shows_in_the_model_that_is_named() {
    assert_caught("no-directory-sync", POSIX_CUT, "posix model");
}

#[test]
fn an_aimed_cut_hits_the_moment_without_a_checkpoint() {
    assert_caught("removes-first", AIMED_CUT, "ext4 model");
}

#[test]
#[ignore = "slow; `.ci/release disks` runs it"]
fn an_exit_is_a_crash_if_the_store_promises_to_recover() {
    let scratch = Scratch::new();
    let promising = include_str!("log.yaml").replace("  network:", "  on_disk_error: recovers\n  network:");
    let file = scratch.path("log.yaml");
    std::fs::write(&file, promising).unwrap();
    std::fs::write(file.with_extension("py"), include_str!("log.py")).unwrap();
    let scenario = scenario(&[FULL]).replace("within: 30s", "within: 3s");
    let printed = scratch.ends(&scenario, &["--target", file.to_str().unwrap()], 3);
    assert!(printed.contains("n1 exited unexpectedly"), "{printed}");
}

#[test]
#[ignore = "slow; `.ci/release disks` runs it"]
fn a_disk_error_excuses_no_segmentation_fault() {
    let scratch = Scratch::new();
    let scenario = scratch.write(&scenario(&[FULL]).replace("within: 30s", "within: 3s"));
    let printed = printed(&scratch.run(&scenario, &["--target", STORE, "--with", "bug=segfaults"]), 3);
    assert!(printed.contains("n1 exited unexpectedly"), "{printed}");
}

/// A process can have only one tracer, so ptrace is forbidden to the descendants of a traced one.
#[test]
fn without_ptrace_a_run_is_refused_before_it_starts() {
    let (scratch, chaos) = (Scratch::new(), env!("CARGO_BIN_EXE_chaos"));
    let tracer = Tracer::start(chaos.as_ref(), DISKS, &scratch.out()).unwrap();
    let mut run = tracer.enclose(
        Command::new(chaos)
            .args(["run", &scratch.write(&scenario(&[FULL])), "--target", STORE, "--out"])
            .arg(scratch.out()),
    );
    let run = run.stderr(std::process::Stdio::piped()).spawn().unwrap();
    tracer.ask(&Request::Attach(run.id().cast_signed())).unwrap();
    let printed = printed(&run.wait_with_output().unwrap(), 2);
    assert!(
        printed.contains("`disk` is not possible here: the tracer cannot use ptrace")
            && !scratch.out().exists(),
        "{printed}"
    );
}

/// After large frames, the reference store writes into segments whose space is reserved, and whose zeros were never written.
#[test]
#[ignore = "slow; `.ci/release disks` runs it"]
fn the_reference_store_survives_torn_cuts_in_segments_without_written_zeros() {
    // A start fills its first segments with zeros, so each cut lets some pass.
    let cuts = [
        "after: create, files: 'wal/*.tmp', skip: 1",
        "after: resize, files: 'wal/*.tmp', skip: 1",
        "before: rename, files: 'wal/*', skip: 2",
        "after: rename, files: 'wal/*', skip: 2",
        "before: sync, files: 'wal/*.seg', skip: 55",
        "before: rename, files: 'snapshots/*'",
    ];
    let cut = |on| {
        format!(
            "power-loss: {{ target: n1, torn: true, model: posix, on: {{ {on} }}, within: 40s, for: 50ms }}"
        )
    };
    let cuts = cuts.map(cut);
    let scenario = scenario(&cuts.each_ref().map(String::as_str)).replace(
        "rate: 80/s, clients: 4, fresh_keys: 90%",
        "rate: 15/s, clients: 16, keys: 20, value_size: 700000, timeout: 10s",
    );
    let scratch = Scratch::new();
    scratch.ends(&scenario, &["--nodes", "1", "--with", "snapshot-entries=100"], 0);
    assert_eq!(faults(&scratch).len(), cuts.len());
}
