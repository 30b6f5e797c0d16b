//! What an operator can ask of the store.

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Command, Exchange, Pattern, Text};

/// What an operator can ask of a running cluster. A request has the placeholders of the node that is asked, and as `{target.id}`,
/// `{target.PORT}` and so on the placeholders of the node that it is about.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Operators {
    /// Asks the leader to hand over to the target. For the fault `transfer`.
    pub transfer: Option<Spanned<Request>>,
    /// Makes the node that is asked write a snapshot. For the fault `snapshot`.
    pub snapshot: Option<Spanned<Request>>,
    /// A regular expression for the path of a snapshot below `{data}`. Such a file has to appear or change.
    pub snapshot_file: Option<Pattern>,
    /// Prints the members of the cluster, without changes that are not committed.
    pub members: Option<Spanned<Request>>,
    /// A regular expression with placeholders, which matches the output of `members` if the target is a member; `\b{target.id}\b` by
    /// default. Its first group is `{target.member}` in `transfer` and `remove`.
    pub member: Option<Text>,
    /// Removes the target from the cluster. For the fault `remove`, which also needs `add` and `members`.
    pub remove: Option<Spanned<Request>>,
    /// Adds the target as a voter after its removal, before it starts with empty data.
    pub add: Option<Spanned<Request>>,
    /// The command that starts a node after `add`, if it is not `node.command`. Its lists leave out the nodes that are no members.
    pub rejoin: Option<Command>,
}

/// A command, an HTTP request, a call of gRPC, or a text over TCP.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// A command, which succeeds with the exit code 0.
    pub command: Option<Command>,
    /// An HTTP request, which succeeds with an answer that is `ok`; without `answers`, with a status from 200 to 299.
    pub http: Option<Spanned<Exchange>>,
    /// A call of gRPC, which succeeds with an answer that is `ok`; without `answers`, with the status `OK`.
    pub grpc: Option<Spanned<Exchange>>,
    /// A text for a store that speaks lines, as Redis, NATS and ZooKeeper do.
    pub tcp: Option<Tcp>,
}

/// A text that is sent to the first port, on a connection of its own.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tcp {
    /// The text, with its line ends, as in `"BGSAVE\r\n"`.
    pub send: Text,
    /// A regular expression. The request has succeeded once it matches what has arrived.
    pub expect: Pattern,
}

impl Operators {
    /// The regular expression for a member, with its placeholders.
    pub(crate) fn member_template(&self) -> &str {
        self.member.as_ref().map_or(r"\b{target.id}\b", |text| text.as_str())
    }
}
