//! MariaDB Galera Cluster, as Debian installs it.
//!
//! Every node takes writes, so there is no leader, and there are no terms. An index is a position in the order of all writes. A node that waits
//! for a majority counts as a candidate.
//!
//! There are no proxies between nodes: they tell each other the addresses on which they listen.
//!
//! * As root, MariaDB could not copy data to nodes that lag far behind. It then runs as the user `mysql`.
//! * Nodes that were killed find each other again. If all of them are stopped in order at the same time, an operator has to choose the
//!   one that starts first, which this suite does not do: the cluster stays down.

pub mod client;
mod connection;
mod data;
mod guarantees;
mod observe;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;

use crate::store::probe::pingable;
use crate::store::{
    Answer, Attempt, NodeOptions, Observer, Protocol, Settings, StoreInfo, StoreKind, configured, full_path,
    observe_each, settings,
};
use crate::target::{Installed, LocalError, NodeSpec, Package, Plan, Target};
use connection::Connection;
use observe::{NodeObserver, Status};

const PROGRAM: &str = "mariadbd";
const PACKAGES: Package = Package::Debian("mariadb-server galera-4 rsync");
/// The user as whom the servers of root run.
const USER: &str = "mysql";
const START: &str = include_str!("start.sh");

/// The setting that says when servers write and sync their log of commits.
const FLUSH: &str = "innodb_flush_log_at_trx_commit";
/// The seconds between syncs, if not every commit is synced.
const FLUSH_INTERVAL: &str = "innodb_flush_log_at_timeout";
/// The setting for which statements wait until a node knows all earlier writes. It belongs to clients.
const SYNC_WAIT: &str = "wsrep_sync_wait";
/// The setting with which clients swap in transactions of several statements.
const CAS: &str = "cas";
/// The setting with which a transaction fails if a row has changed since it was read.
const SNAPSHOT_ISOLATION: &str = "innodb_snapshot_isolation";
const PROVIDER_OPTIONS: &str = "wsrep_provider_options";
/// Settings that the run chooses.
const RESERVED: [&str; 6] = [
    "datadir",
    "port",
    "bind_address",
    "wsrep_cluster_address",
    "wsrep_node_address",
    "wsrep_sst_receive_address",
];

// The ports of a node after that for clients: for the group, and to receive missed writes or all data.
const GROUP_PORT: usize = 1;
const MISSED_WRITES_PORT: usize = 2;
const ALL_DATA_PORT: usize = 3;

/// What is known of the store before anything is started.
pub const INFO: StoreInfo = StoreInfo {
    program: Some((PROGRAM, PACKAGES)),
    peer_ports: &[],
    needs_this_machine: Some("the data of its nodes has to be prepared on one machine"),
    has_leader: false,
    guarantees: guarantees::of,
    usual_name: Galera::usual_name,
    ..StoreInfo::new("galera", |installed, options| {
        configured(Galera::new(installed, options))
    })
};

#[derive(Debug)]
struct Galera {
    installed: Installed,
    target: Arc<dyn Target>,
    /// Settings of the servers.
    settings: Settings,
    /// Options of Galera itself, which follow those of the run.
    provider_options: String,
    extra_arguments: Vec<String>,
}

impl Galera {
    /// MariaDB takes hyphens for underscores, and `loose` only says that it need not know the setting.
    fn usual_name(name: &str) -> String {
        let name = name.to_lowercase().replace('-', "_");
        name.strip_prefix("loose_").unwrap_or(&name).to_owned()
    }

