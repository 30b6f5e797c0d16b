//! The write-ahead log: everything that a node acknowledges is on disk here first.
//!
//! # How it works
//!
//! The log consists of segments, files of fixed size. Each is filled with zeros before its use, gradually while the
//! previous one is in use, so that a group commit is one `write` and one `fdatasync` that changes no metadata. While
//! frames are large, segments are new files whose zeros are not written.
//!
//! Requests from the core ([`Io`]) queue up for one [thread](WalThread). It takes all of them, encodes them into one
//! [frame], writes and syncs it, and reports the last number. Meanwhile the next group accumulates: there is no timer,
//! and no request waits for others.
//!
//! Frames are aligned ([`WalOptions::align_bytes`]), so **no acknowledged sector is ever written again**. The default
//! is 4 KiB and not the 512 bytes of a sector, because the system writes back whole pages, and many disks have physical
//! sectors of that size: with 512 bytes, acknowledged data in the same page would be written again with the new frame.
//!
//! [`Wal::open`] reads and checks everything: the checksums of headers and payloads, the chain of frames, and that the
//! records are consistent. An end that a power failure explains is removed and reported. Everything else is damage;
//! `verdict` has the table of rules. Every header exists twice in its frame, and contains the end of the log and the
//! node's vote. So after damage the node usually knows exactly what it may lack: it keeps the intact beginning, sets
//! the damaged files aside, and continues from a checkpoint that marks the missing entries as suspect until they are
//! recovered. If that is not known, opening fails with an [error](Corruption) that names file, byte, frame and entries,
//! and nothing is changed on disk.
//!
//! Every segment starts with a checkpoint, the state of the log without its entries. So [`Wal::release`] can remove
//! earlier segments as soon as a snapshot includes their entries; under load, their files become new segments. Space
//! for one segment is always reserved ahead, so a full disk is detected while there is still room for votes and for
//! entries already accepted. After that, the log waits for space and no request fails. It does the same at the
//! limit of segments that its node sets, to leave room for the snapshot that will release them.
//!
//! # What it never does
//!
//! - acknowledge data that is not synced;
//! - continue after a failed write or sync: the system may have dropped the data and the error, so the log is poisoned,
//!   reports that once, and acknowledges nothing until it is opened again;
//! - take a damaged length for the end of the log, or silently remove data that may have been acknowledged;
//! - write before the whole log was read and checked;
//! - take data of another release for damage: that is a separate error, and nothing is changed;
//! - base a decision on a clock (it only measures the duration of syncs).
//!
//! # What it cannot detect
//!
//! No later frame confirms the newest one. If a whole sector of it is lost (reads as zeros again, after a lost write or
//! a disk that lied about a sync), it looks like a torn write. It is removed, and a copy of it is kept. Only the
//! node's file `committed` can tell the two apart, so a node compares that with the log before it opens it. Single damaged bytes are detected. If its
//! first sector and all others are lost, no trace of it is left. (The first frame after removed segments is an
//! exception: these are removed only once it is synced, so it is never taken for torn.) Nor can it detect that the
//! newest segment was deleted together with the one in preparation after it. And a disk that tears writes *within* a
//! sector causes damage errors after a power failure although nothing is lost, which is the safe side. For all of these
//! there are the other nodes of the cluster; trailers in every page would narrow them further.
//!
//! [`Io`]: crate::raft::Io

mod contents;
mod copies;
mod error;
pub mod frame;
mod log;
mod options;
mod prepare;
mod rebuild;
mod record;
mod recover;
mod scanner;
mod segment;
mod shape;
mod space;
mod spares;
mod stats;
mod thread;
mod unopened;
mod verdict;

pub(crate) use contents::Contents;
pub use error::{Corruption, WalError};
pub use log::Wal;
pub use options::WalOptions;
pub(crate) use recover::read_file;
pub use recover::{Cut, RecoveryInfo};
#[cfg(feature = "faults")]
pub(crate) use segment::number_of;
pub use shape::Violation;
pub(crate) use space::LogSpace;
#[cfg(test)]
pub(crate) use space::Measured;
pub use stats::{WalStats, WalStatsSnapshot};
pub use thread::{WalHandle, WalThread};
pub(crate) use unopened::UnopenedLog;
