//! `transactions.jsonl` in a run folder.

use super::{LineReader, LineWriter, Lines, RecordError, RunFolder};
use crate::transaction::{TRANSACTIONS_FILE, TransactionEvent};

impl RunFolder {
    /// Creates `transactions.jsonl`, which must not exist.
    pub fn transaction_writer(&self) -> Result<LineWriter<TransactionEvent>, RecordError> {
        LineWriter::create(&self.file(TRANSACTIONS_FILE))
    }

    /// Reads the whole of `transactions.jsonl`, if there is one.
    pub fn read_transactions(&self) -> Result<Option<Lines<TransactionEvent>>, RecordError> {
        let path = self.file(TRANSACTIONS_FILE);
        if path.is_file() { LineReader::open(&path)?.read_all().map(Some) } else { Ok(None) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transaction::Step;
    use crate::{EventKind, with_causes};

    const LINE: &str = r#"{"schema":1,"process":2,"type":"ok","time":9,"steps":[["append","k","3"],["r","k",["1","3"]],["r","j",null]],"final":true,"node":"n1"}"#;

    #[test]
    fn events_keep_their_format_and_a_later_version_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(directory.path()).unwrap();
        assert_eq!(folder.read_transactions().unwrap(), None);
        let read = |key: &str, list| Step::Read { key: key.into(), list };
        let append = Step::Append { key: "k".into(), element: "3".into() };
        let steps = vec![append, read("k", Some(vec!["1".into(), "3".into()])), read("j", None)];
        let event = TransactionEvent {
            is_final: true,
            node: Some("n1".into()),
            ..TransactionEvent::new(2, EventKind::Ok, 9, steps)
        };
        let mut writer = folder.transaction_writer().unwrap();
        writer.append(&event).unwrap();
        writer.finish().unwrap();
        let path = folder.file(TRANSACTIONS_FILE);
        assert_eq!(std::fs::read_to_string(&path).unwrap().trim_end(), LINE);
        assert_eq!(folder.read_transactions().unwrap().unwrap().events, [event]);

        std::fs::write(&path, LINE.replace(r#""schema":1"#, r#""schema":2"#) + "\n").unwrap();
        let error = with_causes(&folder.read_transactions().unwrap_err());
        assert!(error.contains("schema version 2"), "{error}");
    }
}
