//! How the nodes of PostgreSQL are started: each is a Patroni, which starts its server, and a member of etcd.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::client::Postgres;
use super::guarantees::DURABILITY;
use super::{ETCD, PACKAGES, PORTS, address, configuration, observe};
use crate::etcd::client::Etcd;
use crate::store::{Answer, full_path};
use crate::target::{Installed, Launch, LocalError, NodeCommand, Package, Plan, Program};

/// Starts a program that refuses to run as root: `sh -c START start FOLDER PROGRAM ARGUMENT…`.
const START: &str = include_str!("start.sh");
/// What to do about an etcd without its v2 interface.
const OLDER_ETCD: Package = Package::Other(
    "`dcs: etcd` needs the v2 interface, which 3.6 no longer has: put an older etcd first on the PATH, or use `dcs: etcd3`",
);

/// The flag of etcd that turns on its v2 interface.
const OLD_INTERFACE: &str = "--enable-v2";

impl Launch for Postgres {
    fn ports(&self) -> usize {
        PORTS.len()
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let text = configuration::file(&absolute(plan), node, &self.servers);
        vec![(configuration_path(plan, node), text)]
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        NodeCommand {
            program: Program::Installed {
                name: "patroni",
                package: PACKAGES,
                withheld: is_misleading,
            },
            arguments: vec![full_path(&configuration_path(plan, node)).display().to_string()],
        }
    }

    fn process(
        &self,
        installed: &Installed,
        plan: &Plan,
        node: usize,
        additional: &[String],
    ) -> Result<Command, LocalError> {
        let find = |name| installed.program(name, PACKAGES);
        let programs = server_programs(installed).ok_or(LocalError::NotInstalled {
            name: "postgres",
            package: PACKAGES,
        })?;
        let plan = absolute(plan);
        let etcd = find("etcd")?;
        let mut member = vec![etcd.display().to_string()];
        member.extend(etcd_arguments(&plan, node));
        if self.servers.needs_old_interface() {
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
        ]);
        patroni.extend(self.command_with(&plan, node, additional).arguments);
        let mut command = installed.run_group(&[member, patroni]);
        // Patroni fails in a directory that its user cannot enter.
        command.current_dir("/");
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_misleading(&name.to_string_lossy())) {
            command.env_remove(name);
        }
        command.env("PATRONI_POSTGRESQL_BIN_DIR", programs);
        Ok(command)
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(observe::is_settled(plan, limit, self.servers.is_synchronous()))
    }

    /// The first node runs `initdb`, and the others copy its data.
    fn ready_timeout(&self) -> Duration {
        Duration::from_secs(120)
    }

    fn durability(&self) -> &'static str {
        if DURABILITY.iter().any(|name| self.servers.has(name)) {
            "writes are synced as the given settings of PostgreSQL say"
        } else if self.servers.is_synchronous() {
            "every write is synced on the primary, and on a standby if there is one, before it is acknowledged"
        } else {
            "every write is synced on the primary before it is acknowledged, and reaches the standbys later"
        }
    }
}

/// The same plan with absolute paths, since the nodes run in another directory.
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

/// The directory with the programs of the server. Debian has one for each version, outside of the search path.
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
    let mut arguments = Etcd.command(&members, node).arguments;
    // The last value counts. The Patronis of all nodes connect to this address.
    let address = address(&plan.seats[node], ETCD);
    arguments.extend(["--advertise-client-urls".to_owned(), format!("http://{address}")]);
    arguments
}

/// Whether an environment variable would change the settings of one of the programs.
fn is_misleading(name: &str) -> bool {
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
