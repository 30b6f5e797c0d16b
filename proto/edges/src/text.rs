//! Untrusted text: what a store, a host or a file says stays text, wherever it is shown.
//!
//! One function decides which characters are not shown as they are. Each format then escapes its own syntax.

use std::fmt::Write as _;

/// CI servers obey these anywhere in a line of a job's output: GitHub, Azure and TeamCity.
const CI_COMMANDS: [&str; 3] = ["##[", "##vso[", "##teamcity["];

const CONTROL_SEQUENCE: &str = "\u{1b}[";

/// Whether a character controls a terminal, breaks a line, changes the writing direction, has no width, or is not allowed in XML.
fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}'
                | '\u{200b}'..='\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{2069}'
                | '\u{feff}'
                | '\u{fffe}'
                | '\u{ffff}'
        )
}

fn is_hidden_in_lines(c: char) -> bool {
    is_hidden(c) && !matches!(c, '\n' | '\t')
}

/// Untrusted text, safe to print: control, bidirectional and zero-width characters are replaced.
pub fn printable(text: &str) -> String {
    text.replace(is_hidden, "\u{fffd}")
}

/// Like [`printable`], but line feeds and tabs stay.
pub fn printable_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace(is_hidden_in_lines, "\u{fffd}")
}

/// Whether the control sequences for colours stay in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colours {
    /// The sequences are our own: the text between them has been through [`printable`].
    Kept,
    /// The sequences are shown like any other control sequence.
    Escaped,
}

/// Lines for a terminal or the log of a CI job. What either would obey is written as `\u001b`, so JSON keeps its meaning.
pub fn for_terminal(text: &str, colours: Colours) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut is_line_start = true;
    for (at, c) in text.char_indices() {
        let rest = &text[at..];
        let is_obeyed = match c {
            '\r' if rest.starts_with("\r\n") => continue,
            '\u{1b}' => colours == Colours::Escaped || !is_colour(rest),
            ':' => is_line_start && is_workflow_command(rest),
            '#' => CI_COMMANDS.iter().any(|command| rest.starts_with(command)),
            c => is_hidden_in_lines(c),
        };
        if is_obeyed {
            write!(shown, "\\u{:04x}", u32::from(c)).expect("writing to a string cannot fail");
        } else {
            shown.push(c);
        }
        is_line_start = c == '\n' || (is_line_start && c.is_whitespace());
    }
    shown
}

fn is_colour(text: &str) -> bool {
    text.strip_prefix(CONTROL_SEQUENCE).is_some_and(|rest| after_parameters(rest).starts_with('m'))
}

fn after_parameters(sequence: &str) -> &str {
    sequence.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';')
}

/// The text without the control sequences that set colours, move the cursor or erase.
pub fn without_colours(text: &str) -> String {
    let mut parts = text.split(CONTROL_SEQUENCE);
    let first = parts.next();
    let rest = parts.map(|part| {
        after_parameters(part.trim_start_matches('?'))
            .strip_prefix(|c: char| c.is_ascii_alphabetic())
            .unwrap_or(part)
    });
    first.into_iter().chain(rest).collect()
}

/// Whether the text is a GitHub workflow command, such as `::error::text`. An IPv6 address has `::` only once.
fn is_workflow_command(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    line.strip_prefix("::").is_some_and(|rest| rest.starts_with(char::is_alphabetic) && rest.contains("::"))
}

/// The text without its middle, if it has more than `chars_max` characters. An error begins with its subject and ends with its advice.
pub fn shortened(text: &str, chars_max: usize) -> String {
    let length = text.chars().count();
    if length <= chars_max {
        return text.to_owned();
    }
    let head: String = text.chars().take(chars_max / 7).collect();
    let tail: String = text.chars().skip(length - 2 * chars_max / 7).collect();
    format!("{head} … {tail}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_cannot_control_the_terminal() {
        assert_eq!(printable("\u{1b}[2Jn1\n"), "\u{fffd}[2Jn1\u{fffd}");
        assert_eq!(printable("a\u{202e}b\u{200b}c\u{9b}d\u{fffe}"), "a\u{fffd}b\u{fffd}c\u{fffd}d\u{fffd}");
        assert_eq!(printable("knoten-ä"), "knoten-ä");
        assert_eq!(printable_lines("a\r\n\tb\rc\0"), "a\n\tb\u{fffd}c\u{fffd}");
    }

    #[test]
    fn neither_a_terminal_nor_a_ci_server_gets_a_command() {
        for (text, shown) in [
            ("\u{1b}[31ma\r\n\tb\r", "\\u001b[31ma\n\tb\\u000d"),
            ("a\n  ::error file=x::b", "a\n  \\u003a:error file=x::b"),
            ("a ##[group] ##vso[task.x]", "a \\u0023#[group] \\u0023#vso[task.x]"),
            ("::1 and ::2\n::ffff:1\na ::b::c\n### d", "::1 and ::2\n::ffff:1\na ::b::c\n### d"),
        ] {
            assert_eq!(for_terminal(text, Colours::Escaped), shown);
        }
        assert_eq!(
            for_terminal("\u{1b}[1;32ma\u{1b}[2J\u{1b}]0;m", Colours::Kept),
            "\u{1b}[1;32ma\\u001b[2J\\u001b]0;m"
        );
    }

    #[test]
    fn a_long_text_keeps_both_ends() {
        assert_eq!(shortened("äbcdefghijklmn", 14), "äbcdefghijklmn");
        assert_eq!(shortened("äbcdefghijklmnö", 14), "äb … lmnö");
    }
}