    fn new(installed: Installed, options: NodeOptions) -> Result<Galera, String> {
        let usual = options.settings.iter();
        let usual: Settings = usual
            .map(|(name, value)| (Self::usual_name(name), value.clone()))
            .collect();
        settings::refuse_reserved(&usual, &RESERVED)?;
        if settings::has(&usual, CAS, "transaction") && !usual.contains_key(SNAPSHOT_ISOLATION) {
            return Err(format!(
                "`{CAS}: transaction` needs `{SNAPSHOT_ISOLATION}: ON` or `OFF`: the guarantees depend on it, and its default on the version"
            ));
        }
        let provider_options = usual
            .get(PROVIDER_OPTIONS)
            .map_or("", |given| settings::unquoted(given));
        if provider_options.contains("_addr") || provider_options.contains("_bind") {
            return Err(format!(
                "`{PROVIDER_OPTIONS}` cannot set addresses: the run chooses them; leave them out"
            ));
        }
        let provider_options = provider_options.to_owned();
        let settings = options
            .settings
            .into_iter()
            .map(|(name, value)| match Self::usual_name(&name) {
                usual if [SYNC_WAIT, CAS, PROVIDER_OPTIONS].contains(&usual.as_str()) => (usual, value),
                _ => (name, value),
            });
        let settings = settings.filter(|(name, _)| name != PROVIDER_OPTIONS);
        let (of_clients, of_servers): (Settings, Settings) =
            settings.partition(|(name, _)| [SYNC_WAIT, CAS].contains(&name.as_str()));
        Ok(Galera {
            installed,
            target: client::Galera::DEFAULT.with_settings(&of_clients)?,
            settings: of_servers,
            provider_options,
            extra_arguments: options.arguments,
        })
    }
}

impl StoreKind for Galera {
    fn target(&self) -> Arc<dyn Target> {
        Arc::clone(&self.target)
    }

    fn ports(&self) -> usize {
        4
    }

    /// Other programs copy data between nodes.
    fn has_several_processes(&self) -> bool {
        true
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let node_spec = &plan.seats[node];
        vec![(configuration_file(node_spec), self.configuration(plan, node_spec))]
    }

    fn prepare<'a>(&'a self, plan: &'a Plan) -> Attempt<'a, ()> {
        Box::pin(async move {
            let first = self.command(plan, 0).map_err(|error| error.to_string())?;
            data::prepare(plan, first).await
        })
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        self.installed.program(PROGRAM, PACKAGES)?;
        let mut command = match is_root() {
            false => self.installed.run(Path::new("sh")),
            true => {
                let mut command = self.installed.run(Path::new("setpriv"));
                command.args(["--reuid", USER, "--regid", USER, "--init-groups"]);
                // The system forgets with the old user that the node must end with this process.
                command.args(["--pdeathsig", "KILL", "sh"]);
                command
            }
        };
        let node_spec = &plan.seats[node];
        command
            .args(["-c", START, "galera"])
            .arg(configuration_file(node_spec))
            .arg(full_path(&node_spec.data))
            .args(&self.extra_arguments);
        Ok(command)
    }

    /// The other nodes take some seconds to notice that it was gone, and its state is compared with theirs by scripts.
    fn start_timeout(&self) -> Duration {
        Duration::from_secs(60)
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address| pingable(Connection::open(address))))
    }

    fn serves_anywhere(&self) -> bool {
        true
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, _limit: Duration) -> Answer<'a, ()> {
        Box::pin(async move {
            let mut first = None;
            for node_spec in &plan.seats {
                let status = Status::ask(&node_spec.address()).await?;
                let is_complete = status.is_ready && status.nodes == plan.seats.len();
                if !is_complete || *first.get_or_insert(status) != status {
                    return None;
                }
            }
            Some(())
        })
    }

    fn settings_in_force<'a>(&'a self, address: &'a str, _: &'a Security) -> Answer<'a, Settings> {
        Box::pin(async move {
            let mut connection = Connection::open(address).await.ok()?;
            let mut settings = Settings::new();
            for name in [FLUSH, FLUSH_INTERVAL, SNAPSHOT_ISOLATION] {
                let query = format!(
                    "SELECT variable_value FROM information_schema.global_variables WHERE variable_name = '{name}'"
                );
                settings.extend(
                    connection
                        .ask(&query)
                        .await
                        .ok()?
                        .map(|value| (name.to_owned(), value)),
                );
            }
            Some(settings)
        })
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver {
            address: address.to_owned(),
            connection: None,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "Galera does not expose its log";
        &[
            ("one_leader_per_term", "Galera has no leader"),
            ("log_matching", NO_LOG),
            ("leader_completeness", NO_LOG),
            (
                "applied_within_commit",
                "Galera does not report writes that are committed but not applied",
            ),
            (
                "same_state",
                "Galera does not tell to which position the data belongs that a read returns",
            ),
        ]
    }
}

