//! TLS certificates and tokens for connections to nodes.

pub mod client;
pub mod wire;
