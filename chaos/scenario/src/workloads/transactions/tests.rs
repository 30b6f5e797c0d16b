//! The fields of `workload.transactions`.

use super::*;
use crate::file::Scenario;

fn parse(store: &str, rest: &str) -> Result<Scenario, String> {
    let text = format!("name: a\nduration: 30s\ncluster: {{ target: {store} }}\n{rest}\n");
    Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
}

#[test]
fn the_default_transactions_are_valid_and_survive_being_written() {
    for store in ["etcd", "redis", "valkey", "postgres", "galera"] {
        let scenario =
            parse(store, "checks: { isolation: serializable }\nworkload:\n  transactions:").unwrap();
        assert_eq!(scenario.workload.transactions.as_deref(), Some(&Transactions::default()));
        assert_eq!(Scenario::parse("a.yaml", &scenario.to_yaml()).unwrap(), scenario);
        assert!(scenario.cluster.target.file().is_some_and(Transactions::INFO.is_declared), "{store}");
    }
}

#[test]
fn transactions_that_cannot_be_tested_are_refused() {
    for (store, fields, expected) in [
        ("raft", "", "no client for transactions"),
        ("nats", "", "no client for transactions"),
        ("etcd", "clients: 1", "allowed: 2 to 64"),
        ("etcd", "steps: 0", "allowed: 1 to 16"),
        ("etcd", "rate: 0.5/s", "allowed: 1/s to"),
        ("etcd", "at: n4", "there is no node n4"),
        ("galera", "at: leader", "galera has no leader"),
        ("galera, with: { isolation: snapshot }", "", "expected read-uncommitted"),
        ("postgres, with: { isolation: snapshot }", "", "expected read-uncommitted"),
    ] {
        let error = parse(store, &format!("workload: {{ transactions: {{ {fields} }} }}")).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    for (model, expected) in [("serializable", "needs `transactions`"), ("repeatable-read", "is ambiguous")] {
        let error = parse("etcd", &format!("checks: {{ isolation: {model} }}")).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
