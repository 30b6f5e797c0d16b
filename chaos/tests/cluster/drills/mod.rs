//! `chaos drill` on real servers with TLS and a password, as a user without privileges. `servers.sh` starts them as their owner would.

use std::fs;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use reports::record::CheckStatus;

use crate::runs::{Scratch, assert_judged_alike, faults, printed};

const NOBODY: u32 = 65534;
const PASSWORD: &str = "only-for-tests";
/// `drill ARGUMENT…` and `keys`, which prints how many keys the servers of Redis have.
const FUNCTIONS: &str = r#"
drill() { ./chaos drill "$URL" --allow-faults --out run "$@"; }
keys() { echo "keys: $(for port in $P1 $P2 $P3; do ./cli "$port" dbsize; done | xargs)"; }
"#;

/// Runs a script beside the servers of a store. It has to end with this exit code, and to leave the password nowhere.
#[track_caller]
fn beside(store: &str, code: i32, script: &str) -> (Scratch, String) {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    // The user may be unable to enter the checkout.
    fs::copy(env!("CARGO_BIN_EXE_chaos"), folder.join("chaos")).unwrap();
    if store == "nats" {
        let path = std::env::var_os("PATH").unwrap();
        let mut servers = std::env::split_paths(&path).map(|directory| directory.join("nats-server"));
        fs::copy(
            servers.find(|server| server.is_file()).unwrap(),
            folder.join("nats-server"),
        )
        .unwrap();
    }
    fs::write(folder.join("servers.sh"), include_str!("servers.sh")).unwrap();
    fs::write(
        folder.join("cluster.yaml"),
        include_str!("../../../examples/stores/redis-cluster/redis-cluster.yaml"),
    )
    .unwrap();
    let script = format!("{FUNCTIONS}trap '! grep -rs \"$PASSWORD\" run' EXIT\n{script}");
    let mut command = Command::new("bash");
    command
        .args(["servers.sh", store, &script])
        .current_dir(folder)
        .stdin(Stdio::null());
    command
        .env("HOME", folder)
        .env("PATH", format!("{}:/usr/sbin:/usr/bin:/bin", folder.display()))
        .env_remove("GITHUB_STEP_SUMMARY");
    if nix::unistd::geteuid().is_root() {
        chown(folder, Some(NOBODY), Some(NOBODY)).unwrap();
        command.uid(NOBODY).gid(NOBODY);
    }
    let printed = printed(&command.output().unwrap(), code);
    assert!(!printed.contains(PASSWORD), "{printed}");
    if scratch.out().join("verdict.json").is_file() {
        assert_judged_alike(&scratch.out());
    }
    (scratch, printed)
}

#[track_caller]
fn assert_passed(scratch: &Scratch, checks: &[&str]) {
    for check in checks
        .iter()
        .chain(&["lost_writes", "linearizable", "faults_effective"])
    {
        assert_eq!(scratch.status_of(check), CheckStatus::Pass, "{check}");
    }
}

#[test]
#[ignore = "needs redis-server"]
fn redis_loses_writes_in_a_failover_by_sentinel_and_keeps_no_key_of_the_drill() {
    let script = "./cli $P1 set mine 1\ndrill --pause 12s -- ./cli $P4 sentinel failover main\nkeys";
    let (scratch, printed) = beside("redis", 0, script);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::NotPromised);
    assert!(
        printed.contains("the failover from n1") && printed.contains("keys: 1 1 1"),
        "{printed}"
    );
}

