//! Breaks the lines of a message or a summary between words, so that a terminal does not break them inside one.

use crate::text::without_colours;

/// The labels of lines with a command, which has to stay one line to be copied.
const COMMAND_LABELS: [&str; 8] =
    ["rerun", "repeat", "resume", "replay", "shrink", "next", "generate load", "run it with"];
/// Stands between the number and the text of a line in an excerpt of a file. The line below has carets.
const GUTTER: &str = " │ ";

/// The text with lines of at most `width` columns. Commands and JSON stay as they are, and so does a word that is longer.
pub(crate) fn wrapped(text: &str, width: usize) -> String {
    if text.starts_with(['{', '[']) {
        return text.to_owned();
    }
    let (mut lines, mut fitted) = (text.split('\n').peekable(), Vec::new());
    while let Some(line) = lines.next() {
        if let Some(excerpt) = lines.peek().and_then(|marks| excerpt(line, marks, width)) {
            fitted.push(excerpt);
            lines.next();
        } else if columns(line) <= width || is_command(line) {
            fitted.push(line.to_owned());
        } else {
            fitted.push(broken(line, width));
        }
    }
    fitted.join("\n")
}

/// The part of a file's line that fits around its carets. A hint that does not fit beside them goes below.
fn excerpt(line: &str, marks: &str, width: usize) -> Option<String> {
    let ((number, source), (margin, marks)) = (line.split_once(GUTTER)?, marks.split_once(GUTTER)?);
    let (before, room) = (marks.find('^')?, width.saturating_sub(columns(number) + columns(GUTTER)).max(4));
    let hint = marks[before..].trim_start_matches('^');
    let start = before.saturating_sub(room / 2).min(columns(source).saturating_sub(room));
    let is_cut = |at| (at == 0 && start > 0) || (at + 1 == room && start + room < columns(source));
    let part = source.chars().skip(start).take(room).enumerate();
    let part = String::from_iter(part.map(|(at, c)| if is_cut(at) { '…' } else { c }));
    let carets = String::from_iter(marks[..marks.len() - hint.len()].chars().skip(start).take(room));
    let hint = if columns(&carets) + columns(hint) <= room {
        hint.to_owned()
    } else {
        format!("\n{}", broken(&format!("{margin} ={hint}"), width))
    };
    Some(format!("{number}{GUTTER}{part}\n{margin}{GUTTER}{carets}{hint}"))
}

fn is_command(line: &str) -> bool {
    let plain = without_colours(line);
    let begins_with_program = |text: &str| {
        let first = text.split_whitespace().next().and_then(|word| word.rsplit('/').next());
        first.is_some_and(|name| ["chaos", "loadgen", "env"].contains(&name))
    };
    let (label, rest) = plain.trim_start().split_once(": ").unwrap_or_default();
    begins_with_program(&plain)
        || COMMAND_LABELS.contains(&label) && (rest.contains(" --") || begins_with_program(rest))
}

/// Further lines begin below the last cell that starts in the left half, or else two columns further in than the first.
fn broken(line: &str, width: usize) -> String {
    let plain = without_colours(line);
    let margin = plain.len() - plain.trim_start().len();
    let gaps = plain[margin..].match_indices("  ");
    let cells = gaps.map(|(gap, _)| columns(&plain) - columns(plain[margin + gap..].trim_start()));
    let indent = cells.filter(|indent| *indent <= width / 2).last().unwrap_or(margin + 2);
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
                "pass  traffic  5617 operations acknowledged, 616 failed",
                "pass  traffic  5617 operations\n               acknowledged, 616 failed",
            ),
            ("3 │ a: b\n  │    ^ use c", "3 │ a: b\n  │    ^ use c"),
            (
                "3 │ command: [my-store, --port, 1, --data, '{dta}']\n  │                                        ^^^^^^^ did you mean `{data}`?",
                "3 │ …-store, --port, 1, --data, '{dta}']\n  │                             ^^^^^^^\n  = did you mean `{data}`?",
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
            assert!(wrapped(text, width).split_whitespace().eq(text.split_whitespace()), "{width}");
        }
    }

    #[test]
    fn what_is_copied_stays_in_one_line() {
        for text in [
            "  rerun:  chaos run leader-kill --seed 1 --engine sim",
            "target/debug/chaos run leader-kill --seed 1 --engine sim",
            "run it with: chaos run a-long-directory/scenario.yaml",
            r#"{"reason": "none of 8,067 acknowledged writes was lost"}"#,
        ] {
            assert_eq!(wrapped(text, 40), text);
        }
    }
}
