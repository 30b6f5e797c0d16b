//! The messages that one operation takes.
//!
//! * A put changes the znode, or creates it if there is none, and its ancestors as well if necessary.
//! * A compare-and-swap or deletion reads the znode and then changes the version that it has read. If another client was
//!   faster, it begins again.
//! * If it would change nothing, it must not rely on a read, which may be old. It first attempts a write that is always
//!   refused. The refusal has its place among the writes of all clients, so a read after it is not too old.

use super::errors::{BAD_VERSION, NO_NODE, NODE_EXISTS, OK};
use super::message::{ANY_VERSION, Answer, Message, path};
use crate::call::Call;
use crate::target::Malformed;

/// A version that no znode has: a write that expects it is refused.
pub(super) const NO_VERSION: i32 = -2;

/// An operation in progress.
#[derive(Debug)]
pub(super) struct Operation {
    call: Call,
    path: String,
    step: Step,
    /// Whether the next read sees every write that was acknowledged before the operation began.
    is_current: bool,
}

/// The message that awaits its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Read,
    /// Change the znode with this version.
    Change(i32),
    Remove,
    Create,
    /// Create the ancestor whose path has this length.
    CreateParent(usize),
}

/// What follows an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Another message.
    Send,
    /// The operation has ended: a write was executed.
    Written,
    /// The operation has ended with a read, and nothing was written.
    Found,
    /// The operation failed with this error.
    Failed(i32),
}

impl Operation {
    pub(super) fn new(parent: &str, call: &Call) -> Operation {
        let (key, step) = match call {
            Call::Put { key, .. } => (key, Step::Change(ANY_VERSION)),
            Call::Get { key } | Call::Cas { key, .. } | Call::Delete { key } => (key, Step::Read),
            // Refused before the run.
            Call::Scan { start, .. } => (start, Step::Read),
        };
        Operation { path: path(parent, key), step, is_current: false, call: call.clone() }
    }

    /// Makes a deletion remove the znode. It then reads, and so reports that nothing was there.
    pub(super) fn removing(self, removes: bool) -> Operation {
        let removes = removes && matches!(self.call, Call::Delete { .. });
        Operation { step: if removes { Step::Remove } else { self.step }, ..self }
    }

    /// The next message.
    pub(super) fn message(&self) -> Message<'_> {
        let path = &self.path;
        let value = match &self.call {
            Call::Put { value, .. } | Call::Cas { value, .. } => Some(value.as_str()),
            Call::Get { .. } | Call::Delete { .. } | Call::Scan { .. } => None,
        };
        match self.step {
            Step::Read => Message::Get { path },
            Step::Remove => Message::Remove { path },
            Step::Change(version) => Message::Set { path, value, version },
            Step::Create => Message::Create { path, value },
            Step::CreateParent(length) => Message::Create { path: &path[..length], value: None },
        }
    }

    /// Whether this is a write of which nothing was sent but its first read. Each later read follows a write that was
    /// refused.
    pub(super) fn has_only_read(&self) -> bool {
        self.call.is_write() && self.step == Step::Read && !self.is_current
    }

    /// Reads the answer to the message.
    pub(super) fn receive(&mut self, answer: &Answer<'_>) -> Result<Next, Malformed> {
        let is_put = matches!(self.call, Call::Put { .. });
        self.step = match (self.step, answer.error) {
            (Step::Read, OK) => {
                let (value, version) = (answer.value()?, answer.stat()?.version);
                return Ok(self.found(value, Step::Change(version)));
            }
            (Step::Read, NO_NODE) => return Ok(self.found(None, Step::Create)),
            (Step::Change(_) | Step::Create, OK) => return Ok(Next::Written),
            (Step::Change(_), NO_NODE) if is_put => Step::Create,
            (Step::Create, NODE_EXISTS) if is_put => Step::Change(ANY_VERSION),
            (Step::Change(_), NO_NODE | BAD_VERSION)
            | (Step::Create, NODE_EXISTS)
            | (Step::Remove, OK | NO_NODE) => {
                self.is_current = true;
                Step::Read
            }
            (Step::Create, NO_NODE) => Step::CreateParent(self.path.rfind('/').unwrap_or_default()),
            (Step::CreateParent(length), NO_NODE) => match self.path[..length].rfind('/') {
                Some(shorter @ 1..) => Step::CreateParent(shorter),
                _ => return Ok(Next::Failed(NO_NODE)),
            },
            (Step::CreateParent(_), OK | NODE_EXISTS) => Step::Create,
            (_, error) => return Ok(Next::Failed(error)),
        };
        Ok(Next::Send)
    }

    /// Decides after a read. `change` is how to write on the condition that nothing has changed since.
    fn found(&mut self, value: Option<&[u8]>, change: Step) -> Next {
        let is_changed = match &self.call {
            Call::Cas { expected, .. } => value == expected.as_deref().map(str::as_bytes),
            Call::Delete { .. } => value.is_some(),
            Call::Get { .. } | Call::Put { .. } | Call::Scan { .. } => return Next::Found,
        };
        self.step = match (is_changed, self.is_current) {
            (true, _) => change,
            (false, false) => Step::Change(NO_VERSION),
            (false, true) => return Next::Found,
        };
        Next::Send
    }
}
