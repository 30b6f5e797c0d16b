//! What the commands and clients of a store file learn of their cluster while it starts.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use storefile::Settings;

use super::Plan;

/// The state of one cluster. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ClusterState(Arc<Mutex<Learnt>>);

/// The contents of a [`ClusterState`].
#[derive(Debug, Default)]
pub struct Learnt {
    /// Where the nodes listen.
    pub addressing: Addressing,
    /// The settings from `setup.keep`.
    pub kept: Settings,
    /// For how many nodes a `node.after_start` has succeeded that had to wait for these settings.
    pub after_starts: usize,
    /// The last error of `setup` or `node.after_start`, which are being repeated.
    pub failure: Option<String>,
    /// The node that is being waited for, and why it is not ready.
    pub unready: Option<(usize, String)>,
}

/// Where the nodes of a cluster listen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Addressing {
    /// At the ports of the plan, on 127.0.0.1.
    #[default]
    Shared,
    /// Each at its own address, in the network of the machine.
    OnMachine,
    /// Each at its own address, in the namespace that its command prefix enters. On the machine, the ports of the plan lead there.
    InNamespaces(Vec<Vec<String>>),
}

impl ClusterState {
    pub fn lock(&self) -> MutexGuard<'_, Learnt> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The /24 network for the addresses of a cluster's nodes, which count from 1. It is derived from a port that the cluster has claimed, so
/// no other cluster on this machine has it.
pub fn subnet(plan: &Plan) -> Ipv4Addr {
    let [high, low] = plan.seats[0].ports[0].to_be_bytes();
    Ipv4Addr::new(127, high, low, 0)
}
