//! Why a scenario cannot be used.

use notation::yaml::{Problem, Severity, show_problems};

/// Why a scenario cannot be used. The message lists the first problems with line, column and snippet.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// The file cannot be read.
    #[error("error: cannot read scenario {file}: {source}")]
    Unreadable {
        /// The path as given.
        file: String,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The scenario has errors.
    #[error("{}", show_problems(problems, "\n", |problem| problem.render(file, text)))]
    Wrong {
        /// The path as given.
        file: String,
        /// The text of the file.
        text: String,
        /// All errors and warnings, in the order of the file.
        problems: Vec<Problem>,
    },
}

impl ScenarioError {
    /// The first error, if all errors are features that the store lacks.
    pub fn lack(&self) -> Option<&str> {
        let ScenarioError::Wrong { problems, .. } = self else {
            return None;
        };
        let errors = problems.iter().filter(|problem| problem.severity == Severity::Error);
        let all_unsupported = errors.clone().all(|problem| problem.is_lack);
        errors.take(1).filter(|_| all_unsupported).map(|problem| &*problem.message).next()
    }
}
