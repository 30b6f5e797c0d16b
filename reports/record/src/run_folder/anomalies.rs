//! Writes and reads the key `anomalies` of `verdict.json`.

use serde::Deserialize;

use super::folder::{read_document, write_document};
use super::{RecordError, RunFolder, VERDICT_FILE};
use crate::{Anomaly, Verdict};

#[derive(Deserialize)]
struct Anomalies {
    #[serde(default)]
    anomalies: Vec<Anomaly>,
}

impl RunFolder {
    /// Writes `verdict.json`, with the anomalies behind the verdict.
    pub fn write_verdict_with(&self, verdict: &Verdict, anomalies: &[Anomaly]) -> Result<(), RecordError> {
        write_document(&self.file(VERDICT_FILE), &verdict.document(anomalies))
    }

    /// Reads the anomalies in `verdict.json`. Files of version 0.1.0 have none.
    pub fn read_anomalies(&self) -> Result<Vec<Anomaly>, RecordError> {
        let read: Option<Anomalies> = read_document(&self.file(VERDICT_FILE))?;
        Ok(read.map(|read| read.anomalies).unwrap_or_default())
    }
}
