//! `answers.jsonl`: what a store has answered beyond the history and the [observations](crate::Observation).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use crate::{Nanos, ScanAnswer, WatchMessage};

/// Name of the answers in a run folder.
pub const ANSWERS_FILE: &str = "answers.jsonl";

/// In [`Answer::Limits`]: the most open sessions.
pub const SESSIONS_LIMIT: &str = "sessions";

/// One answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// A node has accepted a short watch: one with a prefix and a start of its own, which its client soon leaves.
    WatchOpened(WatchOpened),
    /// A message of a short watch.
    Changes(WatchMessage),
    /// The request of a scan, and how its response ends.
    Page(Page),
    /// The result of a scan that asked for a node's local state.
    StaleScan(ScanAnswer),
    /// A response in a session.
    Session(SessionAnswer),
    /// An error that does not merely send the client to another node.
    Refusal(Refusal),
    /// A request of an operator, with its response.
    Operator(OperatorCall),
    /// The limits of the store that were smaller than usual, by name. They say which evictions are right.
    Limits(BTreeMap<String, u64>),
}

/// The beginning of a short watch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchOpened {
    /// Id of the watch. No other watch of the run has it.
    pub watch: u32,
    /// The index of the first change that it has asked for; 0 for the changes from now on.
    pub start_index: u64,
    /// When the client learned that the watch is open.
    pub time: Nanos,
}

/// What a scan has asked for, and how much of that its response covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// When the response arrived.
    pub time: Nanos,
    /// Node that responded.
    pub node: String,
    /// First key of the requested range.
    pub start: String,
    /// End of the requested range (exclusive); empty if it has none.
    pub end: String,
    /// The most keys that the response may have.
    pub limit: u32,
    /// The number of keys in the response.
    pub keys: u32,
    /// Where the response says to continue; empty at the end of the range.
    pub next_start: String,
    /// Whether the response says that it is stale, although a linearizable scan was requested.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_downgraded: bool,
}

/// A response in a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionAnswer {
    /// Session id assigned by the store.
    pub session: u64,
    /// The key of the session's client.
    pub key: String,
    /// When the response arrived.
    pub time: Nanos,
    /// Node that responded.
    pub node: String,
    /// What the response says.
    pub says: SessionReply,
}

/// What a [`SessionAnswer`] says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SessionReply {
    /// The session is open.
    Opened,
    /// A request to open a session has failed, and may still take effect. It has no session id.
    MaybeOpened,
    /// The only request to close the session has succeeded.
    Closed {
        /// Whether it was open.
        existed: bool,
    },
    /// A write that was sent after that has succeeded.
    AcceptedAfterClose,
    /// A delete has succeeded.
    Deleted {
        /// Sequence number within the session.
        sequence: u64,
        /// When the delete was first sent.
        begun: Nanos,
        /// Whether the key had a value.
        existed: bool,
    },
    /// A compare-and-swap has found another value.
    Mismatch {
        /// Sequence number within the session.
        sequence: u64,
        /// That value, as named in the history.
        current: Option<String>,
    },
}

/// An error in response to a valid request, or the [silence](Cause::SilentSince) of a stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// When the error arrived, or the silence ended.
    pub time: Nanos,
    /// Node that was asked.
    pub node: String,
    /// The key, the prefix or the start of the range.
    pub key: String,
    /// What was requested.
    pub request: Refused,
    /// What the error claims.
    pub cause: Cause,
    /// The text of the error.
    pub message: String,
}

/// The request of a [`Refusal`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refused {
    Watch {
        /// The first index that it has not received.
        start_index: u64,
    },
    Scan,
    /// A write in a session.
    Write {
        /// Its sequence number.
        sequence: u64,
        /// The client has acknowledged the replies up to this number.
        acknowledged: u64,
    },
    /// Another request of a session's client.
    Session,
}

/// What a [`Refusal`] claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The changes before this index are no longer available.
    Compacted(u64),
    /// The request exceeds a limit of the API.
    Invalid,
    /// The client has acknowledged the reply to this write.
    ReplyForgotten,
    /// The stamp was used for another kind of command.
    StampReused,
    /// Nothing: the client has given up on a stream that had been silent since this time. The run has listened on, until the stream spoke
    /// or ended, or the run did.
    SilentSince(Nanos),
    /// Nothing that can be checked.
    Other,
}

