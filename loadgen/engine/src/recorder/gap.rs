//! Tracks the gaps between acknowledged writes.
//!
//! The longest gap is exact. Of the others, those of at least [`GAP_MIN`] are kept, up to [`GAPS_MAX`].

use record::Nanos;

/// Shortest gap that is listed.
pub const GAP_MIN: Nanos = 100_000_000;
/// Most gaps listed.
pub const GAPS_MAX: usize = 10_000;

/// Tracks the gaps between acknowledged writes.
#[derive(Debug)]
pub(super) struct WriteGapTracker {
    last: Nanos,
    begins: Nanos,
    longest: Option<(Nanos, Nanos)>,
    /// Start and length of the listed gaps.
    gaps: Vec<(Nanos, Nanos)>,
}

impl WriteGapTracker {
    /// The first gap starts at `begins`.
    pub(super) fn since(begins: Nanos) -> WriteGapTracker {
        WriteGapTracker { last: begins, begins, longest: None, gaps: Vec::new() }
    }

    /// Ends a gap at `time`, because a write was acknowledged or the load ended.
    pub(super) fn until(&mut self, time: Nanos) {
        let length = time.saturating_sub(self.last);
        if self.longest.is_none_or(|(longest, _)| length > longest) {
            self.longest = Some((length, self.last));
        }
        if length >= GAP_MIN && self.gaps.len() < GAPS_MAX {
            self.gaps.push((self.last, length));
        }
        self.last = self.last.max(time);
    }

    /// When the last write was acknowledged.
    pub(super) fn last(&self) -> Nanos {
        self.last
    }

    /// Start and length of the listed gaps.
    pub(super) fn all(&self) -> &[(Nanos, Nanos)] {
        &self.gaps
    }

    /// Length and start of the longest gap.
    pub(super) fn longest(&self) -> (Nanos, Nanos) {
        self.longest.unwrap_or((0, self.begins))
    }
}
