//! What a run has measured, in the same words in every export.

use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use super::{Label, Load, Run};

/// The store, the start, the length and the throughput of a run, as far as its record has them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Header {
    /// The store with its version and its unusual settings.
    pub store: Option<String>,
    /// RFC 3339 in UTC. Nodes are started and records are written after it, so the load begins later.
    pub started_at: Option<String>,
    /// Length of the load, without warm-up and drain.
    pub length_s: Option<f64>,
    /// Successful operations per second, all kinds together.
    pub ok_per_s: Option<f64>,
}

impl Header {
    /// That of a run or a load.
    pub fn of(run: &Run) -> Header {
        let (manifest, load) = (run.manifest.as_ref(), run.load.as_ref());
        Header {
            store: manifest.and_then(Label::of).map(|label| label.to_string()),
            started_at: manifest.map(|manifest| manifest.started_at.clone()),
            length_s: load.and_then(Load::length).map(|nanos| nanos as f64 / 1e9),
            ok_per_s: load.and_then(Load::ok_per_second),
        }
    }

    /// The known fields as text, by their names.
    pub fn fields(self) -> Vec<(&'static str, String)> {
        let fields = [
            ("store", self.store),
            ("started_at", self.started_at),
            ("length_s", self.length_s.map(|length| format!("{length:.3}"))),
            ("ok_per_s", self.ok_per_s.map(|rate| format!("{rate:.3}"))),
        ];
        fields.into_iter().filter_map(|(name, text)| Some((name, text?))).collect()
    }

    /// The start in seconds since 1970.
    pub fn start_s(&self) -> Option<f64> {
        let start = humantime::parse_rfc3339(self.started_at.as_deref()?).ok()?;
        Some(start.duration_since(UNIX_EPOCH).ok()?.as_secs_f64())
    }
}
