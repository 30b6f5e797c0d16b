//! What the errors of `proto/kv.proto` claim.

use proto::metadata;
use record::Nanos;
use record::answers::{Answer, Cause, Refusal, Refused};
use tonic::{Code, Status};

use super::Report;

/// The report of an error, unless it only says that the node cannot serve the request now.
pub(super) fn report(error: &Status, request: Refused, key: &str, node: &str, time: Nanos) -> Option<Report> {
    let is_labelled = text(error, metadata::OUTCOME).is_some();
    let cause = match (error.code(), first_index(error)) {
        (Code::OutOfRange, Some(first)) => Cause::Compacted(first),
        (Code::InvalidArgument, _) if is_labelled => Cause::Invalid,
        _ if has_reason(error, metadata::REPLY_FORGOTTEN) => Cause::ReplyForgotten,
        (Code::FailedPrecondition, _) if !is_labelled && matches!(request, Refused::Write { .. }) => {
            Cause::StampReused
        }
        (Code::FailedPrecondition, _) if is_labelled => return None,
        // The transport gives the last two codes to a broken connection.
        (Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown, _) => return None,
        _ => Cause::Other,
    };
    Some(Report::Answer(Answer::Refusal(Refusal {
        time,
        node: node.to_owned(),
        key: key.to_owned(),
        request,
        cause,
        message: error.message().to_owned(),
    })))
}

/// The first index that a node still has, if it has refused a watch for that reason.
pub(super) fn first_index(error: &Status) -> Option<u64> {
    text(error, metadata::FIRST_INDEX)?.parse().ok()
}

/// Whether an error has this reason.
pub(super) fn has_reason(error: &Status, reason: &str) -> bool {
    text(error, metadata::REASON) == Some(reason)
}

/// Whether an error says that its request did not take effect, and never will.
pub fn is_not_executed(error: &Status) -> bool {
    text(error, metadata::OUTCOME) == Some(metadata::NOT_EXECUTED)
}

fn text<'a>(error: &'a Status, name: &str) -> Option<&'a str> {
    error.metadata().get(name)?.to_str().ok()
}
