//! How a node recovers when its disk has lost acknowledged state: protocol-aware recovery after Alagappan et al. (FAST '18).

use super::core::{Core, Role};
use super::types::{Index, Position};

impl Core {
    /// Marks an unknown part of this node's acknowledged state as lost, because its disk has dropped synced writes, or was emptied or
    /// restored from an older copy. Until a leader has restored its log, the node neither votes nor leads.
    ///
    /// One loss remains: a vote given in a term later than that leader's. It only matters to an election that started before this
    /// node came back, and elections do not last that long.
    pub fn mark_state_lost(&mut self) {
        if mutant!(M46) {
            return;
        }
        self.recovering_until = Some(Position::UNKNOWN_LOSS);
        (self.recovery_is_new, self.recovery_is_done) = (true, false);
        if !matches!(self.role, Role::Follower) {
            self.become_follower(self.hard_state.term, None);
        }
    }

    /// Keeps a recovery from ending within this many ticks.
    pub(crate) fn delay_recovery(&mut self, ticks: u32) {
        self.recovery_delay_ticks = ticks;
    }

    /// Compares the log with the last entry that this node has acknowledged to its leader (term 0: the leader has it only in a
    /// snapshot). If the log lacks that entry, the disk was restored from an older copy, and the node starts to recover.
    pub(super) fn check_confirmed(&mut self, confirmed: Position) {
        let own_term = self.log.term_at(confirmed.index);
        let differs = own_term.is_some_and(|term| confirmed.term != 0 && term != confirmed.term);
        if confirmed.index <= self.log.last().index && !differs {
            return;
        }
        let term = match confirmed.term {
            0 => self.hard_state.term,
            term => term,
        };
        self.recover_until(Position { term, ..confirmed });
    }

    /// Starts to recover, or extends the recovery, until the log has this entry again.
    fn recover_until(&mut self, lost: Position) {
        let until = self.recovering_until.unwrap_or_default().max(lost);
        if self.recovering_until != Some(until) && !mutant!(M46) {
            self.recovering_until = Some(until);
            (self.recovery_is_new, self.recovery_is_done) = (true, false);
        }
    }

    /// Whether this node [has lost state](Core::mark_state_lost), and that fact is on its disk.
    pub fn state_loss_is_durable(&self) -> bool {
        let is_durable = !self.recovery_is_new && self.io_recovery <= self.io_durable;
        self.recovering_until == Some(Position::UNKNOWN_LOSS) && is_durable || mutant!(M46)
    }

    /// Ends the recovery if the log, restored by a leader up to `verified`, again has everything that this node may have
    /// acknowledged. If that amount is unknown, the leader's commit index is an upper bound, because the leader was elected
    /// without this node's vote. The commit index is up to date once it reaches an entry of the leader's own term.
    pub(super) fn finish_recovery(&mut self, verified: Index, committed: Index) {
        let Some(until) = self.recovering_until else {
            return;
        };
        let recovered = match until {
            _ if self.recovery_delay_ticks > 0 => false,
            // The loss must be on disk first, or a restart could forget it.
            Position::UNKNOWN_LOSS if !self.state_loss_is_durable() => false,
            Position::UNKNOWN_LOSS => {
                let is_up_to_date = self.log.term_at(committed) == Some(self.hard_state.term);
                committed <= verified && is_up_to_date
            }
            _ => {
                let term = self.log.term_at(verified).unwrap_or_default();
                Position { term, index: verified } >= until
            }
        };
        if recovered && until == Position::UNKNOWN_LOSS && self.hard_state.vote.is_none() {
            // This node may have voted in this term before the loss and must not vote again.
            self.set_hard_state(self.hard_state.term, self.leader);
        }
        if recovered {
            self.recovering_until = None;
            self.recovery_is_done = true;
        }
    }
}
