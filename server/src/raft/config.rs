//! Settings of a core.

use std::ops::Range;

use super::types::NodeId;

/// Settings of a core. All times are in ticks; the caller decides how long a tick is.
#[derive(Debug, Clone)]
#[cfg_attr(test, derive(Hash))]
pub struct Config {
    /// This node.
    pub id: NodeId,
    /// How many nodes vote, this one included, until the log has a configuration. 0 for a joining node, which never campaigns on
    /// its own.
    pub voters: usize,
    /// Seed of all random choices.
    pub seed: u64,
    /// Each election timeout is drawn from this range. A follower that heard from its leader rejects other candidates for `start`
    /// ticks. A leader that has not heard from a majority for `end` ticks steps down.
    pub election_ticks: Range<u32>,
    /// Ticks between two heartbeats; must be well below `election_ticks.start`.
    pub heartbeat_ticks: u32,
    /// Largest size of the entries in one append, except that a single larger entry is still sent.
    pub append_bytes_max: usize,
    /// Most appends in flight to one follower.
    pub append_messages_max: usize,
    /// Most bytes in flight to one follower.
    pub window_bytes_max: usize,
    /// Most bytes of proposals that are uncommitted or not yet on the leader's own disk. Above this, proposals are refused; a
    /// single one may be larger.
    pub pending_bytes_max: usize,
    /// Length of a leader lease (§6.4.1 of Ongaro's thesis), counted from when the heartbeats of a round were sent; 0 disables
    /// leases. Must be shorter than `election_ticks.start` minus one tick on the fastest clock of the cluster. If any node uses
    /// leases, all must set this: a restarted node has to honour the leases it may have granted before.
    pub lease_ms: u64,
    /// A lease holds only if every voter reports at least this minimum election timeout, see
    /// [`Core::set_min_election_timeout`](super::Core::set_min_election_timeout).
    pub loyal_ms: u64,
    /// A learner can be promoted if it lacks at most this many entries.
    pub promote_lag_max: u64,
}

impl Config {
    /// Defaults for a local network with ticks of 10 ms: election timeouts of 150–300 ms, a heartbeat every 30 ms.
    pub fn new(id: NodeId, voters: usize, seed: u64) -> Config {
        Config {
            id,
            voters,
            seed,
            election_ticks: 15..31,
            heartbeat_ticks: 3,
            append_bytes_max: 256 << 10,
            append_messages_max: 64,
            window_bytes_max: 4 << 20,
            pending_bytes_max: 64 << 20,
            lease_ms: 0,
            loyal_ms: 150,
            promote_lag_max: 1000,
        }
    }
}
