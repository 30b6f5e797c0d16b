//! The kinds of client.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Command, Requests, Text};

/// The values of `builtin`.
pub const BUILTIN_CLIENTS: &[&str] =
    &["raft", "etcd", "redis", "valkey", "nats", "zookeeper", "galera", "postgres"];

/// How clients speak to a node: one of `http`, `grpc`, `command` and `builtin`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// HTTP requests, with rules for their responses.
    pub http: Option<Spanned<Requests>>,
    /// gRPC calls, with the same kind of rules as for `http`.
    pub grpc: Option<Spanned<Requests>>,
    /// A program that reads requests and writes answers as JSON lines.
    pub command: Option<Command>,
    /// The name of a store whose protocol this one speaks, such as `redis`.
    pub builtin: Option<Spanned<String>>,
    /// Settings of the built-in client, such as `wait: '{with.replicas}'` for `redis`. A setting with an empty value is not passed to the
    /// client.
    #[serde(default)]
    pub with: BTreeMap<String, Text>,
    /// What the program or the built-in client can do on this store. For a program, `read` and `write` by default; for a built-in
    /// client, all.
    pub operations: Option<Spanned<Vec<Operation>>>,
}

impl Client {
    /// What is declared under `http` or `grpc`.
    pub fn requests(&self) -> Option<&Requests> {
        self.http.as_deref().or(self.grpc.as_deref())
    }
}

/// What a client can do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Read a key.
    Read,
    /// Set a key.
    Write,
    /// Set a key if it holds the expected value.
    Cas,
    /// Set a key if it is absent.
    Create,
    /// Remove a key.
    Delete,
    /// Ask a node for its role, and perhaps its term, index and digest.
    Status,
    /// Run a transaction that appends to lists and reads them.
    Txn,
}

impl Operation {
    /// All operations but `txn`, which only some clients have.
    pub const ALL: [Operation; 6] = [
        Operation::Read,
        Operation::Write,
        Operation::Cas,
        Operation::Create,
        Operation::Delete,
        Operation::Status,
    ];
}
