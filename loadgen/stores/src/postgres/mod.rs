//! PostgreSQL with Patroni, as installed on this machine.
//!
//! A node is a PostgreSQL server, the Patroni that starts and promotes it, and a member of the etcd cluster in which the Patronis
//! elect a leader. The members belong to the nodes, so that a node that is cut off is also cut off from the majority of etcd.
//!
//! A term is a *timeline*: a standby begins a new one when it is promoted. An index is a position in the write-ahead log. Positions
//! on different timelines say nothing about each other.
//!
//! Everyone who can log in to this machine can use the databases of a run: they listen on 127.0.0.1, and have no passwords.

pub mod client;
mod configuration;
mod guarantees;
mod observe;
mod show;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;

use crate::store::{
    Answer, NodeOptions, Observer, Protocol, StoreInfo, StoreKind, configured, full_path, observe_each,
};
use crate::target::{Installed, Launch, LocalError, NodeSpec, Package, Plan, Target};
use configuration::Settings;
use observe::PatroniObserver;

/// The port of the server, for clients, standbys and the Patronis of other nodes.
const SERVER: usize = 0;
/// The port of Patroni's REST interface.
const PATRONI: usize = 1;
/// The port of etcd for all Patronis.
const ETCD: usize = 2;
/// The port of etcd for its other members.
const ETCD_PEER: usize = 3;

/// Starts a program that refuses to run as root: `sh -c START start FOLDER PROGRAM ARGUMENT…`.
const START: &str = include_str!("start.sh");
/// The Debian packages with all programs.
const PACKAGES: Package = Package::Debian("postgresql patroni etcd-server python3-etcd");
/// What to do about an etcd without its v2 interface.
const OLDER_ETCD: Package = Package::Other(
    "`dcs: etcd` needs the v2 interface, which 3.6 no longer has: put an older etcd first on the PATH, or use `dcs: etcd3`",
);

/// The flag of etcd that turns on its v2 interface.
const OLD_INTERFACE: &str = "--enable-v2";

/// What is known of the store before anything is started.
pub const INFO: StoreInfo = StoreInfo {
    // Its version is that of the server. Debian keeps the server itself outside of the search path.
    program: Some(("psql", PACKAGES)),
    peer_ports: &["", "-patroni", "-etcd", "-etcd-peer"],
    guarantees: guarantees::of,
    usual_name: str::to_lowercase,
    ..StoreInfo::new("postgres", |installed, options| {
        configured(Postgres::new(installed, options))
    })
};

#[derive(Debug)]
struct Postgres {
    installed: Installed,
    settings: Settings,
    extra_arguments: Vec<String>,
}

impl Postgres {
    fn new(installed: Installed, options: NodeOptions) -> Result<Postgres, String> {
        Ok(Postgres {
            installed,
            settings: Settings::new(&options.settings)?,
            extra_arguments: options.arguments,
        })
    }
}

