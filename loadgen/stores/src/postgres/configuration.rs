//! The configuration of Patroni, and the settings that a scenario can change.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{ETCD, PATRONI, SERVER, address};
use crate::store::settings::yaml_switch;
use crate::target::Plan;

pub(super) const SYNCHRONOUS_MODE: &str = "synchronous_mode";
/// The settings of Patroni's dynamic configuration, which is the same for all nodes.
const DYNAMIC: &[&str] = &[
    SYNCHRONOUS_MODE,
    "synchronous_mode_strict",
    "synchronous_node_count",
    "failsafe_mode",
    "check_timeline",
    "maximum_lag_on_failover",
    "ttl",
    "loop_wait",
    "retry_timeout",
];
/// Begins the names of the server's own settings.
pub(super) const SERVER_PREFIX: &str = "postgresql.";
/// Selects the interface of etcd, by the name of its section in Patroni's configuration.
const INTERFACE: &str = "dcs";
const ETCD_V3: &str = "etcd3";
const ETCD_V2: &str = "etcd";

/// What a scenario or the URL of a target can set.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// Patroni's dynamic configuration, and settings of the server.
    dynamic: BTreeMap<String, Value>,
    /// The name of a section, see [`INTERFACE`].
    interface: &'static str,
}

impl Settings {
    pub(super) const DEFAULT: Settings = Settings {
        dynamic: BTreeMap::new(),
        interface: ETCD_V3,
    };

    /// Leaves out the settings that are `of_clients`.
    ///
    /// # Errors
    /// If there is no such setting.
    pub(super) fn new(given: &BTreeMap<String, String>, of_clients: &[&str]) -> Result<Settings, String> {
        let mut settings = Settings::DEFAULT;
        for (name, text) in given {
            match name.as_str() {
                name if of_clients.contains(&name) => {}
                INTERFACE => {
                    let interface = [ETCD_V3, ETCD_V2].into_iter().find(|known| known == text);
                    settings.interface = interface.ok_or_else(|| {
                        format!("`{INTERFACE}: {text}`: the values are `{ETCD_V3}` and `{ETCD_V2}`")
                    })?;
                }
                known if DYNAMIC.contains(&known) || known.starts_with(SERVER_PREFIX) => {
                    // The server reads a text as it reads its own files, where `0600` is octal.
                    let is_text = known.starts_with(SERVER_PREFIX)
                        && text
                            .parse::<i64>()
                            .map_or(true, |number| number.to_string() != *text);
                    settings.dynamic.insert(
                        name.clone(),
                        if is_text {
                            text.as_str().into()
                        } else {
                            value(text)
                        },
                    );
                }
                _ => {
                    return Err(format!(
                        "there is no setting `{name}`; the settings are {}, {INTERFACE}, and those of the server, such as \
                         `{SERVER_PREFIX}fsync`",
                        [of_clients, DYNAMIC].concat().join(", ")
                    ));
                }
            }
        }
        Ok(settings)
    }

    /// Whether Patroni uses version 2 of etcd's interface, which etcd only offers on request.
    pub(super) fn needs_old_interface(&self) -> bool {
        self.interface == ETCD_V2
    }

    /// Whether a setting is given.
    pub(super) fn has(&self, name: &str) -> bool {
        self.dynamic.contains_key(name)
    }

    /// Whether a commit waits for a standby.
    pub(super) fn is_synchronous(&self) -> bool {
        let mode = self.dynamic.get(SYNCHRONOUS_MODE);
        // There are variants besides `true`.
        mode.is_some_and(|mode| *mode != Value::Bool(false) && *mode != 0)
    }
}

