//! What happens during a run.

use std::net::SocketAddr;

use engine::run::Progress;
use record::{Nanos, Role};
use scenario::fault::FaultStep;

/// Progress of a run.
#[derive(Debug, Clone, PartialEq)]
pub enum RunEvent {
    /// News about the hosts of the nodes, if those do not run on this machine, about the store of a store file, or about
    /// the measurement of the failover time.
    Host {
        /// The message, such as a step in preparing the hosts, a host's round-trip time and clock offset, or the keys that are written.
        what: String,
    },
    /// The cluster has accepted its first write.
    Ready {
        /// Address of the proxies' HTTP API, if it is served.
        proxy_api: Option<SocketAddr>,
    },
    /// Progress of the load. Its `total` is the planned duration, as far as that is known.
    Progress(Box<Progress>),
    /// A node changed its role or term.
    Role {
        /// Time of the run.
        at: Nanos,
        /// Name of the node.
        node: String,
        /// New role.
        role: Role,
        /// New term; unchanged if the node did not answer.
        term: u64,
    },
    /// A fault was injected or healed.
    Fault {
        /// Time of the run.
        at: Nanos,
        /// Index in the plan.
        number: usize,
        /// Stage of the fault.
        step: FaultStep,
        /// The fault with its target, such as `kill leader n1`; after [`FaultStep::Failed`], what has failed.
        what: String,
    },
    /// A response or a sample showed a safety violation: the load has stopped, and all nodes are paused, unless the cluster is
    /// external.
    Violation {
        /// Time of the run.
        at: Nanos,
        /// Description.
        what: String,
    },
    /// The load has ended, and the final reads begin.
    Settling,
    /// All data is collected, and the checks begin.
    Judging,
}
