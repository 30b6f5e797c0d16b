//! Where nodes run: as processes on this machine, on other hosts, or as members of a cluster that is there already.
//!
//! * [`node`]: all operations on one node, which is a child process, an external one, or either behind an agent.
//! * [`agent`]: the program that runs the nodes on other machines and in containers, with its protocol and its client.
//! * [`cluster`] starts and stops the nodes, with a [`proxy`](mod@crate::proxy) on every link: embedded, or on a toxiproxy-server.
//! * [`processes`]: the testbed that such a cluster offers to faults.

pub mod agent;
pub mod cluster;
pub mod node;
pub mod processes;
pub mod proxy;
