//! Every store that is installed, with a planted loss that its manual does not allow: a script in the place of its program deletes the
//! data at each start. The keys are few, so that all are written again before the final reads.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use crate::runs::{Scratch, chaos, printed, without_deadlines};

/// Kills all nodes of a cluster once. Before each of the `programs` starts, its commands run.
fn is_caught(cluster: &str, duration: &str, programs: &[(&str, &str)]) {
    let scratch = Scratch::new();
    let (root, path) = (scratch.folder.path(), std::env::var("PATH").unwrap() + ":/usr/sbin");
    // A store may run as another user.
    let open = || Permissions::from_mode(0o755);
    fs::set_permissions(root, open()).unwrap();
    for (name, commands) in programs {
        let script =
            format!("#!/bin/sh\nPATH='{path}' program={name}\n{commands}\nexec \"$program\" \"$@\"\n");
        fs::write(root.join(name), script).unwrap();
        fs::set_permissions(root.join(name), open()).unwrap();
    }
    let file = scratch.write(&without_deadlines(&format!(
        "name: forgetful\ncluster: {{ {cluster} }}\nduration: {duration}\n\
         workload: {{ mix: {{ put: 30, get: 70 }}, keys: 16, rate: 60/s }}\n\
         faults: [kill: {{ target: all, at: 3s, for: 500ms }}]\n"
    )));
    let mut command = chaos(&["run", &file, "--out", &scratch.out().display().to_string()]);
    let output = command.env("PATH", format!("{}:{path}", root.display())).output();
    let said = printed(&output.unwrap(), 1);
    println!("{said}");
    let anomalies = scratch.record().read_anomalies().unwrap();
    assert!(!anomalies[0].allowed && anomalies[0].guarantee.is_some(), "{anomalies:#?}");
    scratch.wait_until_gone();
    // The record is enough to come to the same verdict.
    let checked = scratch.says("check run", 1);
    assert_eq!(checked.lines().next(), said.lines().next());
}

const ETCD: &str = r#"for word; do [ "$flag" != --data-dir ] || rm -rf "$word/member"; flag=$word; done"#;
const REDIS: &str = r#"[ -n "$2" ] || rm -rf "$(dirname "$1")/data/appendonlydir""#;
const SYNCED: &str = "nodes: 1, with: { appendonly: yes, appendfsync: always }";

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn etcd() {
    is_caught("target: etcd, nodes: 1", "12s", &[("etcd", ETCD)]);
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis() {
    is_caught(&format!("target: redis, {SYNCED}"), "7s", &[("redis-server", REDIS)]);
}

/// Where Valkey is not installed, Redis stands in for its server.
#[test]
#[ignore = "needs Valkey or Redis (Debian: redis-server)"]
fn valkey() {
    let commands = format!("command -v $program >/dev/null || program=redis-server\n{REDIS}");
    is_caught(&format!("target: valkey, {SYNCED}"), "7s", &[("valkey-server", &commands)]);
}

#[test]
#[ignore = "needs NATS (Debian: nats-server)"]
fn nats() {
    let commands = r#"[ "$1" != --config ] || rm -rf "$(dirname "$2")/data/jetstream""#;
    is_caught("target: nats", "26s", &[("nats-server", commands)]);
}

#[test]
#[ignore = "needs ZooKeeper (Debian: zookeeperd)"]
fn zookeeper() {
    let commands = r#"for file; do :; done; rm -rf "$(dirname "$file")/data/version-2""#;
    is_caught("target: zookeeper, nodes: 1", "25s", &[("java", commands)]);
}

/// A server does not start without its data, so it deletes the rows itself.
#[test]
#[ignore = "needs MariaDB Galera Cluster (Debian: mariadb-server, galera-4 and rsync)"]
fn galera() {
    let commands = r#"case "$*" in --defaults-file=*--wsrep-start-position*)
        file=$(dirname "${1#*=}")/data/forget.sql
        printf 'SET wsrep_on = OFF;\nDELETE FROM test.whitewater;\n' >"$file"
        set -- "$@" "--init-file=$file"
    esac"#;
    let cluster = "target: galera, nodes: 1, with: { wsrep_sync_wait: 0 }";
    is_caught(cluster, "30s", &[("mariadbd", commands)]);
}

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql patroni etcd-server python3-etcd)"]
fn postgres() {
    let commands = r#"rm -rf "$(dirname "$1")/data/postgresql""#;
    is_caught("target: postgres, nodes: 1", "40s", &[("patroni", commands), ("etcd", ETCD)]);
}
