//! What is wrong with a store file, with the evidence and what to change.

use std::fmt;

use notation::yaml::Location;
use record::format::printable;
use storefile::StoreFile;

/// The most lines and characters that are shown of one request, response or log.
const LINES_MAX: usize = 24;
const LINE_CHARS_MAX: usize = 600;

const ADVICE: &str = "to do";

/// A sentence, and labelled rows below it.
#[derive(Debug, Clone)]
pub struct Finding {
    what: String,
    rows: Vec<Row>,
    is_of_store: bool,
}

/// A label, and a text of any number of lines.
pub(super) type Row = (String, String);

impl Finding {
    pub fn new(what: impl Into<String>) -> Finding {
        Finding { what: what.into(), rows: Vec::new(), is_of_store: false }
    }

    pub(super) fn row(self, label: impl Into<String>, text: impl Into<String>) -> Finding {
        self.rows([(label.into(), text.into())])
    }

    pub(super) fn rows(mut self, rows: impl IntoIterator<Item = Row>) -> Finding {
        self.rows.extend(rows);
        self
    }

    /// Quotes a line of the file.
    pub(super) fn at(self, file: &StoreFile, location: Option<Location>) -> Finding {
        match location.and_then(|location| file.text.lines().nth(location.line.checked_sub(1)?)) {
            Some(line) => self.row(file.cite(location), line.trim()),
            None => self,
        }
    }

    pub(super) fn advice(self, text: impl Into<String>) -> Finding {
        self.row(ADVICE, text)
    }

    /// If the same has worked before this partition, makes it a finding about the store, without advice on the file.
    pub(super) fn after(mut self, partition: Option<&str>) -> Finding {
        let Some(partition) = partition else { return self };
        self.what = format!("after {partition}: {}", self.what);
        self.rows.retain(|(label, _)| label != ADVICE);
        self.is_of_store = true;
        self.advice(
            "with the same file, this worked before the partition. See the logs of the nodes, and whether the store\n\
             has a setting to recover by itself. If nodes catch up through a further port, declare it",
        )
    }

    pub(super) fn is_of_store(&self) -> bool {
        self.is_of_store
    }
}

/// Replaces control characters, so that a store's output cannot control the terminal.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shown_lines(&self.what).join("\n"))?;
        let labels = self.rows.iter().map(|(label, _)| label.chars().count());
        let width = labels.max().unwrap_or(0);
        for (label, text) in &self.rows {
            let mut label = printable(label);
            for line in shown_lines(text) {
                let row = format!("  {:width$}  {line}", std::mem::take(&mut label));
                write!(f, "\n{}", row.trim_end())?;
            }
        }
        Ok(())
    }
}

fn shown_lines(text: &str) -> Vec<String> {
    let text = edges::secrets::mask_known(text);
    let lines: Vec<&str> = text.trim_end().lines().collect();
    let shorten = |line: &&str| {
        let line = printable(&line.replace('\t', "    "));
        match line.char_indices().nth(LINE_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &line[..end]),
            None => line,
        }
    };
    let mut shown: Vec<String> = lines.iter().take(LINES_MAX).map(shorten).collect();
    match lines.len() {
        0 => shown.push("(empty)".to_owned()),
        count if count > LINES_MAX => shown.push(format!("… and {} more lines", count - LINES_MAX)),
        _ => {}
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_aligned_and_cannot_control_the_terminal() {
        let finding = Finding::new("wrong")
            .row("received", "200 OK\r\n\r\n\u{1b}[2Jv\n")
            .row("log", "")
            .advice("mend it");
        let expected =
            "wrong\n  received  200 OK\n\n            \u{fffd}[2Jv\n  log       (empty)\n  to do     mend it";
        assert_eq!(finding.to_string(), expected);
    }

    #[test]
    fn long_texts_are_cut() {
        let shown = Finding::new("a").row("b", format!("{}\n", "é".repeat(5000)).repeat(100));
        let shown = shown.to_string();
        assert!(shown.ends_with("… and 76 more lines") && shown.chars().count() < 16_000);
    }
}
