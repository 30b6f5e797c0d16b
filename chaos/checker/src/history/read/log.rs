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

use serde::Deserialize;

use super::error::ParseError;
use super::fields::Fields;
use super::form::Form;
use super::operation::is_nemesis;
use super::syntax::{Forms, Syntax};
use crate::history::Function;
use crate::history::event::kind_named;

/// The loggers that write operations: the second one since Jepsen 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The logger and the message in a line of a log that Jepsen has written with `--logging-json`.
pub(super) fn from_json(line: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Entry {
        logger_name: String,
        message: String,
    }
    if !line.starts_with('{') {
        return None;
    }
    let entry: Entry = serde_json::from_str(line).ok()?;
    let first_line = entry.message.lines().next().unwrap_or_default();
    Some(format!("{}: {first_line}", entry.logger_name))
}

/// The fields in a line; `None` if it has no operation.
pub(super) fn fields(line: &str) -> Result<Option<Fields<'_>>, ParseError> {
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
    let mut forms = Forms::new(Syntax::Edn, &line[begin..], begin);
    let mut column = |name: &str| {
        let form = forms.next()?;
        form.ok_or_else(|| forms.error_here(format!("the line ends before its {name}")))
    };
    let mut fields = Fields { at: begin, process: Some(column("process")?), ..Fields::default() };
    // The rest of a line of the nemesis need not be EDN.
    if !is_nemesis(&fields) {
        (fields.kind, fields.f) = (Some(column("type")?), Some(column("function")?));
    }
    if is_nemesis(&fields) {
        return Ok(Some(fields));
    }
    fields.value = Some(column("value")?);
    match forms.clone().rest() {
        Some(rest) if rest.source.starts_with(":hint") => {
            let is_ok = fields.kind.is_some_and(|kind| kind.name().eq_ignore_ascii_case("ok"));
            fields.raft_index = hint(forms)?.filter(|_| is_ok);
        }
        rest => fields.error = rest,
    }
    Ok(Some(fields))
}

/// The offset at which an operation would start: at the start of the line, or after the name of the logger. An error text may name a logger
/// too.
fn operation_at(line: &str) -> usize {
    // This also removes the colon of `:nemesis`, which is recognised without it.
    let skipped =
        |at: usize| line.len() - line[at..].trim_start_matches([':', '-', ' ', '\t', '\u{a0}']).len();
    let behind = |logger: &&str| line.find(*logger).map(|at| at + logger.len());
    match LOGGERS.iter().filter_map(behind).min() {
        Some(behind) if !is_operation(&line[skipped(0)..]) => skipped(behind),
        _ => skipped(0),
    }
}

/// Whether the text starts with a process and a keyword; with a type and a function, if the process has a name. The loggers also
/// write other lines.
fn is_operation(text: &str) -> bool {
    let mut columns = text.split_whitespace();
    let process = columns.next().unwrap_or_default();
    let mut keyword = || columns.next()?.strip_prefix(':');
    let Some(kind) = keyword() else { return false };
    if process == "nemesis" || process.bytes().all(|byte| byte.is_ascii_digit()) {
        return true;
    }
    let name = process.trim_matches('"');
    let is_name = name.starts_with(char::is_alphabetic)
        && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
    let is_function = |f: &str| kind == "info" || f == "txn" || Function::from_name(f).is_some();
    is_name && kind_named(kind).is_some() && keyword().is_some_and(is_function)
}

/// The offset of an operation without a process or with a missing colon: two adjacent columns are a type and a function, and at least
/// one of them is a keyword.
fn malformed_operation_at<'a>(line: &'a str) -> Option<usize> {
    let other = |c: char| !c.is_ascii_alphanumeric();
    // Ignores stray characters on both sides of a name.
    let name = |column: &'a str| column.trim_matches(other).rsplit(other).next().unwrap_or_default();
    let is_keyword = |column: &str| {
        let mut behind_colons = column.split(':').skip(1);
        behind_colons.any(|rest| rest.starts_with(|c: char| c.is_ascii_alphabetic()))
    };
    let mut columns = line.split_ascii_whitespace().peekable();
    while let Some(column) = columns.next() {
        let next = columns.peek()?;
        let is_operation = kind_named(name(column)).is_some()
            && (name(next) == "txn" || Function::from_name(name(next)).is_some());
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
fn hint(mut forms: Forms<'_>) -> Result<Option<Form<'_>>, ParseError> {
    forms.next()?;
    match forms.next()? {
        Some(hint) if hint.number().is_some() => Ok((hint.number() != Some(0)).then_some(hint)),
        _ => Err(forms.error_here("expected a number after :hint")),
    }
}
