//! Errors of the log, grouped by what the operator can do.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::frame::Lsn;
use super::shape::Violation;
use crate::raft::Index;

/// Why the log could not be opened or written.
#[derive(Debug, thiserror::Error)]
pub enum WalError {
    /// Another process uses the directory.
    #[error(
        "the log in {} is in use by {holder}; stop that process or use another --data-dir",
        dir.display()
    )]
    Locked {
        /// The directory.
        dir: PathBuf,
        /// The holder of the lock.
        holder: String,
    },
    /// Another node wrote the directory.
    #[error(
        "this directory belongs to {owner}, not {asked}; use --data-dir with a directory of {asked} or an empty one \
         (looked at {})",
        path.display()
    )]
    WrongNode {
        /// The node that wrote the log.
        owner: String,
        /// The node that wanted to open it.
        asked: String,
        /// The file that says so.
        path: PathBuf,
    },
    /// A newer or older program wrote the log: use that one.
    #[error(
        "{} has log format {found}, this program reads only format {supported}; start the version that wrote it. Nothing \
         was changed",
        path.display()
    )]
    Version {
        /// The file.
        path: PathBuf,
        /// The format of the file.
        found: u32,
        /// The format of this program.
        supported: u32,
    },
    /// A newer or older program wrote this part of the log: use that one.
    #[error(
        "{} has {found} at byte {offset_bytes}, this program reads only what belongs to log format {supported}; start the \
         version that wrote it. Nothing was changed",
        path.display()
    )]
    UnknownPart {
        /// The file.
        path: PathBuf,
        /// The offset in the file.
        offset_bytes: u64,
        /// The unknown part.
        found: String,
        /// The format of this program.
        supported: u32,
    },
    /// Synced data is missing or altered: see [`Corruption`].
    #[error("{0}")]
    Corrupt(Box<Corruption>),
    /// The disk is full: free space and restart.
    #[error(
        "disk full (ENOSPC): cannot {action} {}; free space on its file system and start the node again, \
         nothing acknowledged is lost",
        path.display()
    )]
    Full {
        /// The failed operation.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The disk failed. Nothing is acknowledged after that; restart the node once the disk is reliable.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// The failed operation.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The segment that is being written has been deleted. Nothing is acknowledged after that.
    #[error(
        "{} was deleted while the node was running, so nothing more can be stored; start the node with an empty data directory and \
         --join, or restore a backup if no majority is left",
        path.display()
    )]
    Deleted {
        /// The segment.
        path: PathBuf,
    },
    /// An earlier write or sync failed; the log refuses requests until it is opened again.
    #[error("the log stopped after an earlier failure; open it again to continue")]
    Poisoned,
    /// The options are invalid.
    #[error("bad log options: {0}")]
    Options(&'static str),
    /// A request breaks the rules of the log. That is a bug of the caller; nothing of it was written.
    #[error("internal error: request {seq} breaks the rules of the log")]
    Misuse {
        /// The number of the request.
        seq: u64,
        /// The violated rule.
        source: Violation,
    },
}

impl WalError {
    /// The error of a failed `action` on `path`.
    pub(super) fn io(action: &'static str, path: &Path, source: io::Error) -> WalError {
        let path = path.to_owned();
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                WalError::Full { action, path, source }
            }
            _ => WalError::Io { action, path, source },
        }
    }

    /// The error of a log that has no room for its next segment.
    pub(super) fn no_room(path: &Path) -> WalError {
        WalError::io("prepare the log segment", path, io::ErrorKind::StorageFull.into())
    }

    /// Whether the cause is a full disk.
    pub fn is_full(&self) -> bool {
        matches!(self, WalError::Full { .. })
    }

    /// Whether the cause is too many open files, in this process or the system, which is temporary.
    pub(super) fn is_out_of_files(&self) -> bool {
        let errno = |source: &io::Error| source.raw_os_error().map(Errno::from_raw);
        matches!(self, WalError::Io { source, .. } if matches!(errno(source), Some(Errno::EMFILE | Errno::ENFILE)))
    }
}

/// Damage that a power failure cannot explain. Nothing on disk was changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Corruption {
    /// The damaged file.
    pub path: PathBuf,
    /// The offset in the file.
    pub offset_bytes: u64,
    /// The frame expected there; 0 if the damage concerns a whole data directory, and `what` is the complete message.
    pub frame: Lsn,
    /// The lowest log index that may be affected.
    pub index_first: Index,
    /// The highest log index known to be affected, if any header tells.
    pub index_last: Option<Index>,
    /// What was found, and why it is not a torn write.
    pub what: String,
}

impl Corruption {
    /// A data directory lacks all its data. `what` says why, and what to do.
    pub(crate) fn of_directory(path: PathBuf, what: String) -> Corruption {
        Corruption { path, offset_bytes: 0, frame: 0, index_first: 1, index_last: None, what }
    }
}

impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.frame == 0 {
            return write!(f, "cannot start with {}: {}", self.path.display(), self.what);
        }
        write!(
            f,
            "the log is damaged: {} at byte {}, frame {}: {}; affects ",
            self.path.display(),
            self.offset_bytes,
            self.frame,
            self.what
        )?;
        match self.index_last {
            Some(last) if last >= self.index_first => {
                write!(f, "log index {} to at least {last}", self.index_first)?;
            }
            _ => write!(f, "everything from log index {}", self.index_first)?,
        }
        f.write_str(
            ". Nothing was changed. It is not known what this node had acknowledged and whom it had voted for, so it must not \
             continue. What to do: if a majority of its cluster is healthy, empty its data directory and add --join to its flags: it \
             gets everything back from the others before it votes. Otherwise make a new cluster with `server restore`, from the newest \
             backup or from this directory",
        )
    }
}
