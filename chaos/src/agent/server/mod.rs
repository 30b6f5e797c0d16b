//! `chaos agent`: runs the nodes of one host on orders from another machine. [`super::client`] is the other side, and says how
//! the two work together.

mod consent;
mod fetch;
mod gateway;
mod greeting;
mod init;
mod leftovers;
mod nodes;
mod packet_filter;
mod run;
mod run_lock;
mod service;
mod started_node;
#[cfg(test)]
mod tests;

pub(crate) use leftovers::kill_nodes;
pub(crate) use nodes::json;
pub(crate) use run::main;
