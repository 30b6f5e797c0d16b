//! The leader's view of one follower, and all its state transitions.

use std::collections::VecDeque;

use super::types::Index;

/// How far a follower's log matches, and how much may be sent to it.
///
/// `matched < next` always. `matched` never decreases during a connection.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct Progress {
    /// Last index known to match and to be on the follower's disk.
    pub(super) matched: Index,
    /// Last index that the follower ever acknowledged to this leader, even if its disk has lost it since.
    pub(super) confirmed: Index,
    /// Index of the next entry to send.
    pub(super) next: Index,
    mode: Mode,
    /// The latest read round that the follower has confirmed in this term.
    pub(super) read_seq: u64,
    /// Ticks since the last response.
    pub(super) ticks_since_response: u32,
    /// Whether the follower reports that it can lead; `None` until it has answered a heartbeat.
    pub(super) fit: Option<bool>,
    /// The follower has caught up when it has acknowledged this index. `None` until every committed entry was sent to it.
    caught_up_at: Option<Index>,
    /// Heartbeats answered while appends are in flight and none is acknowledged.
    pub(super) heartbeats_without_ack: u32,
    /// After this many heartbeats without an acknowledgement, the appends in flight count as lost. Doubles with each loss: on a narrow
    /// link the appends may only be slow, and retransmissions would block everything else.
    retransmit_heartbeats: u32,
    /// Whether the next heartbeat response counts. One counts per heartbeat interval, however many read rounds there are.
    heartbeat_due: bool,
    /// The last wait before retrying a snapshot; 0 after a success.
    snapshot_wait_ticks: u32,
    /// Most bytes in flight. Starts small and grows while the link keeps up.
    window_bytes: usize,
    /// Appends of earlier connections that still count as in flight. Only a planted bug has any.
    leaked_appends: usize,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
enum Mode {
    /// The matching index is unknown: one append at a time.
    Probe { waiting: bool },
    /// The follower needs entries that only a snapshot has. Nothing is sent until the snapshot has arrived or, if it failed, the
    /// retry is due.
    Snapshot { retry_after_ticks: Option<u32> },
    /// The matching index is known: appends are pipelined. Keeps the last index and the size of each append in flight.
    Replicate { in_flight: VecDeque<(Index, usize)>, bytes: usize },
}

/// First and largest number of answered heartbeats before appends count as lost: about 1 s and 30 s with a heartbeat every 30 ms.
const RETRANSMIT_HEARTBEATS: (u32, u32) = (34, 1000);

/// Longest wait before retrying a snapshot: 30 s with ticks of 10 ms.
const SNAPSHOT_WAIT_TICKS_MAX: u32 = 3000;

/// The window after a probe. Each acknowledgement of new entries doubles it.
const WINDOW_BYTES_START: usize = 64 << 10;

/// Most bytes of entries in a probe, which may have to be repeated. A single larger entry is still sent.
const PROBE_BYTES_MAX: usize = 16 << 10;

impl Progress {
    /// A follower whose log is unknown. The leader's log ends at `last`.
    pub(super) fn new(last: Index) -> Progress {
        Progress {
            matched: 0,
            confirmed: 0,
            next: last + 1,
            mode: Mode::Probe { waiting: false },
            read_seq: 0,
            ticks_since_response: 0,
            fit: None,
            caught_up_at: None,
            heartbeats_without_ack: 0,
            retransmit_heartbeats: RETRANSMIT_HEARTBEATS.0,
            heartbeat_due: false,
            snapshot_wait_ticks: 0,
            window_bytes: WINDOW_BYTES_START,
            leaked_appends: 0,
        }
    }

    /// The same follower after a reconnect. Appends in flight are lost, and the process may be a new one, so only what stays true
    /// for the leader's term is kept.
    pub(super) fn reconnected(&self, last: Index) -> Progress {
        let lost = match &self.mode {
            Mode::Replicate { in_flight, .. } if mutant!(H28) => in_flight.len(),
            _ => 0,
        };
        Progress {
            leaked_appends: self.leaked_appends + lost,
            matched: if mutant!(H37) { self.matched } else { 0 },
            read_seq: self.read_seq,
            ticks_since_response: self.ticks_since_response,
            fit: self.fit,
            confirmed: self.confirmed,
            ..Progress::new(last)
        }
    }

