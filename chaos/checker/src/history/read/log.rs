//! Parses operations in a Jepsen log, or alone as in `history.txt`.
//!
//! ```text
//! INFO  jepsen.util - 0  :invoke  :read  nil
//! 2021-02-26 23:39:01,300{GMT}  INFO  [jepsen worker 1] jepsen.util: 1  :ok  :write  [0 2]
//! 2  :info  :write  3  :timed-out
//! INFO  jepsen.util - 6   :ok :write   38   :hint 2
//! ```
//!
//! Columns are separated by tabs or spaces. An error or a `:hint` may follow the value. The hint is the etcd revision of the write, or
//! of the write that a read observed, and becomes the index of the event. The order of lines is the clock.

use record::EventKind;

use super::edn::{Forms, Kind};
use super::error::ParseError;
use super::jepsen::{JepsenParser, function, is_nemesis, kind};
use super::{Parsed, ParsedEvent};
use crate::history::Function;
use crate::history::event::kind_named;

/// The loggers that write operations: the second one since Jepsen 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// Parses a line; `None` if it has no operation.
pub(super) fn event<'a>(jepsen: &mut JepsenParser, line: &'a str) -> Result<Option<Parsed<'a>>, ParseError> {
    let begin = operation_at(line);
    if !is_operation(&line[begin..]) {
        return match malformed_operation_at(line) {
            None => Ok(None),
            Some(at) => {
                let problem = "malformed operation; expected `process :type :function value`";
                Err(ParseError::new(at, problem))
            }
        };
    }
    let mut forms = Forms::new(&line[begin..], begin);
    let mut column = |name: &str| {
        let form = forms.next()?;
        form.ok_or_else(|| forms.error_here(format!("the line ends before its {name}")))
    };
    let process = column("process")?;
    if is_nemesis(&process) {
        return Ok(Some(Parsed::Nemesis));
    }
    let process = process.number()?;
    let kind = kind(&column("type")?)?;
    let f = function(&column("function")?)?;
    let value = column("value")?;
    let (key, value, inline_error) = jepsen.subject(process, kind, f, Some(value))?;
    let rest = forms.rest().trim_end();
    let (index, error) = match rest {
        "" => (None, inline_error),
        _ if rest.starts_with(":hint") => (hint(forms)?, inline_error),
        _ => (None, Some(rest.trim_start_matches(':').into())),
    };
    Ok(Some(Parsed::Event(ParsedEvent {
        process,
        kind,
        f,
        key,
        value,
        time: None,
        index: index.filter(|_| kind == EventKind::Ok),
        term: None,
        node: None,
        error,
    })))
}

/// The offset at which an operation would start: after the name of the logger, or at the start of the line.
fn operation_at(line: &str) -> usize {
    let behind = |logger: &&str| line.find(*logger).map(|at| at + logger.len());
    let behind = LOGGERS.iter().find_map(behind).unwrap_or(0);
    // This also removes the colon of `:nemesis`, which is recognised without it.
    let operation = line[behind..].trim_start_matches([':', '-', ' ', '\t', '\u{a0}']);
    line.len() - operation.len()
}

/// Whether the text starts with a process and a keyword. The loggers also write other lines.
fn is_operation(text: &str) -> bool {
    let mut columns = text.split_whitespace();
    let process = columns.next().unwrap_or_default();
    let number = !process.is_empty() && process.bytes().all(|byte| byte.is_ascii_digit());
    let keyword = columns.next().is_some_and(|column| column.starts_with(':'));
    keyword && (number || process == "nemesis")
}

/// The offset of an operation without a process or with a missing colon: two adjacent columns are a type and a function, and at least
/// one of them is a keyword.
fn malformed_operation_at<'a>(line: &'a str) -> Option<usize> {
    let other = |c: char| !c.is_ascii_alphanumeric();
    // Ignores stray characters on both sides of a name.
    let name = |column: &'a str| {
        column
            .trim_matches(other)
            .rsplit(other)
            .next()
            .unwrap_or_default()
    };
    let is_keyword = |column: &str| {
        let mut behind_colons = column.split(':').skip(1);
        behind_colons.any(|rest| rest.starts_with(|c: char| c.is_ascii_alphabetic()))
    };
    let mut columns = line.split_ascii_whitespace().peekable();
    while let Some(column) = columns.next() {
        let next = columns.peek()?;
        let is_operation = kind_named(name(column)).is_some() && Function::from_name(name(next)).is_some();
        if is_operation && (is_keyword(column) || is_keyword(next)) {
            return Some(column.as_ptr() as usize - line.as_ptr() as usize);
        }
    }
    None
}

/// Whether the value in a line without a line end may be truncated. Only `nil` and values with a closing bracket or quote are certainly
/// complete.
pub(super) fn may_be_truncated(line: &str) -> bool {
    let last = line.split_whitespace().next_back().unwrap_or_default();
    let is_complete = last.ends_with([']', ')', '}', '"']) || last.eq_ignore_ascii_case("nil");
    !is_complete && is_operation(&line[operation_at(line)..])
}

/// The number after `:hint`; zero means no hint.
fn hint(mut forms: Forms<'_>) -> Result<Option<u64>, ParseError> {
    forms.next()?;
    match forms.next()? {
        Some(number) if number.kind == Kind::Atom => {
            number.number().map(|number| (number > 0).then_some(number))
        }
        _ => Err(forms.error_here("expected a number after :hint")),
    }
}
