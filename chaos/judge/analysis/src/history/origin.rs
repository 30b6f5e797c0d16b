//! Says where a value comes from that was not written to the key that returned it.
//!
//! A history has the name of a value that is intact and belongs to its key, such as `v171`, and any other value in full.

use record::values::name_of;

use super::operation::Operation;
use crate::seconds;

/// The value that `read` has returned, and its origin.
pub(super) fn describe(recorded: &[Operation], read: &Operation) -> String {
    let text = read.read().flatten().unwrap_or_default();
    let name = text.split(':').next().unwrap_or(text);
    let write = recorded.iter().find(|one| one.attempted() == Some(name));
    match write {
        Some(write) if name != text => {
            let node = write.node().map(|node| format!(" to {node}")).unwrap_or_default();
            format!(
                "{} (its write was sent{node} at {})",
                misplaced(text, read.key(), write.key()),
                seconds(write.start())
            )
        }
        Some(write) if write.key() == read.key() && write.start() > read.finish() => format!(
            "{name} before this run wrote it at {}; another run with the same seed may have left it",
            seconds(write.start())
        ),
        _ if looks_like_another_run(text) => {
            format!("{name:.40}, which looks like a value of another run: this one has not written it there")
        }
        _ => format!("{text:.40}, which no write can have stored by then"),
    }
}

/// The write to another key whose value `read` has returned.
pub(super) fn foreign_write<'a>(recorded: &'a [Operation], read: &Operation) -> Option<&'a Operation> {
    let (name, _) = read.read()??.split_once(':')?;
    recorded
        .iter()
        .find(|one| one.attempted() == Some(name))
        .filter(|write| write.key() != read.key() && write.start() <= read.finish())
}

/// Describes a `text` that begins with the name of a value.
pub fn misplaced(text: &str, read_from: &str, written_to: &str) -> String {
    let name = text.split(':').next().unwrap_or(text);
    if read_from == written_to {
        format!("a damaged copy of {name}")
    } else if name_of(written_to, text).is_some() {
        format!("{name}, which belongs to another key, {written_to}")
    } else {
        format!("a text that begins like {name}, which belongs to another key, {written_to}")
    }
}

/// Whether a text that this run has not written is a value of the load, or the name of one, such as `v171` or `vr1-171`.
pub(super) fn looks_like_another_run(text: &str) -> bool {
    match text.split(':').nth(1) {
        Some(key) => name_of(key, text).is_some(),
        None => text.strip_prefix('v').is_some_and(|rest| {
            rest.trim_start_matches(['p', 'r']).split('-').all(|number| number.parse::<u64>().is_ok())
        }),
    }
}
