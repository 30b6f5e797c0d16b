//! `log-times.json`: when the nodes printed the lines of their logs, on the clock of the run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::folder::read_document;
use super::{RecordError, RunFolder, SCHEMA_VERSION};
use crate::Nanos;

/// The name of a node's output in its directory.
pub const LOG_FILE: &str = "log";
const LOG_TIMES_FILE: &str = "log-times.json";

/// The growth of each log, by the name of its node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogTimes {
    /// The nodes that have printed anything.
    pub nodes: BTreeMap<String, LogGrowth>,
}

/// How one log has grown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogGrowth {
    /// The time between two measurements of the length.
    pub resolution: Nanos,
    /// Lengths in bytes, each with the time at which it was first seen. Both ascend. Time 0 stands for any time before the load.
    pub lengths: Vec<(u64, Nanos)>,
}

impl LogGrowth {
    /// When the byte at `offset` was first seen.
    pub fn time_of(&self, offset: u64) -> Option<Nanos> {
        let shorter = self.lengths.partition_point(|(length, _)| *length <= offset);
        self.lengths.get(shorter).map(|(_, time)| *time)
    }
}

impl LogTimes {
    /// Writes `log-times.json`.
    pub fn write(&self, folder: &RunFolder) -> Result<(), RecordError> {
        let document = serde_json::json!({ "schema": SCHEMA_VERSION, "nodes": self.nodes });
        folder.write_file(LOG_TIMES_FILE, format!("{document}\n").as_bytes()).map(drop)
    }

    /// Reads `log-times.json`. Runs of earlier releases have no times.
    pub fn read(folder: &RunFolder) -> Result<LogTimes, RecordError> {
        Ok(read_document(&folder.file(LOG_TIMES_FILE))?.unwrap_or_default())
    }
}
