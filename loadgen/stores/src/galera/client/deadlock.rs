//! Whether a write that got error 1213 was rolled back.
//!
//! Usually another write came first. But `certify_commit` of wsrep-lib also returns 1213 in place of 1180, if the node loses its group
//! while the transaction is aborted, and then the other nodes may have the write. So the key is read, with a wait for all earlier writes:
//! that succeeds only in a primary component.

use crate::call::Call;
use crate::target::sql::{Exchange, Report, Returned, Step};
use crate::wire::Request;

pub(super) const CODE: &str = "1213";
/// The severity of such an error if the read does not confirm it.
pub(super) const UNCONFIRMED: &str = "UNCONFIRMED ERROR";

pub(super) fn needs_confirmation(exchange: &Exchange, error: &Report) -> bool {
    let is_write = matches!(&exchange.request, Request::Call { call, .. } if call.is_write());
    error.code == CODE && exchange.step == Step::Operation && is_write
}

/// The error of a write, after its key was read.
pub(super) fn after_read(request: &Request, error: Report, read: Result<Returned, Report>) -> Report {
    let written = match request {
        Request::Call { call: Call::Put { value, .. } | Call::Cas { value, .. }, .. } => {
            Some(value.as_bytes())
        }
        _ => None,
    };
    let doubt = match read {
        // A delete is not recognised: the write that came first may have been one too.
        Ok(Returned::Value(Some(found))) if Some(&found[..]) == written => "the key had its value".to_owned(),
        Ok(_) => return error,
        Err(failure) => format!("a read got {failure}"),
    };
    Report { severity: UNCONFIRMED.to_owned(), text: format!("{}; then {doubt}", error.text), ..error }
}
