//! What the clients of store files have in common: the answers that they can give, and how these reach the history.
//!
//! Such a client knows less than a built-in one. Its answers have no index and no term, a mismatch does not name the value that was found,
//! and a deletion does not say whether the key existed. Its errors are claims of whoever wrote the rule or the program, so each keeps its
//! [`Claim`] in the history, where a verdict can doubt it.

use std::fmt;

use record::{OutcomeKind, Role};
use serde::{Deserialize, Serialize};

use crate::call::Call;
use crate::outcome::{Answer, Disposition, UNFRAMED};
use crate::target::{Malformed, NodeStatus, Reply};
use crate::wire::RpcStatus;

/// The most characters of an error that are kept.
const WORDS_MAX: usize = 300;
/// The most characters that are kept of a broken client's error, which ends with its last lines of output.
const LAST_LINES_MAX: usize = 1200;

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
        (Call::Get { .. }, [b'v', value @ ..]) => {
            Answer::Read { value: Some(String::from_utf8_lossy(value).into_owned()), index }
        }
        _ => return Err(Malformed("the answer does not fit the operation".to_owned())),
    };
    Ok(Reply { answer, node: "", term: None })
}

/// What is claimed about an operation without an answer. A rule is named by its place, as in `my-store.yaml:12`; for a program, that is
/// the place of its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim<'a> {
    /// By this rule, the operation was not executed and never will be.
    Fail(&'a str),
    /// By this rule, the outcome is unknown.
    Unknown(&'a str),
    /// No rule covers the response, so its outcome is unknown.
    NoRule,
    /// The client program crashed, hung or printed nonsense. The outcome is unknown, and says nothing about the store.
    BrokenClient,
}

impl<'a> Claim<'a> {
    /// The error that a codec returns. `words` are the store's message, or what happened to the client, with its last lines.
    pub fn error(self, words: &str) -> RpcStatus {
        let limit = match self {
            Claim::BrokenClient => LAST_LINES_MAX,
            _ => WORDS_MAX,
        };
        let words = edges::secrets::mask_known(words);
        let words = words.trim().chars().take(limit);
        let words: String = words.map(|one| if one.is_control() { ' ' } else { one }).collect();
        RpcStatus::of_store(format!("{words} [{self}]"))
    }

    /// The claim at the end of an error, also of an error in a history, and the text before it.
    pub fn of(error: &'a str) -> Option<(Claim<'a>, &'a str)> {
        let marked = error.strip_suffix(']')?;
        let mut marks = marked.rmatch_indices(" [");
        marks.find_map(|(at, _)| {
            let claim = match &marked[at + 2..] {
                "no rule" => Claim::NoRule,
                "broken client" => Claim::BrokenClient,
                mark => match mark.split_once(" by ")? {
                    ("fail", rule) => Claim::Fail(rule),
                    ("unknown", rule) => Claim::Unknown(rule),
                    _ => return None,
                },
            };
            Some((claim, &marked[..at]))
        })
    }
}

/// Writes the claim as it appears in a history. This text is a part of the history format: [`Claim::of`] reads it.
impl fmt::Display for Claim<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Claim::Fail(rule) => write!(f, "fail by {rule}"),
            Claim::Unknown(rule) => write!(f, "unknown by {rule}"),
            Claim::NoRule => f.write_str("no rule"),
            Claim::BrokenClient => f.write_str("broken client"),
        }
    }
}

/// [`Target::disposition`](crate::target::Target::disposition) for an error from [`Claim::error`].
pub fn disposition(status: &RpcStatus) -> Disposition {
    match Claim::of(&status.message) {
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
    #![allow(clippy::unwrap_used)]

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
            let status = claim.error("no\n[fail by b.yaml:1]");
            let is_failure = disposition(&status) == Disposition::Elsewhere;
            assert_eq!(is_failure, matches!(claim, Claim::Fail(_)));
            let recorded = Failure::new(OutcomeKind::Unsure, status.message).to_string();
            let (found, words) = Claim::of(&recorded).unwrap();
            assert_eq!(found, claim);
            assert!(words.ends_with("no [fail by b.yaml:1]"), "{words}");
        }
    }

    #[test]
    fn an_error_loses_a_known_secret_before_it_is_shortened() {
        edges::secrets::remember("word-of-a-login");
        let words = "x".repeat(WORDS_MAX - 8) + "word-of-a-login";
        assert!(Claim::NoRule.error(&words).message.ends_with("x*** [no rule]"));
    }
}
