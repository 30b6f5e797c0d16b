//! The summary of a history file.

use std::fmt;

use record::format::count;

use super::Format;

/// The contents of a history file, including what was skipped. `Display` writes them as one sentence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// The format, as given or detected; `None` for an empty file.
    pub format: Option<Format>,
    /// The number of lines that are not empty.
    pub lines: u64,
    /// The number of events of clients.
    pub events: u64,
    /// The number of events of the nemesis, which are injected faults.
    pub nemesis: u64,
    /// The number of lines in a log without an operation.
    pub other_lines: u64,
    /// The last line, if the file was truncated in it or in its list of events. An incomplete event is skipped.
    pub cut_short: Option<u64>,
}

impl Summary {
    /// Whether anything in the file was skipped.
    pub fn has_left_out(&self) -> bool {
        self.nemesis > 0 || self.other_lines > 0 || self.cut_short.is_some()
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&count(self.events, "event"))?;
        if self.nemesis > 0 {
            write!(f, "; skipped {} of the nemesis", self.nemesis)?;
        }
        if self.other_lines > 0 {
            let lines = count(self.other_lines, "line");
            write!(f, "; skipped {lines} without an operation")?;
        }
        if let Some(line) = self.cut_short {
            match self.format {
                // Without a line end, the value may be incomplete.
                Some(Format::Log) => {
                    write!(f, "; skipped line {line}, which has no line end and may be truncated")?;
                }
                _ => write!(f, "; the file is truncated in line {line}")?,
            }
        }
        Ok(())
    }
}
