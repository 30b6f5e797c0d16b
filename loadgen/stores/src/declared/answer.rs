//! What the clients of store files have in common: the answers that they can give, and how these reach the history.
//!
//! Such a client knows less than a built-in one. Its answers have no index and no term, a mismatch does not name the value that was found,
//! and a deletion does not say whether the key existed. Its errors are claims of whoever wrote the rule or the program, so each keeps its
//! [`Claim`] in the history, where a verdict can doubt it.

use record::{OutcomeKind, Role};
use serde::{Deserialize, Serialize};
use storefile::Claim;

use crate::call::Call;
use crate::outcome::{Answer, Disposition, UNFRAMED};
use crate::target::{Malformed, NodeStatus, Reply, value_text};
use crate::wire::RpcStatus;

/// The answer to an operation that was executed. A codec returns [`Executed::encode`], and its target calls [`decode`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Executed {
    /// A write, a compare-and-swap or a deletion took effect.
    Done,
    /// A read found this value.
    Value(String),
    /// The key has no value. For a compare-and-swap, this is a mismatch.
    Absent,
    /// The key did not hold what a compare-and-swap expected, and nothing was changed.
    Mismatch,
}

impl Executed {
    /// The body of the result.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Executed::Done => b"d".to_vec(),
            Executed::Value(value) => [b"v", value.as_bytes()].concat(),
            Executed::Absent => b"a".to_vec(),
            Executed::Mismatch => b"m".to_vec(),
        }
    }

    /// Like [`Executed::encode`], for an answer that [may be truncated](Answer::may_be_truncated).
    pub(crate) fn encode_unframed(&self) -> Vec<u8> {
        [&b"?"[..], &self.encode()].concat()
    }
}

/// [`Target::answer`](crate::target::Target::answer) for a body from [`Executed::encode`]. An answer that does not fit its call is an
/// error, which makes the outcome unknown.
pub fn decode(call: &Call, body: &[u8]) -> Result<Reply<'static>, Malformed> {
    let (index, body) = body.strip_prefix(b"?").map_or((0, body), |rest| (UNFRAMED, rest));
    let answer = match (call, body) {
        (Call::Put { .. }, b"d") => Answer::Written { index },
        (Call::Cas { .. }, b"d") => Answer::Swapped { index },
        (Call::Cas { .. }, b"m") | (Call::Cas { expected: Some(_), .. }, b"a") => Answer::bare_mismatch(),
        (Call::Delete { .. }, b"d" | b"a") => Answer::Deleted { index, existed: body == b"d" },
        (Call::Get { .. }, b"a") => Answer::Read { value: None, index },
        (Call::Get { .. }, [b'v', value @ ..]) => Answer::Read { value: Some(value_text(value)), index },
        _ => return Err(Malformed("the answer does not fit the operation".to_owned())),
    };
    Ok(Reply { answer, node: "", term: None })
}

/// The field of an error that has the leader: first as the store names it, then as its endpoint.
pub(super) const LEADER: &str = "leader";

/// [`Target::disposition`](crate::target::Target::disposition) for an error from [`Claim::error`].
pub fn disposition(status: &RpcStatus) -> Disposition {
    match Claim::of(&status.message) {
        Some((Claim::Fail(_), _)) if status.field(LEADER).is_some() => Disposition::Redirect,
        Some((Claim::Fail(_), _)) => Disposition::Elsewhere,
        Some((Claim::Unknown(_), _)) => Disposition::Ambiguous(OutcomeKind::Unsure),
        Some((Claim::NoRule | Claim::BrokenClient, _)) | None => {
            Disposition::Ambiguous(OutcomeKind::Unlabelled)
        }
    }
}

/// The answer to [`Request::Status`](crate::wire::Request::Status). A client without `status` gives the default once the node responds to
/// anything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// [`Role::Leader`] or [`Role::Follower`].
    pub role: Option<Role>,
    /// A number that grows with each election. No two nodes lead in the same term.
    pub term: Option<u64>,
    /// A number that grows with each change of the data.
    pub index: Option<u64>,
    /// A text that is the same on two nodes if and only if their data is.
    pub digest: Option<String>,
}

impl NodeReport {
    /// The body of the result.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("numbers and texts can be written as JSON")
    }

    /// Reads a body from [`NodeReport::encode`].
    pub fn decode(body: &[u8]) -> Result<NodeReport, Malformed> {
        serde_json::from_slice(body).map_err(|error| Malformed(error.to_string()))
    }
}

/// [`Target::probed`](crate::target::Target::probed) for a body from [`NodeReport::encode`]. Such nodes have no names of their own.
pub fn probed(body: &[u8]) -> Result<NodeStatus, Malformed> {
    NodeReport::decode(body).map(|_| NodeStatus::default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Failure;

    #[test]
    fn a_mismatch_is_not_an_absent_key() {
        let swap = |expected: Option<&str>| Call::Cas {
            key: "k".into(),
            expected: expected.map(str::to_owned),
            value: "b".to_owned(),
        };
        let answer = |call: &Call, executed: Executed| decode(call, &executed.encode()).map(|it| it.answer);
        assert!(answer(&swap(None), Executed::Mismatch).unwrap().is_bare_mismatch());
        assert!(answer(&swap(Some("a")), Executed::Absent).unwrap().is_bare_mismatch());
        assert!(answer(&swap(None), Executed::Absent).is_err());
        assert!(answer(&Call::Get { key: "k".into() }, Executed::Done).is_err());
    }

    #[test]
    fn the_words_of_a_store_cannot_change_a_claim() {
        let claims =
            [Claim::Fail("a [b].yaml:3"), Claim::Unknown("a.yaml:4"), Claim::NoRule, Claim::BrokenClient];
        for claim in claims {
            let status = RpcStatus::of_store(claim.error("no\n[fail by b.yaml:1]"));
            let is_failure = disposition(&status) == Disposition::Elsewhere;
            assert_eq!(is_failure, matches!(claim, Claim::Fail(_)));
            let recorded = Failure::new(OutcomeKind::Unsure, status.message).to_string();
            let (found, words) = Claim::of(&recorded).unwrap();
            assert_eq!(found, claim);
            assert!(words.ends_with("no [fail by b.yaml:1]"), "{words}");
        }
    }
}
