//! A setting reaches the store as it is written, or is refused.

use crate::file::{Scenario, Store};

fn parse(cluster: &str) -> Result<Scenario, String> {
    let text = format!("name: a\nduration: 5s\ncluster: {{ {cluster} }}\n");
    Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
}

#[test]
fn a_setting_keeps_its_spelling_also_in_the_record() {
    for text in
        ["no", "off", "True", "true", "0600", "007", "1.10", "1.5", "1e3", "0x1F", "+5", "-0", "1_000", "5"]
    {
        let scenario = parse(&format!("target: redis, with: {{ syslog-ident: {text} }}")).unwrap();
        assert_eq!(scenario.cluster.settings()["syslog-ident"], text);
        assert_eq!(Scenario::parse("again.yaml", &scenario.to_yaml()).unwrap(), scenario, "{text}");
    }
}

#[test]
fn no_store_takes_a_setting_that_would_add_another() {
    for store in Store::names() {
        for with in [r#"ttl: "1\nport 1""#, r#""a b": 1"#, r#""a=b": 1"#] {
            let refused = parse(&format!("target: {store}, with: {{ {with} }}")).unwrap_err();
            assert!(refused.contains("line break") || refused.contains("no name"), "{store}: {refused}");
        }
    }
}

#[test]
fn what_cannot_be_in_force_is_refused() {
    for (cluster, words) in [
        ("target: zookeeper, with: { synk: quorum }", "did you mean `sync`?"),
        ("target: zookeeper, with: { force_sync: no }", "did you mean `forceSync`?"),
        ("target: redis, with: { port: 1 }", "`port` cannot be set"),
        ("target: redis, with: { wait: 5 }", "can never be met by 2 replicas"),
        ("target: nats, nodes: 2", "set `replicas: 2`"),
        ("target: galera, with: { wsrep-sync-wait: 0, wsrep_sync_wait: 1 }", "given twice"),
        ("target: galera, with: { bind-address: 0.0.0.0 }", "cannot be set"),
    ] {
        let refused = parse(cluster).unwrap_err();
        assert!(refused.contains(words), "{refused}");
    }
    let ineffective = parse("target: zookeeper, with: { forceSync: false }").unwrap();
    assert_eq!(ineffective.warnings().len(), 1);
}

#[test]
fn the_setting_that_is_to_blame_is_marked() {
    let text = "name: a\nduration: 5s\ncluster:\n  target: redis\n  with:\n    appendonly: yes\n    port: 1\n    save: ''\n";
    let error = Scenario::parse("a.yaml", text).unwrap_err().to_string();
    assert!(error.contains("a.yaml:7:"), "{error}");
}
