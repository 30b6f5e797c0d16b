//! Breaks the lines of a message or a summary between words, so that a terminal does not break them inside one.

use crate::text::without_colours;

/// The labels of lines with a command, which has to stay one line to be copied.
const COMMAND_LABELS: [&str; 6] = ["rerun:", "resume:", "replay:", "shrink:", "next:", "load:"];
/// A line that has one of these is part of an excerpt of a file.
const EXCERPT_SIGNS: [char; 2] = ['│', '┌'];

/// The text with lines of at most `width` columns. Commands, rows of tables, excerpts of files and JSON stay as they are, and so does a
/// word that is longer.
pub(crate) fn wrapped(text: &str, width: usize) -> String {
    if text.starts_with(['{', '[']) {
        return text.to_owned();
    }
    let lines = text.split('\n').map(|line| {
        if columns(line) <= width || is_rigid(line) {
            line.to_owned()
        } else {
            broken(line, width)
        }
    });
    Vec::from_iter(lines).join("\n")
}

fn is_rigid(line: &str) -> bool {
    let plain = without_colours(line);
    let mut words = plain.split_whitespace();
    let (first, has_flag) = (
        words.next().unwrap_or_default(),
        words.any(|word| word.starts_with("--")),
    );
    let is_program = ["chaos", "loadgen", "env"].contains(&first.rsplit('/').next().unwrap_or(first));
    let is_command = is_program || has_flag && COMMAND_LABELS.contains(&first);
    let cells = plain.split("  ").filter(|cell| !cell.trim().is_empty());
    is_command || cells.count() > 2 || line.contains(EXCERPT_SIGNS)
}

/// Further lines begin below the text after a label, or else two columns further in than the first.
fn broken(line: &str, width: usize) -> String {
    let plain = without_colours(line);
    let margin = plain.len() - plain.trim_start().len();
    let after_label = plain[margin..]
        .find("  ")
        .map(|gap| plain.len() - plain[margin + gap..].trim_start().len());
    let indent = after_label
        .map(|at| columns(&plain[..at]))
        .filter(|indent| *indent <= width / 4)
        .unwrap_or(margin + 2);
    let (mut text, mut column) = (String::new(), 0);
    for word in words(line, width.saturating_sub(indent)) {
        if column > indent && column + columns(word.trim_end()) > width {
            text.truncate(text.trim_end().len());
            text += &format!("\n{:indent$}", "");
            column = indent;
        }
        text += word;
        column += columns(word);
    }
    text
}

/// The words with the blanks after them. Text in backticks is one word if it has at most `room` columns.
fn words(mut rest: &str, room: usize) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let quoted = rest.strip_prefix('`').and_then(|inner| inner.find('`'));
        let from = quoted.filter(|end| end + 3 <= room).map_or(0, |end| end + 2);
        let blank = rest[from..].find(' ').map_or(rest.len(), |at| from + at);
        let (word, after) = rest.split_at(rest.len() - rest[blank..].trim_start_matches(' ').len());
        rest = after;
        (!word.is_empty()).then_some(word)
    })
}

fn columns(text: &str) -> usize {
    without_colours(text).chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_break_between_words_and_go_on_below_their_beginning() {
        for (text, expected) in [
            (
                "\u{1b}[32mPASS\u{1b}[0m  none of 8,067 acknowledged writes was lost\n",
                "\u{1b}[32mPASS\u{1b}[0m  none of 8,067 acknowledged writes\n      was lost\n",
            ),
            (
                "error: the run has no verdict; use `chaos replay läuft` first",
                "error: the run has no verdict; use\n  `chaos replay läuft` first",
            ),
        ] {
            assert_eq!(wrapped(text, 40), expected);
        }
    }

    #[test]
    fn no_width_loses_or_changes_a_word() {
        let text = "  é:  use `--with clé=…` or ``, but not ` alone, `é`";
        for width in 0..60 {
            assert!(
                wrapped(text, width)
                    .split_whitespace()
                    .eq(text.split_whitespace()),
                "{width}"
            );
        }
    }

    #[test]
    fn what_is_copied_or_aligned_stays_in_one_line() {
        for text in [
            "  rerun:  chaos run leader-kill --seed 1 --engine sim",
            "target/debug/chaos run leader-kill --seed 1 --engine sim",
            "  9.269077 s  9.274947 s  n3    read of a key with a long name",
            "3 │ command: [my-store, --port, '{api.port}', --data, '{data}']",
            r#"{"reason": "none of 8,067 acknowledged writes was lost"}"#,
        ] {
            assert_eq!(wrapped(text, 40), text);
        }
    }
}
