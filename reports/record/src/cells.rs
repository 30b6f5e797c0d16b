//! The coverage of a hunt: fault × role of its target × size of the cluster × other fault in force.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// One combination that a hunt counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cell {
    /// The kind of the fault, such as `kill`.
    pub fault: String,
    /// What the fault hit.
    pub role: TargetRole,
    /// The size of the cluster.
    pub nodes: u32,
    /// The kind of another fault that was in force when this one began, on any node; absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_force: Option<String>,
}

/// What a fault hit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TargetRole {
    /// The node that was the last to become leader.
    Leader,
    /// Another node.
    Follower,
    /// One node of a store that reports no roles.
    Unknown,
    /// Several nodes.
    Several,
    /// No member: the fault adds a node.
    None,
}

/// How often each cell was reached. A count of 0 stands for a fault that was drawn, so that its cells are known to be possible.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<CellCount>", into = "Vec<CellCount>")]
pub struct Cells(pub BTreeMap<Cell, u64>);

#[derive(Serialize, Deserialize)]
struct CellCount {
    #[serde(flatten)]
    cell: Cell,
    count: u64,
}

/// The cells of one fault, role and size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CellRow<'a> {
    /// The kind of the fault.
    pub fault: &'a str,
    /// What it hit.
    pub role: TargetRole,
    /// The size of the cluster.
    pub nodes: u32,
    /// The number of cells that were reached.
    pub reached: usize,
    /// The fault in force of each empty cell.
    pub empty: Vec<Option<&'a str>>,
}

impl Cells {
    /// Whether nothing was counted.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the counts of another run or hunt.
    pub fn add(&mut self, other: &Cells) {
        for (cell, count) in &other.0 {
            let sum = self.0.entry(cell.clone()).or_default();
            *sum = sum.saturating_add(*count);
        }
    }

    /// Each fault, role and size that was drawn or reached, with each fault that was ever in force in a cluster of that size.
    pub fn rows(&self) -> Vec<CellRow<'_>> {
        let mut in_force: BTreeMap<u32, BTreeSet<Option<&str>>> = BTreeMap::new();
        let mut reached: BTreeMap<_, BTreeSet<Option<&str>>> = BTreeMap::new();
        for (cell, count) in &self.0 {
            let other = cell.in_force.as_deref();
            in_force.entry(cell.nodes).or_default().extend([None, other]);
            let row = reached.entry((cell.fault.as_str(), cell.role, cell.nodes));
            row.or_default().extend((*count > 0).then_some(other));
        }
        let rows = reached.into_iter().map(|((fault, role, nodes), reached)| CellRow {
            fault,
            role,
            nodes,
            reached: reached.len(),
            empty: in_force[&nodes].difference(&reached).copied().collect(),
        });
        rows.collect()
    }
}

impl From<Vec<CellCount>> for Cells {
    fn from(counts: Vec<CellCount>) -> Cells {
        Cells(counts.into_iter().map(|one| (one.cell, one.count)).collect())
    }
}

impl From<Cells> for Vec<CellCount> {
    fn from(cells: Cells) -> Vec<CellCount> {
        cells.0.into_iter().map(|(cell, count)| CellCount { cell, count }).collect()
    }
}

impl fmt::Display for CellRow<'_> {
    /// `kill of the leader`, without the size.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = match self.role {
            TargetRole::Leader => " of the leader",
            TargetRole::Follower => " of a follower",
            TargetRole::Unknown => " of one node",
            TargetRole::Several => " of several nodes",
            TargetRole::None => "",
        };
        write!(f, "{}{target}", self.fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_cells_are_those_of_known_faults_and_survive_a_merge_and_json() {
        let cells = |json: &str| serde_json::from_str::<Cells>(json).unwrap();
        let mut all = cells(r#"[{"fault":"kill","role":"leader","nodes":3,"in_force":"pause","count":2}]"#);
        all.add(&cells(
            r#"[{"fault":"kill","role":"follower","nodes":3,"count":0}, {"fault":"kill","role":"leader","nodes":5,"count":1}]"#,
        ));
        assert_eq!(cells(&serde_json::to_string(&all).unwrap()), all);
        let rows = all.rows();
        let rows: Vec<_> = rows.iter().map(|row| (row.nodes, row.reached, &row.empty[..])).collect();
        assert_eq!(rows, [(3, 1, &[None][..]), (5, 1, &[]), (3, 0, &[None, Some("pause")])]);
    }
}
