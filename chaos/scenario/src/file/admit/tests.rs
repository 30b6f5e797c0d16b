//! Refusals of places, engines and options. Refusals of stores are in `tests/scenario_errors`.

use std::collections::BTreeSet;

use super::site::Control;
use super::*;

fn scenario(rest: &str) -> Scenario {
    let text = format!("name: example\nduration: 40s\n{rest}\n");
    Scenario::parse("example.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

/// The refusals for an external cluster on three hosts, one per line.
fn refused_if_external(running: &str, rest: &str) -> String {
    let lines: Vec<String> = admit(&scenario(rest), Some(&place(running)), Engine::Process)
        .iter()
        .map(Refusal::to_string)
        .collect();
    lines.join("\n")
}

fn place(running: &str) -> Inventory {
    parse(&format!("ssh: {{ hosts: [db1, db2, db3], running: {running} }}"))
}

fn parse(text: &str) -> Inventory {
    Inventory::parse("lab.yaml", text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn every_store_can_be_tested_as_an_external_cluster() {
    let faults = "faults: [{ partition: { shape: isolate, target: n1, at: 5s, for: 1s } }, { kill: { target: n1, at: 9s, for: 1s } }]";
    let refused =
        |running, cluster: &str| refused_if_external(running, &format!("cluster: {cluster}\n{faults}"));
    for name in stores::builtin::names().into_iter().chain(["raft"]) {
        assert_eq!(refused("{ restart: start }", &format!("{{ target: {name} }}")), "", "{name}");
    }
    assert_eq!(refused("{ restart: start }", "{ target: redis, with: { wait: 1 } }"), "");
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/cluster/own_store/tiny.yaml");
    let mut own = scenario(faults);
    own.cluster.target.value = Store::read(file.as_ref()).unwrap_or_else(|error| panic!("{error}"));
    let names = own.cluster.target.info().external_ports();
    let refusals = admit(&own, Some(&place("{ restart: start }")), Engine::Process);
    let expected = format!("`ports: [{}]`", names.join(", "));
    assert!(matches!(&refusals[..], [only] if only.to_string().ends_with(&expected)), "{refusals:?}");
    let running = format!("{{ restart: start, ports: {:?} }}", Vec::from_iter(1..=names.len()));
    assert_eq!(admit(&own, Some(&place(&running)), Engine::Process), []);
}

/// This covers whatever needs another start of the nodes, or data and disks of their own.
#[test]
fn what_is_not_possible_in_an_external_cluster_is_refused_by_name() {
    let restart = "{ restart: systemctl start etcd }";
    for (running, rest, expected) in [
        ("{}", "cluster: { target: { command: [my-store, '{port}', '{peers}'] } }", "a node of "),
        ("{}", "cluster: { target: etcd, nodes: 5 }", "its cluster has 5 nodes, but --on names 3 hosts; "),
        ("{}", "cluster: { target: etcd, nodes: 1 }", "its cluster has 1 node, but --on names 3 hosts; "),
        (
            "{}",
            "cluster: { target: etcd, with: { unsafe-no-fsync: true } }",
            "`with` has no effect on an external cluster; leave out all settings but those of the client",
        ),
        ("{ ports: [2379] }", "cluster: { target: etcd }", "a node of etcd has 2 ports, but --on names 1; "),
        (
            "{ ports: [50051, 50052] }",
            "cluster: { target: raft }",
            "a node of raft has 1 port, but --on names 2; ",
        ),
    ] {
        let refused = refused_if_external(running, rest);
        assert!(refused.starts_with(expected) && refused.lines().count() == 1, "{rest}: {refused}");
    }
    for fault in ["power-loss", "backup-restore"] {
        let rest = format!(
            "cluster: {{ target: etcd }}\nfaults: [{{ {fault}: {{ target: n1, at: 5s, for: 1s }} }}]"
        );
        let refused = refused_if_external(restart, &rest);
        let expected = format!("`{fault}` is not possible here: ");
        assert!(refused.starts_with(&expected) && refused.contains("; leave out `running`"), "{refused}");
    }
}

/// The reference store can do more than others, but only if `chaos` has started it.
#[test]
fn faults_that_need_a_start_of_our_own_are_refused_by_name() {
    let restart = "{ restart: systemctl start whitewater }";
    let raft = |faults: &str| format!("cluster: {{ target: raft }}\nfaults: {faults}");
    for (name, fields) in [
        ("disk", "target: n1, effect: stall, at: 5s, for: 1s"),
        ("clock", "target: n1, jump: 1h, at: 5s, for: 1s"),
        ("power-loss", "target: n1, at: 5s, for: 1s"),
        ("membership", "at: 5s, for: 1s"),
        ("move", "target: n1, at: 5s, for: 1s"),
        ("transfer", "target: follower, at: 5s"),
        ("snapshot", "target: n1, at: 5s"),
    ] {
        let refused = refused_if_external(restart, &raft(&format!("[{{ {name}: {{ {fields} }} }}]")));
        assert!(
            refused.starts_with(&format!("`{name}` is not possible here: "))
                && refused.contains("; leave out `running`"),
            "{refused}"
        );
    }
    assert_eq!(refused_if_external(restart, &raft("[{ kill: { target: n1, at: 5s, for: 1s } }]")), "");
    let random = scenario(&raft("random")).limited_to(Site::of(Some(&place(restart))));
    for seed in 0..20 {
        let refused = admit(&random.drawn(seed), Some(&place(restart)), Engine::Process);
        assert!(refused.is_empty(), "seed {seed}: {refused:?}");
    }
}

#[test]
fn nodes_are_only_ended_if_they_can_be_started_again() {
    let etcd = |faults: &str| format!("cluster: {{ target: etcd }}\nfaults: {faults}");
    for (name, faults) in [
        ("kill", "[{ kill: { target: n1, at: 5s, for: 1s } }]"),
        ("stop", "[{ stop: { target: n1, at: 5s, for: 1s } }]"),
        ("rolling-restart", "[{ rolling-restart: { at: 5s, for: 1s, between: 1s } }]"),
        ("kill", "{ random: [kill, pause] }"),
    ] {
        let refused = refused_if_external("{}", &etcd(faults));
        assert!(
            refused.contains(&format!("`{name}` is not possible here: "))
                && refused.contains("`running: { restart: "),
            "{refused}"
        );
        assert_eq!(refused_if_external("{ restart: start-etcd }", &etcd(faults)), "");
    }
    for faults in [
        "random",
        "[{ pause: { target: n1, at: 5s, for: 1s } }]",
        "[{ partition: { shape: isolate, mode: drop, target: n1, at: 5s, for: 1s } }]",
    ] {
        assert_eq!(refused_if_external("{}", &etcd(faults)), "", "{faults}");
    }
    let random = scenario(&etcd("random"));
    assert_eq!(random.limited_to(Site::of(Some(&place("{ restart: start-etcd }")))), random);
    assert_ne!(random.limited_to(Site::of(Some(&place("{}")))), random);
}

/// Faults that need signals, by name.
const SIGNALS: [(&str, &str); 4] = [
    ("kill", "target: n1, at: 5s, for: 1s"),
    ("stop", "target: n1, at: 5s, for: 1s"),
    ("rolling-restart", "at: 5s, for: 1s, between: 1s"),
    ("pause", "target: n1, at: 5s, for: 1s"),
];

/// The names of the signal faults that an external etcd cluster in this place refuses, all for this reason.
fn refused_signals(place: &str, why: &str) -> Vec<&'static str> {
    let place = parse(place);
    let random = scenario("cluster: { target: etcd }\nfaults: random");
    assert!(admit(&random, Some(&place), Engine::Process).is_empty());
    assert_ne!(random.limited_to(Site::of(Some(&place))), random);
    let mut refused = Vec::new();
    for (name, fields) in SIGNALS {
        let fault = format!("faults: [{{ {name}: {{ {fields} }} }}]");
        let etcd = scenario(&format!("cluster: {{ target: etcd }}\n{fault}"));
        for refusal in admit(&etcd, Some(&place), Engine::Process) {
            let expected = format!("`{name}` is not possible here: ");
            assert!(refusal.why().starts_with(&expected) && refusal.to_string().contains(why), "{refusal}");
            refused.push(name);
        }
    }
    refused
}

#[test]
fn containers_are_never_ended() {
    let place = "containers: { running: [etcd1, etcd2, etcd3] }";
    let refused = refused_signals(place, "gets a new network");
    assert_eq!(refused, ["kill", "stop", "rolling-restart"]);
}

#[test]
fn pods_get_no_signals() {
    let place = "kubernetes: { context: staging, namespace: shop, image: nft, running: app=etcd }";
    let refused = refused_signals(place, "neither be suspended nor ended");
    assert_eq!(refused, SIGNALS.map(|(name, _)| name));
}

#[test]
fn every_external_cluster_can_be_tested_with_tls() {
    let folder = tempfile::tempdir().unwrap_or_else(|error| panic!("{error}"));
    let ca = folder.path().join("ca.pem");
    let issued = rcgen::generate_simple_self_signed(["db1".to_owned()]);
    let issued = issued.unwrap_or_else(|error| panic!("{error}"));
    std::fs::write(&ca, issued.cert.pem()).unwrap_or_else(|error| panic!("{error}"));
    let running = format!("{{ tls: {{ ca: {} }} }}", ca.display());
    for store in stores::builtin::names().into_iter().chain(["raft"]) {
        assert_eq!(refused_if_external(&running, &format!("cluster: {{ target: {store} }}")), "");
    }
}

#[test]
fn an_external_cluster_gets_no_arguments() {
    let refused =
        |options: &[RunOption], place: &Inventory| admit_options(options, Some(place), Engine::Process);
    let arguments = [RunOption::NodeArguments];
    assert_eq!(refused(&arguments, &place("{}")), [Refusal::ArgumentsForExternal]);
    assert_eq!(Refusal::ArgumentsForExternal.why(), "--node-arg has no effect on an external cluster");
    assert_eq!(refused(&[], &place("{}")), []);
    assert_eq!(refused(&arguments, &parse("ssh: { hosts: [db1] }")), []);
}

/// The refusals on three hosts, one per line.
fn refused(rest: &str) -> String {
    let refusals = admit(&scenario(rest), Some(&parse("ssh: { hosts: [db1, db2, db3] }")), Engine::Process);
    let lines: Vec<String> = refusals.iter().map(Refusal::to_string).collect();
    lines.join("\n")
}

#[test]
fn what_is_not_possible_on_other_hosts_is_refused_by_name() {
    let moves = "`move` is not possible here: on other hosts, a run cannot restart nodes at another address; run it without --on";
    let twice =
        "faults: [{ move: { target: n1, at: 5s, for: 1s } }, { move: { target: n2, at: 9s, for: 1s } }]";
    assert_eq!(refused(twice), moves);
    assert_eq!(refused("faults: { random: [kill, move] }"), moves);
    let power_loss = "faults: [{ power-loss: { target: n1, at: 5s, for: 1s } }]";
    assert_eq!(refused(power_loss), "");
    let cut = refused(&format!("cluster: {{ target: etcd }}\n{power_loss}"));
    assert_eq!(cut, "");
    for store in ["galera", "nats"] {
        let error = refused(&format!("cluster: {{ target: {store} }}"));
        let expected = format!("`{store}` is not possible here: ");
        assert!(error.starts_with(&expected), "{error}");
    }
}

#[test]
fn each_node_needs_a_host() {
    assert_eq!(
        refused("cluster: { nodes: 5 }"),
        "its cluster has 5 nodes, and each needs a host of its own, but --on names only 3; name 2 more hosts \
             in that file"
    );
    let unlimited = parse("containers: { image: debian:12 }");
    assert_eq!(admit(&scenario("cluster: { nodes: 5 }"), Some(&unlimited), Engine::Process), []);
}

#[test]
fn a_program_is_named_by_its_full_path() {
    let command = |program: &str| {
        refused(&format!("cluster: {{ target: {{ command: [{program}, '{{port}}', '{{peers}}'] }} }}"))
    };
    assert!(command("./my-store").starts_with("`./my-store` starts at the working directory"));
    assert_eq!(command("/usr/bin/my-store"), "");
    assert_eq!(command("my-store"), "");
}

#[test]
fn random_faults_are_possible_on_other_hosts() {
    assert_eq!(refused("faults: random"), "");
    let mut kinds = RandomKind::default_kinds().iter();
    assert!(kinds.all(|kind| !kind.needs().contains(&Capability::Relocation)));
}

#[test]
fn a_plain_random_is_limited_to_what_a_site_offers() {
    let random = |store: &str| scenario(&format!("cluster: {{ target: {store} }}\nfaults: random"));
    for store in Store::names() {
        for site in [Site::ThisMachine, Site::OtherHosts] {
            assert_eq!(random(store).limited_to(site), random(store), "{store}");
        }
    }
    // All that etcd offers is possible there, so a seed means the same.
    let etcd = random("etcd");
    assert_eq!(etcd.limited_to(Site::External(Control::Restart)), etcd);
    for (control, can_pause) in [(Control::NoCommand, true), (Control::Pod, false)] {
        let (limited, mut drawn) = (etcd.limited_to(Site::External(control)), BTreeSet::new());
        for seed in 0..50 {
            drawn.extend(limited.drawn(seed).faults.iter().map(|fault| fault.kind.name()));
        }
        assert!(!drawn.contains("kill") && !drawn.contains("stop"), "{drawn:?}");
        assert_eq!(drawn.contains("pause"), can_pause, "{drawn:?}");
        assert!(drawn.contains("partition"), "{drawn:?}");
    }
}

/// The kinds decide what a seed draws, so they must not change.
#[test]
fn a_limited_random_keeps_its_kinds() {
    let kinds = "kill, stop, pause, partition, latency, bandwidth, reset, slow-close, limit-data, slice";
    let limited = scenario("faults: random").limited_to(Site::External(Control::Restart));
    assert_eq!(limited, scenario(&format!("faults: {{ random: [{kinds}] }}")));
}

#[test]
fn a_store_that_was_replaced_after_parsing_is_refused() {
    let mut snapshots = scenario("faults: [{ snapshot: { target: n1, at: 5s } }]");
    snapshots.cluster.target = "etcd".parse::<Store>().unwrap_or_else(|error| panic!("{error}")).into();
    let refusals = admit(&snapshots, None, Engine::Process);
    assert!(
        matches!(&refusals[..], [Refusal::StoreLacks(_, need)] if need.capability == Capability::Snapshots),
        "{refusals:?}"
    );
}

/// The program `true` makes no namespaces.
#[test]
fn without_namespaces_faults_between_nodes_of_zookeeper_are_refused_by_name() {
    let refused = |fault: &str| {
        let scenario = scenario(&format!("cluster: {{ target: zookeeper }}\nfaults:\n  - {fault}"));
        let refusals = admit_here(&scenario, None, Engine::Process, "true".as_ref());
        refusals.iter().map(Refusal::to_string).collect::<String>()
    };
    for (name, rest) in [("partition", "shape: isolate"), ("latency", "delay: 20ms")] {
        let told = refused(&format!("{name}: {{ {rest}, target: n1, at: 5s, for: 2s }}"));
        assert!(told.starts_with(&format!("`{name}`")) && told.contains("zookeeper"), "{told}");
    }
    assert_eq!(refused("latency: { links: clients, delay: 20ms, target: n1, at: 5s, for: 2s }"), "");
}

#[test]
fn a_store_file_refuses_the_faults_that_say_nothing_about_it_unless_more_is_demanded() {
    let (synchronous, restore) =
        ("with: { synchronous_mode: true }", "backup-restore: { target: n1, for: 1s,");
    for (cluster, fault, is_refused) in [
        ("raft".to_owned(), restore, false),
        ("etcd".to_owned(), restore, true),
        ("redis".to_owned(), "disk: { target: n1, effect: bit-flip, for: 1s,", true),
        ("redis".to_owned(), "disk: { target: n1, effect: full, for: 1s,", false),
        ("postgres, nodes: 5".to_owned(), "kill: { target: minority, for: 1s,", false),
        (format!("postgres, nodes: 3, {synchronous}"), "kill: { target: minority, for: 1s,", false),
        (format!("postgres, nodes: 5, {synchronous}"), "kill: { target: minority, for: 1s,", true),
    ] {
        let mut scenario =
            scenario(&format!("cluster: {{ target: {cluster} }}\nfaults: [{fault} at: 3s }}]"));
        let refusals = admit(&scenario, None, Engine::Process);
        assert_eq!(matches!(refusals[..], [Refusal::Unsuited { .. }]), is_refused, "{cluster}: {refusals:?}");
        scenario.demands = scenario.demands.or_strict(true);
        assert_eq!(admit(&scenario, None, Engine::Process), []);
    }
}
