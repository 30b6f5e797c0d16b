//! Real stores that sync what they acknowledge lose nothing in torn power cuts.

use crate::runs::{Scratch, faults, printed};

const CUTS: usize = 30;

/// All nodes lose their power each time, so that none can make up for what another has lost.
fn survives_torn_cuts(cluster: &str) {
    let scratch = Scratch::new();
    let scenario = scratch.write(&format!(
        "name: torn\ncluster: {cluster}\nduration: 30m\nfailover_time: 1s\n\
         workload: {{ mix: {{ put: 1 }}, fresh_keys: 100%, rate: 50/s, value_size: 5000 }}\n\
         checks: {{ lost_writes: none, recovers_within: 2m }}\n\
         episodes: [{{ name: cut, times: {CUTS}, steps: [power-loss: {{ target: all, torn: true, on: {{ before: sync, skip: 9 }}, for: 100ms }}] }}]\n"
    ));
    let output = scratch.run(&scenario, &[]);
    printed(&output, 0);
    let faults = faults(&scratch);
    let count = |words| {
        faults.iter().filter(|fault| fault.evidence.iter().any(|one| one.what.contains(words))).count()
    };
    let [lost, survived] = ["bytes lost", "bytes survived"].map(count);
    println!(
        "{}unsynced bytes were lost in {lost} cuts, and survived in {survived}",
        String::from_utf8_lossy(&output.stdout)
    );
    assert!(faults.len() == CUTS && lost > CUTS / 3 && survived > CUTS / 3, "{faults:#?}");
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn etcd_survives_torn_cuts() {
    survives_torn_cuts("{ target: etcd }");
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis_survives_torn_cuts() {
    survives_torn_cuts("{ target: redis, with: { appendonly: yes, appendfsync: always } }");
}

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql, patroni, etcd-server, python3-etcd)"]
fn postgres_survives_torn_cuts() {
    survives_torn_cuts(
        "{ target: postgres, with: { dcs: etcd, synchronous_mode: true, synchronous_mode_strict: true } }",
    );
}

/// Tries every crash state of a storage engine, and returns what the run has printed.
fn try_engine(engine: &str, sync: &str, code: i32) -> String {
    let (scratch, store) =
        (Scratch::new(), concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/traced/engine.yaml"));
    let scenario = include_str!("../../../gallery/crash-states.yaml").replace("for: 1m", "for: 30m");
    let settings = [format!("engine={engine}"), format!("sync={sync}")];
    scratch.ends(&scenario, &["--target", store, "--with", &settings[0], "--with", &settings[1]], code)
}

const ENGINES: [&str; 5] = ["sqlite-wal", "sqlite-delete", "lmdb", "lmdb-writemap", "rocksdb"];

#[test]
#[ignore = "needs the Python packages lmdb and rocksdict"]
fn engines_in_their_durable_settings_pass_every_crash_state() {
    for engine in ENGINES {
        let printed = try_engine(engine, "always", 0);
        println!("{engine}: {}", printed.lines().find(|line| line.contains("the store started on")).unwrap());
    }
}

#[test]
#[ignore = "needs the Python packages lmdb and rocksdict"]
fn engines_that_do_not_sync_lose_writes_in_a_crash_state() {
    for engine in ENGINES {
        let printed = try_engine(engine, "never", 1);
        assert!(
            printed.contains("crash_states: n1 loses") && printed.contains("was not synced"),
            "{engine}: {printed}"
        );
    }
}
