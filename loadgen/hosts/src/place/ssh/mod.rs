//! Machines that `ssh` reaches, each for one agent. Each gets a copy of this program (`program`).

mod external;
mod login;
#[cfg(test)]
mod logins;
mod program;
mod remote;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::IpAddr;
use std::sync::OnceLock;

use notation::yaml::{Problem, Spanned};
use record::own_sha256;
use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use tokio::task::JoinSet;

use self::external::Running;
use self::login::Login;
use self::program::Cached;
use self::remote::Remote;
use super::{AgentProgram, ExternalNodes, HostPipe, HostSystem, PlaceError, PlaceKind, Preview, Tell, Tls};

/// The option for copying this program. The connection of an agent is faster without compression.
const COMPRESSED: &str = "-oCompression=yes";
/// Where `sshd` listens.
const SSH_PORT: u16 = 22;

/// See [`InventoryFile::Ssh`](super::InventoryFile::Ssh).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Ssh {
    hosts: Spanned<Vec<Spanned<Host>>>,
    /// Arguments for `ssh`.
    #[serde(default)]
    options: Vec<String>,
    /// Where agents create their temporary directories on the hosts; by default, in the system's temporary directory.
    folder: Option<Spanned<String>>,
    /// Where the copy of this program stays on the hosts, instead of `~/.cache`.
    cache: Option<Spanned<String>>,
    /// Where agents accept the connections of other hosts; by default, the system chooses.
    port: Option<Spanned<u16>>,
    /// Whether everything on the hosts runs as root, through `sudo`.
    #[serde(default)]
    sudo: bool,
    /// Set for an external cluster.
    #[serde(default, deserialize_with = "crate::place::external::given")]
    running: Option<Running>,
}

/// `db1`, or `{ host: db1, address: 10.0.0.1 }`.
#[derive(Debug)]
struct Host {
    /// The destination for `ssh`.
    name: String,
    /// The address at which the other hosts reach this one.
    address: Option<IpAddr>,
    /// The system of the host, known once this program is installed there.
    system: OnceLock<HostSystem>,
}

impl PlaceKind for Ssh {
    fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        if self.hosts.is_empty() {
            let problem = Problem::error(self.hosts.location(), "no hosts");
            problems.push(problem.note("name each machine, as in `hosts: [db1, db2, db3]`"));
        }
        let mut names = BTreeSet::new();
        for host in self.hosts.iter() {
            let name = &host.name;
            let problem = |message: String| Problem::error(host.location(), message);
            if name.is_empty() || name.starts_with('-') {
                let note = "arguments for `ssh` belong into `options`";
                problems.push(problem(format!("`{name}` is not the name of a host")).note(note));
            } else if name.contains('$') {
                problems.push(
                    problem(format!("nothing replaces the variable in `{name}`"))
                        .note("write the name of the host, as in ~/.ssh/config"),
                );
            } else if !names.insert(name) {
                let note = "each agent needs a host of its own";
                problems.push(problem(format!("`{name}` is given twice")).note(note));
            }
        }
        problems.extend(self.folder.iter().chain(&self.cache).filter_map(folder_problem));
        problems.extend(self.port.filter(|port| port.value == SSH_PORT).map(|port| {
            Problem::error(port.location(), "`port` is for the traffic between agents, not for `ssh`").note(
                "name a free port that the firewall lets through; that of `ssh` is `options: [-p, PORT]`",
            )
        }));
        problems.extend(self.running.iter().flat_map(Running::problems));
        problems
    }

    fn hosts(&self) -> Option<usize> {
        Some(self.hosts.len())
    }

    fn port(&self) -> Option<Spanned<u16>> {
        self.port
    }

    fn external(&self) -> Option<ExternalNodes> {
        self.running.as_ref().map(Running::nodes)
    }

    fn tls(&self) -> Option<&Tls> {
        self.running.as_ref()?.tls.as_ref()
    }

    fn token_file(&self) -> Option<&Spanned<String>> {
        self.running.as_ref()?.token_file.as_ref()
    }

    fn preview(&self, hosts: usize) -> Preview {
        let login = [&["ssh".to_owned()], &self.options[..], &["HOST".to_owned()]].concat();
        let cache = self.cache.as_ref().map_or("~/.cache", |cache| cache.as_str());
        let mut steps = vec![
            format!("log in to each host with `{}`", record::format::command(&login)),
            format!(
                "copy this program to `{cache}/whitewater` there, where it stays, and run it as an agent"
            ),
        ];
        steps.extend(self.sudo.then(|| "do everything there as root, with `sudo -n`".to_owned()));
        let folder = self.folder.as_ref();
        steps.extend(folder.map(|folder| format!("keep its temporary files in `{}` there", folder.value)));
        if let Some(external) = self.external() {
            steps.push("go on only if each host has the file `/etc/whitewater-allowed`".to_owned());
            let restart = external.restart.command();
            steps.extend(restart.map(|command| format!("run `{command}` on a host whose node is down")));
        }
        Preview { hosts: self.hosts.iter().take(hosts).map(|host| host.name.clone()).collect(), steps }
    }

    async fn prepare(
        &self,
        program: AgentProgram,
        hosts: usize,
        tell: Tell<'_>,
    ) -> Result<Vec<HostPipe>, PlaceError> {
        let checksum = own_sha256().ok_or_else(|| PlaceError::OwnProgram(io::ErrorKind::NotFound.into()))?;
        let copy = format!("{}-{checksum}", program.name);
        let cached = Cached { name: &copy, cache: self.cache.as_ref().map(|cache| cache.as_str()) };
        let hosts = &self.hosts.value[..hosts.min(self.hosts.len())];
        self.install(cached, hosts, tell).await?;
        let folder = self.folder.as_ref().filter(|_| program.takes_folder);
        let mut arguments: Vec<&str> = program.arguments.to_vec();
        arguments.extend(folder.iter().flat_map(|folder| ["--folder", folder.as_str()]));
        let script = cached.start(&arguments);
        let pipes = hosts.iter().map(|host| HostPipe {
            name: host.name.clone(),
            command: self.remote().command(&[], &host.name, &script),
            address: host.address,
        });
        Ok(pipes.collect())
    }

    fn system(&self, host: &str) -> HostSystem {
        let host = self.hosts.iter().find(|known| known.name == host);
        let system = host.and_then(|host| host.system.get());
        system.cloned().unwrap_or_default()
    }
}

