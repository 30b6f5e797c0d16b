//! Evidence of a power cut: which data was lost, and whether it differs from a kill.

use reports::count;
use reports::record::Evidence;
use server::faults::Loss;

use super::{Deviation, Injection, evidence_of};

const NOTHING_UNSYNCED: &str = "no unsynced data was seen at that moment";

/// A power cut that hits some nodes at the same moment.
#[derive(Debug, Default)]
pub(crate) struct PowerCut {
    had_unsynced_data: bool,
}

impl PowerCut {
    /// Records what one node lost.
    pub(crate) fn record_loss(&mut self, who: &str, loss: Loss) -> Evidence {
        // Sectors that survived a torn write were unsynced as well.
        self.had_unsynced_data |= loss != Loss::default();
        let parts = [
            (loss.bytes, "unsynced byte", "lost"),
            (loss.bytes_survived, "unsynced byte", "survived"),
            (loss.names, "change", "of file names lost"),
        ];
        let parts = parts.iter().filter(|(number, ..)| *number > 0);
        let lost = parts.map(|(number, what, fate)| format!("; {} {fate}", count(number, what)));
        let lost: String = lost.collect();
        evidence_of(true, format!("{who} lost its power{lost}"))
    }

    /// Adds evidence against the fault if no node had unsynced data.
    pub(crate) fn conclude(&self, injection: &mut Injection<'_>) {
        if !self.had_unsynced_data {
            injection.deviations.push(Deviation::NothingUnsynced);
            injection.add_evidence(
                false,
                format!("{NOTHING_UNSYNCED}, so the power cut had the same effect as a kill"),
            );
        }
    }

    /// Like `conclude`, for a cut that is aimed at an operation on a file. Its moment is its effect, so it need not lose data.
    pub(crate) fn conclude_aimed(&self, injection: &mut Injection<'_>) {
        if !self.had_unsynced_data {
            injection.deviates(Deviation::NothingUnsynced, NOTHING_UNSYNCED);
        }
    }
}
