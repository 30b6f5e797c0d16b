//! What damaged files excuse on the node that has them. On any other, they excuse only what has spread to it.

use std::borrow::Cow;

use checker::history::History;
use record::{Event, NodeSample, Role};

use super::RunRecord;
use crate::analysis::history::{CheckContext, corrupt_reads, must_survive_damage};

/// The samples that the invariants apply to. A damaged node may have another digest. Unless its store has to survive damage, it may also
/// have forgotten its term and its index.
pub(super) fn binding_samples<'a>(record: &'a RunRecord, context: CheckContext<'_>) -> Cow<'a, [NodeSample]> {
    let is_damaged = |sample: &NodeSample| record.errors.damage.covers(&sample.node, sample.time);
    let mut samples = Cow::Borrowed(&record.samples[..]);
    if samples.iter().any(is_damaged) {
        let must_survive = must_survive_damage(context);
        for sample in samples.to_mut().iter_mut().filter(|sample| is_damaged(sample)) {
            if must_survive {
                (sample.digest, sample.compared) = (None, None);
            } else {
                *sample = NodeSample::bare(&sample.node, sample.time, Role::Unreachable);
            }
        }
    }
    samples
}

/// Whether only damaged nodes and their followers have returned values that nobody wrote, in a store that need not survive damage.
pub(super) fn explains_corrupt_reads(record: &RunRecord, context: CheckContext<'_>) -> bool {
    if must_survive_damage(context) {
        return false;
    }
    // The other nodes copy a leader.
    let leads = |sample: &&NodeSample| {
        sample.role == Role::Leader && record.errors.damage.covers(&sample.node, sample.time)
    };
    let spread = record.samples.iter().find(leads);
    let is_damaged = |event: &Event| {
        spread.is_some_and(|since| event.time > since.time)
            || event
                .node
                .as_ref()
                .is_some_and(|node| record.errors.damage.covers(node, event.time))
    };
    let corrupt = History::new(&record.events).map_or(Vec::new(), |history| corrupt_reads(&history));
    !corrupt.is_empty() && corrupt.iter().all(is_damaged)
}
