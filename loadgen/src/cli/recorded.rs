//! Converts errors of records and of [`reports::cli`] to the exit codes of this program.

use record::RecordError;
use reports::cli::CommandError as ReportsError;

use super::CommandError;

impl From<ReportsError> for CommandError {
    fn from(error: ReportsError) -> CommandError {
        match error {
            ReportsError::Usage(text) => CommandError::usage(text),
            ReportsError::Record(error) => error.into(),
            ReportsError::Failed(text) => CommandError::environment(text),
        }
    }
}

impl From<RecordError> for CommandError {
    fn from(error: RecordError) -> CommandError {
        match error {
            RecordError::NotARun { .. } | RecordError::IsAHunt { .. } | RecordError::NotEmpty { .. } => {
                CommandError::usage(error)
            }
            _ => CommandError::environment(error),
        }
    }
}
