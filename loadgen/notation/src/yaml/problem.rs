//! Problems in YAML files, rendered with the offending line.

use edges::secrets::{mask_yaml_line, mask_yaml_message};
use record::format::{count, printable};

use super::Location;

/// The most problems of a file that are shown. One mistake in a generated file may be repeated thousands of times.
pub const PROBLEMS_SHOWN_MAX: usize = 20;
/// The most characters of a line that are shown.
const LINE_CHARS_MAX: usize = 160;
/// The most characters of a message, hint or note that are shown. Only a long quoted value exceeds this.
const SENTENCE_CHARS_MAX: usize = 600;

/// An error or a warning about a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Whether the problem is an error or a warning.
    pub severity: Severity,
    /// The location of the problem; `None` if it concerns something missing from the file.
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
        Self { severity: Severity::Warning, ..Self::error(place, message) }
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

    /// Like [`Problem::render`], but without the severity in front.
    pub fn describe(&self, file: &str, source: &str) -> String {
        let place = self.place.filter(|place| *place != Location::COMMAND_LINE);
        let line = place.and_then(|place| source.lines().nth(place.line.saturating_sub(1)));
        let shortened = |sentence: &str| shortened(&mask_yaml_message(sentence, line.unwrap_or_default()));
        let mut text = format!("{}\n", shortened(&self.message));
        let mut margin = 0;
        let hint = self.hint.as_deref().map(shortened);
        if let Some(place) = place {
            let number = place.line.to_string();
            margin = number.len();
            text += &format!("{:margin$} ┌ {file}:{}:{}\n", "", place.line, place.column);
            if let Some(line) = line {
                let (shown, carets) = excerpt(&mask_yaml_line(line), place);
                let hint = hint.map(|hint| format!(" {hint}")).unwrap_or_default();
                text += &format!("{number} │ {shown}\n");
                text += &format!("{:margin$} │ {carets}{hint}\n", "");
            }
        } else {
            let changed = self.place.map_or("", |_| ", as the command line changes it");
            text += &format!("{:margin$} ┌ {file}{changed}\n", "");
            if let Some(hint) = hint {
                text += &format!("{:margin$} = {hint}\n", "");
            }
        }
        for note in &self.notes {
            text += &format!("{:margin$} = {}\n", "", shortened(note));
        }
        text
    }
}

/// Shows the first [`PROBLEMS_SHOWN_MAX`] problems of a file, errors rather than warnings, and says how many are left out. `show` renders
/// one, and `separator` stands between two.
pub fn show_problems(problems: &[Problem], separator: &str, show: impl Fn(&Problem) -> String) -> String {
    let is_error = |problem: &Problem| problem.severity == Severity::Error;
    let errors = problems.iter().filter(|problem| is_error(problem)).count();
    let mut warnings = 0..PROBLEMS_SHOWN_MAX.saturating_sub(errors);
    let chosen = problems.iter().filter(|problem| is_error(problem) || warnings.next().is_some());
    let shown: Vec<String> = chosen.take(PROBLEMS_SHOWN_MAX).map(show).collect();
    let mut text = shown.join(separator);
    if shown.len() < problems.len() {
        text += &format!("\nand {} in this file", count(problems.len() - shown.len(), "more problem"));
    }
    text.trim_end().to_owned()
}

/// The part of a line around a place, and the carets below it.
fn excerpt(line: &str, place: Location) -> (String, String) {
    let line = line.trim_end();
    let length = line.chars().count();
    let before = place.column.saturating_sub(1).min(length + 1);
    let start = before.saturating_sub(LINE_CHARS_MAX / 2).min(length.saturating_sub(LINE_CHARS_MAX));
    let end = length.min(start + LINE_CHARS_MAX);
    let part: String = line.chars().take(end).skip(start).collect();
    let (head, tail) = (if start > 0 { "…" } else { "" }, if end < length { "…" } else { "" });
    // For a value of several lines, mark only the first.
    let carets = "^".repeat(place.length.min(end.saturating_sub(before)).max(1));
    (
        format!("{head}{}{tail}", printable(&part.replace('\t', " "))),
        " ".repeat(before - start + head.chars().count()) + &carets,
    )
}

/// A sentence that may quote a value of any length, without its middle if it is too long.
fn shortened(sentence: &str) -> String {
    printable(&edges::text::shortened(sentence, SENTENCE_CHARS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(column: usize, length: usize) -> Option<Location> {
        Some(Location { line: 1, column, length })
    }

    #[test]
    fn the_carets_are_below_the_mistake_wherever_it_is_in_a_long_line() {
        for (before, after) in [(0, 0), (3, 70_000), (70_000, 3), (70_000, 70_000), (100, 70), (70, 100)] {
            let line = format!("{}XYZ{}", "ä".repeat(before), "\u{1b}".repeat(after));
            let text = Problem::error(at(before + 1, 3), &line).describe("a.yaml", &line);
            assert!(text.len() < 3000 && !text.contains('\u{1b}'), "{before} {after}");
            let lines: Vec<&str> = text.lines().collect();
            let marked = lines[2].chars().zip(lines[3].chars()).filter(|(_, caret)| *caret == '^');
            assert_eq!(marked.map(|(letter, _)| letter).collect::<String>(), "XYZ", "{text}");
        }
        let beyond = Problem::error(at(usize::MAX, usize::MAX), "wrong").describe("a.yaml", "short");
        assert!(beyond.ends_with("^\n") && beyond.len() < 100, "{beyond}");
    }

    #[test]
    fn warnings_do_not_displace_errors() {
        let mut problems = vec![Problem::warning(None, "w"); 30];
        problems.extend([Problem::error(None, "e"), Problem::error(None, "e")]);
        let text = show_problems(&problems, "", |problem| problem.message.clone());
        assert_eq!(text, format!("{}ee\nand 12 more problems in this file", "w".repeat(18)));
    }
}
