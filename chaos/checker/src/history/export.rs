//! Exports histories for other checkers.

use std::io::{self, Write};
use std::path::Path;

use record::{EventKind, OutputFile};

use super::write::{Format, WriteError, Writer};
use super::{Event, Function, History, Operation, read, scalar};

/// The exported error of a compare-and-swap that failed without an error. In Jepsen's histories, a missing error means that it found
/// another value than expected.
const NO_REASON: &str = "no-reason-told";

/// Writes Jepsen's `history.edn`, or porcupine's key-value text if the history was read from one or has its keys and functions.
///
/// Keys and values keep the types that they had in their file, with two exceptions. If a history of JSON has only texts, as that of a run,
/// integers become numbers. Porcupine reads only texts, so everything becomes one unless that could make different values equal.
///
/// A regular file is replaced atomically: if the export fails, it stays unchanged. `-` is standard output.
pub fn export(history: &History, path: &Path) -> Result<(), WriteError> {
    write(history, OutputFile::create(path)?)?.finish()?;
    Ok(())
}

fn write<W: Write>(history: &History, out: W) -> Result<W, WriteError> {
    let format = if needs_porcupine(history) { Format::Porcupine } else { Format::Edn };
    let keeps_types = match history.format {
        _ if format == Format::Porcupine => history.needs_types(),
        Some(read::Format::Jsonl) | None => history.has_literals(),
        Some(_) => true,
    };
    let mut writer = Writer::new(out, format);
    if keeps_types {
        writer = writer.marked();
    }
    let mut event = history.blank_event();
    for (number, is_end) in history.in_order() {
        history.fill(number, is_end, &mut event);
        let is_failed_cas = event.kind == EventKind::Fail && event.f == Function::Cas;
        if is_failed_cas && event.error.is_none() && !history.is_mismatch(number) {
            event.error = Some(NO_REASON.to_owned());
        }
        let named = Event::from(&event);
        if keeps_types {
            let key = history.key_types.marked(&history.keys, named.key.into());
            let value = |name| history.value_types.marked(&history.values, name);
            writer.append(&scalar::map_event(named, &key, value))?;
        } else {
            writer.append(&named)?;
        }
    }
    writer.finish()
}

/// Whether only porcupine's key-value text keeps the meaning of a history.
fn needs_porcupine(history: &History) -> bool {
    let is_on_text = |one: &Operation| matches!(one.f, Function::Read | Function::Write | Function::Append);
    history.format == Some(read::Format::Porcupine)
        || (history.begins_with_empty_texts() && history.operations().iter().all(is_on_text))
}

/// Whether two paths refer to the same file.
pub fn is_same_file(one: &Path, other: &Path) -> io::Result<bool> {
    use std::os::unix::fs::MetadataExt;
    let [one, other] = [one.metadata()?, other.metadata()?];
    Ok(one.is_file() && (one.dev(), one.ino()) == (other.dev(), other.ino()))
}
