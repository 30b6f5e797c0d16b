//! Other machines for this program: the file given with `--on`.
//!
//! ```yaml
//! ssh: { hosts: [db1, db2, db3] }            # named as in ~/.ssh/config
//! ```
//! ```yaml
//! ssh:                                       # an external cluster
//!   hosts: [db1, db2, db3]
//!   running: { restart: systemctl start etcd }
//! ```
//! ```yaml
//! containers: { image: debian:12 }           # Podman or Docker, whichever is installed
//! ```
//! ```yaml
//! containers: { running: [db1, db2, db3] }   # an external cluster
//! ```
//! ```yaml
//! kubernetes: { context: staging, namespace: chaos-test, image: debian:12 }
//! ```
//! ```yaml
//! kubernetes:                                # an external cluster, in pods with this label
//!   { context: staging, namespace: shop, image: nicolaka/netshoot, running: app=etcd }
//! ```
//!
//! A place prepares hosts, and says how to start this program there as an agent. Everything else is the same
//! everywhere, and no concern of a place: with `chaos`, an agent runs a node, and with `loadgen`, it sends load.
//!
//! [`connection`] is the caller's end of the connection to an agent, and [`stdio`] the agent's end.
//!
//! To add a place, write a file like `containers/mod.rs` with the fields in the file and a `PlaceKind`, declare it below,
//! and add a line to `places!`.

mod agent_error;
mod command;
pub mod connection;
mod containers;
mod external;
mod kubernetes;
mod ssh;
pub mod stdio;
mod tls;

use notation::yaml::{
    Problem, Spanned, Variables, misplaced_variables, parse_yaml, read_yaml, show_problems,
};
use serde::Deserialize;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use tokio::process::Command;

use crate::security::client::Security;

pub use agent_error::AgentError;

pub use self::external::{ExternalNodes, Restart};
pub use self::kubernetes::{parse_image, parse_label};
pub use self::tls::NodeTls;
use self::tls::Tls;

/// A callback that reports slow steps to the user.
pub type Tell<'a> = &'a (dyn Fn(String) + Send + Sync);

/// This very program, which copies itself to the hosts, and how it is started there as an agent.
#[derive(Debug, Clone, Copy)]
pub struct AgentProgram {
    /// The name of the program, such as `chaos`. The copies on hosts are called `chaos-CHECKSUM`.
    pub name: &'static str,
    /// The arguments of an agent: plain words, which mean the same to every shell.
    pub arguments: &'static [&'static str],
    /// Whether `--folder PATH` may follow, with the directory for its temporary files that the user has named.
    pub takes_folder: bool,
    /// The flag that is added if the place knows that the owner of what runs there allows tests of it.
    pub consent: Option<&'static str>,
}

/// How to start the agent on one host.
#[derive(Debug)]
pub struct HostPipe {
    /// The name of the host in messages.
    pub name: String,
    /// The command that starts the agent. Its standard input and output become the connection.
    pub command: Command,
    /// The address at which the other hosts reach this one, if the user has given it.
    pub address: Option<IpAddr>,
}

/// A kind of place where agents run. The fields of an implementation are the keys in the inventory file.
trait PlaceKind {
    /// Mistakes in the file that the types allow.
    fn problems(&self) -> Vec<Problem>;

    /// The number of hosts, if the file limits it.
    fn hosts(&self) -> Option<usize> {
        None
    }

    /// Where agents accept the connections of other hosts, if the file says so.
    fn port(&self) -> Option<Spanned<u16>> {
        None
    }

    /// Set for an external cluster: what the key `running` says about its nodes.
    fn external(&self) -> Option<ExternalNodes> {
        None
    }

    /// What the file says about TLS between clients and external nodes.
    fn tls(&self) -> Option<&Tls> {
        None
    }

    /// The file with which clients log in to external nodes.
    fn token_file(&self) -> Option<&Spanned<String>>;

    /// What `prepare` and the agents would do for this number of hosts. This starts no program.
    fn preview(&self, hosts: usize) -> Preview;

