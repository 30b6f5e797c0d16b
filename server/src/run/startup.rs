//! From the snapshots, the log and the commit index of a data directory to a Raft core. The simulator starts its nodes by this too.
//!
//! All three are read and compared before any of them is changed, so a start that is refused for a loss leaves the evidence as it was.

use std::path::Path;
use std::sync::Arc;

use ctl::causes::causes;

use super::NodeError;
use super::missing_data::report_dropped_writes;
use crate::damage_report::{self, DamageReport};
use crate::disk::{Disk, DiskLock};
use crate::kv::{Store, cluster_id_of, first_unknown};
use crate::mutants::is_any_planted;
use crate::raft::{Committed, Config, Core};
use crate::snapshot::{Found, SnapshotDir, SnapshotError, Stored};
use crate::wal::{RecoveryInfo, UnopenedLog, Wal, WalOptions};

/// The directory of the log, within a data directory.
pub const LOG_DIR: &str = "wal";

/// A locked data directory whose snapshots have been read.
pub(crate) struct Startup<'a> {
    disk: Arc<dyn Disk>,
    dir: &'a Path,
    lock: Box<dyn DiskLock>,
    snapshots: SnapshotDir,
    /// The newest intact snapshot.
    pub(super) newest: Option<Stored>,
    /// The state in that snapshot.
    pub(super) store: Store,
    /// The errors of newer snapshots.
    pub(super) damaged: Vec<SnapshotError>,
}

/// The open files of a node, and the state in its snapshot.
pub struct Storage {
    /// The log.
    pub wal: Wal,
    /// The directory of snapshots.
    pub snapshots: SnapshotDir,
    /// The newest intact snapshot.
    pub newest: Option<Stored>,
    /// The state in that snapshot.
    pub store: Store,
    /// The cluster that the snapshot or the log names, or 0.
    pub cluster_id: u64,
    /// What was wrong with the log.
    pub found: RecoveryInfo,
    /// Whether a damaged snapshot was set aside.
    pub had_damaged_snapshot: bool,
}

impl Startup<'_> {
    /// Locks the directory, and reads the newest snapshot, which the log must reach back to.
    pub(crate) fn begin(disk: Arc<dyn Disk>, dir: &Path) -> Result<Startup<'_>, NodeError> {
        let lock = Wal::lock(&*disk, &dir.join(LOG_DIR))?;
        let (snapshots, Found { newest, damaged }) =
            SnapshotDir::open_read_only(Arc::clone(&disk), &dir.join("snapshots"))?;
        for error in &damaged {
            tracing::error!("a snapshot is damaged: {error}{}", causes(error));
        }
        let (newest, store) = newest.unzip();
        Ok(Startup { disk, dir, lock, snapshots, newest, store: store.unwrap_or_default(), damaged })
    }

    /// Reads the log, and refuses that of another version.
    pub(crate) fn read_log(&self, options: WalOptions) -> Result<UnopenedLog, NodeError> {
        let path = self.dir.join(LOG_DIR);
        let log = UnopenedLog::read(Arc::clone(&self.disk), &path, options)?;
        match first_unknown(log.entries()) {
            Some(index) => Err(NodeError::UnknownCommand { path, index }),
            None => Ok(log),
        }
    }

    /// Compares the log with the commit index from before the restart, and opens the files for writing.
    pub(crate) fn finish(
        self,
        mut log: UnopenedLog,
        committed: Option<Committed>,
        config: Config,
    ) -> Result<(Core, Storage), NodeError> {
        // A planted bug is to show its effect to clients, so the node does not protect itself against one.
        let committed = committed.filter(|_| !is_any_planted());
        let snapshot = self.newest.as_ref().map(|stored| stored.meta.clone()).unwrap_or_default();
        let dropped = committed.filter(|committed| !log.accounts_for(*committed));
        if let Some(committed) = dropped {
            let incomplete = log.note_dropped_writes();
            report_dropped_writes(self.dir, committed, &log, incomplete.as_ref())?;
        }
        let (wal, mut recovered, found) = log.open(snapshot.last, self.lock)?;
        self.snapshots.tidy(self.newest.as_ref(), &self.damaged)?;
        wal.measure_disk();
        report_repairs(&found);
        tracing::info!(
            entries = recovered.entries.len(),
            snapshot = snapshot.last.index,
            term = recovered.hard_state.term,
            "log opened"
        );
        let cluster_id = match self.store.cluster_id() {
            0 => cluster_id_of(&recovered.entries),
            known => known,
        };
        recovered.snapshot = snapshot;
        let mut core = Core::new(config, recovered);
        if let Some(committed) = committed {
            core.restore_commit(committed);
        }
        if dropped.is_some() {
            // The file `committed` lags behind, so this node may have acknowledged any number of later entries.
            core.mark_state_lost();
        }
        let storage = Storage {
            wal,
            snapshots: self.snapshots,
            newest: self.newest,
            store: self.store,
            cluster_id,
            found,
            had_damaged_snapshot: !self.damaged.is_empty(),
        };
        Ok((core, storage))
    }
}

/// Logs what opening the log has changed.
fn report_repairs(found: &RecoveryInfo) {
    if let Some(cut) = &found.cut {
        tracing::warn!(file = %cut.path.display(), bytes = cut.bytes, "removed an unfinished write from the end of the log: {}", cut.reason);
    }
    if found.mended > 0 {
        tracing::warn!(
            places = found.mended,
            { damage_report::FIELD } = %DamageReport::Repaired,
            "repaired damaged bytes in the log from their second copy; nothing is lost, but check the disk"
        );
    }
    if let Some(damage) = &found.damage {
        tracing::error!(
            file = %damage.path.display(), byte = damage.offset_bytes, frame = damage.frame,
            { damage_report::FIELD } = %DamageReport::EntriesLost,
            first_index = damage.index_first, last_index = damage.index_last.unwrap_or_default(),
            "acknowledged entries are damaged and lost: {}; until this node has them back from the others, it votes only for \
             candidates that have them. The damaged files are kept", damage.what
        );
    }
}
