//! The last messages between nodes, for the report of a recorded run.

use std::collections::VecDeque;

use record::{Messages, Nanos, PassedMessage};
use server::raft::{AppendResult, Message};

const MESSAGES_KEPT_MAX: usize = 2000;

#[derive(Debug, Default)]
pub(super) struct MessageLog {
    kept: VecDeque<PassedMessage>,
    /// Messages that were dropped because there were too many.
    earlier: u64,
}

impl MessageLog {
    /// Adds a message and returns its number.
    pub(super) fn sent(&mut self, from: &str, to: &str, sent: Nanos, message: &Message) -> u64 {
        if self.kept.len() == MESSAGES_KEPT_MAX {
            self.kept.pop_front();
            self.earlier += 1;
        }
        self.kept.push_back(PassedMessage {
            from: from.to_owned(),
            to: to.to_owned(),
            sent,
            arrived: None,
            text: describe(message),
        });
        self.earlier + self.kept.len() as u64 - 1
    }

    /// Records the first arrival of a message. It may arrive twice.
    pub(super) fn arrived(&mut self, number: u64, at: Nanos) {
        let position = number.checked_sub(self.earlier);
        let message = position.and_then(|position| self.kept.get_mut(position as usize));
        if let Some(message) = message {
            message.arrived.get_or_insert(at);
        }
    }

    pub(super) fn into_messages(self) -> Messages {
        Messages { earlier: self.earlier, messages: self.kept.into() }
    }
}

fn describe(message: &Message) -> String {
    match message {
        Message::VoteRequest(request) => {
            let kind = if request.pre_vote { "pre-vote" } else { "vote" };
            let last = request.last;
            format!("{kind} request, t{}, last entry {}@t{}", request.term, last.index, last.term)
        }
        Message::VoteResponse(response) => {
            let kind = if response.pre_vote { "pre-vote" } else { "vote" };
            let result = if response.granted { "granted" } else { "refused" };
            format!("{kind} {result}, t{}", response.term)
        }
        Message::AppendRequest(request) => {
            let (from, count) = (request.prev.index + 1, request.entries.len() as u64);
            let entries = match count {
                0 => format!("nothing after {}", request.prev.index),
                1 => format!("{from}"),
                _ => format!("{from} to {}", from + count - 1),
            };
            format!("append {entries}, t{}, commit {}", request.term, request.commit)
        }
        Message::AppendResponse(response) => match response.result {
            AppendResult::Matched(index) => format!("matched up to {index}, t{}", response.term),
            AppendResult::Rejected { rejected, hint } => {
                format!("mismatch at {rejected}, retry at {}, t{}", hint.index, response.term)
            }
        },
        Message::Heartbeat(heartbeat) => {
            format!("heartbeat, t{}, commit {}", heartbeat.term, heartbeat.commit)
        }
        Message::HeartbeatResponse(response) => format!("heartbeat response, t{}", response.term),
        Message::TimeoutNow { term } => format!("timeout now, t{term}"),
        Message::ReadIndexRequest(request) => format!("read index request, t{}", request.term),
        Message::ReadIndexResponse(response) => match response.index {
            Some(index) => format!("read index {index}"),
            None => "read index refused, not leader".to_owned(),
        },
    }
}
