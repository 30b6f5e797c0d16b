//! Redis and Valkey with Sentinel, as installed on this machine.
//!
//! Beside each server runs a Sentinel. They elect a new primary when the old one does not answer, and write the outcome into the
//! configuration files of the servers, so that a restarted node knows whom to follow.
//!
//! There are no terms. Each promotion that is observed counts as one, so that of two primaries the later one is the leader. An index
//! is an offset in the replication stream, and says nothing across a failover.

mod connection;
mod promise;
mod sentinel;

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use loadgen::client::Security;
use loadgen::target::redis::resp::Value;
use loadgen::target::{Installed, LocalError, Package, Plan, Target};
use reports::record::{NodeSample, Role};

use super::probe::pingable;
use super::terms::ObservedTerm;
use super::{
    Answer, NamedStore, NodeOptions, Observer, Promise, Protocol, Settings, Setup, StoreInfo, StoreKind,
    observe_each, settings,
};
use connection::Connection;

/// Redis with Sentinel.
pub(super) type Redis = SentinelCluster<false>;
/// Valkey with Sentinel.
pub(super) type Valkey = SentinelCluster<true>;

#[derive(Debug)]
pub(super) struct SentinelCluster<const VALKEY: bool> {
    installed: Installed,
    redis: loadgen::target::Redis,
    extra_arguments: Vec<String>,
}

impl<const VALKEY: bool> NamedStore for SentinelCluster<VALKEY> {
    const INFO: StoreInfo = StoreInfo {
        name: if VALKEY { "valkey" } else { "redis" },
        program: Some(if VALKEY {
            ("valkey-server", Package::Debian("valkey-server"))
        } else {
            ("redis-server", Package::Debian("redis-server"))
        }),
        // The server's, and that of its Sentinel.
        peer_ports: &["", "-sentinel"],
        ..StoreInfo::DEFAULT
    };

    fn promise(setup: &Setup<'_>) -> Promise {
        promise::promise(setup, if VALKEY { &promise::VALKEY } else { &promise::REDIS })
    }

    fn usual_name(name: &str) -> String {
        name.to_lowercase()
    }

    fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
        let wait: u32 = settings.get("wait")?.parse().ok()?;
        let replicas = reports::count(nodes.saturating_sub(1), "replica");
        (wait >= nodes)
            .then(|| format!("`wait: {wait}` can never be met by {replicas}; lower it, or add nodes"))
    }

    fn new(installed: Installed, options: NodeOptions) -> Result<Self, String> {
        let reserved = [
            "port",
            "bind",
            "dir",
            "replicaof",
            "slaveof",
            "requirepass",
            "daemonize",
        ];
        settings::refuse_reserved(&options.settings, &reserved)?;
        let plain = if VALKEY {
            loadgen::target::Redis::VALKEY
        } else {
            loadgen::target::Redis::REDIS
        };
        Ok(SentinelCluster {
            installed,
            redis: plain.configured(&options.settings)?,
            extra_arguments: options.arguments,
        })
    }
}

impl<const VALKEY: bool> StoreKind for SentinelCluster<VALKEY> {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(self.redis.clone())
    }

    fn ports(&self) -> usize {
        Self::INFO.peer_ports.len()
    }

    fn shares_addresses(&self) -> bool {
        true
    }

    fn has_several_processes(&self) -> bool {
        true
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let [server, sentinel] = file_names(plan, node);
        let mut directives = self.redis.configuration(plan, node);
        directives.extend(announcement(plan, node));
        let text = directives
            .iter()
            .map(|(name, value)| match (name.as_str(), value.as_str()) {
                ("dir", _) | (_, "") => format!("{name} {}\n", quoted(value)),
                _ => format!("{name} {value}\n"),
            });
        vec![
            (server, text.collect()),
            (sentinel, sentinel::configuration(plan, node)),
        ]
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let (name, package) = self.redis.program();
        let program = self.installed.program(name, package)?.display().to_string();
        let [server, sentinel] = file_names(plan, node).map(|path| path.display().to_string());
        let mut first = vec![program.clone(), server];
        first.extend(self.extra_arguments.iter().cloned());
        let second = vec![program, sentinel, "--sentinel".to_owned()];
        Ok(self.installed.run_group(&[first, second]))
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address| pingable(Connection::open(address))))
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(sentinel::is_settled(plan, limit))
    }

    fn settings_in_force<'a>(&'a self, address: &'a str, _: &'a Security) -> Answer<'a, Settings> {
        Box::pin(async move {
            let mut connection = Connection::open(address).await.ok()?;
            let mut settings = Settings::new();
            for name in promise::PERSISTENCE {
                settings.extend(
                    connection
                        .ask(&["CONFIG", "GET", name], sentinel::fields)
                        .await
                        .ok()?,
                );
            }
            Some(settings)
        })
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        let term = ObservedTerm::default();
        observe_each(nodes, |_, address| ServerObserver {
            address: address.to_owned(),
            connection: None,
            term: term.clone(),
            last_offset: None,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_TERMS: &str = "Redis has no terms";
        const NO_LOG: &str = "Redis has no log of what is committed";
        const OFFSETS: &str = "offsets do not identify a state across a failover";
        &[
            ("one_leader_per_term", NO_TERMS),
            ("log_matching", NO_LOG),
            ("leader_completeness", NO_LOG),
            ("applied_within_commit", NO_LOG),
            ("monotonic", OFFSETS),
            ("same_state", OFFSETS),
        ]
    }
}