/// The configuration file of a node.
pub(super) fn file(plan: &Plan, node: usize, settings: &Settings) -> String {
    let node_spec = &plan.seats[node];
    let own = |port: usize| format!("127.0.0.1:{}", node_spec.ports[port]);
    let data = |name: &str| node_spec.data.join(name).display().to_string();
    let mut configuration = json!({
        "scope": "whitewater",
        "name": node_spec.name,
        "restapi": { "listen": own(PATRONI), "connect_address": address(node_spec, PATRONI) },
        "bootstrap": {
            "dcs": dynamic(&settings.dynamic),
            "initdb": [{ "encoding": "UTF8" }, { "locale": "C" }, { "auth": "trust" }],
        },
        "postgresql": {
            "listen": own(SERVER),
            "connect_address": address(node_spec, SERVER),
            "data_dir": data("postgresql"),
            "pgpass": data("pgpass"),
            "authentication": {
                "superuser": { "username": "postgres" },
                "replication": { "username": "replicator" },
            },
            "parameters": {
                // The path of a socket may be too long for the system.
                "unix_socket_directories": "",
                // In the data directory: servers that are killed would leave it in /dev/shm.
                "dynamic_shared_memory_type": "mmap",
            },
            "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
        },
    });
    // It learns of the other members from this one.
    configuration[settings.interface] = json!({ "hosts": [own(ETCD)] });
    // YAML includes JSON.
    format!("{configuration:#}\n")
}

/// The part that Patroni keeps in etcd.
fn dynamic(settings: &BTreeMap<String, Value>) -> Value {
    let mut dynamic = json!({
        // In seconds, for a quick failover. Later versions of Patroni raise the first one to 20.
        "ttl": 8,
        "loop_wait": 2,
        "retry_timeout": 3,
        "postgresql": {
            // So that a former leader can follow again.
            "use_pg_rewind": true,
            // A `pg_rewind` that a fault interrupts leaves data from which the server never starts again.
            "remove_data_directory_on_rewind_failure": true,
            "parameters": { "wal_log_hints": "on", "max_connections": 200, "shared_buffers": "32MB" },
        },
    });
    for (name, value) in settings {
        match name.strip_prefix(SERVER_PREFIX) {
            Some(name) => dynamic["postgresql"]["parameters"][name] = value.clone(),
            None => dynamic[name] = value.clone(),
        }
    }
    dynamic
}

/// The value that a text stands for.
fn value(text: &str) -> Value {
    match yaml_switch(text) {
        Some(on) => Value::Bool(on),
        None => serde_json::from_str(text).unwrap_or_else(|_| Value::String(text.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn settings(name: &str, value: &str) -> Result<Settings, String> {
        Settings::new(&BTreeMap::from([(name.to_owned(), value.to_owned())]), &[])
    }

    #[test]
    fn settings_are_added_to_the_dynamic_configuration() {
        let of = |name: &str, value: &str| dynamic(&settings(name, value).unwrap().dynamic);
        assert_eq!(of("synchronous_mode", "true")["synchronous_mode"], json!(true));
        assert_eq!(of("ttl", "30")["ttl"], json!(30));
        let changed = of("postgresql.synchronous_commit", "remote_apply");
        let parameters = &changed["postgresql"]["parameters"];
        assert_eq!(parameters["synchronous_commit"], json!("remote_apply"));
        assert_eq!(parameters["wal_log_hints"], json!("on"));
    }

    #[test]
    fn unknown_settings_are_refused() {
        let refused = settings("synchronous", "true").unwrap_err();
        assert!(
            refused.contains("the settings are synchronous_mode,"),
            "{refused}"
        );
        let refused = settings("dcs", "consul").unwrap_err();
        assert!(refused.contains("the values are `etcd3` and `etcd`"), "{refused}");
    }

    #[test]
    fn a_mode_is_on_in_all_its_variants() {
        for (value, expected) in [
            ("true", true),
            ("on", true),
            ("quorum", true),
            ("false", false),
            ("off", false),
        ] {
            let settings = settings(SYNCHRONOUS_MODE, value).unwrap();
            assert_eq!(settings.is_synchronous(), expected, "{value}");
        }
        assert!(!settings("ttl", "30").unwrap().is_synchronous());
    }
}
