//! A run on another store tests what its scenario says: its settings, its size, its demands, and in any directory.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use record::{Event, EventKind, RunFolder};

use crate::runs::{Scratch, chaos, printed, without_deadlines};

/// Runs a scenario in a directory with a blank and brackets in its name, which is returned with what was printed.
fn run(scratch: &Scratch, cluster: &str, rest: &str, more: &[&str], code: i32) -> (String, String) {
    // A store may run as another user.
    fs::set_permissions(scratch.folder.path(), Permissions::from_mode(0o755)).unwrap();
    let scenario = format!(
        "name: a\ncluster: {{ {cluster} }}\nduration: 4s\nworkload: {{ rate: 60/s, keys: 500 }}\n{rest}\n"
    );
    let file = scratch.write(&without_deadlines(&scenario));
    let out = format!("{}/my runs [1]/a", scratch.folder.path().display());
    let arguments = [&["run", &file, "--out", &out, "--keep-data"], more].concat();
    let said = printed(&chaos(&arguments).output().unwrap(), code);
    scratch.wait_until_gone();
    (out, said)
}

fn in_force(out: &str, name: &str) -> serde_json::Value {
    let manifest = RunFolder::open(out).unwrap().read_manifest().unwrap().unwrap();
    manifest.configuration["cluster"]["in_force"][name].clone()
}

const RESTART: &str = "faults: [kill: { target: all, at: 1500ms, for: 200ms }]";

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis_fails_a_demand_for_a_loss_that_it_is_allowed() {
    let (scratch, cluster) = (Scratch::new(), "target: redis, nodes: 1, with: { syslog-ident: 0600 }");
    let junit = scratch.path("junit.xml").display().to_string();
    let (out, said) = run(&scratch, cluster, RESTART, &["--junit", &junit], 0);
    assert!(said.starts_with("ALLOWED ANOMALY  ") && !said.contains("PASS"), "{said}");
    assert!(fs::read_to_string(&junit).unwrap().contains("<skipped message=\"ALLOWED ANOMALY: "));
    let written = fs::read_to_string(format!("{out}/nodes/n1/server.conf")).unwrap();
    assert!(written.contains("\nsyslog-ident 0600\n"), "{written}");
    assert_eq!(in_force(&out, "appendonly"), "no");
    printed(&chaos(&["check", &out]).output().unwrap(), 0);
    printed(&chaos(&["check", &out, "--strict"]).output().unwrap(), 1);

    let (scratch, demand) = (Scratch::new(), format!("{RESTART}\nchecks: {{ lost_writes: none }}"));
    let (out, said) = run(&scratch, cluster, &demand, &["--junit", &junit], 1);
    assert!(said.contains("`lost_writes: none` in the scenario"), "{said}");
    assert!(fs::read_to_string(&junit).unwrap().contains("<failure"));
    printed(&chaos(&["check", &out]).output().unwrap(), 1);
    printed(&chaos(&["replay", &out, "--out", &format!("{out}-again")]).output().unwrap(), 1);
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn the_evictions_of_redis_are_a_fact_of_the_run() {
    for (memory, evicts) in [("3mb", true), ("1gb", false)] {
        let scratch = Scratch::new();
        let file = scratch.write(&without_deadlines(&format!(
            "name: a\nduration: 3s\nworkload: {{ rate: 200/s, fresh_keys: 100%, value_size: 16384 }}\n\
             cluster: {{ target: redis, nodes: 1, with: {{ maxmemory: {memory}, maxmemory-policy: allkeys-lru }} }}\n"
        )));
        let output = scratch.run(&file, &[]);
        let facts = fs::read_to_string(scratch.out().join("facts.json")).unwrap();
        assert_eq!(facts.contains("n1 has evicted"), evicts, "{output:?}");
        scratch.wait_until_gone();
    }
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis_is_not_tested_with_another_value_than_that_of_the_scenario() {
    let cluster = "target: redis, nodes: 1, with: { appendonly: yes }";
    let more = ["--node-arg=--appendonly", "--node-arg=no"];
    let (_, said) = run(&Scratch::new(), cluster, "", &more, 5);
    assert!(said.contains("the store reports `appendonly: no`"), "{said}");
}

#[test]
#[ignore = "needs ZooKeeper (Debian: zookeeperd)"]
fn zookeeper_gets_the_word_no() {
    let scratch = Scratch::new();
    let (out, _) = run(&scratch, "target: zookeeper, nodes: 1, with: { forceSync: no }", "", &[], 0);
    let written = fs::read_to_string(format!("{out}/nodes/n1/zoo.cfg")).unwrap();
    assert!(written.ends_with("\nforceSync=no\n"), "{written}");
}

#[test]
#[ignore = "needs NATS (Debian: nats-server)"]
fn nats_is_not_accused_for_servers_without_a_replica() {
    for cluster in ["target: nats, nodes: 5", "target: nats, with: { replicas: 1 }"] {
        run(&Scratch::new(), cluster, "", &[], 0);
    }
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn etcd_tells_its_flags() {
    let scratch = Scratch::new();
    let (out, _) = run(&scratch, "target: etcd, nodes: 1", "", &["--node-arg=--unsafe-no-fsync"], 0);
    assert_eq!(in_force(&out, "unsafe-no-fsync"), "true");
}

#[test]
#[ignore = "needs MariaDB Galera Cluster (Debian: mariadb-server, galera-4 and rsync)"]
fn galera_tells_its_settings() {
    let (scratch, cluster) =
        (Scratch::new(), "target: galera, nodes: 2, with: { wsrep_provider_options: gcache.size=40M }");
    let (out, _) = run(&scratch, cluster, "", &[], 0);
    assert_eq!(in_force(&out, "innodb_flush_log_at_trx_commit"), "1");
}

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql patroni etcd-server python3-etcd)"]
fn postgres_tells_its_settings() {
    let (scratch, cluster) = (Scratch::new(), "target: postgres, nodes: 1, with: { postgresql.fsync: no }");
    let (out, _) = run(&scratch, cluster, "", &[], 0);
    assert_eq!(in_force(&out, "postgresql.fsync"), "off");
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis_clients_that_ask_the_sentinels_leave_a_deposed_primary() {
    let scratch = Scratch::new();
    let scenario = scratch.write(&without_deadlines(
        "name: a\ncluster: { target: redis, with: { ask-sentinels: yes, down-after-milliseconds: 1000 } }\nduration: 17s\n\
         workload: { rate: 50/s, mix: { put: 1 }, fresh_keys: 100% }\n\
         faults: [partition: { shape: isolate, mode: drop, target: n1, at: 1s, for: 15s }]\n",
    ));
    let out = scratch.out().display().to_string();
    printed(&chaos(&["run", &scenario, "--out", &out]).output().unwrap(), 0);
    scratch.wait_until_gone();
    let folder = RunFolder::open(&out).unwrap();
    let healing = folder.read_timeline().unwrap().unwrap().faults[0].healing.unwrap();
    // The first node goes on acknowledging writes, so only a Sentinel can lead a client away from it.
    let history = fs::read_to_string(format!("{out}/history.jsonl")).unwrap();
    let mut events = history.lines().filter_map(|line| serde_json::from_str::<Event>(line).ok());
    assert!(events.any(|event| {
        event.kind == EventKind::Ok
            && event.time < healing
            && event.node.as_deref().is_some_and(|node| node != "n1")
    }));
}
