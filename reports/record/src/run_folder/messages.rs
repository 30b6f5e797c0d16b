//! `messages.json`: the last messages between nodes of a simulated run.

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// File name in a run folder.
pub const MESSAGES_FILE: &str = "messages.json";

/// The last messages of a run, by send time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages {
    /// Number of earlier messages that were dropped.
    pub earlier: u64,
    pub messages: Vec<PassedMessage>,
}

/// A message between two nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedMessage {
    /// Sender.
    pub from: String,
    /// Receiver.
    pub to: String,
    /// Send time.
    pub sent: Nanos,
    /// Delivery time; absent if the message was lost.
    pub arrived: Option<Nanos>,
    /// Short description of the content.
    pub text: String,
}
