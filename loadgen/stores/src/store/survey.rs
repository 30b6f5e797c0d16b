//! What a node says about itself and its cluster, before anything is changed there.

use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::{Security, with_token};

use super::Settings;
use crate::target::{NodeConnection, Target};
use crate::wire::Options;

/// A node, and how its clients reach it.
#[derive(Debug, Clone, Copy)]
pub struct Contact<'a> {
    /// The node's address for clients.
    pub address: &'a str,
    /// The TLS and the login of the clients.
    pub security: &'a Security,
    /// The protocol of the clients.
    pub client: &'a Arc<dyn Target>,
    /// The settings of the clients, which may name a user and a database.
    pub settings: &'a Settings,
    /// Whether the address is all that is known of the node, so that no other port may be asked.
    pub at_url: bool,
}

impl Contact<'_> {
    /// A connection like those of the clients, for one request at a time.
    pub fn connect(&self, limit: Duration) -> NodeConnection {
        let security = with_token(self.security, &|token| self.client.credential(token));
        let options = Options { connect_timeout: limit, keep_alive: limit, waiting_max: 1 };
        NodeConnection::new(self.client, self.address, options, security)
    }
}

/// The answers of one node. What it refuses to tell is left out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// The settings that decide what the store guarantees.
    pub settings: Settings,
    /// How the writes of a run would harm the owner of the node, and what to do instead.
    pub harm: Option<String>,
    /// How many connections the clients could open before the server refuses anybody.
    pub free_connections: Option<u64>,
    /// Set if the cluster is not built as the store file says.
    pub topology: Option<Topology>,
    /// The name and version of its software, if it must not be asked for its status yet: for that, the client of NATS creates its bucket.
    pub software: Option<String>,
    /// The ID and the address of each node that it knows, if its shards may leave some out.
    pub members: Vec<(String, String)>,
}

/// How a running cluster is built, where servers with one protocol may differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topology {
    /// Each primary has a part of the keys.
    Shards,
    /// One primary takes the writes, and its replicas follow later.
    SinglePrimary,
}
