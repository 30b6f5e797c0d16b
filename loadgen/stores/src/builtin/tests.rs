use std::fmt::Write;
use std::path::Path;

use storefile::Placeholders;
use storefile::guarantees::Allows;
use storefile::model::BUILTIN_CLIENTS;

use super::*;
use crate::call::Reads;
use crate::declared::{self, Launcher};
use crate::store::{NodeOptions, Settings, Setup, StoreError, settings};
use crate::target::{Installed, Package, Plan};

type Pairs = &'static [(&'static str, &'static str)];

/// Stores, each with settings that take another way into its commands or files.
const CASES: &[(&str, Pairs)] = &[
    ("etcd", &[("unsafe-no-fsync", "yes"), ("proxy", "off")]),
    (
        "redis",
        &[
            ("appendonly", "on"),
            ("save", ""),
            ("dbfilename", "on"),
            ("wait", "1"),
            ("shutdown-on-sigterm", "nosave now"),
        ],
    ),
    ("nats", &[("sync_interval", "always"), ("replicas", "1")]),
    ("zookeeper", &[("zookeeper.forceSync", "no"), ("syncEnabled", "off"), ("sync", "quorum")]),
    (
        "galera",
        &[
            ("loose-innodb-snapshot-isolation", "ON"),
            ("wsrep-provider-options", "\"gcache.size=64M\""),
            ("wsrep-sync-wait", "0"),
        ],
    ),
    (
        "postgres",
        &[
            ("dcs", "etcd"),
            ("synchronous_mode", "on"),
            ("ttl", "30"),
            ("postgresql.fsync", "off"),
            ("postgresql.max_connections", "50"),
            ("postgresql.log_file_mode", "0600"),
        ],
    ),
];

/// The ports of node N begin at 1N00, and the directory has a blank and quotes.
fn plan(nodes: u16, ports: usize) -> Plan {
    let ports = (1..=nodes).flat_map(|node| (1000 + 100 * node..).take(ports));
    Plan {
        token: "token".to_owned(),
        ..Plan::new(Path::new("/a \"b\""), nodes.into(), &ports.collect::<Vec<_>>())
    }
}

/// What starts the second of three nodes, behind proxies whose ports are higher by 1000. Scripts and comments are left out.
fn start_of_a_node(name: &str, given: Pairs) -> String {
    let (store, additional) = (named(name).unwrap(), ["--extra".to_owned()]);
    let (file, given) = (**store.file, settings::of(given));
    let checked = store.manual.map_or(Ok(given.clone()), |manual| (manual.checked)(&given));
    let target = declared::target(file, &given).unwrap();
    let launch = target.launch().unwrap();
    let mut behind_proxies = plan(3, file.ports.len());
    for node_spec in &mut behind_proxies.seats {
        let proxies = node_spec.ports.iter().map(|port| (*port, format!("127.0.0.1:{}", port + 1000)));
        node_spec.proxies = proxies.collect();
    }
    let launcher = Launcher {
        state: Default::default(),
        file,
        settings: checked.unwrap(),
        installed: Installed::new("chaos".into(), None),
        arguments: additional.to_vec(),
    };
    let mut text = format!("=== {name}, with links {:?}\n", declared::info(file).peer_ports);
    for words in launcher.commands(&behind_proxies, 1, true) {
        writeln!(text, "$ {}", record::format::command(&words)).unwrap();
    }
    let measured = launch.arguments(&plan(3, launch.ports()), 1, &additional);
    if file.for_load().node.command != file.node.command {
        writeln!(text, "loadgen: {}", record::format::command(&measured)).unwrap();
    }
    let values = launcher.values(&behind_proxies);
    for (name, content) in file.node.files.iter().filter(|(name, _)| !name.ends_with(".sh")) {
        let content = values.fill(1, content);
        let lines = content.lines().filter(|line| !line.trim_start().starts_with('#'));
        writeln!(text, "--- {name}\n{}", lines.collect::<Vec<_>>().join("\n")).unwrap();
    }
    text
}

