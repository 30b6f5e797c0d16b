//! What an operator can ask of the store.

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Command, Exchange, Pattern, Text};

/// What an operator can ask of a running cluster. In a request, the usual placeholders refer to the node that receives it. `{target.id}`,
/// `{target.PORT}` and so on refer to the target, which is the node that the request is about.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Operators {
    /// Asks the leader to hand over to the target. For the fault `transfer`.
    pub transfer: Option<Spanned<Request>>,
    /// Makes the node that is asked write a snapshot. For the fault `snapshot`.
    pub snapshot: Option<Spanned<Request>>,
    /// A regular expression for the path of a snapshot file, relative to `{data}`. The fault `snapshot` has taken effect when such a file
    /// appears or changes.
    pub snapshot_file: Option<Pattern>,
    /// Prints the members of the cluster. The output must not include uncommitted membership changes.
    pub members: Option<Spanned<Request>>,
    /// A regular expression with placeholders, which matches the output of `members` if the target is a member; `\b{target.id}\b` by
    /// default. `transfer` and `remove` can use its first capture group as `{target.member}`.
    pub member: Option<Text>,
    /// Removes the target from the cluster. For the fault `remove`, which also needs `add` and `members`.
    pub remove: Option<Spanned<Request>>,
    /// Adds the removed target to the cluster again, as a voter. The target then starts with an empty data directory.
    pub add: Option<Spanned<Request>>,
    /// The command that starts a node after `add`; `node.command` by default. In this command, the placeholders of `lists` leave out the
    /// nodes that are not members.
    pub rejoin: Option<Command>,
}

/// A command, an HTTP request, a gRPC call, or a text that is sent over TCP.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// A command, which succeeds with the exit code 0.
    pub command: Option<Command>,
    /// An HTTP request. It succeeds if the rules under `answers` classify the response as `ok`. Without rules, it succeeds if the status is
    /// from 200 to 299.
    pub http: Option<Spanned<Exchange>>,
    /// A gRPC call. It succeeds if the rules under `answers` classify the response as `ok`. Without rules, it succeeds if the status is
    /// `OK`.
    pub grpc: Option<Spanned<Exchange>>,
    /// A text for a store with a line-based protocol, such as Redis, NATS or ZooKeeper.
    pub tcp: Option<Tcp>,
}

/// A text that is sent to the first port, on a connection of its own.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tcp {
    /// The text, with its line ends, as in `"BGSAVE\r\n"`.
    pub send: Text,
    /// A regular expression. The request succeeds as soon as the data received so far matches it.
    pub expect: Pattern,
}

impl Operators {
    /// The regular expression for a member, with its placeholders.
    pub(crate) fn member_template(&self) -> &str {
        self.member.as_ref().map_or(r"\b{target.id}\b", |text| text.as_str())
    }
}
