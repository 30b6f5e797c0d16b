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
    /// Several commands instead of one. The node ends as soon as one of them does. `first`, `join` and `operators.rejoin` replace the first.
    #[serde(default)]
    pub commands: Vec<Command>,
    /// The command for the very first start of the first node.
    pub first: Option<Command>,
    /// The command for the very first start of each other node. With it, each node starts when the one before is ready.
    pub join: Option<Command>,
    /// Environment variables of all commands of the node. One that is empty and under `withhold` is not set.
    #[serde(default)]
    pub env: BTreeMap<String, Text>,
    /// Whether the store creates `{data}` itself, as a file or a directory. It is then missing before the first start.
    #[serde(default)]
    pub creates_data: bool,
    /// The working directory of the commands; `{folder}` by default. It has to exist, and is an absolute path such as `{here}`, or `.` for
    /// the working directory of `chaos` or `loadgen`.
    pub directory: Option<Text>,
    /// Environment variables that the commands do not inherit. `*` at the end stands for any text, and `!` at the start makes an exception.
    #[serde(default)]
    pub withhold: Vec<String>,
    /// Programs that scripts run. Like the programs of commands, they are looked for before anything starts.
    #[serde(default)]
    pub needs: Vec<Text>,
    /// If the run is started by root: the user who gets `{data}`, and as whom `prepare` and the node's first command run.
    pub user: Option<String>,
    /// Whether the one command starts no other process. It then runs without a supervisor, and its exit code after SIGTERM is checked.
    #[serde(default)]
    pub single_process: bool,
    /// The exit code after SIGTERM. With this field or with `single_process`, any other code but 0 is a crash; otherwise any will do.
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
    /// Patterns for files that hold no data, such as `*/server.log`: for the path below `{data}`, or else for the absolute one. A power
    /// loss is inconclusive if the tracer could not see or undo an unsynced write to any other file.
    #[serde(default)]
    pub no_data: Vec<String>,
    /// The network in which the nodes run.
    #[serde(default)]
    pub network: Network,
    /// With `network: host`: whether nodes on other hosts also reach each other at their advertised addresses. By default, their real
    /// addresses lead through the proxies there.
    #[serde(default)]
    pub advertises_on_hosts: bool,
}

/// The readiness checks of a node. All that are given have to pass.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Ready {
    /// The node listens on the port of this name.
    pub port: Option<Spanned<String>>,
    /// The node answers this request with `ok`; without `answers`, with a status from 200 to 299.
    pub http: Option<Spanned<Exchange>>,
    /// The node answers this call with `ok`; without `answers`, with the status `OK`.
    pub grpc: Option<Spanned<Exchange>>,
    /// Since its start, the node has printed a line that matches this regular expression.
    pub log: Option<Pattern>,
    /// This command exits with 0.
    pub command: Option<Command>,
    /// Whether the checks have to pass after a restart too, in which case they must not need a quorum. Otherwise a restarted node is also
    /// ready when it listens on any of its ports.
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
    /// The nodes run in the network of the machine. Faults between nodes then need `{PORT.advertised}`.
    Host,
}

/// A placeholder that expands to a text, or to arguments, for each node.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct List {
    /// The text, with the placeholders of that node.
    pub each: Option<Text>,
    /// Instead of `each`: arguments, with the placeholders of that node. The list then stands for all of them, and has to be a whole
    /// argument of a command.
    #[serde(default)]
    pub arguments: Vec<Text>,
    /// The nodes that the list includes.
    #[serde(default)]
    pub of: Members,
    /// The kind of the nodes that the list includes, if not every kind.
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
    /// All but the node for which the placeholder is replaced.
    Others,
    /// The nodes before the node for which the placeholder is replaced.
    Earlier,
}
