//! The field of the log by which a node reports damage on its disk.
//!
//! Programs read the field, as `damage=repaired` or `"damage":"repaired"`. The sentence beside it is for people, and may change.

use std::fmt;

/// The name of the field.
pub(crate) const FIELD: &str = "damage";

/// What a node has done about damage that it has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DamageReport {
    /// Bytes of the log were restored from their second copy.
    Repaired,
    /// Acknowledged entries of the log are lost, and have to come back from other nodes.
    EntriesLost,
    /// A snapshot is no longer used.
    SnapshotSetAside,
}

impl DamageReport {
    const ALL: [DamageReport; 3] =
        [DamageReport::Repaired, DamageReport::EntriesLost, DamageReport::SnapshotSetAside];

    /// The report in a line of a node's log, in either `--log-format`, without colours.
    pub fn in_line(line: &str) -> Option<DamageReport> {
        let mut fields = line.split([' ', ',', '{', '}']);
        fields.find_map(|field| {
            let (name, value) = field.split_once(['=', ':'])?;
            let mut all = DamageReport::ALL.into_iter();
            all.find(|report| name.trim_matches('"') == FIELD && value.trim_matches('"') == report.value())
        })
    }

    fn value(self) -> &'static str {
        match self {
            DamageReport::Repaired => "repaired",
            DamageReport::EntriesLost => "entries-lost",
            DamageReport::SnapshotSetAside => "snapshot-set-aside",
        }
    }
}

impl fmt::Display for DamageReport {
    /// The value of the field.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.value())
    }
}
