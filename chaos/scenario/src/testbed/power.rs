//! Evidence of a power cut: which data was lost.

use record::Evidence;
use record::format::count;
use server::faults::Loss;

use super::{Injection, evidence_of};

/// A power cut that hits some nodes at the same moment.
#[derive(Debug, Default)]
pub struct PowerCut {
    had_unsynced_data: bool,
}

impl PowerCut {
    /// Records what one node has lost by itself.
    pub fn record_loss(&mut self, who: &str, loss: Loss) -> Evidence {
        // Only its length has changed if a file has lost no bytes.
        self.had_unsynced_data |= loss.files > 0;
        let Loss { bytes, bytes_survived, names, .. } = loss;
        self.record_traced_loss(
            who,
            &tracer::Loss { bytes, bytes_survived, names, ..tracer::Loss::default() },
        )
    }

    /// Records what the tracer of one node has undone.
    pub fn record_traced_loss(&mut self, who: &str, loss: &tracer::Loss) -> Evidence {
        // What has survived a torn cut was unsynced as well.
        self.had_unsynced_data |= *loss != tracer::Loss::default();
        let parts = [
            (loss.bytes, "unsynced byte", "lost"),
            (loss.bytes_survived, "unsynced byte", "survived"),
            (loss.names, "change", "of file names lost"),
            (loss.resizes, "resize", "lost"),
            (loss.changes_survived, "unsynced change", "of names or lengths survived"),
        ];
        let parts = parts.iter().filter(|(number, ..)| *number > 0);
        let mut lost: String =
            parts.map(|(number, what, fate)| format!("; {} {fate}", count(number, what))).collect();
        if !loss.undone.is_empty() {
            lost += &format!("; undone: {}", loss.undone.join(", "));
        }
        evidence_of(true, format!("{who} lost its power{lost}"))
    }

    /// Notes that no node had unsynced data, if so. The cut has worked nevertheless, unless it is `blind` to writes of the nodes.
    pub fn conclude(&self, blind: Option<&str>, injection: &mut Injection<'_>) {
        if self.had_unsynced_data {
            return;
        }
        injection.notes("no unsynced data was seen at that moment");
        if let Some(why) = blind {
            injection.add_evidence(false, format!("{why}, so the power cut had the same effect as a kill"));
        }
    }
}
