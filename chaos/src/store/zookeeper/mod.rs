//! ZooKeeper 3.6 or later, as Debian installs it, or the release in `ZOOKEEPER_HOME`.
//!
//! An index is a *zxid*, as in the answers to clients. Its upper half is the epoch of a leader, which is the term, and its lower half
//! counts the changes in this epoch. While a node looks for a leader, it says nothing about itself and counts as unreachable.
//!
//! There are no proxies between nodes. Before an election, a node tells the others the address on which it listens, and those with a
//! higher number connect to that address, whatever their own configuration says.

mod names;
mod words;

use std::future::ready;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use loadgen::target::{Installed, LocalError, Package, Plan, Target};
use reports::record::{NodeSample, Role};
use tokio::time::timeout;

use super::probe::pingable;
use super::{
    Allows, Answer, NamedStore, NodeOptions, Observer, Promise, Protocol, Settings, Setup, Statement,
    StoreInfo, StoreKind, launch, observe_each, settings,
};

const CONSISTENCY: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperInternals.html#sc_consistency";
const GUARANTEES: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperProgrammers.html#ch_zkGuarantees";

/// With IPv4 only, the system can tell which process has a port. The observer needs the command `hash`, which is off by default. The
/// first two reduce the processor time of a start, and faults restart nodes often.
const JAVA_OPTIONS: [&str; 4] = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-Djava.net.preferIPv4Stack=true",
    "-Dzookeeper.4lw.commands.whitelist=srvr,hash",
];

#[derive(Debug)]
pub(super) struct Zookeeper {
    installed: Installed,
    target: Arc<dyn Target>,
    /// Options of Java.
    extra_arguments: Vec<String>,
}

impl NamedStore for Zookeeper {
    const INFO: StoreInfo = StoreInfo {
        name: "zookeeper",
        program: Some(("java", Package::Debian("zookeeperd"))),
        version_arguments: || {
            let class_path = loadgen::target::Zookeeper::class_path();
            let arguments = ["-cp", &class_path, "org.apache.zookeeper.version.VersionInfoMain"];
            arguments.map(str::to_owned).to_vec()
        },
        peer_ports: &[],
        ..StoreInfo::DEFAULT
    };

    /// Its manual advises clients to `sync` before a read that must not be old, and says that only a write before it is enough.
    fn promise(setup: &Setup<'_>) -> Promise {
        let mut promise = Promise::new(
            "writes are linearizable and durable, and a read after a write sees all earlier ones",
            CONSISTENCY,
        );
        if !settings::has(setup.settings, "sync", "quorum") {
            let (words, source) = match settings::switch_of(setup.settings, "sync") {
                Some(true) => (
                    "`sync` does not ask a quorum, so a read after it may still be stale",
                    CONSISTENCY,
                ),
                _ => (
                    "a read may return a stale value, depending on the node that answers it",
                    GUARANTEES,
                ),
            };
            promise.allow(Allows::StaleReads, words, source);
            promise.strongest_read = Some(&[("sync", "quorum")]);
            promise.monotonic_reads = Some(Statement {
                words: "a client never sees an older view of the data than before",
                source: GUARANTEES,
            });
        }
        // It compares with this word, so that `false` and `No` leave syncing on.
        if setup.settings.get("forceSync").is_some_and(|given| given == "no") {
            promise.allow(
                Allows::UNSYNCED,
                "with `forceSync: no`, it acknowledges writes before they are synced",
                "https://zookeeper.apache.org/doc/r3.8.0/zookeeperAdmin.html",
            );
        }
        promise
    }

    fn usual_name(name: &str) -> String {
        name.strip_prefix("zookeeper.").unwrap_or(name).to_owned()
    }

    fn doubt(name: &str, value: &str) -> Option<String> {
        names::doubt(name, value)
    }

    fn new(installed: Installed, options: NodeOptions) -> Result<Zookeeper, String> {
        settings::refuse_reserved(&options.settings, &["dataDir", "clientPort", "clientPortAddress"])?;
        let settings = options.settings.iter();
        let settings = settings.map(|(name, value)| names::checked(&Self::usual_name(name), value));
        let settings = settings.collect::<Result<Settings, String>>()?;
        Ok(Zookeeper {
            installed,
            target: loadgen::target::Zookeeper::default().with_settings(&settings)?,
            extra_arguments: options.arguments,
        })
    }
}

impl StoreKind for Zookeeper {
    fn target(&self) -> Arc<dyn Target> {
        Arc::clone(&self.target)
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let options = [&JAVA_OPTIONS.map(str::to_owned)[..], &self.extra_arguments].concat();
        let command = launch(&*self.target).command_with(plan, node, &options);
        self.installed.command(&command)
    }

    /// Java takes many seconds to start on a busy machine.
    fn start_timeout(&self) -> Duration {
        Duration::from_secs(60)
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address| {
            pingable(ready(Ok(words::Address(address.to_owned()))))
        }))
    }

    fn serves_anywhere(&self) -> bool {
        true
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(async move {
            let mut nodes = Vec::new();
            for node_spec in &plan.seats {
                let address = node_spec.address();
                let answer = timeout(limit, words::ask(&address, "srvr")).await;
                nodes.push(Status::read(&answer.ok()?.ok()?)?);
            }
            agree(&nodes).then_some(())
        })
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver {
            address: address.to_owned(),
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "ZooKeeper does not expose its log";
        &[
            (
                "one_leader_per_term",
                "a new leader of ZooKeeper still reports the term of the one before for a moment",
            ),
            ("log_matching", NO_LOG),
            ("leader_completeness", NO_LOG),
            (
                "applied_within_commit",
                "ZooKeeper does not report changes that are committed but not applied",
            ),
        ]
    }
}

