//! Problems in YAML files, rendered with the offending line.

use super::Location;

/// An error or a warning about a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Whether it is an error or a warning.
    pub severity: Severity,
    /// Its location; `None` if it concerns something missing from the file.
    pub place: Option<Location>,
    /// What is wrong, as a lower-case fragment.
    pub message: String,
    /// A suggestion, shown after the carets.
    pub hint: Option<String>,
    /// Further lines: allowed values, or what to do.
    pub notes: Vec<String>,
    /// Whether the only cause is that the store does not support a feature.
    pub is_lack: bool,
}

/// How bad a [`Problem`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// The file is rejected.
    Error,
    /// The file is used, but may test less than intended.
    Warning,
}

impl Problem {
    /// An error at this location.
    pub fn error(place: Option<Location>, message: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            place,
            message: message.into(),
            hint: None,
            notes: Vec::new(),
            is_lack: false,
        }
    }

    /// A warning at this location.
    pub fn warning(place: Option<Location>, message: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(place, message)
        }
    }

    /// Adds a suggestion, instead of an earlier one.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds a line at the end.
    pub fn note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    /// Renders the problem with its source line, without colours. The text begins with `error[scenario]` or
    /// `warning[scenario]`.
    pub fn render(&self, file: &str, source: &str) -> String {
        let severity = match self.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        format!("{severity}[scenario]: {}", self.describe(file, source))
    }

    /// The same without the severity in front.
    #[doc(hidden)]
    pub fn describe(&self, file: &str, source: &str) -> String {
        let mut text = format!("{}\n", self.message);
        let mut margin = 0;
        if let Some(place) = self.place.filter(|place| *place != Location::COMMAND_LINE) {
            let number = place.line.to_string();
            margin = number.len();
            text += &format!("{:margin$} ┌ {file}:{}:{}\n", "", place.line, place.column);
            if let Some(line) = source.lines().nth(place.line.saturating_sub(1)) {
                let before = place.column.saturating_sub(1).min(line.chars().count());
                let rest = line.chars().count() - before;
                // For a value of several lines, mark only the first.
                let carets = "^".repeat(place.length.min(rest).max(1));
                let hint = self
                    .hint
                    .as_deref()
                    .map(|hint| format!(" {hint}"))
                    .unwrap_or_default();
                text += &format!("{number} │ {}\n", line.trim_end());
                text += &format!("{:margin$} │ {:before$}{carets}{hint}\n", "", "");
            }
        } else {
            let changed = self.place.map_or("", |_| ", as the command line changes it");
            text += &format!("{:margin$} ┌ {file}{changed}\n", "");
            if let Some(hint) = &self.hint {
                text += &format!("{:margin$} = {hint}\n", "");
            }
        }
        for note in &self.notes {
            text += &format!("{:margin$} = {note}\n", "");
        }
        text
    }
}
