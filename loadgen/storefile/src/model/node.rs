//! How nodes start, and when they are ready.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Command, Exchange, Pattern, Text};

/// How a node starts. A node is all processes that descend from its commands.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The command that starts a node, and restarts it on its data.
    pub command: Option<Command>,
    /// An alternative to `command`, for a node that runs several commands at once. The node ends as soon as one of them exits. `first`,
    /// `join` and `operators.rejoin` replace only the first command of this list.
    #[serde(default)]
    pub commands: Vec<Command>,
    /// The command for the very first start of the first node.
    pub first: Option<Command>,
    /// The command for the very first start of each other node. With it, each node starts when the one before is ready.
    pub join: Option<Command>,
    /// Environment variables for all commands of the node. If a variable is empty and `withhold` lists it, it is left unset.
    #[serde(default)]
    pub env: BTreeMap<String, Text>,
    /// Whether the store creates `{data}` itself, as a file or a directory. It is then missing before the first start.
    #[serde(default)]
    pub creates_data: bool,
    /// The working directory of the commands; `{folder}` by default. The directory has to exist. Give an absolute path, such as `{here}`,
    /// or `.` for the working directory of `chaos` or `loadgen`.
    pub directory: Option<Text>,
    /// Environment variables that the commands do not inherit. A `*` at the end of a name matches any text. Variables that match an entry
    /// with a leading `!` are inherited nevertheless.
    #[serde(default)]
    pub withhold: Vec<String>,
    /// Programs that your scripts call. Before anything starts, the run checks that they are installed, as it does for the programs of
    /// commands.
    #[serde(default)]
    pub needs: Vec<Text>,
    /// If root starts the run, this user owns `{data}`, and runs `prepare` and the node's first command.
    pub user: Option<String>,
    /// Whether the node has one command that starts no other process. The command then runs without a supervisor process, and its exit code
    /// after SIGTERM is checked.
    #[serde(default)]
    pub single_process: bool,
    /// The exit code that is expected after SIGTERM, besides 0. If this field or `single_process` is set, any other exit code counts as a
    /// crash. Otherwise, every exit code is accepted.
    pub stop_code: Option<u8>,
    /// Files by their path below `{folder}`. They are written once, before the first start.
    #[serde(default)]
    pub files: BTreeMap<String, Text>,
    /// A command that runs once for each node, after its files are written and before its first start.
    pub prepare: Option<Command>,
    /// When a node has started. By default, when it listens on its first port.
    pub ready: Option<Spanned<Ready>>,
    /// A command that runs whenever a node has become ready, such as one that unlocks it. It is repeated until it succeeds, and must not
    /// need a quorum.
    pub after_start: Option<Command>,
    /// How long a node may take until it is ready; 60 s by default.
    pub starts_within: Option<Spanned<String>>,
    /// What the store promises of a node whose disk has returned `EIO` or `ENOSPC`.
    #[serde(default)]
    pub on_disk_error: OnDiskError,
    /// Patterns for files that hold none of the store's data, such as `*/server.log`. For a file in `{data}`, a pattern has to match the
    /// path relative to `{data}`; for any other file, the absolute path. A power loss is inconclusive if the system call tracer could not
    /// see or undo an unsynced write to a file that matches no pattern.
    #[serde(default)]
    pub no_data: Vec<String>,
    /// The network in which the nodes run.
    #[serde(default)]
    pub network: Network,
    /// For a cluster on several machines, with `network: host`: whether the nodes reach each other at their advertised addresses there too.
    /// By default, they use their real addresses, which are then routed through the proxies.
    #[serde(default)]
    pub advertises_on_hosts: bool,
}

/// The readiness checks of a node. All that are given have to pass.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Ready {
    /// The node listens on the port of this name.
    pub port: Option<Spanned<String>>,
    /// The rules under `answers` classify the response to this HTTP request as `ok`. Without rules, the status has to be from 200 to 299.
    pub http: Option<Spanned<Exchange>>,
    /// The rules under `answers` classify the response to this gRPC call as `ok`. Without rules, the status has to be `OK`.
    pub grpc: Option<Spanned<Exchange>>,
    /// Since its start, the node has printed a line that matches this regular expression.
    pub log: Option<Pattern>,
    /// This command exits with 0.
    pub command: Option<Command>,
    /// Whether the checks have to pass after a restart too. If so, they must not need a quorum. If not, a restarted node also counts as
    /// ready as soon as it listens on any of its ports.
    #[serde(default)]
    pub after_restart: bool,
}

impl Ready {
    /// Whether any readiness check is given.
    pub fn has_check(&self) -> bool {
        self.port.is_some()
            || self.http.is_some()
            || self.grpc.is_some()
            || self.log.is_some()
            || self.command.is_some()
    }
}

/// What a node does when its disk has returned an error.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnDiskError {
    /// It may exit, and is then restarted. If it keeps running, it serves again when the disk works.
    #[default]
    MayExit,
    /// It keeps running, and serves again when the disk works. An exit is a crash.
    Recovers,
    /// It may stay out of service, so it is restarted when the disk works.
    NeedsRestart,
}

/// The network in which the nodes run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Network {
    /// Each node runs in a network namespace of its own, if the system allows that. It reaches only the declared ports of the other nodes.
    #[default]
    Namespace,
    /// The nodes run in the network of the machine. Network faults between nodes then work only if the nodes connect to each other at
    /// `{PORT.advertised}`.
    Host,
}

/// A placeholder that expands to a text, or to arguments, for each node.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct List {
    /// The text for one node, with that node's placeholders.
    pub each: Option<Text>,
    /// An alternative to `each`: the arguments for one node, with that node's placeholders. The list then expands to the arguments for all
    /// its nodes, and has to be a whole argument of a command.
    #[serde(default)]
    pub arguments: Vec<Text>,
    /// The nodes that the list includes.
    #[serde(default)]
    pub of: Members,
    /// Limits the list to the nodes of this kind.
    pub kind: Option<Spanned<String>>,
    /// The separator between the texts of two nodes; a comma by default.
    pub join: Option<String>,
}

/// The nodes of a list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Members {
    /// All nodes.
    #[default]
    All,
    /// All nodes except the one whose command or file contains the placeholder.
    Others,
    /// The nodes that come before the one whose command or file contains the placeholder.
    Earlier,
}
