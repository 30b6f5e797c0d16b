//! The signature of a failure, to recognize it in other runs.

pub use harness::symptom::{Rate, Symptom};
