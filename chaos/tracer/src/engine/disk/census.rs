//! Which operations a node makes on which kinds of file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::{Operation, SeenOperation};

/// A store may give its files random names, or name them after its keys. So further kinds in one directory are `*`.
const KINDS_PER_DIRECTORY: usize = 24;
/// The most directories, and the most names that are remembered beyond the kinds.
const NAMES_MAX: usize = 2000;

#[derive(Default)]
pub(in crate::engine) struct Census {
    /// The kinds in each kind of directory.
    kinds: BTreeMap<String, BTreeSet<String>>,
    /// Names that were created in a full directory. One that is created again is not random.
    created: BTreeSet<String>,
    seen: BTreeSet<(Operation, String)>,
}

impl Census {
    /// The pattern for the files that count as the same as this one.
    pub(super) fn kind(&mut self, name: &str, is_created: bool) -> String {
        let mut pattern = String::new();
        for (index, part) in name.split('/').enumerate() {
            let (kind, is_last, has_room) =
                (kind_of(part), index == name.matches('/').count(), self.kinds.len() < NAMES_MAX);
            let known = self.kinds.get(&pattern);
            let is_own = known
                .map_or(has_room, |known| known.contains(&kind) || known.len() < KINDS_PER_DIRECTORY)
                || (is_last && is_created && !self.created.insert(format!("{pattern}{kind}")));
            if is_own {
                self.kinds.entry(pattern.clone()).or_default().insert(kind.clone());
            }
            pattern.extend([if is_own { &kind } else { "*" }, if is_last { "" } else { "/" }]);
        }
        if self.created.len() > NAMES_MAX {
            self.created.clear();
        }
        pattern
    }

    /// Returns the kind of the file, if a power cut concerns the operation.
    pub(super) fn add(&mut self, operation: Operation, name: &Path) -> Option<String> {
        let name = Some(name).filter(|name| name.is_relative())?.to_string_lossy();
        if operation == Operation::Read || name.ends_with(" (deleted)") {
            return None;
        }
        let kind = self.kind(&name, operation == Operation::Create);
        self.seen.insert((operation, kind.clone()));
        Some(kind)
    }

    pub(in crate::engine) fn take(&mut self) -> Vec<SeenOperation> {
        let seen = std::mem::take(&mut self.seen).into_iter();
        seen.map(|(operation, files)| SeenOperation { operation, files }).collect()
    }
}

/// Whether a word of letters changes their case too often for a name that somebody has chosen.
fn is_random(word: &str) -> bool {
    let changes = word
        .as_bytes()
        .windows(2)
        .filter(|pair| pair[0].is_ascii_uppercase() != pair[1].is_ascii_uppercase());
    word.len() >= 6 && changes.count() * 3 > word.len()
}

/// A pattern for the files that differ from this one only in numbers and random words.
pub(in crate::engine) fn kind_of(name: &str) -> String {
    let mut kind = String::new();
    for part in name.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()) {
        let word = part.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let stem = word.trim_end_matches(|letter: char| letter.is_ascii_digit());
        if !word.contains(|letter: char| letter.is_ascii_digit()) {
            kind += if is_random(word) { "*" } else { word };
        } else if stem.bytes().all(|letter| letter.is_ascii_lowercase())
            && !stem.bytes().all(|letter| letter.is_ascii_hexdigit())
        {
            kind.extend([stem, "*"]);
        } else {
            kind += "*";
        }
        kind += &part[word.len()..];
    }
    kind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_random_parts_do_not_make_another_kind_of_file() {
        for (name, kind) in [
            ("member/wal/0000000000000001-00000000000000af.wal", "member/wal/*-*.wal"),
            ("member/snap/db", "member/snap/db"),
            ("ib_logfile0", "ib_logfile*"),
            ("log.a00000001", "log.*"),
            ("größe/tmp.X7kq2Z", "größe/tmp.*"),
            ("S-R3F-gbXkQpLm/currentEpoch", "S-*-*/currentEpoch"),
        ] {
            assert_eq!(kind_of(name), kind);
            assert!(wildmatch::WildMatch::new(kind).matches(name));
        }
    }

    #[test]
    fn names_that_come_once_do_not_add_up_or_hide_one_that_comes_again() {
        let mut census = Census::default();
        for (first, second) in ('g'..='z').flat_map(|first| ('g'..='z').map(move |second| (first, second))) {
            census.add(Operation::Create, format!("dir/{first}{second}").as_ref());
        }
        assert_eq!(census.take().len(), KINDS_PER_DIRECTORY + 1);
        let kinds = [(); 2].map(|()| census.add(Operation::Create, "dir/new".as_ref()).unwrap_or_default());
        assert_eq!(kinds, ["dir/*", "dir/new"]);
    }
}
