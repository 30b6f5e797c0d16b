//! The options of a log.

use super::error::WalError;
use super::frame::SECTOR_BYTES;
use super::segment::NODE_NAME_BYTES_MAX;

/// Options of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WalOptions {
    /// The name of the node that owns the log. Stored and checked in every segment.
    pub node: String,
    /// Size of a segment. Only a group that does not fit creates a larger one.
    pub segment_bytes: u64,
    /// Frames start at multiples of this: a power of two, at least a sector. Applies to new segments.
    pub align_bytes: u32,
    /// A group is complete above this size, or above a quarter of a segment.
    pub group_bytes_max: usize,
    /// No other node has a copy of this log, so damage is an error and not recovered from.
    pub only_copy: bool,
}

impl WalOptions {
    /// The defaults for the log of `node`: segments of 16 MiB, frames aligned to 4 KiB, groups of 4 MiB.
    pub fn new(node: impl Into<String>) -> WalOptions {
        WalOptions {
            node: node.into(),
            segment_bytes: 16 << 20,
            align_bytes: 4096,
            group_bytes_max: 4 << 20,
            only_copy: false,
        }
    }

    /// The size from which a frame is large: 256 KiB by default.
    pub(super) fn large_frame_bytes(&self) -> u64 {
        self.segment_bytes / 64
    }

    pub(super) fn check(&self) -> Result<(), WalError> {
        let align = self.align_bytes as usize;
        let problem = if self.node.is_empty() || self.node.len() > NODE_NAME_BYTES_MAX {
            "a node's name has 1 to 255 bytes"
        } else if !align.is_power_of_two() || align < SECTOR_BYTES {
            "align_bytes must be a power of two and at least 512"
        } else if !self.segment_bytes.is_multiple_of(align as u64) || self.segment_bytes < 2 * align as u64 {
            "segment_bytes must be a multiple of align_bytes and at least twice as much"
        } else {
            return Ok(());
        };
        Err(WalError::Options(problem))
    }
}
