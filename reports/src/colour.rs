//! Colours for the summary of a run on a terminal.
//!
//! Colours only repeat what the words say. Text from a record was sanitized before, so the only control sequences are
//! those added here.

use std::io::{self, IsTerminal};

use clap::ValueEnum;
use record::format::printable;

use crate::view::Tone;

/// `--color`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum ColorMode {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Always, `NO_COLOR` or not.
    Always,
    /// Never.
    Never,
}

impl ColorMode {
    /// Colours a finished summary by the beginnings of its lines, if standard output is to have colours. Methods such as
    /// [`JudgedRun::summary_in`](crate::JudgedRun::summary_in) know the colour of each line instead.
    pub fn paint(self, summary: String) -> String {
        if self.on_stdout() { coloured(&summary) } else { summary }
    }

    /// Joins lines, in their colours if standard output is to have them, and without the control characters that text from a record
    /// may have.
    pub(crate) fn joined(self, lines: &[Line]) -> String {
        let is_coloured = self.on_stdout();
        lines.iter().map(|line| line.text(is_coloured) + "\n").collect()
    }

    /// Whether to colour standard output (no-color.org).
    fn on_stdout(self) -> bool {
        let set = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        match self {
            ColorMode::Always => true,
            ColorMode::Never => false,
            ColorMode::Auto => {
                io::stdout().is_terminal()
                    && set("NO_COLOR").is_none()
                    && set("TERM").is_some_and(|term| term != "dumb")
            }
        }
    }
}

/// The mark of a fault without effect.
pub(crate) const NO_EFFECT: &str = "NO EFFECT SHOWN";

const GOOD: &str = "32";
const BAD: &str = "31";
const UNSURE: &str = "33";
const ALLOWED: &str = "35";
const FAINT: &str = "2";

/// A line of a summary, of which one part may stand out.
#[derive(Default)]
pub(crate) struct Line {
    before: String,
    word: String,
    after: String,
    /// Parameters of the control sequence for `word`.
    style: Option<String>,
}

impl Line {
    /// A line with a word in the colour of a tone.
    pub(crate) fn marked(before: &str, word: &str, tone: Tone, after: &str) -> Line {
        let colour = match tone {
            Tone::Good => Some(GOOD),
            Tone::Allowed => Some(ALLOWED),
            Tone::Warning => Some(UNSURE),
            Tone::Bad => Some(BAD),
            Tone::Neutral => None,
        };
        Line {
            before: before.to_owned(),
            word: word.to_owned(),
            after: after.to_owned(),
            style: colour.map(str::to_owned),
        }
    }

    /// The first line: its word is bold too.
    pub(crate) fn headline(word: &str, tone: Tone, after: &str) -> Line {
        let mut line = Line::marked("", word, tone, after);
        line.style = line.style.map(|colour| format!("1;{colour}"));
        line
    }

    /// An indented line with a faint label.
    pub(crate) fn faint(label: &str, after: &str) -> Line {
        Line { style: Some(FAINT.to_owned()), ..Line::marked("  ", label, Tone::Neutral, after) }
    }

    fn text(&self, is_coloured: bool) -> String {
        let Line { before, word, after, style } = self;
        match style {
            Some(style) if is_coloured => {
                let [before, word, after] = [before.as_str(), word.as_str(), after.trim_end()].map(printable);
                format!("{before}\x1b[{style}m{word}\x1b[0m{after}")
            }
            _ => printable(format!("{before}{word}{after}").trim_end()),
        }
    }
}

impl From<String> for Line {
    fn from(before: String) -> Line {
        Line { before, ..Line::default() }
    }
}

/// For [`ColorMode::paint`], which has only the text: prefixes of lines, and their colours.
const PREFIXES: [(&str, &str); 23] = [
    ("PASS", GOOD),
    ("ALLOWED ANOMALY", ALLOWED),
    ("VALID", GOOD),
    ("VIOLATION", BAD),
    ("LIVENESS VIOLATION", BAD),
    ("IMPOSSIBLE VALUES", BAD),
    ("FAILURES", BAD),
    ("ABORTED", BAD),
    ("THRESHOLD FAILED", BAD),
    ("INCONCLUSIVE", UNSURE),
    ("ERROR", UNSURE),
    ("OVERLOADED", UNSURE),
    ("GENERATOR-BOUND", UNSURE),
    ("NOISY", UNSURE),
    ("UNSTEADY", UNSURE),
    ("TOO THIN", UNSURE),
    ("  pass ", GOOD),
    ("  violation ", BAD),
    ("  liveness violation ", BAD),
    ("  inconclusive ", UNSURE),
    ("  allowed ", ALLOWED),
    ("  note:", UNSURE),
    ("  rerun:", FAINT),
];

fn coloured(summary: &str) -> String {
    let mut text = String::with_capacity(summary.len() + 200);
    for line in summary.split_inclusive('\n') {
        match PREFIXES.iter().find(|(prefix, _)| line.starts_with(prefix)) {
            Some((prefix, colour)) => {
                let bold = if prefix.starts_with(' ') { "" } else { "1;" };
                text += &format!("\x1b[{bold}{colour}m{prefix}\x1b[0m{}", &line[prefix.len()..]);
            }
            None => text += &line.replace(NO_EFFECT, &format!("\x1b[{UNSURE}m{NO_EFFECT}\x1b[0m")),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_colour_that_its_writer_gave_it_whatever_it_says() {
        let lines = [
            Line::headline("VIOLATION", Tone::Bad, "  lost\x1b"),
            Line::from(format!("  pass {NO_EFFECT} ")),
            Line::marked("  ", "note:", Tone::Warning, " late"),
        ];
        assert_eq!(
            ColorMode::Always.joined(&lines),
            "\x1b[1;31mVIOLATION\x1b[0m  lost\u{fffd}\n  pass NO EFFECT SHOWN\n  \x1b[33mnote:\x1b[0m late\n"
        );
        assert_eq!(
            ColorMode::Never.joined(&lines),
            "VIOLATION  lost\u{fffd}\n  pass NO EFFECT SHOWN\n  note: late\n"
        );
    }

    #[test]
    fn colouring_keeps_the_text() {
        let plain = "LIVENESS VIOLATION  no write\n  pass         lost_writes: none\n  #1 kill: NO EFFECT SHOWN (x)\n  load: 3\n";
        let text = coloured(plain);
        assert!(text.starts_with("\x1b[1;31mLIVENESS VIOLATION\x1b[0m  no write"), "{text:?}");
        let mut stripped = String::new();
        for part in text.split('\x1b') {
            stripped +=
                part.strip_prefix('[').and_then(|rest| rest.split_once('m')).map_or(part, |(_, rest)| rest);
        }
        assert_eq!(stripped, plain);
    }
}