    /// Prepares this number of hosts, or all if there are fewer. Dropping the future leaves nothing running. Later runs do not repeat what
    /// they find done.
    async fn prepare(
        &self,
        program: AgentProgram,
        hosts: usize,
        tell: Tell<'_>,
    ) -> Result<Vec<HostPipe>, PlaceError>;

    /// What is known about the system of a host that was prepared.
    fn system(&self, _host: &str) -> HostSystem {
        HostSystem::default()
    }
}

/// Defines [`InventoryFile`] and everything else that depends on the list of places.
macro_rules! places {
    ($($(#[$about:meta])* $name:ident in $module:ident,)*) => {
        $(use $module::$name;)*

        /// The contents of the file.
        #[derive(Debug, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        enum InventoryFile {
            $($(#[$about])* $name($name),)*
        }

        impl PlaceKind for InventoryFile {
            fn problems(&self) -> Vec<Problem> {
                match self {
                    $(InventoryFile::$name(place) => place.problems(),)*
                }
            }

            fn hosts(&self) -> Option<usize> {
                match self {
                    $(InventoryFile::$name(place) => place.hosts(),)*
                }
            }

            fn port(&self) -> Option<Spanned<u16>> {
                match self {
                    $(InventoryFile::$name(place) => place.port(),)*
                }
            }

            fn external(&self) -> Option<ExternalNodes> {
                match self {
                    $(InventoryFile::$name(place) => place.external(),)*
                }
            }

            fn tls(&self) -> Option<&Tls> {
                match self {
                    $(InventoryFile::$name(place) => place.tls(),)*
                }
            }

            fn token_file(&self) -> Option<&Spanned<String>> {
                match self {
                    $(InventoryFile::$name(place) => place.token_file(),)*
                }
            }

            fn preview(&self, hosts: usize) -> Preview {
                match self {
                    $(InventoryFile::$name(place) => place.preview(hosts),)*
                }
            }

            async fn prepare(
                &self,
                program: AgentProgram,
                hosts: usize,
                tell: Tell<'_>,
            ) -> Result<Vec<HostPipe>, PlaceError> {
                match self {
                    $(InventoryFile::$name(place) => place.prepare(program, hosts, tell).await,)*
                }
            }

            fn system(&self, host: &str) -> HostSystem {
                match self {
                    $(InventoryFile::$name(place) => place.system(host),)*
                }
            }
        }
    };
}

places! {
    /// Machines that `ssh` reaches.
    Ssh in ssh,
    /// Containers on this machine.
    Containers in containers,
    /// Pods of a cluster that `kubectl` reaches.
    Kubernetes in kubernetes,
}

/// The contents of the file given with `--on`: the hosts on which agents run, one on each.
#[derive(Debug)]
pub struct Inventory {
    file: InventoryFile,
    text: String,
    tls: Option<NodeTls>,
    login: Option<Security>,
}

/// What is known about the system of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostSystem {
    /// Kernel and release.
    pub os: Option<String>,
    /// Logical processors.
    pub cores: Option<u32>,
}

/// What using a place would do, as far as its file tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preview {
    /// The name of each host, or a description if it has none yet.
    pub hosts: Vec<String>,
    /// What would happen, with every command and option that the file contributes. Each completes "A run would …".
    pub steps: Vec<String>,
}

impl Inventory {
    /// Reads and checks a file.
    pub fn load(path: &Path) -> Result<Inventory, PlaceError> {
        let file = path.display().to_string();
        match read_yaml(path, |text| Inventory::parse(&file, text)) {
            Ok(parsed) => parsed,
            Err(source) => Err(PlaceError::Unreadable { file, source }),
        }
    }

    /// Parses and checks the text of a file, and reads the certificates that it names; `file` is its path.
    pub fn parse(file: &str, text: &str) -> Result<Inventory, PlaceError> {
        let text = text.to_owned();
        let problems = match parse_yaml::<InventoryFile>(&text) {
            Ok(parsed) => {
                let mut problems = parsed.problems();
                let advice = "this file takes no variables: write the value, and keep a password in the file that `token_file` names";
                problems.extend(misplaced_variables(&text, &|_, _| Variables::Refused, advice));
                problems.extend(parsed.port().filter(|port| port.value == 0).map(|port| {
                    Problem::error(port.location(), "0 is not a port")
                        .note("leave `port` out to let the system choose")
                }));
                let folder = Path::new(file).parent().unwrap_or(Path::new(""));
                let tls = parsed.tls().map(|tls| tls.read(folder)).transpose();
                let tls = tls.unwrap_or_else(|problem| {
                    problems.push(problem);
                    None
                });
                let login =
                    parsed.token_file().map(|file| match parsed.external() {
                        Some(_) => external::read_login(file, folder, tls.as_ref()),
                        None => Err(Problem::error(file.location(), "`token_file` needs `running`")
                            .note("leave it out")),
                    });
                let login = login.and_then(|read| read.map_err(|problem| problems.push(problem)).ok());
                if problems.is_empty() {
                    return Ok(Inventory { file: parsed, text, tls, login });
                }
                problems
            }
            Err(problem) => vec![problem],
        };
        let file = file.to_owned();
        Err(PlaceError::Wrong { file, text, problems })
    }

    /// The text of the file.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Set for an external cluster: what the key `running` says about its nodes.
    pub fn running(&self) -> Option<ExternalNodes> {
        self.file.external()
    }

    /// How clients connect to external nodes, if they accept only TLS.
    pub fn tls(&self) -> Option<&NodeTls> {
        self.tls.as_ref()
    }

    /// What clients need for external nodes that demand a login: the token or password, and what [`Inventory::tls`] has.
    pub fn login(&self) -> Option<&Security> {
        self.login.as_ref()
    }

    /// The port at which the agents of `chaos` accept the connections of other hosts; `None` if the system chooses one.
    pub fn port(&self) -> Option<u16> {
        self.file.port().map(|port| port.value)
    }

    /// The number of hosts; `None` if there are as many as wanted, or only the place itself knows.
    pub fn hosts(&self) -> Option<usize> {
        self.file.hosts()
    }

    /// What using this number of hosts would do. This starts no program, and connects to nothing.
    pub fn preview(&self, hosts: usize) -> Preview {
        let mut preview = self.file.preview(hosts);
        let port =
            self.port().map(|port| format!("accept the connections of the other hosts at port {port}"));
        preview.steps.extend(port);
        preview.steps.extend(self.file.tls().map(Tls::preview));
        let token = self.file.token_file();
        preview
            .steps
            .extend(token.map(|file| format!("log in to the nodes with the contents of `{}`", file.value)));
        preview
    }

    /// Prepares this number of hosts for this program, or all if there are fewer. Slow steps are announced with `tell`. Dropping the future
    /// leaves nothing running.
    pub async fn prepare(
        &self,
        program: AgentProgram,
        hosts: usize,
        tell: Tell<'_>,
    ) -> Result<Vec<HostPipe>, PlaceError> {
        // Boxed, because the future holds the state of every kind of place.
        Box::pin(self.file.prepare(program, hosts, tell)).await
    }

    /// What is known about the system of a host that was prepared.
    pub fn system(&self, host: &str) -> HostSystem {
        self.file.system(host)
    }
}

/// Why a place cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PlaceError {
    /// The file cannot be read.
    #[error("error: {}", unreadable(file, source))]
    Unreadable {
        /// The path as given.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file has errors.
    #[error("error: {}", rendered(file, text, problems))]
    Wrong {
        /// The path as given.
        file: String,
        /// The text of the file.
        text: String,
        /// All errors, in the order of the file.
        problems: Vec<Problem>,
    },
    /// The place cannot do what is requested. The text says why, and what to do.
    #[error("{0}")]
    Refused(String),
    /// `ssh`, `kubectl` or the container engine cannot be started.
    #[error("cannot start `{program}`; check that it is installed: {source}")]
    NotStarted {
        /// The name of the program.
        program: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// This program cannot be copied, because it cannot be read.
    #[error("cannot read this program, which has to run on each host: {0}")]
    OwnProgram(io::Error),
    /// A host is not reachable, or this program does not run there.
    #[error("cannot use {host}: {said}; {advice}")]
    Host {
        /// The name of the host.
        host: String,
        /// The last lines of the program that has failed.
        said: String,
        /// What to do.
        advice: String,
    },
}

/// The text of an error, for a caller that writes `error: ` in front by itself.
pub fn without_severity(error: &PlaceError) -> String {
    match error {
        PlaceError::Unreadable { file, source } => unreadable(file, source),
        PlaceError::Wrong { file, text, problems } => rendered(file, text, problems),
        other => other.to_string(),
    }
}

fn unreadable(file: &str, source: &io::Error) -> String {
    format!("cannot read {file}: {source}")
}

/// Shows the problems with their lines. All but the first begin with `error: `.
fn rendered(file: &str, text: &str, problems: &[Problem]) -> String {
    show_problems(problems, "\nerror: ", |problem| problem.describe(file, text))
}

/// Name of a node, counted from zero.
pub fn node_name(node: usize) -> String {
    format!("n{}", node + 1)
}

/// A unique name prefix for the containers or pods of a run.
fn new_group_name() -> String {
    format!("whitewater-{:08x}", crate::random() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_are_shown_with_their_line_and_what_is_allowed() {
        for (text, expected) in [
            (
                "ssh:\n  host: [db1]\n",
                "error: unknown field `host`\n  ┌ lab.yaml:2:3\n2 │   host: [db1]\n  \
                 │   ^^^^ did you mean `hosts`?\n  = allowed: hosts, options, folder",
            ),
            ("\nssh: { hosts: [] }\n", "lab.yaml:2:"),
            ("ssh: { options: [-4] }\n", "missing field `hosts`"),
            ("ssh: { hosts: [{ host: db1, adress: 10.0.0.1 }] }\n", "did you mean `address`?"),
            ("ssh: { hosts: [{ host: db1, address: db1.lan }] }\n", "lab.yaml:1:"),
            ("ssh: { hosts: [5] }\n", "expected a host, such as `db1`"),
            ("shh: { hosts: [db1] }\n", "allowed: ssh, containers"),
            ("name: leader-kill\nduration: 5s\n", "allowed: ssh, containers"),
            ("ssh: { hosts: [db1] }\ncontainers: { image: x }\n", "only one entry is possible here"),
            ("containers: { image: x, engine: dokcer }\n", "allowed: podman, docker"),
        ] {
            let error = Inventory::parse("lab.yaml", text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}{error}");
            assert!(error.starts_with("error: ") && error.contains("┌ lab.yaml"), "{error}");
        }
    }

    #[test]
    fn each_error_is_labelled_once() {
        let text = "ssh: { hosts: [db1], running: { ports: [0, 1, 1] } }";
        let error = Inventory::parse("lab.yaml", text).unwrap_err();
        let shown = error.to_string();
        assert_eq!(shown, format!("error: {}", without_severity(&error)));
        assert!(
            shown.starts_with("error: 0 is not a port\n")
                && shown.contains("\n\nerror: port 1 is given twice\n"),
            "{shown}"
        );
    }

    #[test]
    fn a_file_may_come_from_any_editor() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lab.yaml");
        let error = Inventory::load(&path).unwrap_err().to_string();
        assert!(error.starts_with("error: cannot read ") && error.contains("lab.yaml"), "{error}");
        // As saved by an editor on Windows, and copied from a web page.
        std::fs::write(&path, "\u{feff}ssh:\r\n\u{a0}\u{a0}hosts: [db1]\r\n").unwrap();
        let place = Inventory::load(&path).unwrap();
        assert_eq!(place.hosts(), Some(1));
        // The copy in the record.
        std::fs::write(&path, place.text()).unwrap();
        assert_eq!(Inventory::load(&path).unwrap().text(), place.text());
    }
}
