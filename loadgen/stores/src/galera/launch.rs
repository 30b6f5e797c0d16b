//! How the nodes of Galera are started, and which settings belong to the servers.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::client::Galera;
use super::observe::Status;
use super::{FLUSH, PACKAGES, PROGRAM, TEMPORARY_FILES, USER, data, is_root, usual_name};
use crate::store::{Answer, Attempt, Settings, full_path, settings};
use crate::target::{Installed, Launch, LocalError, NodeCommand, NodeSpec, Package, Plan, Program};

const START: &str = include_str!("start.sh");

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

/// The settings of the servers.
#[derive(Debug, Clone)]
pub(super) struct Servers {
    settings: Settings,
    /// Options of Galera itself, which follow those that are chosen here.
    provider_options: String,
}

impl Servers {
    pub(super) const DEFAULT: Servers = Servers {
        settings: Settings::new(),
        provider_options: String::new(),
    };

    /// # Errors
    /// If a setting is one that has to be chosen here.
    pub(super) fn new(mut settings: Settings) -> Result<Servers, String> {
        let usual = settings
            .iter()
            .map(|(name, value)| (usual_name(name), value.clone()));
        let usual: Settings = usual.collect();
        settings::refuse_reserved(&usual, &RESERVED)?;
        let provider_options = usual
            .get(PROVIDER_OPTIONS)
            .map_or("", |given| settings::unquoted(given));
        if provider_options.contains("_addr") || provider_options.contains("_bind") {
            return Err(format!(
                "`{PROVIDER_OPTIONS}` cannot set addresses: the run chooses them; leave them out"
            ));
        }
        settings.retain(|name, _| usual_name(name) != PROVIDER_OPTIONS);
        Ok(Servers {
            settings,
            provider_options: provider_options.to_owned(),
        })
    }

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

impl Launch for Galera {
    fn ports(&self) -> usize {
        4
    }

    fn has_leader(&self) -> bool {
        false
    }

    fn elects(&self) -> bool {
        self.has_leader()
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let node_spec = &plan.seats[node];
        vec![(
            configuration_file(node_spec),
            self.servers.configuration(plan, node_spec),
        )]
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let (name, package, first): (_, _, &[&str]) = if is_root() {
            // The system forgets with the old user that the node must end with this process.
            let arguments = &[
                "--reuid",
                USER,
                "--regid",
                USER,
                "--init-groups",
                "--pdeathsig",
                "KILL",
                "sh",
            ];
            ("setpriv", "util-linux", arguments)
        } else {
            ("sh", "dash", &[])
        };
        let node_spec = &plan.seats[node];
        let paths = [configuration_file(node_spec), full_path(&node_spec.data)];
        let arguments = first
            .iter()
            .chain(&["-c", START, "galera"])
            .map(|word| (*word).to_owned());
        NodeCommand {
            program: Program::Installed {
                name,
                package: Package::Debian(package),
                withheld: |name| name == TEMPORARY_FILES && is_root(),
            },
            arguments: arguments
                .chain(paths.map(|path| path.display().to_string()))
                .collect(),
        }
    }

    fn process(
        &self,
        installed: &Installed,
        plan: &Plan,
        node: usize,
        additional: &[String],
    ) -> Result<Command, LocalError> {
        installed.program(PROGRAM, PACKAGES)?;
        installed.command(&self.command_with(plan, node, additional))
    }

    fn prepare<'a>(
        &'a self,
        installed: &'a Installed,
        plan: &'a Plan,
        additional: &'a [String],
    ) -> Attempt<'a, ()> {
        Box::pin(async move {
            let first = self.process(installed, plan, 0, additional);
            data::prepare(plan, first.map_err(|error| error.to_string())?).await
        })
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

    /// Scripts compare the state of each node that joins with that of the others.
    fn ready_timeout(&self) -> Duration {
        Duration::from_secs(120)
    }

    fn durability(&self) -> &'static str {
        let mut settings = self.servers.settings.iter();
        if settings.any(|(name, value)| usual_name(name) == FLUSH && value != "1") {
            "an acknowledged write has reached all nodes, and is synced as `innodb_flush_log_at_trx_commit` says"
        } else {
            "an acknowledged write has reached all nodes, and is synced on the one that took it"
        }
    }
}

fn configuration_file(node_spec: &NodeSpec) -> PathBuf {
    full_path(&node_spec.data).with_file_name("server.cnf")
}
