//! Errors as gRPC statuses, according to the tables in `kv.proto` and `admin.proto`.

use proto::metadata;
use proto::raft::OperationError;
use tonic::{Code, Status};

use super::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::kv::Reply;
use crate::node::Failure;
use crate::raft::Term;

pub(super) fn check_key(key: &str) -> Result<(), Status> {
    if key.is_empty() {
        let text = "the key is empty; a key has at least one byte";
        return Err(not_executed(Code::InvalidArgument, text));
    }
    check_length("the key", key.len(), KEY_BYTES_MAX)
}

pub(super) fn check_value(value: &[u8]) -> Result<(), Status> {
    check_length("the value", value.len(), VALUE_BYTES_MAX)
}

pub(super) fn check_length(what: &str, bytes: usize, max: usize) -> Result<(), Status> {
    if bytes <= max {
        return Ok(());
    }
    let text = format!("{what} has {bytes} bytes; at most {max} are allowed");
    Err(not_executed(Code::InvalidArgument, &text))
}

/// Checks that the session of a command allowed it, and that its reply is still there.
pub(super) fn check_session(reply: &Reply) -> Result<(), Status> {
    let precondition = Code::FailedPrecondition;
    Err(match reply {
        Reply::SessionExpired => with_metadata(
            not_executed(
                precondition,
                "the session is unknown, closed or evicted, or was restored from an older backup; open a new one",
            ),
            metadata::REASON,
            metadata::SESSION_EXPIRED,
        ),
        Reply::ReplyForgotten => with_metadata(
            Status::new(
                precondition,
                "the command was already executed, and the client has acknowledged its reply, so the reply is gone",
            ),
            metadata::REASON,
            metadata::REPLY_FORGOTTEN,
        ),
        Reply::SequenceTooFar => {
            let (ahead, bytes) = (crate::kv::SEQUENCES_AHEAD_MAX, crate::kv::REPLY_BYTES_MAX);
            let text = format!(
                "the client must acknowledge replies first: {bytes} bytes of them are pending, or the sequence is more than {ahead} \
                 ahead of the last acknowledged one"
            );
            not_executed(Code::ResourceExhausted, &text)
        }
        _ => return Ok(()),
    })
}

/// The error for a request that could not be decoded, given that of tonic or prost, and the limit of its service.
pub(super) fn undecoded(error: Status, bytes_max: usize) -> Status {
    if error.code() == Code::OutOfRange {
        let text = format!("the request is larger than {bytes_max} bytes; nothing has changed");
        return not_executed(Code::InvalidArgument, &text);
    }
    with_metadata(error, metadata::OUTCOME, metadata::NOT_EXECUTED)
}

/// Translates a failure according to the table in `kv.proto`.
pub fn failure_status(failure: Failure) -> Status {
    match failure {
        Failure::NotLeader { term, leader } => not_leader(term, leader),
        Failure::Transferring => with_metadata(
            not_executed(Code::Unavailable, "a leadership transfer is in progress; retry shortly"),
            metadata::REASON,
            metadata::TRANSFERRING,
        ),
        Failure::DiskFull => with_metadata(
            not_executed(
                Code::ResourceExhausted,
                "the leader's disk is full; reads go on, and writes resume once there is space",
            ),
            metadata::REASON,
            metadata::DISK_FULL,
        ),
        Failure::DeadlineExceeded { begun: false } => not_executed(
            Code::DeadlineExceeded,
            "the deadline passed before the request was executed; nothing has changed",
        ),
        Failure::DeadlineExceeded { begun: true } => with_metadata(
            Status::deadline_exceeded(
                "the deadline passed while the write was in progress; it may have happened, or may still happen",
            ),
            metadata::OUTCOME,
            metadata::UNKNOWN,
        ),
        Failure::NotAllowed(why) => not_executed(Code::FailedPrecondition, &why),
        Failure::Failed(why) => not_executed(Code::Unavailable, &why),
        Failure::Overloaded => {
            not_executed(Code::ResourceExhausted, "too many requests are queued; retry after a pause")
        }
        Failure::Stopping => not_executed(Code::Unavailable, "this node is stopping; try another"),
        Failure::Replaced { term } => {
            let text = "a new leader replaced the write before it was committed; it was not executed";
            with_metadata(not_executed(Code::Unavailable, text), metadata::TERM, &term.to_string())
        }
        Failure::Interrupted => with_metadata(
            Status::unavailable(
                "this node stopped during the request, or had no memory for its result; it may have happened, or may still happen",
            ),
            metadata::OUTCOME,
            metadata::UNKNOWN,
        ),
        Failure::LeadershipLost { term } => {
            let text = "leadership was lost while the change was in the log; it may have happened, or may still happen";
            let status = with_metadata(Status::unavailable(text), metadata::OUTCOME, metadata::UNKNOWN);
            with_metadata(status, metadata::TERM, &term.to_string())
        }
    }
}

