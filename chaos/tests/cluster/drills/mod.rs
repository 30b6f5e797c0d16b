//! `chaos drill` on real servers with TLS and a password, as a user without privileges.
//!
//! `servers.sh` starts them nearly full, and every test has their owner beside it: an application (`owner.sh`) that must lose nothing and be
//! refused nothing that the fault does not explain. The tests whose names begin with `redis` are part of `.ci/run`, so they stay short.

use std::fs;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use record::{CheckStatus, Event, EventKind};

use crate::runs::{Scratch, assert_judged_alike, faults, printed};

const NOBODY: u32 = 65534;
const PASSWORD: &str = "only-for-tests";
const FILES: [(&str, &str); 5] = [
    ("servers.sh", include_str!("servers.sh")),
    ("owner.sh", include_str!("owner.sh")),
    ("drill.sh", include_str!("drill.sh")),
    ("tools.py", include_str!("tools.py")),
    ("cluster.yaml", include_str!("../../../examples/stores/redis-cluster/redis-cluster.yaml")),
];

/// Runs a script beside the servers of a set-up. It has to end with this exit code, to leave the password nowhere, and the owner unharmed.
#[track_caller]
fn beside(set_up: &str, code: i32, script: &str) -> (Scratch, String) {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    // The user may be unable to enter the checkout, which may also have a newer server than the system.
    fs::copy(env!("CARGO_BIN_EXE_chaos"), folder.join("chaos")).unwrap();
    for server in ["nats-server", "etcd"] {
        let path = std::env::var_os("PATH").unwrap();
        let mut found = std::env::split_paths(&path).map(|directory| directory.join(server));
        if let Some(file) = found.find(|file| server.starts_with(set_up) && file.is_file()) {
            fs::copy(file, folder.join(server)).unwrap();
        }
    }
    for (name, text) in FILES {
        fs::write(folder.join(name), text).unwrap();
    }
    let mut command = Command::new("bash");
    command.args(["servers.sh", set_up, script]).current_dir(folder).stdin(Stdio::null());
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
    for check in checks.iter().chain(&["lost_writes", "linearizable", "faults_effective"]) {
        assert_eq!(scratch.status_of(check), CheckStatus::Pass, "{check}");
    }
}

#[track_caller]
fn assert_says(printed: &str, parts: &[&str]) {
    for part in parts {
        assert!(printed.contains(part), "{part}: {printed}");
    }
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_followed_through_a_failover_from_the_address_of_its_primary_alone() {
    let script = "URL=${URL/,*\\?/?}; drill --pause 9s -- ./fault ./cli $P4 sentinel failover main; leaves 0";
    let (scratch, printed) = beside("redis; sentinels $PASSWORD", 0, script);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::NotPromised);
    assert_says(&printed, &["3 Sentinels at localhost:", "the failover from n1"]);
    // The old primary takes writes for eight seconds or more, so only a Sentinel can lead a client away from it sooner.
    let history = fs::read_to_string(scratch.out().join("history.jsonl")).unwrap();
    let events = history.lines().flat_map(serde_json::from_str::<Event>);
    let mut elsewhere = events.filter(|event| event.node.as_deref().is_some_and(|node| node != "n1"));
    let first = elsewhere.find(|event| event.kind == EventKind::Ok).unwrap();
    assert!(first.time < faults(&scratch)[0].injecting + 8_000_000_000, "{printed}");
}

#[test]
#[ignore = "needs redis-server"]
fn sentinels_with_a_password_of_their_own_are_followed_or_noted() {
    let script = "URL=${URL/:$PASSWORD@/} refused 'NOAUTH.*put the password into the URL'
        drill --duration 2s | grep 'note.*Sentinels, but none can be asked.*WRONGPASS'
        URL=\"$URL&sentinels=localhost:$P5\" refused 'no Sentinel can be asked'
        URL=\"$URL&sentinel-password=$PASSWORD-too\"
        drill --duration 2s
        URL=\"$URL&sentinels=localhost:$P5\" drill --duration 2s";
    let (_, printed) = beside("redis; sentinels $PASSWORD-too", 0, script);
    assert_says(&printed, &["by 3 Sentinels", "by 1 Sentinel at"]);
}

#[test]
#[ignore = "needs redis-server"]
fn a_name_that_moves_is_followed_on_redis() {
    let script = "drill --transactions --locks --pause 6s --recovers-within 20s -- ./fault ./move; leaves 0";
    let (scratch, _) = beside("redis; name_that_moves", 0, script);
    assert_passed(&scratch, &["isolation", "mutual_exclusion"]);
}

