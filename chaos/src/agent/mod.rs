//! `chaos agent`: runs the nodes of one host on orders from another machine. [`crate::remote`] is the other side, and says how
//! the two work together.

mod consent;
#[cfg(test)]
mod fake_store;
mod fetch;
mod foreign_process;
mod gateway;
mod greeting;
mod healer;
mod init;
mod leftovers;
mod listener;
mod nodes;
mod packet_filter;
mod restart;
mod run;
mod run_lock;
mod running_process;
mod running_store;
mod server;
mod started_node;
#[cfg(test)]
mod tests;

pub(crate) use leftovers::kill_nodes;
pub(crate) use run::main;
