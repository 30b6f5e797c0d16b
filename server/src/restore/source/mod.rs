//! Reads the state from a backup or the data directory of a stopped node, with warnings about everything uncertain.

use std::path::Path;
use std::sync::Arc;

use ctl::causes::causes;
use ctl::plural::plural;

use super::RestoreError;
use crate::disk::{Disk, LockError, ReadOnlyDisk};
use crate::evidence;
use crate::kv::{Store, first_unknown};
use crate::raft::{Entry, Index, Position};
use crate::snapshot::{self, Loaded, SnapshotError};
use crate::wal::Contents;

/// The state to restore.
#[derive(Debug)]
pub(super) struct RestoredState {
    pub(super) store: Store,
    pub(super) history: History,
    /// Warnings about damage, entries that may be missing, and entries that may not have been committed.
    pub(super) warnings: Vec<String>,
}

/// What is needed to compare a source with another one.
#[derive(Debug, Clone)]
pub(super) struct History {
    /// The last applied entry.
    pub(super) last: Position,
    /// The last entry known to be committed.
    pub(super) committed: Position,
    /// The earliest known position, and the first entry of each term after it.
    pub(super) term_runs: Vec<Position>,
    /// The node knows that it has lost acknowledged data, but not how much.
    pub(super) has_unknown_loss: bool,
    /// A leader has contradicted what the node had committed.
    pub(super) is_quarantined: bool,
}

impl History {
    fn of_snapshot(last: Position) -> History {
        History {
            last,
            committed: last,
            term_runs: vec![last],
            has_unknown_loss: false,
            is_quarantined: false,
        }
    }

    /// Whether the state includes this entry, as far as the terms tell.
    pub(super) fn contains(&self, entry: Position) -> bool {
        let mut runs = self.term_runs.iter();
        entry.index <= self.last.index
            && match runs.rfind(|run| run.index <= entry.index) {
                Some(run) => run.term == entry.term,
                None => self.term_runs.iter().all(|run| run.term >= entry.term),
            }
    }
}

/// Reads a source without modifying it.
pub(super) fn read(source: &Path) -> Result<RestoredState, RestoreError> {
    match source.metadata() {
        Ok(found) if found.is_dir() => read_data_dir(source),
        Ok(found) if found.is_file() => read_backup(source),
        Ok(_) => Err(RestoreError::Usage(format!(
            "{} is a pipe or a device; save the backup to a file first",
            source.display()
        ))),
        Err(error) => {
            let why = format!("cannot read {}: {error}", source.display());
            Err(RestoreError::Usage(why))
        }
    }
}

fn read_backup(file: &Path) -> Result<RestoredState, RestoreError> {
    match snapshot::read(Arc::new(ReadOnlyDisk), file) {
        Ok(Loaded { store, meta, .. }) => {
            Ok(RestoredState { store, history: History::of_snapshot(meta.last), warnings: Vec::new() })
        }
        Err(error @ SnapshotError::Bad { .. }) => {
            Err(RestoreError::Damaged(format!("{error}{}; use another backup", causes(&error))))
        }
        Err(error) => Err(RestoreError::environment(&error)),
    }
}

fn read_data_dir(dir: &Path) -> Result<RestoredState, RestoreError> {
    let (log_dir, snapshot_dir) = (dir.join("wal"), dir.join("snapshots"));
    if !log_dir.is_dir() && !snapshot_dir.is_dir() {
        let why = format!("{} is no data directory: it contains neither wal nor snapshots", dir.display());
        return Err(RestoreError::Usage(why));
    }
    // Hold the lock until everything is read, so that the node cannot start.
    let _lock = ReadOnlyDisk.lock(&log_dir.join("lock")).map_err(|error| not_locked(dir, &error))?;
    let (snapshot, damaged) = if snapshot_dir.is_dir() {
        snapshot::read_newest(Arc::new(ReadOnlyDisk), &snapshot_dir)
            .map_err(|error| RestoreError::environment(&error))?
    } else {
        (None, Vec::new())
    };
    let end = snapshot.as_ref().map_or(Position::default(), |loaded| loaded.meta.last);
    let log = if log_dir.is_dir() {
        Contents::read(&ReadOnlyDisk, &log_dir, end).map_err(|error| RestoreError::environment(&error))?
    } else {
        None
    };
    let damaged = damaged.iter().map(|error| format!("{error}{}", causes(error)));
    let (mut log, committed) = (log.unwrap_or_default(), evidence::read_committed(dir));
    if let Some(committed) = committed {
        log.compare_with_commit(committed);
    }
    let mut state = replay(snapshot, &log, damaged.collect())?;
    if let Some(known) = committed.filter(|known| log.damage.is_empty() && log.term < known.known_in) {
        state.warnings.push(format!(
            "synced writes are missing: by the file `committed`, the log had reached term {}",
            known.known_in
        ));
    }
    let history = &mut state.history;
    match committed.map(|known| known.last) {
        Some(committed) if history.contains(committed) => {
            history.committed = history.committed.max(committed)
        }
        Some(lost) => state.warnings.push(format!(
            "acknowledged writes are missing: by the file `committed`, the log had entry {} of term {}",
            lost.index, lost.term
        )),
        None => {}
    }
    let quarantine =
        evidence::read_quarantine(&ReadOnlyDisk, dir).map_err(|error| RestoreError::environment(&error))?;
    history.is_quarantined = quarantine.is_some();
    state.warnings.extend(quarantine.map(|why| {
        format!(
            "this node is quarantined: {why}; writes that the other nodes acknowledged without it are missing"
        )
    }));
    Ok(state)
}