/// The old primary closes its connections, but is back as a standby before the name has moved.
#[test]
#[ignore = "needs postgresql"]
fn a_name_that_moves_is_followed_on_postgres() {
    let script = "drill --transactions --pause 8s --recovers-within 30s -- ./fault ./move; leaves 0";
    assert_passed(&beside("postgres 28; name_that_moves", 0, script).0, &["isolation"]);
}

#[test]
#[ignore = "needs mariadb-server"]
fn a_name_that_moves_is_followed_on_mariadb() {
    let script = "drill --transactions --pause 6s --recovers-within 20s -- ./fault ./move; leaves 0";
    assert_passed(&beside("mariadb 28; name_that_moves", 0, script).0, &["isolation"]);
}

#[test]
#[ignore = "needs redis-server"]
fn redis_fails_a_drill_by_hand_in_which_its_keys_are_lost() {
    let script = "begin
        ./cli $P1 eval \"for _, key in ipairs(redis.call('KEYS', 'whitewater*')) do redis.call('DEL', key) end\" 0
        until [ \"$(./left)\" -gt 20 ] || ! kill -0 $!; do sleep 0.1; done
        kill -INT $! || true; wait $!";
    let (scratch, _) = beside("redis", 1, script);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Violation);
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_not_blamed_for_a_replica_that_the_command_has_ended_for_good() {
    let script = "drill --pause 3s -- sh -c 'echo $0 >ended; ./cli $0 shutdown nosave' {follower.port}";
    let (scratch, printed) = beside("redis", 0, script);
    assert_passed(&scratch, &[]);
    assert_says(&printed, &["had stopped answering"]);
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_not_blamed_for_a_command_that_hangs_which_is_healed_and_not_replayed_without_consent() {
    let script = "drill --timeout 1s --heal 'touch healed' -- sleep 600 || test $? = 5; rm healed; leaves 0
        ./chaos run run/scenario.yaml --target \"$URL\" --out again";
    let (scratch, printed) = beside("redis", 2, script);
    assert_says(&printed, &["after its `timeout`", "add --allow-faults"]);
    assert!(!scratch.folder.path().join("healed").exists());
}

#[test]
#[ignore = "needs redis-server"]
fn a_drill_by_hand_says_if_it_has_seen_no_fault() {
    let (scratch, printed) = beside("redis", 0, "drill --duration 2s");
    // On a busy machine, an operation may time out, which is a sign of a fault.
    assert_eq!(printed.contains("no fault was seen"), faults(&scratch).is_empty(), "{printed}");
}

#[test]
#[ignore = "needs redis-server"]
fn the_owner_of_redis_is_unharmed() {
    let script = "for port in $P1 $P2 $P3; do
            ./cli $port acl setuser keeper on \">$PASSWORD\" '~whitewater*' +@all -del -unlink -getdel -@scripting
        done
        URL=${URL/:$PASSWORD/keeper:$PASSWORD} refused 'delete|NOPERM'; leaves 2
        ./cli $P1 eval \"for _, key in ipairs(redis.call('KEYS', 'whitewater*')) do redis.call('DEL', key) end\" 0
        for port in $P1 $P2 $P3; do ./cli $port acl setuser usual on \">$PASSWORD\" '~*' +@all -@dangerous; done
        URL=${URL/:$PASSWORD/usual:$PASSWORD} refused 'refuses .INFO'
        URL=${URL/:$PASSWORD/usual:$PASSWORD}\\&has-room=yes drill --duration 2s
        every_ending --transactions --locks
        ./cli $P1 config set maxmemory $(($(./cli $P1 info memory | grep -oP '^used_memory:\\K\\d+') + 500000))
        for policy in noeviction volatile-lru allkeys-random; do
            ./cli $P1 config set maxmemory-policy $policy
            refused 'evict|memory' --pause 60s
        done";
    beside("redis", 0, script);
}

/// The server is one beside the set-up, since a full one refuses its owner too.
#[test]
#[ignore = "needs redis-server"]
fn redis_stops_a_drill_when_it_says_that_it_has_no_room() {
    let script = r#"redis-server --bind 127.0.0.1 --port $P4 --save '' >full.log &
        until redis-cli -p $P4 set stock 1 2>/dev/null; do sleep 0.1; done
        echo "redis-cli -p $P4 keys 'whitewater*' | grep -c . || true" >left
        URL=redis://127.0.0.1:$P4 begin
        redis-cli -p $P4 config set maxmemory 1
        wait $! || code=$?; leaves 0; redis-cli -p $P4 get stock | grep -x 1; exit $code"#;
    let (scratch, printed) = beside("redis", 5, script);
    assert_says(&printed, &["the run was aborted: the cluster has no room", "OOM command not allowed"]);
    // The load was to go on for more than half a minute, with a hundred operations a second.
    let history = fs::read_to_string(scratch.out().join("history.jsonl")).unwrap();
    assert!((1..100).contains(&history.matches("OOM").count()), "{history}");
}

#[test]
#[ignore = "needs redis-server"]
fn redis_is_drilled_again_by_the_rerun_line_with_its_masks_filled_in() {
    let script = r#"drill --timeout 1s --heal 'touch healed' -- sleep 600 >said || true; rm healed
        line=$(sed -n 's/^ *rerun: *//p' said); echo "$line"
        line=${line/\*\*\*/$PASSWORD}; line=${line/\*\*\*/healed}; line=${line/\*\*\*/600}
        eval "${line/#*chaos drill/./chaos drill --out again}" || test $? = 5; rm healed"#;
    let line =
        "--allow-faults --rate 200/s --pause 20s --heal 'touch ***' --for 10s --timeout 1s -- sleep '***'\n";
    assert_says(&beside("redis", 0, script).1, &[line, "after its `timeout`"]);
}

#[test]
#[ignore = "needs redis-server"]
fn the_owner_of_a_cluster_of_redis_is_unharmed() {
    let script = "URL=${URL/127.0.0.1/localhost}; drill --pause 5s -- ./fault ./cli $P4 cluster failover; leaves 0; rm fault.began; every_ending";
    assert_says(&beside("redis_cluster", 0, script).1, &["external cluster with 6 nodes"]);
}

#[test]
#[ignore = "needs redis-server"]
fn a_store_file_with_shards_and_a_password_passes_a_manual_failover() {
    let script =
        "echo $PASSWORD >token; URL=cluster.yaml@$(printf 127.0.0.1:%s, $P1 $P2 $P3 $P4 $P5)127.0.0.1:$P6
        drill --token-file token --pause 5s -- ./fault ./cli {follower.port} cluster failover";
    let (scratch, _) = beside("redis_cluster", 0, script);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs postgresql"]
fn the_owner_of_postgres_is_unharmed_also_while_commits_wait_for_the_standby() {
    let stall = "--pause 3s --heal \"pg_ctl -s -D pg2 -l pg2.log -o '-p $P2' start\" --for 12s -- ./fault pg_ctl -s -D pg2 stop";
    let script = format!("refused 'room for only' --transactions; every_ending; drill {stall}");
    beside("postgres 16", 0, &script);
    let script = format!("every_ending --transactions; drill --transactions {stall}");
    beside("postgres 28", 0, &script);
}

/// A trigger stands in for a full disk, which only the transactions meet.
#[test]
#[ignore = "needs postgresql"]
fn postgres_stops_a_drill_when_a_transaction_finds_no_room() {
    let script = r#"begin --transactions
        ./sql $P1 "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full USING MESSAGE = ''No space left on device''; END';
            CREATE TRIGGER refuse BEFORE INSERT OR UPDATE ON whitewater_lists EXECUTE FUNCTION refuse()"
        wait $! || code=$?; leaves 0; exit $code"#;
    assert_says(&beside("postgres 28", 5, script).1, &["the cluster has no room", "No space left on device"]);
}

#[test]
#[ignore = "needs postgresql"]
fn the_owner_of_postgres_keeps_a_subscriber_to_all_tables() {
    beside("postgres 16; subscriber", 0, "refused 'publi(sh|cation)' --pause 1s");
}

#[test]
#[ignore = "needs postgresql"]
fn synchronous_postgres_passes_switchovers_with_transactions() {
    let script = "drill --transactions --strict --with synchronous_mode=true --times 2 --pause 6s -- \
                  ./fault ./switchover {leader.number} {follower.number}";
    let (scratch, _) = beside("postgres 28", 0, script);
    assert_passed(&scratch, &["isolation"]);
    assert_eq!(faults(&scratch).len(), 2);
}

#[test]
#[ignore = "needs postgresql"]
fn postgres_may_lose_commits_that_it_does_not_flush_in_a_command_that_ends_it() {
    // The owner's own commits stay synchronous.
    let set_up = "postgres 16; sed -i 's/^exec/PGOPTIONS=--synchronous_commit=on &/' sql";
    let script = "./admin $P1 postgres -c 'ALTER SYSTEM SET synchronous_commit = off' -c 'ALTER SYSTEM SET wal_writer_delay = 3000' \
                  -c 'SELECT pg_reload_conf()'
        URL=${URL/,127.0.0.1:$P2/} drill --pause 4s -- ./fault pg_ctl -D pg1 -l pg1.log -m immediate restart";
    let (scratch, _) = beside(set_up, 0, script);
    let facts = fs::read_to_string(scratch.out().join("facts.json")).unwrap();
    assert!(facts.contains("postgresql.synchronous_commit"));
}

#[test]
#[ignore = "needs mariadb-server"]
fn the_owner_of_mariadb_is_unharmed_also_by_a_user_who_may_write_to_the_replica() {
    beside("mariadb 16", 0, "refused 'room for only' --transactions; every_ending");
    let script = "every_ending --transactions
        URL=\"mariadb://admin:$PASSWORD@127.0.0.1:$P2,127.0.0.1:$P1/shop?${URL#*\\?}\" drill --transactions --duration 4s
        test -z \"$(./admin $P2 'SELECT @@gtid_binlog_state' | grep -e -$P2-)\"";
    let (scratch, _) = beside("mariadb 28", 0, script);
    assert_eq!(scratch.status_of("isolation"), CheckStatus::Pass);
}

/// The owner has locked the rows of the drill, as a transaction of the drill may.
#[test]
#[ignore = "needs mariadb-server"]
fn a_switchover_of_mariadb_is_not_held_up_by_statements_that_wait_for_a_row() {
    let script = r#"begin
        ./admin $P1 'BEGIN; SELECT COUNT(*) FROM shop.whitewater FOR UPDATE; DO SLEEP(120)' >holder.log 2>&1 &
        until ./admin $P1 'SELECT trx_state FROM information_schema.innodb_trx' | grep -q 'LOCK WAIT'; do sleep 0.2; done
        ./fault timeout 30 ./admin $P1 'SET GLOBAL read_only = 1; SET GLOBAL read_only = 0'"#;
    beside("mariadb 28", 0, script);
}

/// Both servers replicate from each other, so each has a replica.
#[test]
#[ignore = "needs mariadb-server"]
fn a_replica_of_mariadb_that_has_a_replica_is_refused_and_the_primary_of_a_pair_is_not() {
    let script = "./follow $P1 $P2
        until ./admin $P1 'SHOW STATUS' | grep -q 'Slaves_running.1' && ./admin $P2 'SHOW STATUS' | grep -q 'Slaves_connected.1'; do sleep 0.2; done
        drill --duration 2s
        ./admin $P2 'SET GLOBAL read_only = 0'
        URL=${URL/127.0.0.1:$P1,/} refused 'replica without .read_only'";
    beside("mariadb 28", 0, script);
}

#[test]
#[ignore = "needs nats-server 2.10 or later"]
fn newer_nats_has_an_owner_who_is_unharmed() {
    beside(
        "nats",
        0,
        "refused 'max_file_store' --pause 1h; ./request '$JS.API.STREAM.NAMES' | grep -v whitewater; every_ending",
    );
}

#[test]
#[ignore = "needs nats-server 2.10 or later"]
fn newer_nats_stops_a_drill_whose_bucket_is_full_or_cannot_be_created() {
    let script = r#"URL="$URL&replicas=5" refused 'cannot create the bucket'
        ./request '$JS.API.STREAM.CREATE.KV_whitewater' '{"name": "KV_whitewater", "subjects": ["$KV.whitewater.>"], "num_replicas": 3,
            "max_msgs_per_subject": 1, "discard": "new", "max_bytes": 20000}'
        drill --duration 60s || code=$?; leaves 0; exit $code"#;
    assert_says(&beside("nats", 5, script).1, &["the cluster has no room", "maximum bytes exceeded"]);
}

#[test]
#[ignore = "needs nats-server 2.10 or later"]
fn newer_nats_passes_a_step_down() {
    let script = "drill --pause 6s -- ./request '$JS.API.STREAM.LEADER.STEPDOWN.KV_whitewater'; leaves 0";
    assert_passed(&beside("nats", 0, script).0, &[]);
}

#[test]
#[ignore = "needs etcd-server and etcd-client"]
fn etcd_passes_a_transfer_with_transactions_and_locks_as_a_user_with_few_rights() {
    let script = "drill --transactions --locks --pause 6s -- ./fault \
                  sh -c './ctl move-leader $(./ctl member list | grep :$0 | cut -d, -f1)' {follower.port}; leaves 0";
    assert_passed(&beside("etcd", 0, script).0, &["isolation", "mutual_exclusion"]);
}

#[test]
#[ignore = "needs etcd-server and etcd-client"]
fn etcd_has_an_owner_who_is_unharmed() {
    beside("etcd", 0, "refused 'room for only' --pause 1h; every_ending");
}

#[test]
#[ignore = "needs zookeeperd"]
fn the_owner_of_zookeeper_is_unharmed() {
    beside("zookeeper", 0, "every_ending");
}
