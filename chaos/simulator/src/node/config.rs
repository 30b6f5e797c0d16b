//! The configuration of a simulated node.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use server::raft::{Config, NodeId};
use server::replica::{Bootstrap, SnapshotLimits};
use server::simulation::{Directory, Limits, core_config, min_election_timeout_ms, snapshot_limits};

use crate::settings::Settings;

/// Shortest election timeout with default settings, for which a node ignores candidates after it has heard from its leader.
const MIN_ELECTION_TIMEOUT_MS: u64 = 150;
/// Duration of a leader lease with that timeout, as computed in `server::run`.
const LEASE_MS: u64 = 121;
/// More than any run writes, so that the log always keeps enough for slow followers.
const SNAPSHOT_BYTES: u64 = 1 << 40;

/// The port of a node that has not moved.
const FIRST_PORT: u32 = 7000;

/// The shortest election timeout of nodes with these settings, or without any.
pub fn election_timeout_ms(settings: Option<&Settings>) -> u64 {
    settings.map_or(MIN_ELECTION_TIMEOUT_MS, |Settings(args)| args.election_timeout.as_millis() as u64)
}

/// The address of the member `name` after so many moves.
pub(crate) fn address(name: &str, moves: u32) -> String {
    format!("{name}:{}", FIRST_PORT + moves)
}

/// Configuration of a node.
#[derive(Debug, Clone)]
pub(crate) struct NodeConfig {
    pub(crate) name: Arc<str>,
    /// Number of initial voters; zero for a node that joins later.
    pub(crate) voters: usize,
    pub(crate) seed: u64,
    /// Timeouts and limits of the Raft core. The fields above replace its identity.
    pub(crate) core: Config,
    pub(crate) snapshots: SnapshotLimits,
    pub(crate) limits: Limits,
    /// The name and the address of every node that has run. All nodes share it, in place of their handshakes.
    pub(crate) directory: Rc<RefCell<BTreeMap<NodeId, (String, String)>>>,
    /// The shortest election timeout that the node reports to its peers, whose leases rely on it.
    pub(crate) min_election_timeout_ms: u64,
}

impl NodeConfig {
    /// Draws what all nodes of a cluster have in common.
    pub(crate) fn draw(voters: usize, clocks_are_right: bool, rng: &mut ChaCha8Rng) -> NodeConfig {
        // Sometimes low enough that logs begin after a snapshot even in a short run.
        let entries = 25 * 4u64.pow(rng.random_range(0..6));
        let mut core = Config::new(NodeId::of(""), voters, 0);
        // With small messages, followers often hold only a part of their leader's log.
        core.append_bytes_max = [200, 4 << 10, 256 << 10][rng.random_range(0..3)];
        // Leases rely on clocks, so they are off when the scenario skews clocks.
        if clocks_are_right && rng.random() {
            core.lease_ms = LEASE_MS;
        }
        NodeConfig {
            name: "".into(),
            voters,
            seed: 0,
            core,
            snapshots: SnapshotLimits { entries, bytes: SNAPSHOT_BYTES, trailing: entries / 4 },
            limits: Limits::USUAL,
            directory: Rc::default(),
            min_election_timeout_ms: MIN_ELECTION_TIMEOUT_MS,
        }
    }

    /// Configures the node as the server would with these flags. The server has no flag for the size of an append, which stays as it was
    /// drawn.
    pub(crate) fn apply(&mut self, Settings(args): &Settings) {
        self.core = Config { append_bytes_max: self.core.append_bytes_max, ..core_config(args) };
        self.snapshots = snapshot_limits(args);
        self.min_election_timeout_ms = min_election_timeout_ms(args);
    }

    /// The longest election timeout, in ticks.
    pub(crate) fn election_ticks_max(&self) -> u32 {
        self.core.election_ticks.end - 1
    }
}

impl Directory for NodeConfig {
    fn own_name(&self) -> &str {
        &self.name
    }

    fn name_and_address(&self, id: NodeId) -> (String, String) {
        self.directory.borrow().get(&id).cloned().unwrap_or_default()
    }
}

impl Bootstrap for NodeConfig {
    fn members(&self) -> Option<Vec<(String, String)>> {
        let names = (1..=self.voters).map(|number| format!("n{number}"));
        Some(names.map(|name| (name.clone(), address(&name, 0))).collect())
    }

    fn cluster_id(&self) -> u64 {
        self.seed.max(1)
    }
}
