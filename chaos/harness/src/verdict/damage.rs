//! What damaged files excuse on the node that has them. On any other, they excuse only what has spread to it.

use std::borrow::Cow;

use checker::history::History;
use record::{NodeSample, Role};

use super::RunRecord;
use crate::analysis::history::{CheckContext, corrupt_reads};

/// The samples that the invariants apply to. A damaged node may have another digest. Unless its store has to survive damage, it may also
/// have forgotten its term and its index.
pub(super) fn binding_samples<'a>(record: &'a RunRecord, context: CheckContext<'_>) -> Cow<'a, [NodeSample]> {
    let is_damaged = |sample: &NodeSample| record.errors.damage.covers(&sample.node, sample.time);
    let mut samples = Cow::Borrowed(&record.samples[..]);
    if samples.iter().any(is_damaged) {
        let must_survive = context.timeline.must_survive_damage;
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

/// Whether only suspect nodes have returned values that nobody wrote.
pub(super) fn explains_corrupt_reads(record: &RunRecord, context: CheckContext<'_>) -> bool {
    let corrupt = History::new(&record.events).map_or(Vec::new(), |history| corrupt_reads(&history));
    let mut reads = corrupt.iter();
    !corrupt.is_empty() && reads.all(|read| context.timeline.is_suspect(read.node.as_deref(), read.time))
}
