//! Refuses or reports a data directory that lacks data that it should hold: a normal start would hide the loss.

use std::io;
use std::path::Path;

use ctl::causes::causes;

use super::NodeError;
use crate::config::Args;
use crate::damage_report::{self, DamageReport};
use crate::identity::Identity;
use crate::raft::Committed;
use crate::restore::{RESTORED_FILE, UNFINISHED_FILE};
use crate::snapshot::{self, SnapshotError};
use crate::transport::DataDir;
use crate::wal::{Corruption, Cut, UnopenedLog, WalError};

/// Refuses the directory of a restore that has not finished, whatever is in it by now.
pub(super) fn check_restore_finished(home: &DataDir) -> Result<(), NodeError> {
    if names(home, &home.dir)?.iter().any(|name| name == UNFINISHED_FILE) {
        Err(refusal(&home.dir,
            "`server restore` has not finished this directory: it was interrupted, or still runs. Nothing was changed. What to \
             do: wait for it, or run the same `server restore` again"
                .to_owned(),
        ))
    } else {
        Ok(())
    }
}

/// Checks a directory with neither a usable snapshot nor a log entry. It may start only if it never had data, or if the node
/// will get that from other nodes. `damaged` are the errors of its snapshots.
pub(super) fn check_nothing_is_lost(
    args: &Args,
    home: &DataDir,
    known: &Identity,
    damaged: &[SnapshotError],
) -> Result<(), NodeError> {
    if args.join || !args.single_node && !known.last_met.is_empty() {
        return Ok(());
    }
    let snapshots = names(home, &home.dir.join("snapshots"))?;
    let trace = if let Some(error) = damaged.first() {
        format!("{error}{}", causes(error))
    } else if let Some(name) = snapshots.iter().find(|name| snapshot::is_remnant(name)) {
        format!("snapshots/{name} is all that is left of a snapshot")
    } else if names(home, &home.dir)?.iter().any(|name| name == RESTORED_FILE) {
        "the snapshot that `server restore` wrote is missing".to_owned()
    } else {
        return Ok(());
    };
    Err(refusal(
        &home.dir,
        format!(
            "{trace}, and the log has no entries, so this node would start without its data. Nothing was changed. What to do: move \
             this directory away, and run `server restore` or copy its result again. If other nodes of a running cluster have the \
             data, start this one with --join instead"
        ),
    ))
}

/// Reports a log that lacks the entry or the term that was `committed` and synced. Only other nodes can give that back.
pub(super) fn report_dropped_writes(
    dir: &Path,
    committed: Committed,
    log: &UnopenedLog,
    incomplete: Option<&Cut>,
) -> Result<(), NodeError> {
    let (had, last) = (committed.last, log.end());
    let missing = if last >= had && log.term() < committed.known_in {
        format!(
            "acknowledged entries may be lost: by the file `committed`, the log was in term {}, but it ends in term {}",
            committed.known_in,
            log.term()
        )
    } else {
        format!(
            "acknowledged entries are lost: by the file `committed`, the log had entry {} of term {}, but it ends at entry {} of term {}",
            had.index, had.term, last.index, last.term
        )
    };
    let place = incomplete.map_or_else(String::new, |cut| {
        format!(", before an incomplete frame at byte {} of {}", cut.offset_bytes, cut.path.display())
    });
    let loss = format!(
        "{missing}{place}. The disk has dropped synced writes, or files were restored from an older copy"
    );
    if log.is_only_copy() {
        let remedy = if last.index == 0 {
            "What to do: move this directory away, and run `server restore` with a backup or, to accept the loss, start empty"
        } else {
            "What to do: run `server restore` with a backup or, to accept the loss, with this directory"
        };
        return Err(refusal(dir, format!("{loss}. The log and the snapshots are unchanged. {remedy}")));
    }
    tracing::error!(
        dir = %dir.display(),
        { damage_report::FIELD } = %DamageReport::EntriesLost,
        "{loss}. It is not known how much is missing, so this node does not vote until a leader has sent it everything. If the \
         others cannot elect one, stop all nodes and run `server restore` with their directories"
    );
    Ok(())
}

fn refusal(dir: &Path, what: String) -> NodeError {
    let damage = Corruption::of_directory(dir.to_owned(), what);
    NodeError::Log(WalError::Corrupt(Box::new(damage)))
}

/// The names in a directory; none if there is no such directory.
fn names(home: &DataDir, dir: &Path) -> Result<Vec<String>, NodeError> {
    match home.disk.list(dir) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(Vec::new())
        }
        listed => listed
            .map_err(|source| NodeError::Log(WalError::Io { action: "list", path: dir.to_owned(), source })),
    }
}