/// Samples the role, the last change and the digest of one node.
struct NodeObserver {
    address: String,
}

impl Observer for NodeObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let status = Status::read(&words::ask(&self.address, "srvr").await.ok()?)?;
            let digests = words::ask(&self.address, "hash").await.ok()?;
            Some(status.to_sample(&digests))
        })
    }
}

/// What a node says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Status {
    /// Whether it is the leader, or the only node.
    leads: bool,
    /// Its last change.
    zxid: u64,
}

impl Status {
    /// Reads the answer to `srvr`; `None` if the node looks for a leader.
    fn read(answer: &str) -> Option<Status> {
        let field = |name: &str| answer.lines().find_map(|line| line.strip_prefix(name));
        Some(Status {
            leads: matches!(field("Mode: ")?, "leader" | "standalone"),
            zxid: u64::from_str_radix(field("Zxid: 0x")?, 16).ok()?,
        })
    }

    /// `digests` is the answer to `hash`: the latest digests, each after the zxid of its change. The newest one before the last change
    /// covers everything up to there, and is the same on all nodes with the same last change. That of the last change itself may
    /// still be missing.
    fn to_sample(self, digests: &str) -> NodeSample {
        let digest = digests.lines().rev().find_map(|line| {
            let (zxid, digest) = line.split_once(": ")?;
            let zxid = u64::from_str_radix(zxid, 16).ok()?;
            (zxid < self.zxid).then(|| digest.to_owned())
        });
        NodeSample {
            term: self.zxid >> 32,
            commit: self.zxid,
            applied: self.zxid,
            digest,
            ..NodeSample::bare("", 0, if self.leads { Role::Leader } else { Role::Follower })
        }
    }
}

/// Whether one node leads, and the others have all its changes.
fn agree(nodes: &[Status]) -> bool {
    let mut leaders = nodes.iter().filter(|node| node.leads);
    let (Some(leader), None) = (leaders.next(), leaders.next()) else {
        return false;
    };
    // Followers have caught up with a new leader when they begin to serve, and learn its epoch with its first change.
    let has_changed_nothing = leader.zxid << 32 == 0;
    has_changed_nothing || nodes.iter().all(|node| node.zxid == leader.zxid)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;

    const LEADER: &str =
        "Zookeeper version: 3.8.0, built on x\nZxid: 0x200000101\nMode: leader\nNode count: 5\n";

    fn node(leads: bool, zxid: u64) -> Status {
        Status { leads, zxid }
    }

    #[test]
    fn a_node_reports_its_last_change_and_the_digest_before_it() {
        let status = Status::read(LEADER);
        assert_eq!(status, Some(node(true, 0x2_0000_0101)));
        assert_eq!(
            Status::read("This ZooKeeper instance is not currently serving requests\n"),
            None
        );
        let digest = |zxid: u64| {
            let digests = "200000080: 51\n200000100: 62\n200000180: 73\n";
            node(false, zxid).to_sample(digests).digest
        };
        assert_eq!(digest(0x2_0000_0101).as_deref(), Some("62"));
        // The digest of the last change may or may not be there yet.
        assert_eq!(digest(0x2_0000_0100).as_deref(), Some("51"));
        assert_eq!(digest(0x2_0000_0080), None);
        let sample = node(true, 0x2_0000_0101).to_sample("");
        assert_eq!((sample.role, sample.term), (Role::Leader, 2));
    }

    #[test]
    fn nodes_agree_once_all_followers_have_caught_up() {
        let (leader, follower) = (node(true, 0x2_0000_0007), node(false, 0x2_0000_0007));
        assert!(agree(&[follower, leader, follower]));
        assert!(!agree(&[follower, leader, node(false, 0x2_0000_0006)]));
        assert!(!agree(&[follower, follower]) && !agree(&[leader, leader]));
        let new = node(true, 0x3_0000_0000);
        assert!(agree(&[new, follower, follower]));
    }

    #[test]
    fn faults_between_nodes_are_refused_by_name() {
        let error = |fault: &str| {
            let text =
                format!("name: a\nduration: 30s\ncluster: {{ target: zookeeper }}\nfaults:\n  - {fault}\n");
            let parsed = Scenario::parse("a.yaml", &text).map(drop);
            parsed.err().map(|error| error.to_string()).unwrap_or_default()
        };
        for name in ["partition", "latency"] {
            let rest = match name {
                "partition" => "shape: isolate",
                _ => "delay: 20ms",
            };
            let told = error(&format!("{name}: {{ {rest}, target: n1, at: 5s, for: 2s }}"));
            assert!(
                told.contains(&format!("`{name}`")) && told.contains("zookeeper"),
                "{told}"
            );
        }
        let of_clients = "latency: { links: clients, delay: 20ms, target: n1, at: 5s, for: 2s }";
        assert_eq!(error(of_clients), "");
    }
}
