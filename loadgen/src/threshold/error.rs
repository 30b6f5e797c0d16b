//! Parse errors with their position.

use std::fmt;

/// A parse error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ThresholdError {
    /// The whole expression.
    pub expression: String,
    /// First byte of the wrong part; the length of the expression if something is missing at its end.
    pub start: usize,
    /// Byte after the wrong part.
    pub end: usize,
    /// What is wrong, and what is expected.
    pub message: String,
}

impl std::error::Error for ThresholdError {}

impl fmt::Display for ThresholdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = |text: &str| text.chars().count();
        let before = width(&self.expression[..self.start]);
        let marked = width(&self.expression[self.start..self.end]).max(1);
        writeln!(f, "{}", self.message)?;
        writeln!(f, "  {}", self.expression)?;
        write!(f, "  {}{}", " ".repeat(before), "^".repeat(marked))
    }
}
