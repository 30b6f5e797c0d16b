//! Contradictions: those that nodes report, and those that show only when their statuses are compared.

use proto::raft::{GetClusterStatusResponse, Role};

use super::{Cluster, NodeProblems, NodeStatuses, follows, name};
use crate::problems::Severity;

/// The reason for exit code 1, if nodes of the cluster at the addresses `asked` contradict each other.
pub(super) fn contradiction(
    asked: &[String],
    answers: &NodeStatuses,
    reported: &NodeProblems,
) -> Option<String> {
    let cluster = Cluster::best(asked, answers).filter(|cluster| cluster.count(asked) > 0);
    let counts = |address: &String| {
        asked.contains(address) || cluster.as_ref().is_none_or(|cluster| cluster.has(address))
    };
    let reporters = answers.iter().filter_map(|(address, node)| {
        let mut problems = reported.get(address).filter(|_| counts(address))?.iter();
        let reports = problems.any(|problem| problem.severity == Severity::Contradiction);
        node.as_ref().ok().filter(|_| reports).map(name)
    });
    let reporters: Vec<&str> = reporters.collect();
    let found = if reporters.is_empty() {
        cluster?.divergence()?
    } else {
        format!("see the problems of {}", reporters.join(", "))
    };
    Some(format!(
        "nodes contradict each other, so acknowledged writes may be missing: {found}. Delete no data directory, and follow \
         \"Resolve a contradiction\" in the manual"
    ))
}

/// The addresses of leaders whose log seems to end before the commit index of a follower. Under load that only means that the leader
/// answered first, so these leaders have to be asked again.
pub(crate) fn overtaken_leaders(answers: &NodeStatuses) -> Vec<String> {
    let is_overtaken = |leader: &GetClusterStatusResponse| {
        let mut nodes = answers.values().flatten();
        leader.role() == Role::Leader && nodes.any(|node| is_beyond(node, leader))
    };
    let overtaken = answers.iter().filter(|(_, node)| node.as_ref().is_ok_and(is_overtaken));
    overtaken.map(|(address, _)| address.clone()).collect()
}

fn is_beyond(node: &GetClusterStatusResponse, leader: &GetClusterStatusResponse) -> bool {
    follows(node, leader) && node.commit_index > leader.last_index
}

impl Cluster<'_> {
    /// How the data of two members differs, if their statuses show it.
    fn divergence(&self) -> Option<String> {
        let members = self.members.iter().filter_map(|(_, node)| *node);
        let following = members.filter(|node| follows(node, self.leader));
        let nodes: Vec<&GetClusterStatusResponse> = [self.leader].into_iter().chain(following).collect();
        if let Some(node) = nodes.iter().find(|node| is_beyond(node, self.leader)) {
            return Some(format!(
                "{} has committed entry {}, but the log of the leader {} ends at {}",
                name(node),
                node.commit_index,
                name(self.leader),
                self.leader.last_index
            ));
        }
        let mut pairs = nodes.iter().flat_map(|one| nodes.iter().map(move |other| (one, other)));
        let (one, other) = pairs.find(|(one, other)| {
            one.applied_index == other.applied_index && one.state_digest != other.state_digest
        })?;
        Some(format!(
            "{} and {} have different states after entry {}",
            name(one),
            name(other),
            one.applied_index
        ))
    }
}