impl Ssh {
    /// Copies this program to the hosts that lack it. Hosts on which an earlier run has found it are not asked.
    async fn install(
        &self,
        program: Cached<'_>,
        hosts: &[Spanned<Host>],
        tell: Tell<'_>,
    ) -> Result<(), PlaceError> {
        let mut searches = JoinSet::new();
        for (number, host) in hosts.iter().enumerate() {
            if host.system.get().is_none() {
                let search = self.remote().command(&[], &host.name, &program.search());
                let login = Login::new(&host.name, self.remote());
                searches.spawn(async move {
                    let found = program::search(&login, search).await;
                    found.map(|found| (number, found))
                });
            }
        }
        let found: BTreeMap<usize, program::Found> = all(searches).await?.into_iter().collect();
        let lacking = found.iter().filter(|(_, found)| !found.has_program);
        let lacking: Vec<&str> = lacking.map(|(&number, _)| hosts[number].name.as_str()).collect();
        self.copy_to(&lacking, program, tell).await?;
        for (number, found) in found {
            // Nobody else sets `system`.
            let _ = hosts[number].system.set(found.system);
        }
        Ok(())
    }

    /// Copies this program to all of these hosts at once.
    async fn copy_to(&self, hosts: &[&str], program: Cached<'_>, tell: Tell<'_>) -> Result<(), PlaceError> {
        if hosts.is_empty() {
            return Ok(());
        }
        tell(format!("copying this program to {}", hosts.join(", ")));
        let mut copies = JoinSet::new();
        for host in hosts {
            let (this_program, bytes) = program::open().map_err(PlaceError::OwnProgram)?;
            let mut copy = self.remote().command(&[COMPRESSED], host, &program.copy(bytes));
            copy.stdin(this_program);
            let login = Login::new(host, self.remote());
            copies.spawn(async move { program::copy(&login, copy).await });
        }
        all(copies).await.map(drop)
    }

    fn remote(&self) -> Remote<'_> {
        Remote { options: &self.options, sudo: self.sudo }
    }
}

/// The results of all tasks, in any order. The first error ends the others.
async fn all<T: 'static>(mut tasks: JoinSet<Result<T, PlaceError>>) -> Result<Vec<T>, PlaceError> {
    let mut results = Vec::new();
    while let Some(result) = tasks.join_next().await {
        results.push(result.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?);
    }
    Ok(results)
}