impl StoreKind for Postgres {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(client::Postgres::DEFAULT)
    }

    fn ports(&self) -> usize {
        INFO.peer_ports.len()
    }

    fn shares_addresses(&self) -> bool {
        true
    }

    fn has_several_processes(&self) -> bool {
        true
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        // If there are no programs, `command` says so.
        let programs = server_programs(&self.installed).unwrap_or_default();
        let text = configuration::file(&absolute(plan), node, &programs, &self.settings);
        vec![(configuration_path(plan, node), text)]
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let find = |name| self.installed.program(name, PACKAGES);
        server_programs(&self.installed).ok_or(LocalError::NotInstalled {
            name: "postgres",
            package: PACKAGES,
        })?;
        let plan = absolute(plan);
        let etcd = find("etcd")?;
        let mut member = vec![etcd.display().to_string()];
        member.extend(etcd_arguments(&plan, node));
        if self.settings.needs_old_interface() {
            if !knows_flag(&etcd, OLD_INTERFACE) {
                let name = "etcd 3.5 or earlier";
                return Err(LocalError::NotInstalled {
                    name,
                    package: OLDER_ETCD,
                });
            }
            member.push(OLD_INTERFACE.to_owned());
        }
        let mut patroni = Vec::from(["sh", "-c", START, "start"].map(str::to_owned));
        patroni.extend([
            plan.seats[node].data.display().to_string(),
            find("patroni")?.display().to_string(),
            configuration_path(&plan, node).display().to_string(),
        ]);
        patroni.extend(self.extra_arguments.iter().cloned());
        let mut command = self.installed.run_group(&[member, patroni]);
        // Patroni fails in a folder that its user cannot enter.
        command.current_dir("/");
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_misleading(name)) {
            command.env_remove(name);
        }
        Ok(command)
    }

    /// The other ports respond only while there is a leader.
    fn protocol(&self, port: usize) -> Option<Protocol> {
        (port == ETCD_PEER).then_some(Protocol::Http("/version"))
    }

    fn observed_port(&self) -> usize {
        PATRONI
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(observe::is_settled(plan, limit, self.settings.is_synchronous()))
    }

    fn settings_in_force<'a>(
        &'a self,
        address: &'a str,
        _: &'a Security,
    ) -> Answer<'a, crate::store::Settings> {
        Box::pin(async move { show::settings(address, &guarantees::DURABILITY).await.ok() })
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| PatroniObserver {
            address: address.to_owned(),
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "Patroni does not expose the write-ahead log";
        &[
            (
                "one_leader_per_term",
                "standbys that do not know of each other may begin timelines with the same number",
            ),
            ("log_matching", NO_LOG),
            ("leader_completeness", NO_LOG),
            (
                "applied_within_commit",
                "Patroni does not report which part of the write-ahead log is on several nodes",
            ),
            (
                "monotonic",
                "a former leader gives up what only it has, so that its position decreases",
            ),
            ("same_state", "PostgreSQL has no digest of its data"),
        ]
    }
}

/// The same plan with absolute paths, since the nodes run in another folder.
fn absolute(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.folder = full_path(&plan.folder);
    for node_spec in &mut plan.seats {
        node_spec.data = full_path(&node_spec.data);
    }
    plan
}

fn configuration_path(plan: &Plan, node: usize) -> PathBuf {
    plan.folder.join(&plan.seats[node].name).join("patroni.yml")
}

/// The folder with the programs of the server. Debian has one for each version, outside of the search path.
fn server_programs(installed: &Installed) -> Option<PathBuf> {
    const DEBIAN: &str = "/usr/lib/postgresql";
    let found = installed.find(OsStr::new("initdb"));
    if let Some(found) = found.and_then(|found| found.canonicalize().ok()) {
        return found.parent().map(Path::to_owned);
    }
    let versions = std::fs::read_dir(DEBIAN).into_iter().flatten().flatten();
    let versions = versions.filter(|version| version.path().join("bin/initdb").exists());
    let numbers = versions.filter_map(|version| version.file_name().to_str()?.parse::<u32>().ok());
    let newest = numbers.max()?;
    Some(Path::new(DEBIAN).join(newest.to_string()).join("bin"))
}

/// For the member of etcd that belongs to a node.
fn etcd_arguments(plan: &Plan, node: usize) -> Vec<String> {
    let mut members = plan.clone();
    for node_spec in &mut members.seats {
        node_spec.ports = node_spec.ports.split_off(ETCD);
        node_spec.data.push("etcd");
    }
    let mut arguments = crate::etcd::client::Etcd.command(&members, node).arguments;
    // The last value counts. The Patronis of all nodes connect to this address.
    let address = address(&plan.seats[node], ETCD);
    arguments.extend(["--advertise-client-urls".to_owned(), format!("http://{address}")]);
    arguments
}

/// Where other nodes reach a port of this one.
fn address(node_spec: &NodeSpec, port: usize) -> String {
    node_spec.address_for_peers(node_spec.ports[port])
}

/// Whether an environment variable would change the settings of one of the programs.
fn is_misleading(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    ["PATRONI_", "PG", "ETCD_"]
        .iter()
        .any(|prefix| name.starts_with(prefix))
        && name != "ETCD_UNSUPPORTED_ARCH"
}

/// Whether the help of a program has this flag. If there is no help, its start will show what is wrong.
fn knows_flag(program: &Path, flag: &str) -> bool {
    let help = Command::new(program).arg("--help").output();
    help.map_or(true, |help| {
        [help.stdout, help.stderr]
            .iter()
            .any(|text| String::from_utf8_lossy(text).contains(flag))
    })
}
