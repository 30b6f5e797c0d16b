//! `locks.jsonl`: a header, and then each operation on a lock, in order of invocation.

use std::time::Duration;

use record::{Event, EventKind, Function, LineReader, Nanos, RecordError, RunFolder, Value};
use serde::de::Error as _;
use serde::{Deserialize, Serialize};

pub(crate) const LOCKS_FILE: &str = "locks.jsonl";
const FORMAT: u32 = 1;

/// One attempt to acquire or release a lock at one node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct LockOperation {
    pub(crate) client: u32,
    pub(crate) f: Function,
    pub(crate) name: String,
    /// Each acquire has a new owner, which its release repeats.
    pub(crate) owner: String,
    pub(crate) node: String,
    pub(crate) invoked: Nanos,
    /// When the client stopped waiting.
    pub(crate) completed: Nanos,
    #[serde(flatten)]
    pub(crate) outcome: LockOutcome,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(crate) enum LockOutcome {
    /// `ttl` is the one that was asked for, unless the store has named another.
    Granted {
        token: Option<u64>,
        ttl: Nanos,
    },
    Refused {
        holder: Option<String>,
    },
    Released,
    /// A release has found that its owner no longer holds the lock.
    NotHeld,
    Fail {
        error: String,
    },
    Unknown {
        error: String,
    },
}

impl LockOperation {
    pub(crate) fn is_grant(&self) -> bool {
        matches!(self.outcome, LockOutcome::Granted { .. })
    }

    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self.outcome, LockOutcome::Refused { .. })
    }

    pub(crate) fn token(&self) -> Option<u64> {
        match self.outcome {
            LockOutcome::Granted { token, .. } => token,
            _ => None,
        }
    }

    /// The invocation and the completion, as in a proof.
    pub(crate) fn events(&self) -> (Event, Option<Event>) {
        let event = |kind, time| {
            Event::bare(
                self.client.into(),
                kind,
                self.f,
                self.name.clone(),
                Value::One(self.owner.clone()),
                time,
            )
        };
        let (kind, error) = match &self.outcome {
            LockOutcome::Granted { .. } | LockOutcome::Released => (EventKind::Ok, None),
            LockOutcome::Refused { .. } => (EventKind::Fail, Some("the lock is held")),
            LockOutcome::NotHeld => (EventKind::Fail, Some("not the holder")),
            LockOutcome::Fail { error } => (EventKind::Fail, Some(error.as_str())),
            LockOutcome::Unknown { error } => (EventKind::Info, Some(error.as_str())),
        };
        let end = Event {
            node: Some(self.node.clone()),
            error: error.map(str::to_owned),
            ..event(kind, self.completed)
        };
        (event(EventKind::Invoke, self.invoked), Some(end))
    }
}

pub(crate) fn write_history(
    folder: &RunFolder,
    ttl: Duration,
    operations: &[LockOperation],
) -> Result<(), RecordError> {
    let mut text = format!("{{\"format\":{FORMAT},\"ttl\":{}}}\n", ttl.as_nanos()).into_bytes();
    for operation in operations {
        serde_json::to_writer(&mut text, operation).expect("an operation is plain data");
        text.push(b'\n');
    }
    folder.write_file(LOCKS_FILE, &text).map(drop)
}

/// The operations in a run folder, without a last line that is torn. There are none without the file.
pub(crate) fn read_history(folder: &RunFolder) -> Result<Vec<LockOperation>, RecordError> {
    let (path, mut operations) = (folder.file(LOCKS_FILE), Vec::new());
    if !path.is_file() {
        return Ok(operations);
    }
    for (line, value) in (1..).zip(LineReader::<serde_json::Value>::open(&path)?) {
        let (value, invalid) = (value?, |source| RecordError::Line {
            path: path.clone(),
            line,
            source,
        });
        if line > 1 {
            operations.push(serde_json::from_value(value).map_err(invalid)?);
        } else if value["format"] != FORMAT {
            let why = format!(
                "its `format` is {}, and this version reads {FORMAT}",
                value["format"]
            );
            return Err(invalid(serde_json::Error::custom(why)));
        }
    }
    Ok(operations)
}