fn not_leader(term: Term, leader: Option<(String, String)>) -> Status {
    let term = term.to_string();
    let Some((id, address)) = leader else {
        let text = "this node is not the leader and knows no leader; retry, or try another node";
        return with_metadata(not_executed(Code::Unavailable, text), metadata::TERM, &term);
    };
    // If the leader has connected to this node but not the reverse, only its name is known.
    let at = if address.is_empty() { String::new() } else { format!(", at {address}") };
    let text = format!("this node is not the leader; {id} does{at}");
    let status = not_executed(Code::FailedPrecondition, &text);
    let status = with_metadata(with_metadata(status, metadata::TERM, &term), metadata::LEADER_ID, &id);
    if address.is_empty() { status } else { with_metadata(status, metadata::LEADER_ADDRESS, &address) }
}

pub(super) fn not_executed(code: Code, text: &str) -> Status {
    with_metadata(Status::new(code, text), metadata::OUTCOME, metadata::NOT_EXECUTED)
}

pub(super) fn with_metadata(mut status: Status, name: &'static str, value: &str) -> Status {
    // Node names and addresses are ASCII: `config` accepts nothing else.
    if let Ok(value) = value.parse() {
        status.metadata_mut().insert(name, value);
    }
    status
}

/// A status as the result of one operation in a batch.
pub(super) fn operation_error(status: &Status) -> OperationError {
    let text = |name| {
        let value = status.metadata().get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_default().to_owned()
    };
    OperationError {
        code: status.code() as u32,
        message: status.message().to_owned(),
        outcome: text(metadata::OUTCOME),
        leader_id: text(metadata::LEADER_ID),
        leader_address: text(metadata::LEADER_ADDRESS),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table in `kv.proto`, line by line.
    #[test]
    fn every_failure_says_whether_it_happened() {
        let leader = Some(("node2".to_owned(), "localhost:2".to_owned()));
        let table = [
            (Failure::NotLeader { term: 3, leader }, Code::FailedPrecondition, metadata::NOT_EXECUTED),
            (Failure::NotLeader { term: 3, leader: None }, Code::Unavailable, metadata::NOT_EXECUTED),
            (Failure::Overloaded, Code::ResourceExhausted, metadata::NOT_EXECUTED),
            (Failure::Stopping, Code::Unavailable, metadata::NOT_EXECUTED),
            (Failure::Replaced { term: 3 }, Code::Unavailable, metadata::NOT_EXECUTED),
            (Failure::LeadershipLost { term: 3 }, Code::Unavailable, metadata::UNKNOWN),
            (Failure::Interrupted, Code::Unavailable, metadata::UNKNOWN),
            (Failure::Transferring, Code::Unavailable, metadata::NOT_EXECUTED),
            (Failure::DiskFull, Code::ResourceExhausted, metadata::NOT_EXECUTED),
            (Failure::DeadlineExceeded { begun: false }, Code::DeadlineExceeded, metadata::NOT_EXECUTED),
            (Failure::DeadlineExceeded { begun: true }, Code::DeadlineExceeded, metadata::UNKNOWN),
            (Failure::NotAllowed("why".into()), Code::FailedPrecondition, metadata::NOT_EXECUTED),
            (Failure::Failed("why".into()), Code::Unavailable, metadata::NOT_EXECUTED),
        ];
        for (failure, code, outcome) in table {
            let hint = matches!(&failure, Failure::NotLeader { leader: Some(_), .. });
            let status = failure_status(failure);
            assert_eq!(status.code(), code);
            let value = status.metadata().get(metadata::OUTCOME).map(|value| value.as_bytes());
            assert_eq!(value, Some(outcome.as_bytes()));
            assert_eq!(status.metadata().contains_key(metadata::LEADER_ID), hint);
        }
    }

    #[test]
    fn a_leader_without_a_known_address_is_named_without_one() {
        let leader = Some(("node2".to_owned(), String::new()));
        let status = failure_status(Failure::NotLeader { term: 3, leader });
        assert!(status.metadata().contains_key(metadata::LEADER_ID));
        assert!(!status.metadata().contains_key(metadata::LEADER_ADDRESS));
    }

    #[test]
    fn keys_and_values_have_limits() {
        assert!(check_key("k").is_ok() && check_key(&"k".repeat(KEY_BYTES_MAX)).is_ok());
        for bad in [String::new(), "k".repeat(KEY_BYTES_MAX + 1)] {
            assert_eq!(check_key(&bad).map_err(|status| status.code()), Err(Code::InvalidArgument));
        }
        assert!(check_value(&vec![1; VALUE_BYTES_MAX]).is_ok());
        assert!(check_value(&vec![1; VALUE_BYTES_MAX + 1]).is_err());
    }
}