    /// Whether the window has room for another append.
    pub(super) fn may_send(&self, messages_max: usize, bytes_max: usize) -> bool {
        match &self.mode {
            Mode::Probe { waiting } => !waiting,
            Mode::Snapshot { .. } => false,
            Mode::Replicate { in_flight, bytes } => {
                in_flight.len() + self.leaked_appends < messages_max
                    && *bytes < bytes_max.min(self.window_bytes)
            }
        }
    }

    /// Most bytes of entries in the next append, given the limit `bytes_max` for any append.
    pub(super) fn append_bytes_max(&self, bytes_max: usize) -> usize {
        match self.mode {
            Mode::Probe { .. } | Mode::Snapshot { .. } => bytes_max.min(PROBE_BYTES_MAX),
            Mode::Replicate { .. } => bytes_max.min(self.window_bytes),
        }
    }

    /// Whether to send an append even without entries, to find the matching index.
    pub(super) fn is_probing(&self) -> bool {
        matches!(self.mode, Mode::Probe { .. })
    }

    /// A snapshot for this follower has been requested.
    pub(super) fn wait_for_snapshot(&mut self) {
        self.mode = Mode::Snapshot { retry_after_ticks: None };
    }

    /// Whether the follower needs a snapshot.
    pub(super) fn receives_snapshot(&self) -> bool {
        matches!(self.mode, Mode::Snapshot { .. })
    }

    /// The follower has installed a snapshot up to `last`; continue with the log after it.
    pub(super) fn resume_after_snapshot(&mut self, last: Index) {
        if self.receives_snapshot() {
            self.next = last.max(self.matched) + 1;
            self.snapshot_wait_ticks = 0;
            self.become_probe();
        }
    }

    /// The snapshot failed. Probe again after this many ticks, or later after repeated failures.
    pub(super) fn retry_snapshot_after(&mut self, ticks: u32) {
        if let Mode::Snapshot { retry_after_ticks } = &mut self.mode {
            let doubled = (2 * self.snapshot_wait_ticks).min(SNAPSHOT_WAIT_TICKS_MAX);
            self.snapshot_wait_ticks = doubled.max(ticks);
            *retry_after_ticks = Some(self.snapshot_wait_ticks);
        }
    }

    /// Advances the clock by one tick.
    pub(super) fn tick(&mut self) {
        self.ticks_since_response += 1;
        if let Mode::Snapshot { retry_after_ticks: Some(ticks) } = &mut self.mode {
            *ticks = ticks.saturating_sub(1);
            if *ticks == 0 {
                self.become_probe();
            }
        }
    }

    /// An append ending at `last` was sent.
    pub(super) fn sent(&mut self, last: Index, size: usize) {
        match &mut self.mode {
            Mode::Probe { waiting } => *waiting = true,
            Mode::Snapshot { .. } => {}
            Mode::Replicate { in_flight, bytes } => {
                in_flight.push_back((last, size));
                *bytes += size;
                self.next = last + 1;
            }
        }
    }

    /// The follower has acknowledged everything up to `index`. Returns whether that is new.
    pub(super) fn matched(&mut self, index: Index) -> bool {
        let is_new = index > self.matched;
        self.matched = self.matched.max(index);
        self.confirmed = self.confirmed.max(index);
        self.next = self.next.max(self.matched + 1);
        self.heartbeats_without_ack = 0;
        match &mut self.mode {
            // A late response about entries that the snapshot covers.
            Mode::Snapshot { .. } if !is_new => {}
            Mode::Probe { .. } | Mode::Snapshot { .. } => {
                self.next = self.matched + 1;
                self.mode = Mode::Replicate { in_flight: VecDeque::new(), bytes: 0 };
            }
            Mode::Replicate { in_flight, bytes } => {
                if is_new {
                    self.window_bytes = self.window_bytes.saturating_mul(2);
                }
                while in_flight.front().is_some_and(|(last, _)| *last <= self.matched) {
                    *bytes -= in_flight.pop_front().map_or(0, |(_, size)| size);
                }
            }
        }
        is_new
    }