#[test]
fn nodes_get_the_expected_commands_and_files() {
    let text: String = CASES.iter().map(|(name, given)| start_of_a_node(name, given)).collect();
    let text = text.replace(
        &Placeholders::without_nodes(*zookeeper::FILE, &Settings::new()).fill(0, "{classes}"),
        "CLASSES",
    );
    let text = text.replace("'CLASSES'", "CLASSES");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/builtin/started.txt");
    testkit::golden(path, &text);
}

#[test]
fn each_name_is_that_of_its_file_and_its_client() {
    for store in ALL {
        assert_eq!([store.file.name.as_str(), (store.client)().scheme()], [store.name; 2]);
        assert!(BUILTIN_CLIENTS.contains(&store.name), "{}", store.name);
    }
    let valkey = declared::info(*redis::VALKEY_FILE).program;
    assert_eq!(valkey, Some(("valkey-server", Package::Debian("valkey-server"))));
}

#[test]
fn wrong_settings_are_refused_also_by_a_copy() {
    for (name, setting, value, expected) in [
        ("redis", "Port", "1", "`Port` cannot be set"),
        ("redis", "wait", "0", "expected a number of replicas"),
        ("nats", "store_dir", "/a", "`store_dir` cannot be set"),
        ("zookeeper", "zookeeper.dataDir", "/a", "`dataDir` cannot be set"),
        ("zookeeper", "forcesync", "no", "did you mean `forceSync`?"),
        ("galera", "bind-address", "::", "`bind_address` cannot be set"),
        ("galera", "wsrep_provider_options", "gmcast.listen_addr=tcp://[::]:1", "cannot set addresses"),
        ("galera", "wsrep-sync-wait", "16", "from 0 to 15"),
        ("postgres", "synchronous", "true", "synchronous_mode, "),
        ("postgres", "dcs", "consul", "the values are `etcd3`, `etcd`"),
    ] {
        let copy = StoreFile::parse("copy.yaml".as_ref(), text(name).unwrap()).unwrap();
        assert!(!has(copy));
        for file in [file(name).unwrap(), copy] {
            let options =
                NodeOptions { settings: settings::of(&[(setting, value)]), ..NodeOptions::default() };
            let kind = declared::info(file).kind(Installed::new("chaos".into(), None), options);
            let is_expected = matches!(&kind, Err(StoreError::Setting(why)) if why.contains(expected));
            assert!(is_expected, "{setting}: {:?}", kind.map(drop));
        }
    }
}

#[test]
fn the_first_node_and_a_single_one_have_nobody_to_follow() {
    let redis =
        redis::client::Redis::REDIS.with_settings(&settings::of(&[("appendonly", "on"), ("wait", "1")]));
    let (redis, two) = (redis.unwrap().launch().unwrap(), plan(2, 1));
    let line = |node| redis.arguments(&two, node, &[]).join(" ");
    let middle = "/data --repl-diskless-sync-delay 0";
    assert_eq!(line(0), format!("--port 1100 --bind 127.0.0.1 --dir /a \"b\"/n1{middle} --appendonly yes"));
    assert!(
        line(1).ends_with(&format!("{middle} --replicaof 127.0.0.1 1100 --appendonly yes")),
        "{}",
        line(1)
    );
    let nats = nats::FILE.for_load();
    let values = declared::placeholders(nats, &Settings::new(), &plan(1, nats.ports.len()));
    let single = Vec::from_iter(nats.files_of(0).into_values().map(|text| values.fill(0, text)));
    assert!(!single[0].contains("cluster"), "{single:?}");
}

#[test]
fn variables_that_would_change_a_store_are_withheld() {
    let withheld =
        ["ETCD_NAME", "ETCD_UNSUPPORTED_ARCH", "PGPORT", "PATH"].map(|name| postgres::FILE.withholds(name));
    assert_eq!(withheld, [true, false, true, false]);
}

