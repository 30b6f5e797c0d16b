//! `finding-periods.json`: the times of findings that their proofs lack, such as that of an outage.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Nanos, RecordError, RunFolder};

/// The name of the file in a run folder.
pub const PERIODS_FILE: &str = "finding-periods.json";
/// The version that is written, and the only one that is read.
const SCHEMA: u32 = 1;

/// The periods of the failed checks of a run.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
pub struct FindingPeriods {
    checks: BTreeMap<String, Vec<Period>>,
}

/// A part of a run that a finding is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    pub kind: PeriodKind,
    pub from: Nanos,
    pub until: Nanos,
}

/// What happened in a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PeriodKind {
    /// A service was due and missing, for longer than its deadline.
    Overdue,
    /// Writes were acknowledged that the final reads lack.
    LostWrites,
    /// The run noticed the failure. The period has no length.
    Noticed,
    /// The load was over, and the check failed at some time of the period.
    AfterLoad,
}

impl FindingPeriods {
    /// Adds a period to those of a check.
    pub fn add(&mut self, check: &str, kind: PeriodKind, from: Nanos, until: Nanos) {
        self.checks.entry(check.to_owned()).or_default().push(Period { kind, from, until });
    }

    /// Writes the file, unless there are no periods.
    pub fn write(&self, folder: &RunFolder) -> Result<(), RecordError> {
        if self.checks.is_empty() {
            return Ok(());
        }
        let document = serde_json::json!({ "schema": SCHEMA, "checks": self.checks });
        folder.write_file(PERIODS_FILE, format!("{document}\n").as_bytes()).map(drop)
    }

    /// `None` if the file is missing, damaged or of another version. The page then names the findings that it cannot mark.
    pub fn read(folder: &RunFolder) -> Option<FindingPeriods> {
        let text = edges::input::read_document(&folder.file(PERIODS_FILE)).ok()?;
        let document: serde_json::Value = serde_json::from_slice(&text).ok()?;
        (document["schema"] == SCHEMA).then(|| serde_json::from_value(document).ok())?
    }

    pub fn of(&self, check: &str) -> &[Period] {
        self.checks.get(check).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_keep_their_format_and_a_later_version_is_not_read() {
        let root = tempfile::tempdir().unwrap();
        let (folder, mut periods) = (RunFolder::create(root.path()).unwrap(), FindingPeriods::default());
        periods.add("converges", PeriodKind::AfterLoad, 3, 4);
        periods.write(&folder).unwrap();
        assert_eq!(FindingPeriods::read(&folder).as_ref(), Some(&periods));
        let checks = r#"{"converges":[{"kind":"after-load","from":3,"until":4}]}"#;
        for (schema, expected) in [(1, Some(periods)), (2, None)] {
            let text = format!(r#"{{"schema":{schema},"checks":{checks}}}"#);
            folder.write_file(PERIODS_FILE, text.as_bytes()).unwrap();
            assert_eq!(FindingPeriods::read(&folder), expected);
        }
    }
}
