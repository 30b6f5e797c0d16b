//! What a run has measured, in the same words in every export.

use record::{Label, Load, Run};
use serde::Serialize;

/// The store, the start, the length and the throughput of a run, as far as its record has them.
#[derive(Debug, Serialize)]
pub(super) struct Header {
    /// The store with its version and its unusual settings.
    pub(super) store: Option<String>,
    /// RFC 3339 in UTC. Nodes are started and records are written after it, so the load begins later.
    pub(super) started_at: Option<String>,
    /// Length of the load, without warm-up and drain.
    pub(super) length_s: Option<f64>,
    /// Successful operations per second, all kinds together.
    pub(super) ok_per_s: Option<f64>,
}

impl Header {
    pub(super) fn of(run: &Run) -> Header {
        let (manifest, load) = (run.manifest.as_ref(), run.load.as_ref());
        Header {
            store: manifest.and_then(Label::of).map(|label| label.to_string()),
            started_at: manifest.map(|manifest| manifest.started_at.clone()),
            length_s: load.and_then(Load::length).map(|nanos| nanos as f64 / 1e9),
            ok_per_s: load.and_then(Load::ok_per_second),
        }
    }
}
