//! What the probes of a run have found.

use analysis::Period;
use record::Nanos;
use record::format::{count, count_all};
use serde::{Deserialize, Serialize};

/// What a node may owe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeService {
    Write,
    Watch,
    Scan,
    Read,
    /// A new session and a write in it, at a node that takes writes.
    Session,
    Snapshot,
    /// A leadership transfer to the node, and then a write and a read there.
    Leading,
}

/// The results of all rounds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ProbeReport {
    pub services: Vec<NodeService>,
    pub left_out: Vec<(NodeService, String)>,
    /// The nodes that a round has left out, each with the reason.
    pub skipped: Vec<(String, String)>,
    /// The complete rounds before episodes.
    pub earlier_rounds: usize,
    /// When the round after the last healing began.
    pub last_round_from: Option<Nanos>,
    /// Absent unless that round is complete.
    pub last_round: Option<Shown>,
    pub miss: Option<Miss>,
    /// The probe that has failed for longest within its deadline, up to the start of an attempt. A shorter deadline makes it a miss.
    pub slowest: Option<Miss>,
}

/// What the nodes have shown in a complete round.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Shown {
    pub nodes: usize,
    /// Whether no node was left out.
    pub is_whole: bool,
    pub by_each: Vec<NodeService>,
    /// Whether only one node was asked for a session.
    pub has_one_session: bool,
}

/// A service that was not given.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Miss {
    pub service: NodeService,
    /// Absent if any node could have given it.
    pub node: Option<String>,
    /// From the first attempt to the last.
    pub period: Period,
    pub limit: Nanos,
    /// Why the last attempt has failed.
    pub why: String,
    /// Whether that attempt got a wrong answer.
    pub is_wrong: bool,
}

impl NodeService {
    fn name(self) -> &'static str {
        match self {
            NodeService::Write => "writes",
            NodeService::Watch => "watches",
            NodeService::Scan => "scans",
            NodeService::Read => "reads",
            NodeService::Session => "sessions",
            NodeService::Snapshot => "snapshots",
            NodeService::Leading => "leading",
        }
    }
}

impl Miss {
    /// Who has not done what.
    pub fn what(&self) -> String {
        let Some(node) = &self.node else {
            return match self.service {
                NodeService::Session => "no node served a new session".to_owned(),
                _ => "no node acknowledged a write".to_owned(),
            };
        };
        let what = match self.service {
            NodeService::Write => "acknowledged no write",
            NodeService::Watch => "sent no change to a watch",
            NodeService::Scan => "answered no scan with current data",
            NodeService::Read => "answered no read with current data",
            NodeService::Session => "served no new session",
            NodeService::Snapshot => "took no snapshot",
            NodeService::Leading => "did not serve as the leader",
        };
        format!("{node} {what}")
    }
}

impl ProbeReport {
    pub fn skip(&mut self, node: String, why: &'static str) {
        let skipped = (node, why.to_owned());
        if !self.skipped.contains(&skipped) {
            self.skipped.push(skipped);
        }
    }

    /// Whether services were to be probed, but the last round had to leave out every node.
    pub fn has_skipped_all(&self) -> bool {
        !self.services.is_empty() && self.last_round.as_ref().is_some_and(|shown| shown.nodes == 0)
    }

    /// What the nodes have shown, and what they were not asked for: one statement each.
    pub fn statements(&self) -> Vec<String> {
        let mut statements = Vec::new();
        if let Some(shown) = self.last_round.as_ref().filter(|shown| shown.nodes > 0) {
            let nodes =
                if shown.is_whole { count_all(shown.nodes, "node") } else { count(shown.nodes, "node") };
            statements.push(format!("{nodes} showed {}", names(shown.by_each.iter())));
            if shown.has_one_session {
                statements.push("one node served a new session".to_owned());
            }
        }
        if self.earlier_rounds > 0 {
            let episodes = count(self.earlier_rounds, "episode");
            statements
                .push(format!("before {episodes}, the nodes to be restarted showed their services too"));
        }
        for same in self.left_out.chunk_by(|one, next| one.1 == next.1) {
            let services = names(same.iter().map(|(service, _)| service));
            statements.push(format!("not checked at each node: {services} ({})", same[0].1));
        }
        statements
    }

    /// The nodes that were not probed, one sentence each.
    pub fn skipped_nodes(&self) -> impl Iterator<Item = String> {
        let leading = if self.services.contains(&NodeService::Leading) {
            ", and no node was made the leader"
        } else {
            ""
        };
        let skipped = self.skipped.iter();
        skipped.map(move |(node, why)| format!("the services of {node} were not probed{leading}: {why}"))
    }
}

fn names<'a>(services: impl Iterator<Item = &'a NodeService>) -> String {
    Vec::from_iter(services.map(|service| service.name())).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_without_a_node_has_shown_nothing() {
        let report = |services: &[NodeService], nodes| ProbeReport {
            services: services.to_vec(),
            last_round: Some(Shown { nodes, ..Shown::default() }),
            ..ProbeReport::default()
        };
        assert!(report(&[NodeService::Read], 0).has_skipped_all());
        assert!(!report(&[NodeService::Read], 1).has_skipped_all());
        assert!(!report(&[], 0).has_skipped_all(), "nothing was to be probed");
    }
}
