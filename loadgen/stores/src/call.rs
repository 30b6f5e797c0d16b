//! The operations that a store is asked to execute.

use std::sync::Arc;

use clap::ValueEnum;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::outcome::{Failure, Outcome};

/// One operation to execute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Set a key.
    Put {
        /// Key to write.
        key: Arc<str>,
        /// New value.
        value: String,
    },
    /// Read a key.
    Get {
        /// Key to read.
        key: Arc<str>,
    },
    /// Compare-and-swap: set a key if it holds the expected value, or if it is absent and no value is expected.
    Cas {
        /// Key to write.
        key: Arc<str>,
        /// Value that the key must hold; `None` if it must be absent.
        expected: Option<String>,
        /// New value.
        value: String,
    },
    /// Remove a key.
    Delete {
        /// Key to delete.
        key: Arc<str>,
    },
    /// Read consecutive keys.
    Scan {
        /// First key of the range; it need not exist.
        start: Arc<str>,
        /// Most keys to return.
        limit: u32,
    },
}

impl Call {
    /// Whether the operation may change the store.
    #[inline]
    pub fn is_write(&self) -> bool {
        !matches!(self, Call::Get { .. } | Call::Scan { .. })
    }

    /// The key of the operation, or the first key of a scan.
    #[inline]
    pub fn key(&self) -> &str {
        match self {
            Call::Put { key, .. } | Call::Get { key } | Call::Cas { key, .. } | Call::Delete { key } => key,
            Call::Scan { start, .. } => start,
        }
    }

    /// The outcome when no definite answer arrives: unknown for a write, failed for a read, which has no effect.
    #[inline]
    pub fn without_answer(&self, failure: Failure) -> Outcome {
        if self.is_write() { Outcome::Unknown(failure) } else { Outcome::Failed(failure) }
    }
}

/// Consistency of reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// A read sees every write that was acknowledged before it.
    #[default]
    Linearizable,
    /// The node answers from its local state, which may be stale. A store without such reads serves linearizable ones.
    Serializable,
}
