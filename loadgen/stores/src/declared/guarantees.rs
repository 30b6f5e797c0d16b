//! The `guarantees` of a store file.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use record::transaction::Isolation;
use storefile::StoreFile;
use storefile::guarantees::{Allows, ClockError, Crashed, Ending, Expiry, Guarantees, Statement};
use storefile::model::{AffectedNodes, Anomaly, Cause, Guarantee};

use super::parts;
use crate::builtin;
use crate::store::Setup;
use crate::store::settings::is_same;

/// Linearizability or the guarantees of a built-in store, with the exceptions that the file names for these settings.
pub fn guarantees(file: &'static StoreFile, setup: &Setup<'_>) -> Guarantees {
    let name = file.path.file_name().and_then(|name| name.to_str());
    let inherited = file.guarantees_of.as_ref().and_then(|name| builtin::file(name));
    let mut all = match (parts::manual(file), inherited) {
        (Some(manual), _) => (manual.guarantees)(setup),
        (None, Some(inherited)) => guarantees(inherited, setup),
        (None, None) => Guarantees::new(
            "operations are linearizable, and no acknowledged write is lost, except as the store file allows under `guarantees`",
            name.unwrap_or(&file.name),
        ),
    };
    if let Some(holds) = &file.holds {
        all.guarantee = Statement { text: &holds.says, source: &holds.source };
    }
    all.survives_damage = file.episodes.survives_damage;
    add_allowances(file, setup, &mut all);
    if let Some(promise) = file.isolation.iter().find(|one| fits(file, setup, &one.when)) {
        let model = promise.holds.0;
        let text = promise.says.as_deref().unwrap_or(promise_of(model));
        all.promise_isolation(Some(model), text, &promise.source);
    }
    all
}

/// Whether the settings, or their defaults, are those under `when`.
fn fits(file: &StoreFile, setup: &Setup<'_>, when: &BTreeMap<String, Spanned<String>>) -> bool {
    let settings = file.resolve(setup.settings);
    when.iter().all(|(name, wanted)| settings.get(name).is_some_and(|value| is_same(value, wanted)))
}

/// The text for an entry of `isolation` without `says`.
fn promise_of(model: Isolation) -> &'static str {
    match model {
        Isolation::ReadCommitted => "transactions have read committed",
        Isolation::StrongSessionReadCommitted => "transactions have strong session read committed",
        Isolation::StrongReadCommitted => "transactions have strong read committed",
        Isolation::SnapshotIsolation => "transactions have snapshot isolation",
        Isolation::StrongSessionSnapshotIsolation => "transactions have strong session snapshot isolation",
        Isolation::StrongSnapshotIsolation => "transactions have strong snapshot isolation",
        Isolation::Serializable => "transactions are serializable",
        Isolation::StrongSessionSerializable => "transactions are strong session serializable",
        _ => "transactions are strictly serializable",
    }
}

/// Adds the exceptions that the file names for these settings.
fn add_allowances(file: &'static StoreFile, setup: &Setup<'_>, guarantees: &mut Guarantees) {
    // With shards, the samples do not show which leader has replaced which.
    let shows_leader = file.shows_leader() && file.shards.is_none();
    for entry in file.guarantees.iter().filter(|entry| fits(file, setup, &entry.when)) {
        for anomaly in entry.allows.iter() {
            let (all, text) = meaning(*anomaly, entry, shows_leader);
            let (text, source) = (entry.says.as_deref().unwrap_or(text), entry.source.as_str());
            for allows in all {
                guarantees.allow(allows, text, source);
            }
            let expiry = match anomaly {
                Anomaly::EarlyExpiry => Expiry::Early,
                Anomaly::LateExpiry => Expiry::Late,
                _ => continue,
            };
            let errors: &[ClockError] = match entry.after.as_deref() {
                Some(Cause::ClockJump) => &[ClockError::Jump],
                Some(Cause::ClockDrift) => &[ClockError::Drift],
                _ => ClockError::ALL,
            };
            guarantees.allow_expiry(expiry, errors, Statement { text, source });
        }
    }
}

/// The allowances for an anomaly of an entry, and the default text for an entry without `says`.
fn meaning(anomaly: Anomaly, entry: &Guarantee, shows_leader: bool) -> (Vec<Allows>, &'static str) {
    let of = match entry.of {
        AffectedNodes::Leader if shows_leader => Crashed::Leader,
        AffectedNodes::Any | AffectedNodes::Leader => Crashed::Any,
        AffectedNodes::Majority => Crashed::Majority,
        AffectedNodes::All => Crashed::All,
    };
    let crash = |after| vec![Allows::LossInCrash { after, of, age: None }];
    match (anomaly, entry.after.as_deref().unwrap_or(&Cause::Failover)) {
        (Anomaly::EarlyExpiry | Anomaly::LateExpiry, _) | (_, Cause::ClockJump | Cause::ClockDrift) => {
            (Vec::new(), "a lock expires by the clock of a node")
        }
        (Anomaly::StaleReads, _) => (vec![Allows::StaleReads], "a read may return an overwritten value"),
        (Anomaly::PartialWrites, _) => {
            (vec![Allows::PartialWrites], "a write that is not acknowledged may be on only some nodes")
        }
        (Anomaly::LostUpdates, _) => {
            (vec![Allows::LostUpdates], "a compare-and-swap may overwrite a concurrent write")
        }
        (Anomaly::Divergence, _) => (
            vec![Allows::Divergence, Allows::StaleReads, Allows::LostUpdates],
            "every node takes writes by itself, so writes may be lost and nodes may differ",
        ),
        (Anomaly::LostWrites, Cause::Failover) => (
            vec![if shows_leader { Allows::LossInFailover } else { Allows::LossInOutage }],
            "a failover may lose acknowledged writes",
        ),
        (Anomaly::LostWrites, Cause::Kill) => (crash(Ending::Crash), "a crash may lose acknowledged writes"),
        (Anomaly::LostWrites, Cause::PowerLoss) => {
            (crash(Ending::PowerLoss), "a power loss may lose acknowledged writes")
        }
        (Anomaly::LostWrites, Cause::Restart) => {
            (crash(Ending::Restart), "a restart may lose acknowledged writes")
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::call::Reads;
    use crate::store::Settings;

    fn allowed(rest: &str, w: Option<&str>) -> Vec<Allows> {
        let text = format!(
            "name: a\nports: [api]\nsettings: {{ w: majority }}\nnode: {{ command: [a, '{{api}}', '{{with.w}}'] }}\n\
             client: {{ command: [b] }}\n{rest}"
        );
        let file = StoreFile::parse(Path::new("a.yaml"), &text).unwrap();
        let settings = Settings::from_iter(w.map(|w| ("w".to_owned(), w.to_owned())));
        let setup = Setup { settings: &settings, nodes: 3, reads: Reads::Linearizable };
        let allowances = guarantees(file, &setup).allowances;
        allowances.iter().map(|allowance| allowance.allows).collect()
    }

    #[test]
    fn an_entry_applies_with_its_settings_whether_they_are_given_or_defaults() {
        let entries = "guarantees:\n- { when: { w: 1 }, allows: [lost-writes], source: 'https://a.example' }\n\
                       - { when: { w: majority }, allows: [stale-reads], source: 'https://a.example' }";
        assert_eq!(allowed(entries, None), [Allows::StaleReads]);
        assert_eq!(allowed(entries, Some("2")), []);
        assert_eq!(allowed(entries, Some("1")), [Allows::LossInOutage]);
        assert_eq!(allowed(&format!("leader: [c]\n{entries}"), Some("1")), [Allows::LossInFailover]);
    }
}