#[test]
#[ignore = "needs redis-server"]
fn redis_fails_a_drill_by_hand_in_which_its_data_is_flushed() {
    let script = "set -m\n./chaos drill \"$URL\" --allow-faults --out run &\n\
                  until [ \"$(./cli $P1 dbsize)\" -gt 100 ]; do sleep 0.1; done\n./cli $P1 flushall\n\
                  until [ \"$(./cli $P1 dbsize)\" -gt 20 ]; do sleep 0.1; done\nkill -INT $!\nwait $!";
    let (scratch, _) = beside("redis", 1, script);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Violation);
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_not_blamed_for_a_replica_that_the_command_has_ended_for_good() {
    let (scratch, printed) = beside(
        "redis",
        0,
        "drill --pause 3s -- ./cli {follower.port} shutdown nosave",
    );
    assert_passed(&scratch, &[]);
    assert!(printed.contains("had stopped answering"), "{printed}");
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_not_blamed_for_a_command_that_hangs_which_is_healed_and_not_replayed_without_consent() {
    let script = "drill --timeout 1s --heal 'touch healed' -- sleep 600 || test $? = 5\nrm healed\nkeys\n\
                  ./chaos run run/scenario.yaml --target \"$URL\" --out again";
    let (scratch, printed) = beside("redis", 2, script);
    for part in [
        "was killed after its `timeout`",
        "keys: 0 0 0",
        "add --allow-faults",
    ] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    assert!(!scratch.folder.path().join("healed").exists());
}

#[test]
#[ignore = "needs postgresql"]
fn synchronous_postgres_passes_switchovers_with_transactions() {
    let script = "drill --transactions --strict --with synchronous_mode=true --times 2 --pause 6s -- \
                  ./switchover {leader.number} {follower.number}";
    let (scratch, _) = beside("postgres", 0, script);
    assert_passed(&scratch, &["isolation"]);
    assert_eq!(faults(&scratch).len(), 2);
}

#[test]
#[ignore = "needs nats-server 2.10 or later"]
fn newer_nats_passes_a_step_down() {
    let script = "drill --pause 6s -- ./request '$JS.API.STREAM.LEADER.STEPDOWN.KV_whitewater'";
    assert_passed(&beside("nats", 0, script).0, &[]);
}

#[test]
#[ignore = "needs etcd-server and etcd-client"]
fn etcd_passes_a_transfer_with_transactions_and_locks_as_a_user_with_few_rights() {
    let script = "drill --transactions --locks --pause 6s -- sh -c './ctl move-leader $(./ctl member list | grep :$0 | cut -d, -f1)' \
                  {follower.port}\ntest -z \"$(./ctl get '' --prefix --keys-only)\"";
    assert_passed(&beside("etcd", 0, script).0, &["isolation", "mutual_exclusion"]);
}

#[test]
#[ignore = "needs mariadb-server"]
fn mariadb_keeps_no_row_of_a_drill_with_transactions() {
    let script = "drill --transactions --duration 4s\n\
                  test \"$(./sql 'SELECT (SELECT COUNT(*) FROM shop.whitewater) + COUNT(*) FROM shop.whitewater_lists')\" = 0";
    let (scratch, _) = beside("galera", 0, script);
    assert_eq!(scratch.status_of("isolation"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs redis-server"]
fn a_drill_by_hand_says_if_it_has_seen_no_fault() {
    let (scratch, printed) = beside("redis", 0, "drill --duration 2s");
    // On a busy machine, an operation may time out, which is a sign of a fault.
    assert_eq!(
        printed.contains("no fault was seen"),
        faults(&scratch).is_empty(),
        "{printed}"
    );
}

#[test]
#[ignore = "needs redis-server"]
fn a_store_file_with_shards_and_a_password_passes_a_manual_failover() {
    let script = "drill --token-file token --pause 5s -- ./cli {follower.port} cluster failover";
    let (scratch, _) = beside("redis_cluster", 0, script);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs zookeeperd"]
fn zookeeper_keeps_only_the_parent_of_the_keys() {
    let script = "before=$(./znodes)\ndrill --duration 3s\ntest \"$(./znodes)\" = \"Node count: $((${before##* } + 1))\"";
    beside("zookeeper", 0, script);
}

#[test]
#[ignore = "needs postgresql"]
fn postgres_may_lose_commits_that_it_does_not_flush_in_a_command_that_ends_it() {
    let script = "psql -h \"$PWD\" -p $P1 -U owner postgres -c 'ALTER SYSTEM SET synchronous_commit = off' \
                  -c 'ALTER SYSTEM SET wal_writer_delay = 3000' -c 'SELECT pg_reload_conf()'\nURL=${URL/,127.0.0.1:$P2/}\n\
                  drill --pause 4s -- pg_ctl -D pg1 -l pg1.log -m immediate restart";
    let (scratch, _) = beside("postgres", 0, script);
    let facts = fs::read_to_string(scratch.out().join("facts.json")).unwrap();
    assert!(facts.contains("postgresql.synchronous_commit"));
}
