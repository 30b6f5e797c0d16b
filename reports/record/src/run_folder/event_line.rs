//! Writes an event as JSON: the same bytes as `serde_json`, which would also search every name of a field for characters to escape.

use serde_json::{Result, to_writer};

use crate::{Event, EventKind, Value};

pub(super) fn write(line: &mut Vec<u8>, event: &Event) -> Result<()> {
    let Event { process, kind, f, key, value, time, index, node, term, error } = event;
    number(line, r#"{"process":"#, *process)?;
    line.extend_from_slice(match kind {
        EventKind::Invoke => br#","type":"invoke","f":""#,
        EventKind::Ok => br#","type":"ok","f":""#,
        EventKind::Fail => br#","type":"fail","f":""#,
        EventKind::Info => br#","type":"info","f":""#,
    });
    line.extend_from_slice(f.as_str().as_bytes());
    text(line, r#"","key":"#, key)?;
    if let Value::One(value) = value {
        text(line, r#","value":"#, value)?;
    } else {
        line.extend_from_slice(br#","value":"#);
        to_writer(&mut *line, value)?;
    }
    number(line, r#","time":"#, *time)?;
    if let Some(index) = index {
        number(line, r#","index":"#, *index)?;
    }
    if let Some(node) = node {
        text(line, r#","node":"#, node)?;
    }
    if let Some(term) = term {
        number(line, r#","term":"#, *term)?;
    }
    if let Some(error) = error {
        text(line, r#","error":"#, error)?;
    }
    line.push(b'}');
    Ok(())
}

#[inline]
fn number(line: &mut Vec<u8>, before: &str, number: u64) -> Result<()> {
    line.extend_from_slice(before.as_bytes());
    to_writer(line, &number)
}

#[inline]
fn text(line: &mut Vec<u8>, before: &str, text: &str) -> Result<()> {
    line.extend_from_slice(before.as_bytes());
    to_writer(line, text)
}

#[cfg(test)]
mod tests {
    use proptest::option;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;
    use crate::Function;

    const TEXT: &str = r#"[a-c"\\\x00-\x20ä]{0,8}"#;
    const KINDS: &[EventKind] = &[EventKind::Invoke, EventKind::Ok, EventKind::Fail, EventKind::Info];

    fn values() -> impl Strategy<Value = Value> {
        prop_oneof![
            Just(Value::Absent),
            TEXT.prop_map(Value::One),
            (option::of(TEXT), option::of(TEXT)).prop_map(|(expected, new)| Value::Pair(expected, new)),
            prop::collection::vec(TEXT, 0..3).prop_map(Value::List),
        ]
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn a_line_is_that_of_serde(
            (process, time, index, term) in any::<(u64, u64, Option<u64>, Option<u64>)>(),
            (kind, f) in (select(KINDS), select(Function::ALL.to_vec())),
            (key, value, node, error) in (TEXT, values(), option::of(TEXT), option::of(TEXT)),
        ) {
            let event = Event { process, kind, f, key, value, time, index, node, term, error };
            let mut line = Vec::new();
            write(&mut line, &event).unwrap();
            prop_assert_eq!(String::from_utf8(line).unwrap(), serde_json::to_string(&event).unwrap());
        }
    }
}