/// Settings that decide when a store syncs.
fn sync_settings(store: &str) -> &'static [Pairs] {
    match store {
        "etcd" => &[&[("unsafe-no-fsync", "true")]],
        "redis" | "valkey" => &[
            &[("appendonly", "yes")],
            &[("appendonly", "yes"), ("appendfsync", "always")],
            &[("appendonly", "yes"), ("appendfsync", "no")],
            &[("appendonly", "yes"), ("appendfsync", "no"), ("wait", "1")],
            &[("appendonly", "yes"), ("appendfsync", "always"), ("no-appendfsync-on-rewrite", "yes")],
            &[("appendfsync", "always")],
        ],
        "postgres" => &[
            &[("synchronous_mode", "true")],
            &[("postgresql.fsync", "off")],
            &[("postgresql.synchronous_commit", "off")],
        ],
        "galera" => &[&[("innodb_flush_log_at_trx_commit", "2")]],
        "nats" => &[&[("sync_interval", "Always")], &[("sync_interval", "1s")]],
        "zookeeper" => &[&[("forceSync", "no")]],
        other => panic!("list the settings of {other} that decide its durability"),
    }
}

#[test]
fn no_store_is_said_to_sync_earlier_than_its_manual_guarantees() {
    for name in names() {
        let file = file(name).unwrap();
        for pairs in sync_settings(name).iter().copied().chain([&[][..]]) {
            let settings = settings::of(pairs);
            let target = declared::target(file, &settings).unwrap();
            let said = target.launch().unwrap().durability();
            let setup = Setup { settings: &settings, nodes: 3, reads: Reads::Linearizable };
            let allowances = declared::guarantees(file, &setup).allowances;
            let ages = allowances.iter().filter_map(|allowance| match allowance.allows {
                Allows::LossInCrash { after, age, .. } if after != storefile::guarantees::Ending::Restore => {
                    Some(age)
                }
                _ => None,
            });
            let ages: Vec<_> = ages.collect();
            let syncs_at_once = said.contains("is synced on");
            assert_eq!(syncs_at_once, ages.is_empty(), "{name} {pairs:?}: {said}");
            assert!(!(said.contains("later") && ages.contains(&None)), "{name} {pairs:?}: {said}");
        }
    }
}

#[test]
fn a_node_of_galera_founds_a_cluster_only_if_no_other_can_exist() {
    use std::os::unix::fs::symlink;

    let files = &named("galera").unwrap().file.node.files;
    let (_, script) = files.iter().find(|(name, _)| name.ends_with("start.sh")).unwrap();
    // Given: the sizes of the node's primary components, `safe_to_bootstrap`, and the members of its view. Expected: whether the node
    // bootstraps a cluster, and whether it keeps the view.
    for (case, components, is_safe, members, expected) in [
        ("the first start", &[][..], Some(1), 1, (true, true)),
        ("that of another node", &[], Some(0), 1, (false, true)),
        ("the last one running", &[3, 2, 1], Some(1), 1, (true, true)),
        ("all were killed", &[1, 3], Some(0), 3, (false, true)),
        ("killed in a state transfer", &[3], None, 3, (false, true)),
        ("a copy of the last one running", &[3, 1, 3], Some(1), 1, (false, false)),
        ("a copy of one of the last two", &[5, 2, 5], Some(0), 2, (false, false)),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let write = |name: &str, text: String| std::fs::write(path(name), text).unwrap();
        let line = |primary: &str, size: u8| {
            format!(
                "[Note] WSREP: New COMPONENT: primary = {primary}, bootstrap = no, my_idx = 0, memb_num = {size}\n"
            )
        };
        let lines = components.iter().map(|size| line("yes", *size));
        write("log", lines.chain([line("no", 1)]).collect());
        write("gvwstate.dat", "member: id 0\n".repeat(members));
        if let Some(is_safe) = is_safe {
            write("grastate.dat", format!("seqno: 7\nsafe_to_bootstrap: {is_safe}\n"));
        }
        symlink("/bin/echo", path("mariadbd")).unwrap();
        let started = std::process::Command::new("sh")
            .args(["-c", &format!("PATH=.:$PATH\n{}", script.as_str()), "start.sh", ".", "."])
            .current_dir(&folder)
            .output()
            .unwrap();
        let founds = String::from_utf8_lossy(&started.stdout).contains("--wsrep-new-cluster");
        assert_eq!((founds, path("gvwstate.dat").exists()), expected, "{case}");
    }
}
