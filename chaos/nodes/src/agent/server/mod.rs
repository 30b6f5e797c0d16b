//! `chaos agent`: runs the nodes of one host on requests from another machine.

mod consent;
mod fetch;
mod gateway;
mod handshake;
mod init;
mod leftovers;
mod nodes;
mod packet_filter;
mod run;
mod run_lock;
mod service;
#[cfg(test)]
mod tests;

pub use gateway::host_addresses;
pub use leftovers::kill_nodes;
pub use run::main;
pub(crate) use service::Proxies;
