//! Two small files in a data directory, by which a node protects its committed entries across restarts.
//!
//! * `committed` holds the commit index, which Raft itself forgets at a restart. Without it, a leader that lacks
//!   acknowledged writes could make a restarted node cut them off, as if they had never been committed. It also shows
//!   that a disk has dropped synced entries.
//! * `quarantine` exists once a leader has contradicted this node, and says how.
//!
//! Both begin with their format and end each line with a checksum. Version 0.1.0 ignores them.
//!
//! `committed` is updated every 10 ms but not synced, so a power failure can set it back to the kernel's last writeback. Entries after that
//! index can be overwritten without a report. If the log ends before that index, the node may have acknowledged any number of further
//! entries, so it does not vote until a leader has sent it everything. If the leader's snapshot is of a later term, and leaves open whether
//! it has that entry, the node accepts it with a warning.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, SyncSender};

use crate::disk::Disk;
use crate::identity::{IdentityError, read, replace_file, with_checksum, without_checksum};
use crate::raft::{Committed, Position};

/// The name of the file with the commit index.
pub const COMMITTED_FILE: &str = "committed";
const QUARANTINE_FILE: &str = "quarantine";
const FORMAT: &str = "format 1";

/// The commit index in a data directory. `None` if the file is missing or unreadable, which is as safe as in plain Raft.
pub(crate) fn read_committed(data_dir: &Path) -> Option<Committed> {
    parse_committed(&fs::read_to_string(data_dir.join(COMMITTED_FILE)).ok()?)
}

/// The content of the file `committed`.
pub(crate) fn committed_text(Committed { last, known_in }: Committed) -> String {
    let Position { term, index } = last;
    with_checksum(&format!("{FORMAT} index {index:020} term {term:020} known-in {known_in:020}"))
}

/// Reads a [`committed_text`].
pub(crate) fn parse_committed(text: &str) -> Option<Committed> {
    let line = without_checksum(text.lines().next()?)?.strip_prefix(FORMAT)?;
    let ["", "index", index, "term", term, "known-in", known_in] = line.split(' ').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let last = Position { term: term.parse().ok()?, index: index.parse().ok()? };
    let known_in = known_in.parse().ok()?;
    Some(Committed { last, known_in })
}

/// Keeps the file `committed` up to date, on a thread that ends when this is dropped.
///
/// The file is overwritten in place and never synced, so it needs no new space and delays no sync of the log. An older or
/// a torn content is harmless. For that reason it bypasses [`Disk`], whose injected power cuts aim at unsynced data.
pub(crate) struct CommitWriter {
    queue: SyncSender<Committed>,
    queued: Option<Committed>,
}

impl CommitWriter {
    pub(crate) fn start(data_dir: &Path) -> io::Result<CommitWriter> {
        let (queue, waiting) = mpsc::sync_channel(1);
        let path = data_dir.join(COMMITTED_FILE);
        let write_all = move || {
            let (mut file, mut has_failed) = (None, false);
            for committed in waiting {
                let written = write_committed(&mut file, &path, committed);
                if let Some(error) = written.as_ref().err().filter(|_| !has_failed) {
                    tracing::warn!(
                        file = %path.display(),
                        "cannot record the commit index: {error}; after a restart, this node may not notice a leader that lacks \
                         acknowledged writes. Check the disk"
                    );
                }
                has_failed = written.is_err();
            }
        };
        std::thread::Builder::new().name("committed".to_owned()).spawn(write_all)?;
        Ok(CommitWriter { queue, queued: None })
    }

    /// Writes the commit index in the background. Never blocks: while the disk is busy, the write is left to a later call.
    pub(crate) fn record(&mut self, committed: Committed) {
        if self.queued != Some(committed) && self.queue.try_send(committed).is_ok() {
            self.queued = Some(committed);
        }
    }
}

fn write_committed(open: &mut Option<File>, path: &Path, committed: Committed) -> io::Result<()> {
    let file = match open {
        Some(file) => file,
        None => open.insert(File::options().write(true).create(true).truncate(false).open(path)?),
    };
    file.write_all_at(committed_text(committed).as_bytes(), 0)
}

pub(crate) fn quarantine_file(data_dir: &Path) -> PathBuf {
    data_dir.join(QUARANTINE_FILE)
}

/// Why the node of a data directory is quarantined, if it is. The file counts whatever it contains.
pub(crate) fn read_quarantine(disk: &dyn Disk, data_dir: &Path) -> Result<Option<String>, IdentityError> {
    let path = quarantine_file(data_dir);
    Ok(read(disk, &path)?.map(|text| match text.lines().map(without_checksum).collect::<Vec<_>>()[..] {
        [Some(FORMAT), Some(why)] => why.to_owned(),
        _ => format!("the reason in {} is unreadable", path.display()),
    }))
}

/// Records a quarantine durably; blocks on the disk.
pub(crate) fn write_quarantine(disk: &dyn Disk, data_dir: &Path, why: &str) -> Result<(), IdentityError> {
    let text = with_checksum(FORMAT) + &with_checksum(why);
    replace_file(disk, &quarantine_file(data_dir), &text)
}

/// Removes both files from a directory whose data is gone: they must not be applied to the next log.
pub(crate) fn discard(data_dir: &Path) {
    for name in [COMMITTED_FILE, QUARANTINE_FILE] {
        // The files are usually missing.
        let _ = fs::remove_file(data_dir.join(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::OsDisk;

    #[test]
    fn a_commit_index_is_read_back_unless_a_byte_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(COMMITTED_FILE);
        assert_eq!(read_committed(dir.path()), None);
        let committed = |index| Committed { last: Position { term: 2, index }, known_in: 3 };
        for index in [1 << 60, 7] {
            write_committed(&mut None, &path, committed(index)).unwrap();
            assert_eq!(read_committed(dir.path()), Some(committed(index)));
        }
        let intact = fs::read(&path).unwrap();
        for at in 0..intact.len() {
            let mut damaged = intact.clone();
            damaged[at] ^= 1;
            fs::write(&path, damaged).unwrap();
            assert_eq!(read_committed(dir.path()), None, "byte {at}");
        }
    }

    #[test]
    fn a_quarantine_outlasts_damage_to_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let found = || read_quarantine(&OsDisk, dir.path()).unwrap();
        assert_eq!(found(), None);
        write_quarantine(&OsDisk, dir.path(), "a reason").unwrap();
        assert_eq!(found().as_deref(), Some("a reason"));
        fs::write(quarantine_file(dir.path()), "").unwrap();
        assert!(found().unwrap().contains("unreadable"));
        discard(dir.path());
        assert_eq!(found(), None);
    }
}
