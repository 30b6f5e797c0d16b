//! Which node each simulated client sends its requests to.

/// Clients learn about leaders independently of each other.
#[derive(Debug, Default)]
pub(super) struct NodeSelector {
    /// The leader as far as each client knows.
    leaders: Vec<Option<usize>>,
    /// The node that was chosen last without a known leader.
    last: usize,
    /// Every n-th attempt goes to another node than the known leader; none if 0. This exercises followers, and exposes leaders that do
    /// not know that they were deposed.
    pub(super) stray_every: u32,
}

impl NodeSelector {
    /// Chooses a node for the next attempt. Any node will do if `any_node` is set.
    pub(super) fn choose(&mut self, process: u64, any_node: bool, attempts: u32, nodes: usize) -> usize {
        let is_stray = self.stray_every > 0 && attempts.is_multiple_of(self.stray_every);
        let leader = self.leaders.get(process as usize).copied().flatten();
        leader.filter(|_| !any_node && !is_stray).unwrap_or_else(|| {
            self.last = (self.last + 1) % nodes;
            self.last
        })
    }

    /// A client has learned who the leader is, or that it is unknown.
    pub(super) fn set_leader(&mut self, process: u64, leader: Option<usize>) {
        let process = process as usize;
        if self.leaders.len() <= process {
            self.leaders.resize(process + 1, None);
        }
        self.leaders[process] = leader;
    }

    /// A node that does not respond may no longer be the leader.
    pub(super) fn forget_leader(&mut self, process: u64, node: usize) {
        if self.leaders.get(process as usize) == Some(&Some(node)) {
            self.leaders[process as usize] = None;
        }
    }
}
