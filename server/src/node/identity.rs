//! Changes of a node's identity at runtime: it learns its cluster's ID, finds out that it has lost acknowledged data,
//! and records members that have moved.

use std::time::Duration;

use tokio::sync::watch;

use super::driver::Driver;
use crate::clock::TICK;
use crate::identity::format_id;
use crate::raft::{NodeId, Position, Term};
use crate::transport::{DataLoss, leader_of};

/// A node that runs on an older copy of its data trusts its leader once the witness (the peer that detected the copy) follows the same
/// leader, or after this timeout. The leader may run on an older copy too, elected with this node's vote, and would complete the
/// recovery with incomplete data before it is detected itself.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(2);

/// The state last reported to the transport and the log.
#[derive(Default)]
pub(super) struct IdentityState {
    /// Whether this node reports to its peers that it has lost data and is recovering.
    recovering: bool,
    /// How far this node's log may lack entries, as last logged.
    suspect: Option<Position>,
    /// The leader that the witness follows, until this node follows it too. See [`WITNESS_TIMEOUT`].
    leader_of_witness: Option<watch::Receiver<Option<(NodeId, Term)>>>,
}

impl Driver {
    /// Passes the cluster ID from the log to the transport, and reports missing entries.
    pub(super) fn update_identity(&mut self) {
        let (members, cluster_id) = (&self.parts.members, self.replica.store().cluster_id());
        if cluster_id != 0 && members.cluster_id() != cluster_id {
            if members.set_cluster_id(cluster_id) {
                members.save_soon();
            } else {
                tracing::error!(
                    "the log belongs to cluster {}, but this node to cluster {}: the data directory mixes files of two clusters",
                    format_id(cluster_id),
                    format_id(members.cluster_id())
                );
            }
        }
        let suspect = self.replica.core().suspect();
        if suspect != std::mem::replace(&mut self.identity_state.suspect, suspect)
            && let Some(lost) = suspect.filter(|suspect| *suspect != Position::UNKNOWN_LOSS)
        {
            tracing::warn!(
                "entry {} is missing: this node had acknowledged it, but its log ends at {}. Until the leader has sent it again, this \
                 node votes only for candidates that have it",
                lost.index,
                self.replica.core().last().index
            );
        }
        self.update_recovery();
    }

    /// Tells the transport when recovery begins, once that is recorded in the log, and when it ends.
    pub(super) fn update_recovery(&mut self) {
        let recovering = self.replica.core().state_loss_is_durable();
        if recovering != self.identity_state.recovering {
            self.identity_state.recovering = recovering;
            self.parts.members.set_recovering(recovering);
            self.parts.members.save_soon();
            if !recovering {
                tracing::info!("recovery finished: this node has all its data and votes again");
            }
        }
    }

    /// Handles the report of a peer that this data directory is not the one it knows.
    pub(super) fn on_data_lost(&mut self, loss: DataLoss, by: &str) {
        let why = match loss {
            DataLoss::OtherStore(_) => "with another store ID: this data directory was emptied or replaced",
            DataLoss::Incarnation(_) => {
                self.await_witness(NodeId::of(by));
                "from a later start than this data directory remembers: it is an older copy"
            }
        };
        self.mark_state_lost(&format!(
            "{by} knows this node {why}. Data that this node acknowledged since then is missing"
        ));
    }

    /// Delays the end of a recovery that is about to begin: see [`WITNESS_TIMEOUT`].
    fn await_witness(&mut self, witness: NodeId) {
        if self.replica.core().suspect() != Some(Position::UNKNOWN_LOSS) {
            let ticks = WITNESS_TIMEOUT.as_millis() / TICK.as_millis();
            self.replica.delay_recovery(ticks as u32);
            let members = self.parts.members.clone();
            self.identity_state.leader_of_witness = Some(leader_of(members, witness, WITNESS_TIMEOUT));
        }
    }

    /// Ends the delay of the recovery once the witness follows the same leader.
    pub(super) fn check_witness(&mut self) {
        let core = self.replica.core();
        let own = core.leader().map(|leader| (leader, core.term()));
        let agrees = |leader: &mut watch::Receiver<_>| own.is_some() && *leader.borrow() == own;
        if self.identity_state.leader_of_witness.take_if(agrees).is_some() {
            self.replica.delay_recovery(0);
        }
    }

    /// Handles a peer's refusal of this process as a duplicate of its node: the other process receives data that this one lacks.
    pub(super) fn on_refused(&mut self, by: &str) {
        self.mark_state_lost(&format!("{by} refuses this process while another one of the same name runs"));
    }

    fn mark_state_lost(&mut self, why: &str) {
        if self.replica.core().suspect() != Some(Position::UNKNOWN_LOSS) {
            tracing::warn!("{why}; this node does not vote until a leader has sent it everything");
            self.replica.forget_promises();
        }
    }

    /// As the leader, writes changed addresses of members into the log, its own included.
    pub(super) fn record_moved_members(&mut self) {
        if mutant!(M49) {
            return;
        }
        let (members, own_address) = (&self.parts.members, &self.parts.own_address);
        self.replica.propose_moved_address(|configuration| {
            let own = configuration.members.get(&members.own_id);
            let own_is_outdated = members.has_moved() || own.is_some_and(|own| own.address.is_empty());
            let own = own_is_outdated.then(|| (members.own_id, own_address.clone()));
            members.moved().into_iter().chain(own).collect()
        });
    }
}