    /// To be called after each acknowledgement. Entries up to `commit` may be committed.
    pub(super) fn note_commit(&mut self, commit: Index) {
        if self.next > commit {
            self.caught_up_at = self.caught_up_at.or(Some(self.next - 1));
        }
    }

    /// Whether the follower has caught up since it connected, so that it no longer recovers lost data. It may lag again by now.
    pub(super) fn has_caught_up(&self) -> bool {
        self.caught_up_at.is_some_and(|index| self.matched >= index)
    }

    /// The follower rejected an append after `rejected`; the logs may match at `hint`. Returns false for a late response that no
    /// longer matters.
    pub(super) fn rejected(&mut self, rejected: Index, hint: Index) -> bool {
        let open = match self.mode {
            Mode::Probe { .. } => rejected + 1 == self.next,
            Mode::Snapshot { .. } => false,
            Mode::Replicate { .. } => rejected > self.matched,
        };
        if open {
            self.next = hint.min(rejected.saturating_sub(1)).max(self.matched) + 1;
            self.become_probe();
        }
        open
    }

    /// A regular heartbeat is being sent.
    pub(super) fn heartbeat_due(&mut self) {
        self.heartbeat_due = true;
    }

    /// A heartbeat was answered. Appends that stay unacknowledged for too long are lost: go back to the last known match.
    pub(super) fn heartbeat_answered(&mut self) {
        let in_flight = match &self.mode {
            Mode::Probe { waiting } => *waiting,
            Mode::Snapshot { .. } => false,
            Mode::Replicate { in_flight, .. } => !in_flight.is_empty(),
        };
        if !in_flight {
            self.heartbeats_without_ack = 0;
            return;
        }
        self.heartbeats_without_ack += u32::from(std::mem::take(&mut self.heartbeat_due));
        if self.heartbeats_without_ack >= self.retransmit_heartbeats {
            self.retransmit_heartbeats = (self.retransmit_heartbeats * 2).min(RETRANSMIT_HEARTBEATS.1);
            if matches!(self.mode, Mode::Replicate { .. }) {
                self.next = self.matched + 1;
            }
            self.become_probe();
        }
    }

