//! Why a scenario cannot be used.

use std::fmt;

use hosts::yaml::{Problem, Severity};

/// Why a scenario cannot be used. The message lists every problem with line, column and snippet.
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
    #[error("{}", Rendered { file, text, problems })]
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
        let errors = problems
            .iter()
            .filter(|problem| problem.severity == Severity::Error);
        let all_unsupported = errors.clone().all(|problem| problem.is_lack);
        errors
            .take(1)
            .filter(|_| all_unsupported)
            .map(|problem| &*problem.message)
            .next()
    }
}

struct Rendered<'a> {
    file: &'a str,
    text: &'a str,
    problems: &'a [Problem],
}

impl fmt::Display for Rendered<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, problem) in self.problems.iter().enumerate() {
            let separator = if n > 0 { "\n" } else { "" };
            let rendered = problem.render(self.file, self.text);
            let rendered = if n + 1 == self.problems.len() {
                rendered.trim_end()
            } else {
                &rendered
            };
            write!(f, "{separator}{rendered}")?;
        }
        Ok(())
    }
}
