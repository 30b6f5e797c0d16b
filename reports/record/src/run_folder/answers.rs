//! `answers.jsonl` in a run folder.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::{LineReader, LineWriter, RecordError, RunFolder};
use crate::answers::{ANSWERS_FILE, Answer};

/// The version of the format of a line. Version 1 lacks some kinds of answers and some optional fields, and is read like this one.
const SCHEMA: u32 = 2;

#[derive(Serialize, Deserialize)]
struct Line<A> {
    #[serde(deserialize_with = "known_schema")]
    schema: u32,
    #[serde(flatten)]
    answer: A,
}

fn known_schema<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    match u32::deserialize(deserializer)? {
        1..=SCHEMA => Ok(SCHEMA),
        other => Err(D::Error::custom(format!(
            "its schema is {other}, and this version reads up to {SCHEMA}; use a newer version"
        ))),
    }
}

impl RunFolder {
    /// Writes `answers.jsonl`, which must not exist. Without answers, there is no file.
    pub fn write_answers(&self, answers: &[Answer]) -> Result<(), RecordError> {
        if answers.is_empty() {
            return Ok(());
        }
        let mut writer = LineWriter::create(&self.file(ANSWERS_FILE))?;
        for answer in answers {
            writer.append(&Line { schema: SCHEMA, answer })?;
        }
        writer.flush()
    }

    /// Reads the whole of `answers.jsonl`; nothing if there is none.
    pub fn read_answers(&self) -> Result<Vec<Answer>, RecordError> {
        let path = self.file(ANSWERS_FILE);
        if !path.is_file() {
            return Ok(Vec::new());
        }
        let lines = LineReader::<Line<Answer>>::open(&path)?;
        lines.map(|line| Ok(line?.answer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answers::{OperatorCall, OperatorLog, OperatorReply, OperatorRequest};
    use crate::with_causes;

    const LINE: &str = r#"{"schema":2,"operator":{"begun":3,"request":{"add":"n4"},"reply":"refused"}}"#;

    #[test]
    fn answers_of_both_versions_are_read_and_a_later_version_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(directory.path()).unwrap();
        assert_eq!(folder.read_answers().unwrap(), []);
        let log = OperatorLog::default();
        for now in [3, 4] {
            let call = log.ask(OperatorCall::of(OperatorRequest::Add("n4".into()), now));
            log.answer(call, OperatorReply::Refused);
        }
        folder.write_answers(&log.answers()).unwrap();
        let path = folder.file(ANSWERS_FILE);
        assert_eq!(std::fs::read_to_string(&path).unwrap().trim_end(), LINE);
        assert_eq!(folder.read_answers().unwrap(), log.answers());

        std::fs::write(&path, LINE.replace(":2,", ":1,") + "\n").unwrap();
        assert_eq!(folder.read_answers().unwrap(), log.answers());

        std::fs::write(&path, LINE.replace(":2,", ":3,") + "\n").unwrap();
        let error = with_causes(&folder.read_answers().unwrap_err());
        assert!(error.contains("use a newer version"), "{error}");
    }
}
