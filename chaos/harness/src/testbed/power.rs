//! Evidence of a power cut: which data was lost.

use reports::count;
use reports::record::Evidence;
use server::faults::Loss;

use super::{Deviation, Injection, evidence_of};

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

    /// Notes that no node had unsynced data, if so. The cut has worked nevertheless, unless it is `blind` to writes of the nodes.
    pub(crate) fn conclude(&self, blind: Option<&str>, injection: &mut Injection<'_>) {
        if self.had_unsynced_data {
            return;
        }
        injection.deviates(
            Deviation::NothingUnsynced,
            "no unsynced data was seen at that moment",
        );
        if let Some(why) = blind {
            injection.add_evidence(
                false,
                format!("{why}, so the power cut had the same effect as a kill"),
            );
        }
    }
}
