//! Writes events as a run, its export and Jepsen do.

use std::io::{self, Write};

use record::EventKind;

use crate::workload::{Event, Value, Workload};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    Json,
    Edn,
}

impl Notation {
    pub(crate) const ALL: [Notation; 2] = [Notation::Json, Notation::Edn];

    pub(crate) fn ending(self) -> &'static str {
        self.either("jsonl", "edn")
    }

    /// Writes the line of the event with this number.
    pub(crate) fn write(
        self,
        out: &mut impl Write,
        workload: Workload,
        number: usize,
        event: &Event,
    ) -> io::Result<()> {
        let (process, f, key, time) = (event.process, event.f.as_str(), event.key, event.time);
        let kind = match event.kind {
            EventKind::Invoke => "invoke",
            EventKind::Ok => "ok",
            EventKind::Fail => "fail",
            EventKind::Info => "info",
        };
        let is_run = workload == Workload::Run;
        let is_mismatch = is_run && event.kind == EventKind::Fail;
        let value = match (&event.value, self) {
            (Value::Pair(_, new), Notation::Json) if is_mismatch => &Value::Pair(event.found, *new),
            (value, _) => value,
        };
        let value = self.value(value, is_run);
        match (self, is_run) {
            (Notation::Json, true) => write!(
                out,
                r#"{{"process":{process},"type":"{kind}","f":"{f}","key":"k{key}","value":{value},"time":{time}"#
            ),
            (Notation::Json, false) => write!(
                out,
                r#"{{"index":{number},"time":{time},"type":"{kind}","process":{process},"f":"{f}","value":[{key},{value}]"#
            ),
            (Notation::Edn, true) => write!(
                out,
                r#"{{:index {number}, :time {time}, :type :{kind}, :process {process}, :f :{f}, :value ["k{key}" {value}]"#
            ),
            (Notation::Edn, false) => write!(
                out,
                "{{:index {number}, :time {time}, :type :{kind}, :process {process}, :f :{f}, :value [{key} {value}]"
            ),
        }?;
        if is_mismatch && self == Notation::Edn {
            write!(out, ", :found {}", self.scalar(event.found, is_run))?;
        }
        match (event.index.filter(|_| is_run), self) {
            (Some(index), Notation::Json) => write!(out, r#","index":{index},"node":"n1","term":2"#)?,
            (Some(index), Notation::Edn) => write!(out, r#", :raft-index {index}, :term 2, :node "n1""#)?,
            (None, _) => {}
        }
        if event.kind == EventKind::Info {
            out.write_all(self.either(r#","error":"timeout""#, ", :error :timeout").as_bytes())?;
        }
        out.write_all(b"}\n")
    }

    fn value(self, value: &Value, is_run: bool) -> String {
        let (scalar, comma) = (|value| self.scalar(value, is_run), self.either(",", " "));
        match value {
            Value::Nil => scalar(None),
            Value::One(one) => scalar(Some(*one)),
            Value::Pair(expected, new) => format!("[{}{comma}{}]", scalar(*expected), scalar(Some(*new))),
            Value::Set(all) | Value::List(all) => {
                let all: Vec<String> = all.iter().map(|one| scalar(Some(*one))).collect();
                let is_set = self == Notation::Edn && matches!(value, Value::Set(_));
                let (open, close) = if is_set { ("#{", "}") } else { ("[", "]") };
                format!("{open}{}{close}", all.join(comma))
            }
        }
    }

    /// The values of a run are texts that name a client and its write.
    fn scalar(self, value: Option<u64>, is_run: bool) -> String {
        match value {
            None => self.either("null", "nil").to_owned(),
            Some(number) if is_run => format!("\"c{}-{}\"", number % 32, number / 32),
            Some(number) => number.to_string(),
        }
    }

    fn either<T>(self, json: T, edn: T) -> T {
        match self {
            Notation::Json => json,
            Notation::Edn => edn,
        }
    }
}
