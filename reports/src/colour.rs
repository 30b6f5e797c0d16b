//! Colours for the summary of a run on a terminal.
//!
//! Colours only repeat what the words say. Text from a record was sanitized before, so the only control sequences are
//! those added here.

use std::io::{self, IsTerminal};

use clap::ValueEnum;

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
    /// Colours a summary if standard output is to have colours.
    pub fn paint(self, summary: String) -> String {
        if self.on_stdout() {
            coloured(&summary)
        } else {
            summary
        }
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

/// The mark of a fault without effect, which is coloured wherever it stands.
pub(crate) const NO_EFFECT: &str = "NO EFFECT SHOWN";

const GOOD: &str = "32";
const BAD: &str = "31";
const UNSURE: &str = "33";
const ALLOWED: &str = "35";
const FAINT: &str = "2";

/// Prefixes of lines, and their colours.
const PREFIXES: [(&str, &str); 21] = [
    ("PASS", GOOD),
    ("ALLOWED ANOMALY", ALLOWED),
    ("VALID", GOOD),
    ("VIOLATION", BAD),
    ("LIVENESS VIOLATION", BAD),
    ("IMPOSSIBLE VALUES", BAD),
    ("FAILURES", BAD),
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
    fn colouring_keeps_the_text() {
        let plain = "LIVENESS VIOLATION  no write\n  pass         lost_writes: none\n  #1 kill: NO EFFECT SHOWN (x)\n  load: 3\n";
        let text = coloured(plain);
        assert!(
            text.starts_with("\x1b[1;31mLIVENESS VIOLATION\x1b[0m  no write"),
            "{text:?}"
        );
        let mut stripped = String::new();
        for part in text.split('\x1b') {
            stripped += part
                .strip_prefix('[')
                .and_then(|rest| rest.split_once('m'))
                .map_or(part, |(_, rest)| rest);
        }
        assert_eq!(stripped, plain);
    }
}