fn folder_problem(folder: &Spanned<String>) -> Option<Problem> {
    let problem = |message: String| Problem::error(folder.location(), message);
    let path = &folder.value;
    if !path.starts_with('/') {
        let note = "give the full path of a directory that exists on each host, such as `/data`";
        return Some(problem(format!("`{path}` is not a full path")).note(note));
    }
    path.contains(char::is_control).then(|| {
        problem("a path with control characters".to_owned())
            .note("not every shell takes them; name a link to the directory")
    })
}

impl Host {
    fn new(name: String, address: Option<IpAddr>) -> Host {
        let system = OnceLock::new();
        Host { name, address, system }
    }
}

impl<'de> Deserialize<'de> for Host {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Host, D::Error> {
        struct HostVisitor;

        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Fields {
            host: String,
            address: Option<IpAddr>,
        }

        impl<'de> Visitor<'de> for HostVisitor {
            type Value = Host;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a host, such as `db1` or `{ host: db1, address: 10.0.0.1 }`")
            }

            fn visit_str<E>(self, name: &str) -> Result<Host, E> {
                Ok(Host::new(name.to_owned(), None))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Host, A::Error> {
                let Fields { host, address } = Fields::deserialize(MapAccessDeserializer::new(map))?;
                Ok(Host::new(host, address))
            }
        }

        deserializer.deserialize_any(HostVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Inventory, InventoryFile};
    use super::*;

    fn ssh(text: &str) -> Ssh {
        match Inventory::parse("lab.yaml", text).map(|place| place.file) {
            Ok(InventoryFile::Ssh(ssh)) => ssh,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn hosts_have_names_and_addresses() {
        let ssh = ssh("ssh: { hosts: [db1, { host: root@db2, address: 10.0.0.2 }, 10.0.0.3] }");
        let hosts: Vec<(&str, Option<IpAddr>)> =
            ssh.hosts.iter().map(|host| (&*host.name, host.address)).collect();
        let address = "10.0.0.2".parse().unwrap();
        assert_eq!(hosts, [("db1", None), ("root@db2", Some(address)), ("10.0.0.3", None)]);
    }

    #[test]
    fn a_port_is_one_that_an_agent_can_have() {
        let parse =
            |fields: &str| Inventory::parse("lab.yaml", &format!("ssh: {{ hosts: [db1], {fields} }}"));
        assert_eq!(parse("port: 7700").unwrap().port(), Some(7700));
        assert_eq!(parse("sudo: true").unwrap().port(), None);
        for (fields, expected) in [("port: 22", "not for `ssh`"), ("port: 0", "0 is not a port")] {
            let error = parse(fields).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn names_that_are_no_hosts_are_refused() {
        for (hosts, expected) in [
            ("", "no hosts"),
            ("db1, -oProxyCommand=ls", "`-oProxyCommand=ls` is not the name of a host"),
            ("''", "`` is not the name of a host"),
            ("db1, db2, db1", "`db1` is given twice"),
        ] {
            let text = format!("ssh:\n  hosts: [{hosts}]\n");
            let error = Inventory::parse("lab.yaml", &text).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("lab.yaml:2:"), "{error}");
        }
    }

    #[test]
    fn a_folder_has_a_full_path_that_every_shell_takes() {
        for (folder, expected) in [
            ("data", "`data` is not a full path"),
            ("~/data", "`~/data` is not a full path"),
            (r#""/a\nb""#, "a path with control characters"),
        ] {
            let text = format!("ssh:\n  hosts: [db1]\n  folder: {folder}\n");
            let error = Inventory::parse("lab.yaml", &text).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("lab.yaml:3:"), "{error}");
        }
        assert_eq!(ssh("ssh: { hosts: [db1], folder: /my data }").folder.unwrap().value, "/my data");
    }

    #[test]
    fn the_system_of_a_host_is_known_after_its_first_login() {
        let ssh = ssh("ssh: { hosts: [db1, db2] }");
        let system = HostSystem { os: Some("Linux 6.1.0".to_owned()), cores: Some(8) };
        ssh.hosts[1].system.set(system.clone()).unwrap();
        assert_eq!(ssh.system("db1"), HostSystem::default());
        assert_eq!(ssh.system("db2"), system);
    }
}
