//! The key-value store of NATS JetStream, as installed on this machine.
//!
//! The bucket is a replicated stream. Its leader counts as the leader of the cluster, since all reads and writes of the load go
//! through it. It has three replicas unless `replicas` says otherwise; further servers only pass requests on.
//!
//! An index is a sequence of the stream. There are no terms in what all versions report, and no digest of the data: numbers and sizes
//! of the messages stand for it.

mod connection;
mod status;

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use loadgen::Reads;
use loadgen::client::Security;
use loadgen::target::{Installed, LocalError, Package, Plan, Target};
use reports::record::{NodeSample, Role};

use super::http::Http;
use super::probe::pingable;
use super::terms::ObservedTerm;
use super::{
    Allows, Answer, Crashed, NamedStore, NodeOptions, Observer, POWER_LOSS, Promise, Protocol, Settings,
    Setup, Statement, StoreInfo, StoreKind, launch, observe_each, settings,
};
use connection::Connection;
use status::{Status, page_address};

const MANUAL: &str = "https://docs.nats.io/nats-concepts/jetstream";
const SYNC_INTERVAL: &str = "sync_interval";
const SYNC_INTERVAL_DEFAULT: Duration = Duration::from_secs(120);
const ALWAYS: &str = "always";

#[derive(Debug)]
pub(super) struct Nats {
    installed: Installed,
    target: Arc<dyn Target>,
    extra_arguments: Vec<String>,
}

impl NamedStore for Nats {
    const INFO: StoreInfo = StoreInfo {
        name: "nats",
        program: Some(("nats-server", Package::Debian("nats-server"))),
        needs_this_machine: Some("its status page has a port of its own, which is not forwarded"),
        ..StoreInfo::DEFAULT
    };

    fn promise(setup: &Setup<'_>) -> Promise {
        let mut promise = Promise::new(
            "writes are linearizable, and survive the restart of servers",
            MANUAL,
        );
        let words = "a read may miss the latest writes: it does not guarantee read-your-writes";
        promise.allow(Allows::StaleReads, words, MANUAL);
        // Other reads are answered by any replica, whichever server is asked.
        promise.monotonic_reads = (setup.reads == Reads::Linearizable).then_some(Statement {
            words: "it guarantees monotonic reads",
            source: MANUAL,
        });
        if !settings::has(setup.settings, SYNC_INTERVAL, ALWAYS) {
            let interval = setup
                .settings
                .get(SYNC_INTERVAL)
                .and_then(|given| settings::duration(given));
            let allows = Allows::LossInCrash {
                faults: POWER_LOSS,
                of: Crashed::Majority,
                age: Some(interval.unwrap_or(SYNC_INTERVAL_DEFAULT)),
            };
            let words = "it syncs once per `sync_interval`, so servers that lose power together may lose acknowledged writes";
            promise.allow(allows, words, MANUAL);
        }
        promise.replicas = Some(replicas(setup.settings, setup.nodes) as usize);
        promise
    }

    fn usual_name(name: &str) -> String {
        match name.to_lowercase().as_str() {
            "sync" => SYNC_INTERVAL.to_owned(),
            name => name.to_owned(),
        }
    }

    fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
        let replicas = replicas(settings, nodes);
        (replicas > nodes).then(|| {
            format!("the bucket has {replicas} replicas, each on a server of its own; add nodes, or set `replicas: {nodes}` under `with`")
        })
    }

    fn new(installed: Installed, options: NodeOptions) -> Result<Nats, String> {
        Ok(Nats {
            installed,
            target: loadgen::target::Nats::default().with_settings(&options.settings)?,
            extra_arguments: options.arguments,
        })
    }
}

/// The number of servers that hold the bucket.
fn replicas(settings: &Settings, nodes: u32) -> u32 {
    let given = settings.get("replicas").and_then(|given| given.parse().ok());
    given.unwrap_or(if nodes == 1 { 1 } else { 3 })
}

impl StoreKind for Nats {
    fn target(&self) -> Arc<dyn Target> {
        Arc::clone(&self.target)
    }

    /// Servers tell each other how to reach the others.
    fn shares_addresses(&self) -> bool {
        true
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let page = page_address(&plan.seats[node].address());
        let files = launch(&*self.target).files(plan, node).into_iter();
        files
            .map(|(path, text)| (path, format!("{text}http: \"{page}\"\n")))
            .collect()
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let mut command = launch(&*self.target).command(plan, node);
        let address = plan.seats[node].peer_address();
        command.arguments.push(format!("--cluster_advertise={address}"));
        command.arguments.extend(self.extra_arguments.iter().cloned());
        self.installed.command(&command)
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(status::is_settled(plan, limit))
    }

