//! `backup-restore`: restores an old copy of a node's data, as an administrator does with a backup, or a virtual machine that reverts to
//! its last snapshot.

use judge::fault::{Data, NodeEffects};

use super::fields::fields;
use super::{Context, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Problem, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Copies the target's data directory; after `for`, kills the process and restarts it on the copy.
    lasting BackupRestore {
        /// The node to restore.
        target,
    }
}

impl FaultKind for BackupRestore {
    const NAME: &'static str = "backup-restore";
    const NEEDS: &'static [Capability] = &[Capability::Copies];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { data: Data::Restored, ..NodeEffects::default() }
    }

    fn check_random(cluster: Context, found: &mut Vec<Problem>) {
        if cluster.nodes < 3 {
            let message = "no node of this cluster can be restored from a backup";
            let note = "`backup-restore` needs three nodes";
            found.push(Problem::error(cluster.place, message).note(note));
        }
    }

    /// Always the same node, as for damaged logs, so that a majority keeps all data.
    fn random(params: &mut RandomParams<'_>) -> BackupRestore {
        params.target = Target::Node(1).into();
        BackupRestore {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.copy_data(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restore_data(injection).await.map(|()| true)
    }
}
