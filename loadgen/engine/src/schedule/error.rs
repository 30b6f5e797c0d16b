//! Errors in arrival plans.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

/// An invalid arrival plan.
#[derive(Debug, Error)]
pub enum PlanError {
    /// The text is not a valid plan.
    #[error("`{text}` {reason}")]
    Text {
        /// The invalid part.
        text: String,
        /// What is wrong, to follow the text.
        reason: String,
    },
    /// One stage is invalid.
    #[error("stage {number}: {source}")]
    Stage {
        /// Number of the stage, from one.
        number: usize,
        /// What is wrong with the stage.
        #[source]
        source: Box<PlanError>,
    },
    /// A line of a plan file is invalid.
    #[error("{}:{line}: {reason}", file.display())]
    Line {
        file: PathBuf,
        /// Number of the line, from one.
        line: u64,
        /// What is wrong with the line.
        reason: String,
    },
    /// A plan file cannot be read.
    #[error("cannot read the plan {}:{line}: {source}", file.display())]
    Read {
        file: PathBuf,
        /// Number of the line that could not be read, from one.
        line: u64,
        /// The system's error.
        #[source]
        source: io::Error,
    },
}

impl PlanError {
    pub(super) fn text(text: &str, reason: impl Into<String>) -> PlanError {
        PlanError::Text { text: text.into(), reason: reason.into() }
    }

    pub(super) fn line(file: &Path, line: u64, reason: impl Into<String>) -> PlanError {
        PlanError::Line { file: file.into(), line, reason: reason.into() }
    }
}
