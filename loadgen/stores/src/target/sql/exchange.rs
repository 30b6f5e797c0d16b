//! A request and the statements that it takes. Most need one, but the table may be missing, and a conditional write that
//! changes nothing must say why.

use std::fmt;

use super::Returned;
use crate::wire::{Received, Request, RpcStatus};

/// The codes for a missing table, of PostgreSQL and of MariaDB, and MySQL's code if its database is missing too. For a database without
/// codes, report the first one.
pub(crate) const MISSING: [&str; 3] = ["42P01", "1146", "1049"];

/// The metadata fields of an error.
const SEVERITY: &str = "severity";
const CODE: &str = "code";

/// What a request needs from the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// The operation itself, or the status.
    Operation,
    /// The current value, after a conditional write that changed nothing.
    Read,
    /// The table, which is missing.
    CreateTable,
}

/// An error or a warning of the server.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Report {
    /// The severity, such as `ERROR` or `WARNING`.
    pub(crate) severity: String,
    pub(crate) code: String,
    pub(crate) text: String,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.severity, self.code, self.text)
    }
}

impl Report {
    pub(crate) fn error(code: &str, text: impl Into<String>) -> Report {
        Report { severity: "ERROR".to_owned(), code: code.to_owned(), text: text.into() }
    }

    /// The error of a request, with severity and code as its metadata.
    pub(crate) fn to_status(&self) -> RpcStatus {
        let status = RpcStatus::of_store(self.to_string());
        status.with_field(SEVERITY, &self.severity).with_field(CODE, &self.code)
    }

    /// Severity and code of an error from [`Report::to_status`]; empty for any other.
    pub(crate) fn severity_and_code(status: &RpcStatus) -> (&str, &str) {
        let field = |name| status.field(name).unwrap_or_default();
        (field(SEVERITY), field(CODE))
    }
}

/// A request without a result.
#[derive(Debug)]
pub(crate) struct Exchange {
    number: u64,
    pub(crate) request: Request,
    pub(crate) step: Step,
    returned: Option<Returned>,
    /// The first error, or warning about a write.
    trouble: Option<Report>,
    /// Whether the statement may commit a change, so that a warning matters.
    pub(crate) commits: bool,
    /// Whether the table had to be created.
    created: bool,
    /// The error of `CREATE TABLE`. If several connections try at once, some fail although the table exists afterwards.
    not_created: Option<Report>,
}

impl Exchange {
    pub(crate) fn new(number: u64, request: Request) -> Exchange {
        Exchange {
            number,
            commits: matches!(&request, Request::Call { call, .. } if call.is_write()),
            request,
            step: Step::Operation,
            returned: None,
            trouble: None,
            created: false,
            not_created: None,
        }
    }

    /// The statement has returned something.
    pub(crate) fn returned(&mut self, returned: Returned) {
        self.returned = Some(returned);
    }

    /// The statement has failed.
    pub(crate) fn failed(&mut self, error: Report) {
        self.trouble.get_or_insert(error);
    }

    /// The statement was a read, and has failed if it returned no row.
    pub(crate) fn needs_row(&mut self, error: impl FnOnce() -> Report) {
        if self.returned.is_none() {
            self.failed(error());
        }
    }

    /// The statement succeeds with a warning, which matters if it writes.
    pub(crate) fn warned(&mut self, warning: Report) {
        if self.commits {
            self.trouble.get_or_insert(warning);
        }
    }

    /// The statement has ended. Returns the result, or `None` if another statement must follow: the one for the new step.
    pub(crate) fn ended(&mut self) -> Option<Received> {
        let Some(next) = self.next_step() else {
            return Some(Received::Result { number: self.number, result: self.result() });
        };
        match self.step {
            Step::CreateTable => self.not_created = self.trouble.take(),
            _ => self.created |= next == Step::CreateTable,
        }
        (self.step, self.returned, self.trouble) = (next, None, None);
        None
    }

