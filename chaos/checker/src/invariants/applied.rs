//! Nodes only apply committed entries (§5.3 of the Raft paper).

use record::CheckName;

use super::{Coverage, Invariant, Sample};

/// The check `applied_within_commit`: no applied index exceeds the commit index of its node.
#[derive(Default)]
pub(super) struct Applied {
    has_applied: bool,
}

impl Invariant for Applied {
    const NAME: CheckName = CheckName::AppliedWithinCommit;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let status = sample.status;
        self.has_applied |= status.applied > 0;
        if status.applied <= status.commit {
            return Ok(());
        }
        Err(format!(
            "{} had applied index {} in term {}, but its commit index was only {}",
            sample.source(),
            status.applied,
            status.term,
            status.commit
        ))
    }

    fn coverage(&self) -> Coverage {
        if self.has_applied {
            Coverage::Enough("no uncommitted entry was applied".into())
        } else {
            Coverage::Nothing("no applied entry")
        }
    }
}
