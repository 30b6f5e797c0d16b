//! Errors of commands, by what the user can do about them.

use record::{RecordError, with_causes};

use crate::formats::FormatError;

/// Error of a command. Each program maps it to its own exit codes.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// Invalid arguments.
    #[error("{0}")]
    Usage(String),
    /// The path is not a run, or cannot be read.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An I/O error, or data missing in the record.
    #[error("{0}")]
    Failed(String),
}

impl CommandError {
    pub(super) fn usage(text: impl Into<String>) -> CommandError {
        CommandError::Usage(text.into())
    }
}

impl From<FormatError> for CommandError {
    fn from(error: FormatError) -> CommandError {
        match error {
            FormatError::Record(error) => error.into(),
            FormatError::Selection(error) if error.is_usage() => CommandError::Usage(error.to_string()),
            FormatError::NoSuites(_) => CommandError::Usage(error.to_string()),
            error => CommandError::Failed(with_causes(&error)),
        }
    }
}

impl From<std::io::Error> for CommandError {
    fn from(error: std::io::Error) -> CommandError {
        CommandError::Failed(error.to_string())
    }
}
