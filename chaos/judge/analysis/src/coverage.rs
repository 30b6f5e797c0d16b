//! The coverage of a passed `lost_writes` check: how many writes were read back.

use std::collections::HashSet;

use checker::history::{Function, History};
use foldhash::fast::FixedState;
use record::format::{grouped, plural};
use record::{EventKind, Nanos, Value};

/// How many acknowledged writes were looked for, and how many of them the final reads returned, if none was lost.
pub fn coverage(history: &History, final_reads_from: Option<Nanos>) -> Option<String> {
    let from = final_reads_from?;
    let acknowledged = || (0..).zip(history.operations()).filter(|(_, one)| one.outcome == EventKind::Ok);
    let finals = acknowledged().filter(|(_, one)| one.f == Function::Read && one.start >= from);
    let finals: HashSet<_, FixedState> =
        finals.filter_map(|(number, read)| Some((read.key, history.both_ends(number).1?.value))).collect();
    let writes: Vec<_> = acknowledged().filter(|(_, one)| one.f != Function::Read).collect();
    let mut found = HashSet::with_hasher(FixedState::default());
    for (number, write) in writes.iter().rev() {
        if found.contains(&write.key) {
            continue;
        }
        let value = match history.both_ends(*number).0.value {
            Value::Pair(_, Some(new)) => Value::One(new),
            value => value,
        };
        if finals.contains(&(write.key, value)) {
            found.insert(write.key);
        }
    }
    let all = plural(writes.len() as u64, "acknowledged write");
    let overwritten = grouped((writes.len() - found.len()) as u64);
    Some(format!("none of {all} lost: {} read back, {overwritten} overwritten", grouped(found.len() as u64)))
}
