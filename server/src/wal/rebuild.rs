//! Continues a damaged log from its intact beginning, if it is known how much the lost part had acknowledged.
//!
//! First the damaged files are copied, as evidence and perhaps as the last copy of the data. Then the segment with the
//! damage gets a replacement, which holds its intact frames and one more: a checkpoint with a number after the newest
//! frame of the old log, which records what is missing. Renaming the replacement is the atomic step. Frames of the old
//! log in later segments have lower numbers than the checkpoint, and are removed now or, after a crash, at the next
//! start.

use std::path::Path;

use super::copies::keep_damaged_files;
use super::error::WalError;
use super::frame::{FrameBuffer, FramePosition};
use super::log::HeldSegment;
use super::options::WalOptions;
use super::recover::{Rebuild, Scan, read_file};
use super::segment;
use crate::disk::Disk;

pub(super) fn rebuild(
    scan: &mut Scan,
    plan: &Rebuild,
    disk: &dyn Disk,
    dir: &Path,
    options: &WalOptions,
) -> Result<(), WalError> {
    keep_damaged_files(disk, dir, &plan.damaged, plan.bounds.lsn)?;

    let shape = &mut scan.shape;
    shape.set_hard_state(plan.bounds.hard_state).map_err(|source| WalError::Misuse { seq: 0, source })?;
    shape.set_suspect(plan.bounds.end);
    scan.recovered.hard_state = plan.bounds.hard_state;

    let at = scan
        .open
        .iter()
        .position(|segment| segment.number == plan.number)
        .expect("the damaged segment is one of the open ones");
    scan.open.truncate(at + 1);
    let damaged = scan.open.pop().expect("it was just found");
    scan.open.clear();
    let lsn = plan.bounds.lsn + 1;
    let mut frame = FrameBuffer::default();
    frame.open_with(lsn - 1, &scan.shape);
    let (header, bytes) = frame.seal(FramePosition {
        segment: damaged.number,
        lsn,
        durable_lsn: lsn - 1,
        prev_crc: scan.prev_crc,
        end: scan.shape.end(),
        hard_state: scan.shape.hard_state(),
        suspect: scan.shape.suspect(),
        align_bytes: damaged.align_bytes,
    });
    let data = read_file(&*damaged.file).map_err(|source| WalError::io("read", &damaged.path, source))?;
    let unfinished = dir.join(segment::unfinished_name(damaged.number));
    let replacement = damaged.rebuild(disk, &unfinished, &data[..plan.keep_bytes], bytes, options)?;
    replacement.put_in_place(disk, dir, &unfinished)?;

    // From the newest to the oldest, so that a crash leaves no gap between the remaining segments and the replacement.
    let behind = plan.damaged.iter().filter(|path| **path != replacement.path);
    scan.obsolete.extend(behind.rev().cloned());
    scan.offset = (plan.keep_bytes + bytes.len()) as u64;
    (scan.lsn_next, scan.prev_crc) = (lsn + 1, header.crc);
    scan.held.retain(|held| held.number < replacement.number);
    let index_max = scan.shape.end().index;
    scan.held.push_back(HeldSegment { number: replacement.number, index_max });
    scan.open.push(replacement);
    Ok(())
}