fn not_locked(dir: &Path, error: &LockError) -> RestoreError {
    let dir = dir.display();
    RestoreError::Environment(match error {
        LockError::Held { holder } => format!(
            "the node in {dir} is running ({holder}); stop it first or, if its cluster has a leader, use `server ctl backup`"
        ),
        LockError::Io(error) => format!("cannot check whether the node in {dir} is running: {error}"),
    })
}

/// Applies the log to the snapshot, if it continues it.
fn replay(
    snapshot: Option<Loaded>,
    log: &Contents,
    damaged: Vec<String>,
) -> Result<RestoredState, RestoreError> {
    let (mut store, from) = snapshot.map_or_else(Default::default, |loaded| (loaded.store, loaded.meta.last));
    let mut warnings = damaged;
    warnings.extend(describe_damage(log));
    let mut lost_until = lost_until(log);
    if log.base.index > from.index {
        lost_until = lost_until.max(log.end().index);
        warnings.push(format!(
            "the log begins after index {}, but no usable snapshot reaches that index; its entries are ignored",
            log.base.index
        ));
    }
    let newer_entries = log.entries_after(from).unwrap_or_default();
    if let Some(index) = first_unknown(newer_entries) {
        return Err(RestoreError::Environment(format!(
            "entry {index} of the log contains a command unknown to this version; use the version that wrote it"
        )));
    }
    for entry in newer_entries {
        store.apply(entry);
    }
    let last = newer_entries.last().map_or(from, Entry::position);
    if last.index == 0 {
        warnings.push("this directory contains no usable state".to_owned());
        let why = warnings.join("; ");
        return Err(match warnings.len() {
            1 => RestoreError::Empty(why),
            _ => RestoreError::Damaged(why),
        });
    }
    warnings.extend(uncertainties(from, last, lost_until));
    let mut history = History::of_snapshot(from);
    if log.entries_after(from).is_some() {
        history.term_runs = [log.base].into_iter().chain(log.entries.iter().map(Entry::position)).collect();
        history.term_runs.dedup_by_key(|position| position.term);
    }
    (history.last, history.has_unknown_loss) = (last, lost_until >= Position::UNKNOWN_LOSS.index);
    Ok(RestoredState { store, history, warnings })
}

/// The last index of the entries that this node is known to have lost; 0 for none.
fn lost_until(log: &Contents) -> Index {
    let damaged = log.damage.iter().filter_map(|damage| damage.index_last);
    let suspect = log.suspect.map(|suspect| suspect.index);
    damaged.chain(suspect).max().unwrap_or(0)
}

/// Describes the damage in the files of the log.
fn describe_damage(log: &Contents) -> Vec<String> {
    let mut found = Vec::new();
    for damage in &log.damage {
        let reach = match damage.index_last {
            Some(last) => format!("to at least {last}"),
            None => "on, to an unknown end".to_owned(),
        };
        found.push(format!(
            "the log is damaged: {} at byte {}, frame {}: {}; affects entries from index {} {reach}",
            damage.path.display(),
            damage.offset_bytes,
            damage.frame,
            damage.what,
            damage.index_first
        ));
    }
    if let Some(cut) = &log.cut {
        found.push(format!(
            "an unfinished write at the end of the log was ignored: {} at byte {}, {}: {}",
            cut.path.display(),
            cut.offset_bytes,
            plural(cut.bytes, "byte"),
            cut.reason
        ));
    }
    if log.mended > 0 {
        found.push(format!(
            "{} in the log could be reconstructed; nothing is lost, but check the disk",
            plural(log.mended, "damaged place")
        ));
    }
    found
}

/// The uncertainties of a state that ends at `last`. Entries up to `certain` were committed, and the node has lost
/// entries up to `lost_until`.
fn uncertainties(certain: Position, last: Position, lost_until: Index) -> Vec<String> {
    let mut uncertainties = Vec::new();
    if lost_until >= Position::UNKNOWN_LOSS.index {
        uncertainties.push(format!(
            "missing: an unknown number of entries after index {}, which this node had acknowledged and then lost",
            last.index
        ));
    } else if lost_until > last.index {
        uncertainties.push(format!(
            "missing: entries {} to {lost_until}, which this node had and may have acknowledged",
            last.index + 1
        ));
    }
    uncertainties.push(format!(
        "may be missing: every write after index {} (term {}) that a majority acknowledged without this node",
        last.index, last.term
    ));
    if last.index > certain.index {
        uncertainties.push(format!(
            "may be uncommitted: entries {} to {} are in this node's log, but may not have been committed; they are now applied, \
             even if their writes were never acknowledged or later failed",
            certain.index + 1,
            last.index
        ));
    }
    uncertainties
}

#[cfg(test)]
mod tests;
