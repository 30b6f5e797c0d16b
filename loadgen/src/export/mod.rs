//! Live output of a run in the formats of other tools.
//!
//! | module | format | read by |
//! |---|---|---|
//! | [`ndjson`] | one JSON document per line | scripts that follow a run |
//! | `prometheus` | text exposition format 0.0.4 | Prometheus |
//! | [`schema`] | JSON Schema, draft 2020-12 | validators, code generators |
//!
//! Formats of finished runs are in [`reports::formats`].

pub mod ndjson;
pub(crate) mod prometheus;
pub mod schema;