    /// Servers before version 2.10 neither have nor tell the setting.
    fn settings_in_force<'a>(&'a self, address: &'a str, _: &'a Security) -> Answer<'a, Settings> {
        Box::pin(async move {
            let config = Status::ask(&mut Http::open(&page_address(address)).await.ok()?)
                .await?
                .config;
            let interval = match config.sync_always {
                true => ALWAYS.to_owned(),
                false => humantime::format_duration(Duration::from_nanos(config.sync_interval?)).to_string(),
            };
            Some(Settings::from([(SYNC_INTERVAL.to_owned(), interval)]))
        })
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address| pingable(Connection::open(address))))
    }

    /// Version 2.9 ends with 1.
    fn stop_code(&self) -> i32 {
        1
    }

    fn serves_anywhere(&self) -> bool {
        true
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        let term = ObservedTerm::default();
        observe_each(nodes, |name, address| ServerObserver {
            name: name.to_owned(),
            page: page_address(address),
            http: None,
            term: term.clone(),
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_TERMS: &str = "NATS does not report its terms";
        const NO_LOG: &str = "NATS does not expose its log";
        &[
            ("one_leader_per_term", NO_TERMS),
            ("log_matching", NO_LOG),
            ("leader_completeness", NO_LOG),
            ("applied_within_commit", NO_LOG),
            (
                "monotonic",
                "a restarted server reads its messages one after the other",
            ),
            ("same_state", "NATS has no digest of its data"),
        ]
    }
}

/// Samples the bucket on one server.
struct ServerObserver {
    name: String,
    /// The address of its monitoring page.
    page: String,
    http: Option<Http>,
    term: ObservedTerm,
}

impl Observer for ServerObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let mut http = match self.http.take() {
                Some(http) => http,
                None => Http::open(&self.page).await.ok()?,
            };
            let status = Status::ask(&mut http).await?;
            self.http = Some(http);
            Some(self.interpret(&status))
        })
    }
}

impl ServerObserver {
    fn interpret(&mut self, status: &Status) -> NodeSample {
        let Some(bucket) = status.bucket() else {
            return NodeSample::bare("", 0, Role::Follower);
        };
        // A single server has no cluster.
        let leader = bucket
            .cluster
            .as_ref()
            .map_or(&self.name, |cluster| &cluster.leader);
        let (leads, leader) = (*leader == self.name, leader.clone());
        let state = &bucket.state;
        NodeSample {
            term: self.term.observe(leads),
            leader: Some(leader).filter(|leader| !leader.is_empty()),
            applied: state.last_seq,
            digest: Some(format!(
                "{} messages from {} on, {} bytes",
                state.messages, state.first_seq, state.bytes
            )),
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn sample(name: &str, status: &str) -> NodeSample {
        let mut observer = ServerObserver {
            name: name.to_owned(),
            page: String::new(),
            http: None,
            term: ObservedTerm::default(),
        };
        observer.interpret(&serde_json::from_str(status).unwrap())
    }

    #[test]
    fn the_leader_of_the_bucket_leads() {
        let state = r#""state":{"messages":1,"bytes":38,"first_seq":2,"last_seq":2}"#;
        let of = |cluster: &str| {
            let stream = format!(r#"{{"name":"KV_whitewater",{cluster}{state}}}"#);
            let account = format!(r#"{{"name":"$G","stream_detail":[{stream}]}}"#);
            format!(r#"{{"meta_cluster":{{"leader":"n2"}},"account_details":[{account}]}}"#)
        };
        let known = of(r#""cluster":{"leader":"n1"},"#);
        let (leader, follower) = (sample("n1", &known), sample("n2", &known));
        assert_eq!((leader.role, leader.applied), (Role::Leader, 2));
        assert_eq!(
            (follower.role, follower.leader.as_deref()),
            (Role::Follower, Some("n1"))
        );
        assert_eq!(leader.digest, follower.digest);
        let electing = sample("n1", &of(r#""cluster":{"name":"c"},"#));
        assert_eq!((electing.role, electing.leader), (Role::Follower, None));
        assert_eq!(sample("n1", &of("")).role, Role::Leader);
        assert_eq!(sample("n1", "{}").role, Role::Follower);
    }
}
