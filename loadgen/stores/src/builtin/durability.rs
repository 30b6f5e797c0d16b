//! What `loadgen` says about the durability of a store must agree with the losses that its manual allows.

#![allow(clippy::unwrap_used)]

use super::{file, names};
use crate::call::Reads;
use crate::declared;
use crate::store::{Allows, Setup, settings};

/// Settings that decide when a store syncs.
fn cases(store: &str) -> &'static [&'static [(&'static str, &'static str)]] {
    match store {
        "etcd" => &[&[("unsafe-no-fsync", "true")]],
        "redis" | "valkey" => &[
            &[("appendonly", "yes")],
            &[("appendonly", "yes"), ("appendfsync", "always")],
            &[("appendonly", "yes"), ("appendfsync", "no")],
            &[("appendonly", "yes"), ("appendfsync", "no"), ("wait", "1")],
            &[
                ("appendonly", "yes"),
                ("appendfsync", "always"),
                ("no-appendfsync-on-rewrite", "yes"),
            ],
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
        for pairs in cases(name).iter().copied().chain([&[][..]]) {
            let settings = settings::of(pairs);
            let target = declared::target(file, &settings).unwrap();
            let said = target.launch().unwrap().durability();
            let setup = Setup {
                settings: &settings,
                nodes: 3,
                reads: Reads::Linearizable,
            };
            let allowances = declared::guarantees(file, &setup).allowances;
            let ages = allowances.iter().filter_map(|allowance| match allowance.allows {
                Allows::LossInCrash { faults, age, .. } if faults.contains(&"power-loss") => Some(age),
                _ => None,
            });
            let ages: Vec<_> = ages.collect();
            let syncs_at_once = said.contains("is synced on");
            assert_eq!(syncs_at_once, ages.is_empty(), "{name} {pairs:?}: {said}");
            assert!(
                !(said.contains("later") && ages.contains(&None)),
                "{name} {pairs:?}: {said}"
            );
        }
    }
}
