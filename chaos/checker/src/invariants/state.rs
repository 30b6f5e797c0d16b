//! State machine safety (§5.4.3 of the Raft paper), from digests of the states.

use std::collections::BTreeMap;

use record::CheckName;
use record::format::count;

use super::{Coverage, Invariant, Sample, Source};

/// The number of indexes whose digests are kept, the highest ones: more than half an hour of samples of a cluster of three, in about
/// ten megabytes. A node that lags further behind is not compared until it has caught up.
const INDEXES_MAX: usize = 100_000;

/// The check `same_state`: nodes with the same applied index have the same state.
#[derive(Default)]
pub(super) struct States {
    /// The first digest reported for each index, and the sample that reported it.
    first_at: BTreeMap<u64, (Box<str>, Source)>,
    compared: u64,
}

impl Invariant for States {
    const NAME: CheckName = CheckName::SameState;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        for (index, digest) in digests(sample) {
            let known = self.first_at.entry(index);
            let (known, first) = known.or_insert_with(|| (digest.into(), sample.source()));
            if **known != *digest {
                return Err(format!(
                    "{} and {} have different states at applied index {index}: {known} on {first}, {digest} on {} (term {})",
                    first.node,
                    sample.status.node,
                    sample.source(),
                    sample.status.term
                ));
            }
            self.compared += u64::from(*first.node != *sample.status.node);
        }
        while self.first_at.len() > INDEXES_MAX {
            self.first_at.pop_first();
        }
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        match self.compared {
            0 => Coverage::Nothing("no two nodes with the same applied index"),
            compared => {
                let comparisons = count(compared, "comparison");
                Coverage::Enough(format!("{comparisons} between nodes, all states equal"))
            }
        }
    }
}

/// The digests of the state in a sample, each with its index.
fn digests<'a>(sample: &Sample<'a>) -> impl Iterator<Item = (u64, &'a str)> {
    let now = sample.status.digest.as_deref();
    let now = now.map(|digest| (sample.status.applied, digest));
    let compared = sample.status.compared.as_ref();
    now.into_iter().chain(compared.map(|(index, digest)| (*index, digest.as_str())))
}