impl Galera {
    /// The configuration of a node. Of settings that are given twice, the last one counts.
    fn configuration(&self, plan: &Plan, node_spec: &NodeSpec) -> String {
        let address = |node_spec: &NodeSpec, port: usize| format!("127.0.0.1:{}", node_spec.ports[port]);
        let group = plan.seats.iter().map(|node_spec| address(node_spec, GROUP_PORT));
        let own = self.settings.iter();
        let own = own.map(|(name, value)| format!("{name} = {value}\n"));
        format!(
            "[mysqld]\n\
             datadir = \"{}\"\n\
             socket =\n\
             port = {}\n\
             bind_address = 127.0.0.1\n\
             skip_name_resolve = ON\n\
             binlog_format = ROW\n\
             innodb_autoinc_lock_mode = 2\n\
             innodb_log_file_size = 16M\n\
             wsrep_on = ON\n\
             wsrep_provider = /usr/lib/galera/libgalera_smm.so\n\
             wsrep_cluster_name = {}\n\
             wsrep_cluster_address = gcomm://{}\n\
             wsrep_node_name = {}\n\
             wsrep_node_address = {}\n\
             wsrep_sst_method = rsync\n\
             wsrep_sst_receive_address = {}\n\
             wsrep_provider_options = \"gmcast.listen_addr=tcp://{}; ist.recv_addr={}; gcache.size=32M; {}\"\n\
             {}",
            full_path(&node_spec.data).display(),
            node_spec.ports[0],
            plan.token,
            group.collect::<Vec<_>>().join(","),
            node_spec.name,
            address(node_spec, GROUP_PORT),
            address(node_spec, ALL_DATA_PORT),
            address(node_spec, GROUP_PORT),
            address(node_spec, MISSED_WRITES_PORT),
            self.provider_options,
            own.collect::<String>(),
        )
    }
}

fn configuration_file(node_spec: &NodeSpec) -> PathBuf {
    full_path(&node_spec.data).with_file_name("server.cnf")
}

fn is_root() -> bool {
    hosts::process::own_uid() == 0
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn galera(settings: &[(&str, &str)]) -> Result<Galera, String> {
        let settings = settings.iter();
        let options = NodeOptions {
            settings: settings
                .map(|(name, value)| ((*name).into(), (*value).into()))
                .collect(),
            ..NodeOptions::default()
        };
        Galera::new(Installed::new(PathBuf::new(), None), options)
    }

    #[test]
    fn settings_belong_to_clients_or_to_servers() {
        let plan = Plan::new(Path::new("/nodes"), 1, &[1, 2, 3, 4]);
        let galera = galera(&[(SYNC_WAIT, "0"), ("innodb_flush_log_at_trx_commit", "0")]).unwrap();
        let files = galera.files(&plan, 0);
        let (path, text) = &files[0];
        assert_eq!(path, Path::new("/nodes/n1/server.cnf"));
        assert!(text.contains("\ndatadir = \"/nodes/n1/data\"\n"), "{text}");
        assert!(text.ends_with("\ninnodb_flush_log_at_trx_commit = 0\n"), "{text}");
        assert!(!text.contains(SYNC_WAIT), "{text}");
    }

    #[test]
    fn options_of_the_provider_follow_the_addresses_and_clients_get_every_spelling() {
        let plan = Plan::new(Path::new("/nodes"), 1, &[1, 2, 3, 4]);
        let given = [
            ("wsrep-provider-options", "\"gcache.size=64M\""),
            ("wsrep-sync-wait", "0"),
        ];
        let text = galera(&given).unwrap().files(&plan, 0).remove(0).1;
        assert!(
            text.contains("listen_addr=tcp://127.0.0.1:2; ") && text.ends_with("32M; gcache.size=64M\"\n"),
            "{text}"
        );
        assert!(galera(&[(PROVIDER_OPTIONS, "gmcast.listen_addr=tcp://[::]:1")]).is_err());
    }

    #[test]
    fn a_wrong_setting_of_clients_is_refused() {
        let refused = galera(&[(SYNC_WAIT, "16")]).map(drop).unwrap_err();
        assert!(refused.contains("from 0 to 15"), "{refused}");
        let refused = galera(&[(CAS, "transaction")]).map(drop).unwrap_err();
        assert!(refused.contains(SNAPSHOT_ISOLATION), "{refused}");
    }
}