/// The configuration files of the server and of its Sentinel.
fn file_names(plan: &Plan, node: usize) -> [PathBuf; 2] {
    let folder = plan.folder.join(&plan.seats[node].name);
    [folder.join("server.conf"), folder.join("sentinel.conf")]
}

/// How the other nodes reach the server, and how it notices soon that they are gone.
fn announcement(plan: &Plan, node: usize) -> [(String, String); 5] {
    let node_spec = &plan.seats[node];
    let address = node_spec.address_for_peers(node_spec.ports[0]);
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    [
        ("replica-announce-ip", host),
        ("replica-announce-port", port),
        ("repl-timeout", "5"),
        ("repl-ping-replica-period", "1"),
        // For the digest of the data.
        ("enable-debug-command", "local"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
}

/// Samples the role, the replication offset and the data of one server.
struct ServerObserver {
    address: String,
    connection: Option<Connection>,
    term: ObservedTerm,
    /// The replication offset in the last sample.
    last_offset: Option<u64>,
}

impl Observer for ServerObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            // Kept only after a complete answer: a late one must not count for the next question.
            let mut connection = match self.connection.take() {
                Some(connection) => connection,
                None => Connection::open(&self.address).await.ok()?,
            };
            let info = connection.ask(&["INFO", "replication"], text).await.ok()??;
            let mut sample = self.interpret(&info);
            // Reads all data, so only once it does not change any more.
            if self.last_offset.replace(sample.applied) == Some(sample.applied) {
                sample.digest = connection.ask(&["DEBUG", "DIGEST"], text).await.ok()?;
            }
            self.connection = Some(connection);
            Some(sample)
        })
    }
}

impl ServerObserver {
    fn interpret(&mut self, info: &str) -> NodeSample {
        let field = |name: &str| {
            let mut lines = info.lines();
            lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
        };
        let leads = field("role") == Some("master");
        let offset = if leads {
            "master_repl_offset"
        } else {
            "slave_repl_offset"
        };
        NodeSample {
            term: self.term.observe(leads),
            applied: field(offset)
                .and_then(|offset| offset.parse().ok())
                .unwrap_or_default(),
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        }
    }
}

/// A text as one word of a configuration file.
fn quoted(text: &str) -> String {
    format!(
        "\"{}\"",
        text.replace('\\', r"\\")
            .replace('"', "\\\"")
            .replace('\n', r"\n")
    )
}

/// A text in an answer.
fn text(value: Value<'_>) -> Option<String> {
    match value {
        Value::Bulk(Some(text)) | Value::Simple(text) => Some(String::from_utf8_lossy(text).into_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promotion_begins_a_new_term() {
        let terms = vec![ObservedTerm::default(); 2].into_iter();
        let nodes = terms.map(|term| ServerObserver {
            address: String::new(),
            connection: None,
            term,
            last_offset: None,
        });
        let mut nodes: Vec<ServerObserver> = nodes.collect();
        let primary = "role:master\r\nmaster_repl_offset:7\r\n";
        let replica = "role:slave\r\nslave_repl_offset:5\r\n";
        let mut sample = |node: usize, info: &str| {
            let sample = nodes[node].interpret(info);
            (sample.role, sample.term, sample.applied)
        };
        assert_eq!(sample(0, primary), (Role::Leader, 1, 7));
        assert_eq!(sample(1, replica), (Role::Follower, 1, 5));
        // Both lead for a while; the later one counts.
        assert_eq!(sample(1, primary), (Role::Leader, 2, 7));
        assert_eq!(sample(0, primary), (Role::Leader, 1, 7));
        assert_eq!(sample(0, replica), (Role::Follower, 2, 5));
    }
}
