//! Decides whether a bad frame *k* is a torn write from a power failure, or damage.
//!
//! Removing acknowledged data would lose it silently. So the end of the log is removed only if the evidence shows that
//! it was never synced; everything else is damage.
//!
//! | in place of frame *k* | after it | decision |
//! |---|---|---|
//! | no intact frame, at the start of the log | earlier segments were removed | damaged: they are removed only after it is synced |
//! | no intact frame | any frame in a later segment | damaged: a segment starts only when the previous one is synced |
//! | no intact frame | a frame that states *k* as synced | damaged |
//! | no intact frame | frame *k* itself | damaged: written to the wrong place |
//! | a few single bytes | nothing | stray: removed |
//! | an empty first sector | nothing, or frames that do not confirm *k* | torn: removed |
//! | an intact header, missing sectors | nothing, or frames that do not confirm *k* | torn: removed |
//! | an intact header, no missing sector, wrong checksum | – | damaged: it was complete once |
//! | a first sector neither empty nor a header | – | damaged: a sector is never half written |
//! | an intact header of another frame | – | damaged |
//!
//! Frames that do not confirm *k* occur if a writer syncs several frames at once, and the disk writes them out of
//! order. This writer syncs after every frame; the rule is for logs of other writers of the same format.

use super::frame::{FrameHeader, Lsn};
use crate::raft::Index;

/// What was found in place of frame *k*.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Finding {
    /// The first sector is empty, but later ones are not.
    NoHeader,
    /// A few non-zero bytes up to the end of the segment, too few for a frame.
    StrayBytes,
    /// The first sector is not empty, but has no valid header.
    BadHeader,
    /// The frame's header, but some sectors of its payload were never written.
    Torn(FrameHeader),
    /// The frame's header and all sectors of its payload, with a wrong checksum.
    Damaged(FrameHeader),
    /// The header of another frame.
    WrongFrame(FrameHeader),
}

/// Evidence from intact headers after the bad frame.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LaterFrames {
    /// The log starts here because earlier segments were removed.
    pub(super) earlier_segments_removed: bool,
    /// A later segment contains frames.
    pub(super) segment_has_frames: bool,
    /// The highest frame number that a later frame states as synced.
    pub(super) durable_lsn: Lsn,
    /// Frame *k* itself was found further on.
    pub(super) has_this_frame: bool,
    /// The highest index in any later header.
    pub(super) index_last: Index,
}

impl LaterFrames {
    /// Adds the evidence of an intact header after frame `lsn`.
    pub(super) fn record_header(&mut self, lsn: Lsn, header: &FrameHeader, later_segment: bool) {
        // Space is never reused, so older frames cannot follow newer ones. What looks like one is a part of a payload.
        if header.lsn < lsn {
            return;
        }
        self.segment_has_frames |= later_segment;
        self.durable_lsn = self.durable_lsn.max(header.durable_lsn);
        self.has_this_frame |= header.lsn == lsn;
        self.index_last = self.index_last.max(header.end.index);
    }
}

/// The decision about a bad frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Never acknowledged, for this reason: remove it.
    Cut(&'static str),
    /// Possibly acknowledged, for this reason: report damage.
    Damaged(&'static str),
}

/// Decides about `finding` in place of frame `lsn`.
pub(super) fn decide(lsn: Lsn, finding: Finding, later: LaterFrames) -> Verdict {
    if later.earlier_segments_removed {
        return Verdict::Damaged(
            "the first frame of the log is not intact, but earlier segments were removed, so it had been synced",
        );
    }
    if later.segment_has_frames {
        return Verdict::Damaged(
            "the frame is not intact, but a later segment has frames, so it had been synced",
        );
    }
    if later.durable_lsn >= lsn {
        return Verdict::Damaged("the frame is not intact, but a later frame says that it had been synced");
    }
    if later.has_this_frame {
        return Verdict::Damaged(
            "the frame was found at a later position, so it was written to the wrong place",
        );
    }
    match finding {
        Finding::NoHeader => {
            Verdict::Cut("the first sector of the frame was never written, so it was never synced")
        }
        Finding::StrayBytes => Verdict::Cut("a few bytes were altered in unused space"),
        Finding::Torn(_) => Verdict::Cut("sectors of the frame were never written, so it was never synced"),
        Finding::Damaged(_) => {
            Verdict::Damaged("the checksum of the frame is wrong, although all its sectors were written")
        }
        Finding::BadHeader => Verdict::Damaged(
            "the frame's header does not match its checksum; a torn write leaves whole sectors, so this was altered later",
        ),
        Finding::WrongFrame(_) => Verdict::Damaged("another frame is in its place"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Position;

    const K: Lsn = 7;

    fn header(lsn: Lsn, durable_lsn: Lsn) -> FrameHeader {
        FrameHeader {
            segment: 1,
            lsn,
            durable_lsn,
            prev_crc: 0,
            payload_len: 1000,
            payload_crc: 0,
            records: 1,
            zero_sectors: 0,
            first_index: 5,
            end: Position { term: 1, index: 5 },
            hard_state: Default::default(),
            suspect: None,
            crc: 0,
        }
    }

    fn every_finding() -> [Finding; 6] {
        let own = header(K, K - 1);
        [
            Finding::NoHeader,
            Finding::StrayBytes,
            Finding::BadHeader,
            Finding::Torn(own),
            Finding::Damaged(own),
            Finding::WrongFrame(header(K + 1, K)),
        ]
    }

    fn cut(finding: Finding, later: LaterFrames) -> bool {
        matches!(decide(K, finding, later), Verdict::Cut(_))
    }

    #[test]
    fn only_missing_sectors_are_a_reason_to_cut() {
        let cuts = every_finding().map(|finding| cut(finding, LaterFrames::default()));
        assert_eq!(cuts, [true, true, false, true, false, false]);
    }

    #[test]
    fn later_frames_that_do_not_confirm_this_one_change_nothing() {
        let mut later = LaterFrames::default();
        later.record_header(K, &header(K + 1, K - 1), false);
        later.record_header(K, &header(K + 2, K - 1), false);
        let cuts = every_finding().map(|finding| cut(finding, later));
        assert_eq!(cuts, [true, true, false, true, false, false]);
    }

    #[test]
    fn evidence_of_an_earlier_sync_means_damage() {
        for (lsn, durable, later_segment) in [(K + 1, K, false), (K + 1, K - 1, true), (K, K - 1, false)] {
            let mut later = LaterFrames::default();
            later.record_header(K, &header(lsn, durable), later_segment);
            for finding in every_finding() {
                assert!(!cut(finding, later), "{finding:?} with {later:?}");
            }
        }
    }

    #[test]
    fn the_first_frame_after_removed_segments_is_never_torn() {
        let later = LaterFrames { earlier_segments_removed: true, ..LaterFrames::default() };
        for finding in every_finding() {
            assert!(!cut(finding, later), "{finding:?}");
        }
    }

    #[test]
    fn an_old_frame_inside_a_payload_is_no_evidence() {
        let mut later = LaterFrames::default();
        later.record_header(K, &header(K - 1, K - 2), true);
        assert_eq!(later, LaterFrames::default());
    }
}