    fn become_probe(&mut self) {
        self.heartbeats_without_ack = 0;
        self.window_bytes = WINDOW_BYTES_START;
        self.caught_up_at = None;
        self.mode = Mode::Probe { waiting: false };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_waits_for_its_answer() {
        let mut progress = Progress::new(10);
        assert!(progress.may_send(4, 100));
        progress.sent(10, 1);
        assert!(!progress.may_send(4, 100));
        assert_eq!(progress.next, 11, "a probe does not advance `next`");
    }

    #[test]
    fn the_window_is_limited_in_messages_and_in_bytes() {
        let mut progress = Progress::new(0);
        progress.matched(0);
        progress.sent(1, 60);
        assert!(progress.may_send(2, 100));
        progress.sent(2, 60);
        assert!(!progress.may_send(2, 1000), "two messages");
        assert!(!progress.may_send(9, 100), "120 bytes");
        progress.matched(1);
        assert!(progress.may_send(2, 100));
    }

    #[test]
    fn a_follower_has_caught_up_once_nothing_committed_is_unsent_or_in_flight() {
        let mut progress = Progress::new(10);
        progress.matched(3);
        progress.note_commit(10);
        assert!(!progress.has_caught_up(), "entries 4 to 10 were not sent yet");
        progress.sent(11, 1);
        progress.matched(4);
        progress.note_commit(10);
        assert!(!progress.has_caught_up(), "entries 5 to 11 are in flight");
        progress.sent(20, 1);
        progress.matched(11);
        progress.note_commit(19);
        assert!(progress.has_caught_up(), "it only lags");
        assert!(!progress.reconnected(20).has_caught_up());
    }

    #[test]
    fn a_late_rejection_changes_nothing() {
        let mut progress = Progress::new(10);
        progress.matched(8);
        assert!(!progress.rejected(5, 2));
        assert_eq!((progress.matched, progress.next), (8, 9));
    }

    #[test]
    fn a_rejection_falls_back_to_the_hint_but_never_below_the_match() {
        let mut progress = Progress::new(10);
        assert!(progress.rejected(10, 4));
        assert_eq!(progress.next, 5);
        progress.matched(4);
        progress.sent(9, 1);
        assert!(progress.rejected(9, 1));
        assert_eq!(progress.next, 5);
    }

    /// Answers heartbeats until the appends in flight count as lost. Returns how many it took.
    fn heartbeats_until_retransmit(progress: &mut Progress) -> u32 {
        for beats in 1..=RETRANSMIT_HEARTBEATS.1 {
            progress.heartbeat_due();
            progress.heartbeat_answered();
            if progress.may_send(1, 1) {
                return beats;
            }
        }
        panic!("the appends never count as lost");
    }

    #[test]
    fn lost_appends_are_sent_again() {
        let mut progress = Progress::new(3);
        progress.matched(0);
        progress.sent(3, 1);
        assert_eq!(progress.next, 4);
        heartbeats_until_retransmit(&mut progress);
        assert!(progress.is_probing());
        assert_eq!(progress.next, 1);
    }

    #[test]
    fn the_retransmission_delay_doubles_up_to_a_limit_and_resets_on_reconnect() {
        let mut progress = Progress::new(3);
        for expected in [34, 68, 136, 272, 544, 1000, 1000] {
            progress.sent(3, 1);
            assert_eq!(heartbeats_until_retransmit(&mut progress), expected);
            assert_eq!(progress.next, 4, "a lost probe is sent again");
        }
        let mut progress = progress.reconnected(3);
        progress.sent(3, 1);
        assert_eq!(heartbeats_until_retransmit(&mut progress), RETRANSMIT_HEARTBEATS.0);
    }

    /// Fails a snapshot. Returns after how many ticks the follower is probed again.
    fn ticks_until_retry(progress: &mut Progress) -> u32 {
        progress.wait_for_snapshot();
        progress.retry_snapshot_after(12);
        (1..)
            .find(|_| {
                progress.tick();
                progress.is_probing()
            })
            .expect("the follower is never probed again")
    }

    #[test]
    fn the_snapshot_retry_delay_doubles_up_to_a_limit_until_one_succeeds() {
        let mut progress = Progress::new(3);
        for expected in [12, 24, 48, 96, 192, 384, 768, 1536, 3000, 3000] {
            assert_eq!(ticks_until_retry(&mut progress), expected);
        }
        progress.wait_for_snapshot();
        progress.resume_after_snapshot(3);
        assert_eq!(ticks_until_retry(&mut progress), 12);
    }

    #[test]
    fn read_rounds_do_not_trigger_retransmissions() {
        let mut progress = Progress::new(3);
        progress.sent(3, 1);
        progress.heartbeat_due();
        (0..10 * RETRANSMIT_HEARTBEATS.1).for_each(|_| progress.heartbeat_answered());
        assert!(!progress.may_send(1, 1));
    }

    #[test]
    fn the_window_grows_with_acknowledgements_and_resets_after_a_loss() {
        let mut progress = Progress::new(100);
        assert_eq!(progress.append_bytes_max(usize::MAX), PROBE_BYTES_MAX);
        progress.matched(1);
        for (index, times) in (2..).zip([1, 2, 4, 8]) {
            assert_eq!(progress.append_bytes_max(usize::MAX), times * WINDOW_BYTES_START);
            progress.sent(index, times * WINDOW_BYTES_START);
            assert!(!progress.may_send(9, usize::MAX), "{times} times the initial window is in flight");
            progress.matched(index);
            progress.matched(index);
        }
        assert!(progress.append_bytes_max(1000) == 1000, "the configured limit applies");
        progress.sent(9, 1);
        heartbeats_until_retransmit(&mut progress);
        progress.matched(5);
        assert_eq!(progress.append_bytes_max(usize::MAX), WINDOW_BYTES_START);
    }
}