    fn next_step(&self) -> Option<Step> {
        let Request::Call { call, .. } = &self.request else {
            return None;
        };
        match (&self.trouble, &self.returned) {
            _ if self.step == Step::CreateTable => Some(Step::Operation),
            (Some(error), _) => {
                let is_missing = MISSING.contains(&&*error.code);
                (is_missing && !self.created).then_some(Step::CreateTable)
            }
            (None, Some(Returned::Changed(false))) => Some(Step::Read),
            (None, Some(value)) => value.contradicts(call).then_some(Step::Operation),
            (None, None) => None,
        }
    }

    fn result(&mut self) -> Result<Vec<u8>, RpcStatus> {
        match (&self.trouble, &self.not_created) {
            (Some(error), Some(cause)) if MISSING.contains(&&*error.code) => Err(RpcStatus {
                message: format!("{error}; it could not be created: {cause}"),
                ..error.to_status()
            }),
            (Some(error), _) => Err(error.to_status()),
            (None, _) => {
                let returned = self.returned.take().map(Returned::into_body);
                returned.ok_or_else(|| RpcStatus::of_store("the server returned nothing"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::Call;

    fn exchange(call: Call) -> Exchange {
        let request = Request::Call { call, serializable: false };
        Exchange::new(7, request)
    }

    fn swap() -> Exchange {
        exchange(Call::Cas { key: "k".into(), expected: Some("old".into()), value: "new".into() })
    }

    fn error(code: &str) -> Report {
        Report::error(code, "text")
    }

    /// The step after a statement with this result.
    fn after(exchange: &mut Exchange, returned: Returned) -> Step {
        exchange.returned(returned);
        assert_eq!(exchange.ended(), None);
        exchange.step
    }

    /// The step after a statement with this error.
    fn after_error(exchange: &mut Exchange, code: &str) -> Step {
        exchange.failed(error(code));
        assert_eq!(exchange.ended(), None);
        exchange.step
    }

    fn result(exchange: &mut Exchange) -> Result<Vec<u8>, String> {
        match exchange.ended().unwrap() {
            Received::Result { number: 7, result } => result.map_err(|status| status.message),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_swap_is_repeated_if_the_expected_value_has_arrived_since() {
        let value = |value: &str| Returned::Value(Some(value.into()));
        let mut swap = swap();
        assert_eq!(after(&mut swap, Returned::Changed(false)), Step::Read);
        assert_eq!(after(&mut swap, value("old")), Step::Operation);
        assert_eq!(after(&mut swap, Returned::Changed(false)), Step::Read);
        swap.returned(value("other"));
        assert_eq!(result(&mut swap), Ok(value("other").into_body()));
    }

    #[test]
    fn a_missing_table_is_created_once() {
        let mut swap = swap();
        assert_eq!(after_error(&mut swap, MISSING[0]), Step::CreateTable);
        assert_eq!(after_error(&mut swap, "42501"), Step::Operation);
        swap.failed(error(MISSING[0]));
        let expected = "ERROR 42P01: text; it could not be created: ERROR 42501: text";
        assert_eq!(result(&mut swap), Err(expected.to_owned()));
    }

    #[test]
    fn a_warning_matters_for_writes_only() {
        let warned = |call: Call| {
            let mut exchange = exchange(call);
            exchange.returned(Returned::Changed(true));
            exchange.warned(error("01000"));
            result(&mut exchange)
        };
        assert!(warned(Call::Get { key: "k".into() }).is_ok());
        let write = Call::Put { key: "k".into(), value: "v".into() };
        assert_eq!(warned(write).unwrap_err(), "ERROR 01000: text");
    }

    #[test]
    fn severity_and_code_are_found_again() {
        assert_eq!(Report::severity_and_code(&error("42P01").to_status()), ("ERROR", "42P01"));
        assert_eq!(Report::severity_and_code(&RpcStatus::of_store("ERROR 1: a")), ("", ""));
    }
}