/// A request of an operator. Members have the names that they have in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorCall {
    /// When the request was sent.
    pub begun: Nanos,
    /// What was requested.
    pub request: OperatorRequest,
    /// The index of the configuration on which a change depends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<u64>,
    /// Why the request must be refused, by what the operator had been told before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invalid: Option<Invalid>,
    /// The response.
    pub reply: OperatorReply,
}

/// Why a request of an operator must be refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Invalid {
    /// It depends on a configuration that a later change has replaced.
    Outdated,
    /// The node has been a member.
    WasAdded,
    /// The node was removed.
    WasRemoved,
    /// The node has been a voter.
    WasPromoted,
    /// Nobody has asked to add the node.
    Stranger,
    /// The only request to add the node has failed, and a later leader has listed the members without it.
    NotAdded,
    /// Nobody has asked to promote the node.
    Learner,
    /// In the configuration on which the request depends, the node is the only voter.
    LastVoter,
    /// In that configuration, the node has this address already.
    SameAddress,
}

/// What an operator requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorRequest {
    /// Add this node as a learner.
    Add(String),
    /// Make this learner a voter.
    Promote(String),
    /// Remove this member.
    Remove(String),
    /// Give this member that address.
    Move(String, String),
    /// Transfer leadership to this member; to any if the name is empty.
    Transfer(String),
    /// Take a snapshot.
    Snapshot,
    /// List the members.
    Members,
}

/// The response to an [`OperatorRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorReply {
    /// There was none, or it leaves the outcome open.
    Unknown,
    /// The request was not executed, and never will be.
    Refused,
    /// The request has succeeded.
    Done(Done),
}

/// A response that says that a request of an operator has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    /// When the response arrived.
    pub time: Nanos,
    /// Node that responded.
    pub node: String,
    /// Term of the response.
    pub term: u64,
    /// What the response says.
    pub says: OperatorResult,
}

/// What a [`Done`] says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorResult {
    /// The change is committed.
    Changed,
    /// This member leads.
    Leader(String),
    /// The snapshot includes the entries up to this index.
    Snapshot(u64),
    /// The newest configuration in the log of a leader.
    Members {
        /// The members that vote in it.
        voters: Vec<String>,
        /// The other members.
        others: Vec<String>,
        /// The addresses of those others.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        addresses: BTreeMap<String, String>,
        /// The index of the configuration, if it is committed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        committed: Option<u64>,
    },
}

/// The calls of operators so far. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct OperatorLog(Arc<Mutex<Calls>>);

#[derive(Debug, Default)]
struct Calls {
    asked: usize,
    by_number: BTreeMap<usize, OperatorCall>,
    /// The requests of which a refusal is recorded.
    refused: Vec<(OperatorRequest, Option<Invalid>)>,
}

impl OperatorLog {
    /// Records a call before it is sent, and returns its number.
    pub fn ask(&self, call: OperatorCall) -> usize {
        let mut calls = self.lock();
        calls.asked += 1;
        let number = calls.asked;
        calls.by_number.insert(number, call);
        number
    }

    /// Records the only response to the call with this number. Of the refusals of one request, only the first is kept.
    pub fn answer(&self, number: usize, reply: OperatorReply) {
        let mut calls = self.lock();
        let Some(call) = calls.by_number.remove(&number) else {
            return;
        };
        if reply == OperatorReply::Refused {
            let is_same = |(request, invalid): &(_, _)| *request == call.request && *invalid == call.invalid;
            if calls.refused.iter().rev().any(is_same) {
                return;
            }
            calls.refused.push((call.request.clone(), call.invalid));
        }
        calls.by_number.insert(number, OperatorCall { reply, ..call });
    }

    /// All calls, in the order of their requests.
    pub fn answers(&self) -> Vec<Answer> {
        self.lock().by_number.values().cloned().map(Answer::Operator).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }
}

impl OperatorCall {
    /// A valid request without a condition, which has no response yet.
    pub fn of(request: OperatorRequest, begun: Nanos) -> OperatorCall {
        OperatorCall { begun, request, expected: None, invalid: None, reply: OperatorReply::Unknown }
    }
}
