//! The writes of a session, and their values.

use proto::raft::{CompareAndSwapRequest, DeleteRequest, PutRequest, Stamp};
use record::{Function, Nanos, Value};

use crate::auxiliary::Request;

/// Separates the name of a long value from its length, and fills it up.
const FILLER: char = '~';

/// A write with its place in the session.
#[derive(Debug, Clone)]
pub(super) struct Stamped {
    pub(super) sequence: u64,
    /// When it was first sent.
    pub(super) begun: Nanos,
    pub(super) write: Write,
}

#[derive(Debug, Clone)]
pub(super) enum Write {
    Put(String),
    CompareAndSwap(Option<String>, String),
    Delete,
}

impl Write {
    /// The value of the key after this write.
    pub(super) fn new_value(&self) -> Option<String> {
        match self {
            Write::Put(value) | Write::CompareAndSwap(_, value) => Some(value.clone()),
            Write::Delete => None,
        }
    }

    /// The write as the history has it.
    pub(super) fn in_history(&self) -> (Function, Value) {
        match self {
            Write::Put(value) => (Function::Write, Value::One(name_of(value))),
            Write::CompareAndSwap(expected, value) => {
                let expected = expected.as_deref().map(name_of);
                (Function::Cas, Value::Pair(expected, Some(name_of(value))))
            }
            Write::Delete => (Function::Delete, Value::Absent),
        }
    }

    pub(super) fn into_request(self, key: String, stamp: Stamp) -> Request {
        let session = Some(stamp);
        match self {
            Write::Put(value) => Request::Put(PutRequest { key, value, session }),
            Write::Delete => Request::Delete(DeleteRequest { key, session }),
            Write::CompareAndSwap(expected, value) => {
                Request::CompareAndSwap(CompareAndSwapRequest { key, expected, value, session })
            }
        }
    }
}

/// A value with this name and, if there is room for it, this length.
pub(super) fn padded(name: String, bytes: usize) -> String {
    let mut value = format!("{name}{FILLER}{bytes}");
    let Some(room) = bytes.checked_sub(value.len()) else {
        return name;
    };
    value.extend(std::iter::repeat_n(FILLER, room));
    value
}

/// The name of a [`padded`] value that is intact, or else the whole value.
pub(in crate::auxiliary) fn name_of(value: &str) -> String {
    match value.split_once(FILLER) {
        Some((name, rest)) if rest.trim_end_matches(FILLER).parse() == Ok(value.len()) => name.to_owned(),
        _ => value.to_owned(),
    }
}
