//! What is wrong with a cluster although it has a leader: writes fail, or members are not ready.

use proto::raft::{GetClusterStatusResponse, MemberRole};

use super::contradictions::contradiction;
use super::{Cluster, NodeProblems, NodeStatuses, follows, leader, name};
use crate::Index;
use crate::plural::plural;
use crate::problems::Severity;
use crate::support::UNKNOWN_LOSS_INDEX;

/// The status of a cluster.
pub(crate) struct Health {
    pub(crate) nodes: NodeStatuses,
    reported: NodeProblems,
    pub(crate) leader: Option<String>,
    /// The reason for exit code 1.
    pub(crate) problem: Option<String>,
    /// Whether `problem` is a contradiction between nodes.
    pub(crate) is_contradiction: bool,
}

impl Health {
    /// Judges the cluster of the nodes at `asked`. With `committed`, every member must be ready.
    ///
    /// Under load, every member lacks the latest entries. A member is ready if it has the entries that were committed at the previous
    /// call: `committed` keeps their index, and starts with the largest possible index.
    pub(crate) fn new(
        asked: &[String],
        nodes: NodeStatuses,
        reported: NodeProblems,
        leader: Result<String, String>,
        committed: Option<&mut Index>,
    ) -> Health {
        let (leader, problem) = match leader {
            Ok(leader) => (Some(leader), problem(asked, &nodes, &reported, committed)),
            Err(why) => (None, Some(why)),
        };
        let contradiction = contradiction(asked, &nodes, &reported);
        Health {
            nodes,
            reported,
            leader,
            is_contradiction: contradiction.is_some(),
            problem: contradiction.or(problem),
        }
    }

    /// The problems of the node at an address. The text is a phrase to print after the node's name.
    pub(crate) fn node_problem(&self, address: &str) -> Option<String> {
        let node = self.nodes.get(address)?.as_ref().ok()?;
        let lost = match node.suspect_index {
            0 => None,
            index if index >= UNKNOWN_LOSS_INDEX => {
                Some("lost acknowledged data and does not vote until a leader has sent it again".to_owned())
            }
            index => {
                Some(format!("lost acknowledged entries and votes only for candidates with index {index}"))
            }
        };
        let unfit = (!node.unfit.is_empty()).then(|| format!("is not eligible as leader: {}", node.unfit));
        let reported = self.reported.get(address).into_iter().flatten();
        let reported = reported.map(|problem| problem.text.clone());
        let problems: Vec<String> = reported.chain(lost).chain(unfit).collect();
        (!problems.is_empty()).then(|| problems.join("; "))
    }
}

/// The problem of a cluster that has a leader: see [`Health::new`].
fn problem(
    asked: &[String],
    answers: &NodeStatuses,
    reported: &NodeProblems,
    committed: Option<&mut Index>,
) -> Option<String> {
    let Some(cluster) = Cluster::best(asked, answers) else {
        return committed.and_then(|_| leader(asked, answers).err());
    };
    cluster.write_problem().or_else(|| {
        let commit = cluster.leader.commit_index;
        let needed = std::mem::replace(committed?, commit).min(commit);
        let mut unready = cluster.unready_members(needed);
        if unready.is_empty() {
            unready = cluster.missing_links();
            unready.extend(cluster.unready_reports(reported));
        }
        (!unready.is_empty()).then(|| format!("not every member is ready: {}", unready.join("; ")))
    })
}

impl Cluster<'_> {
    /// Why writes fail, if they do.
    fn write_problem(&self) -> Option<String> {
        let leader = name(self.leader);
        if !self.leader.unfit.is_empty() {
            return Some(format!("{leader} leads, but refuses writes: {}", self.leader.unfit));
        }
        let (able, voters) = self.minority(|node| node.unfit.is_empty())?;
        Some(format!(
            "{leader} leads, but writes fail or soon will: only {able} of {} can store them",
            plural(voters, "voter")
        ))
    }

    /// The members that are down, lack data up to the index `needed`, or have a problem with their disk.
    fn unready_members(&self, needed: Index) -> Vec<String> {
        let unready = self.members.iter().filter_map(|(peer, node)| {
            let why = match node.filter(|node| follows(node, self.leader)) {
                None => format!("is down or does not follow {}", name(self.leader)),
                Some(node) if !has_data(node, needed) => "does not have all data yet".to_owned(),
                Some(node) if !node.unfit.is_empty() => format!("reports that {}", node.unfit),
                Some(_) => return None,
            };
            let member = if peer.node_id.is_empty() { &peer.address } else { &peer.node_id };
            Some(format!("{member} {why}"))
        });
        unready.collect()
    }

    /// The broken links between voters. Links between followers are needed once the leader stops.
    fn missing_links(&self) -> Vec<String> {
        let members = self.members.iter().filter(|(peer, _)| peer.role() != MemberRole::Learner);
        let voters: Vec<_> = members.filter_map(|(_, node)| *node).chain([self.leader]).collect();
        let mut missing = Vec::new();
        for node in &voters {
            let is_linked =
                |other: &str| node.peers.iter().any(|peer| peer.node_id == other && peer.connected);
            let others = voters.iter().map(|other| name(other));
            let unlinked: Vec<&str> =
                others.filter(|other| *other != name(node) && !is_linked(other)).collect();
            if !unlinked.is_empty() {
                missing.push(format!("{} has no link to {}", name(node), unlinked.join(" and ")));
            }
        }
        missing
    }

    /// The problems reported by members that a restart would turn into an outage.
    fn unready_reports(&self, reported: &NodeProblems) -> Vec<String> {
        let mut unready = Vec::new();
        for (address, problems) in reported {
            if let Some(Ok(node)) = self.answers.get(address).filter(|_| self.has(address)) {
                let problems = problems.iter().filter(|problem| problem.severity == Severity::Unready);
                unready.extend(problems.map(|problem| format!("{} {}", name(node), problem.text)));
            }
        }
        unready
    }
}

/// Whether a node has lost nothing, and has applied and stored the entries up to an index.
fn has_data(node: &GetClusterStatusResponse, index: Index) -> bool {
    node.suspect_index == 0 && node.applied_index.min(node.durable_index) >= index
}

#[cfg(test)]
mod tests {
    use super::super::tests::{A, answers};
    use super::*;

    /// The problem of the cluster `A`, in which every node has 9 entries, after a change.
    fn problem_after(change: impl Fn(&mut NodeStatuses), committed: Option<&mut Index>) -> Option<String> {
        judge(change, NodeProblems::new(), committed)
    }

    /// Like `problem_after`, with problems that the nodes report.
    fn judge(
        change: impl Fn(&mut NodeStatuses),
        reported: NodeProblems,
        committed: Option<&mut Index>,
    ) -> Option<String> {
        let mut answers = answers(&A);
        for node in answers.values_mut().flatten() {
            node.last_index = 9;
            (node.commit_index, node.applied_index, node.durable_index) = (9, 9, 9);
        }
        change(&mut answers);
        let asked = ["a1".to_owned()];
        let leader = leader(&asked, &answers);
        assert_eq!(leader.as_deref(), Ok("node1"));
        Health::new(&asked, answers, reported, leader, committed).problem
    }

    #[test]
    fn writes_need_the_disks_of_the_leader_and_of_a_majority() {
        for (full, told) in [
            ("", None),
            ("a2", None),
            ("a1", Some("node1 leads, but refuses writes: the disk is full")),
            ("a1 a2 a3", Some("node1 leads, but refuses writes: the disk is full")),
            ("a2 a3", Some("node1 leads, but writes fail or soon will: only 1 of 3 voters can store them")),
        ] {
            let fill = |answers: &mut NodeStatuses| {
                for address in full.split_whitespace() {
                    answers.get_mut(address).unwrap().as_mut().unwrap().unfit = "the disk is full".to_owned();
                }
            };
            assert_eq!(problem_after(fill, None).as_deref(), told, "{full}");
        }
    }

    #[test]
    fn a_member_is_ready_if_it_follows_and_has_all_data() {
        type Change = fn(&mut GetClusterStatusResponse);
        let cases: [(&str, Change); 6] = [
            ("has no link to node3", |node| node.peers[1].connected = false),
            ("is down or does not follow node1", |node| node.leader_id.clear()),
            ("does not have all data yet", |node| node.suspect_index = 12),
            ("does not have all data yet", |node| node.applied_index = 8),
            ("does not have all data yet", |node| node.durable_index = 8),
            ("reports that the disk is full", |node| {
                node.unfit = "the disk is full".to_owned();
            }),
        ];
        for (told, change) in cases {
            let change =
                |answers: &mut NodeStatuses| change(answers.get_mut("a2").unwrap().as_mut().unwrap());
            assert_eq!(problem_after(change, None), None, "a majority is enough for writes");
            let told = format!("not every member is ready: node2 {told}");
            let mut committed = Index::MAX;
            assert_eq!(problem_after(change, Some(&mut committed)), Some(told));
        }
        let stop = |answers: &mut NodeStatuses| {
            answers.insert("a3".to_owned(), Err("no route".to_owned()));
        };
        let why = problem_after(stop, Some(&mut 0)).unwrap();
        assert!(why.contains("node3 is down"), "{why}");
    }

    #[test]
    fn what_a_member_reports_counts_by_its_severity() {
        for (severity, fails, fails_to_wait) in [
            (Severity::Contradiction, true, true),
            (Severity::Unready, false, true),
            (Severity::Warning, false, false),
        ] {
            let reported =
                NodeProblems::from([("a3".to_owned(), vec![severity.problem("is ill".to_owned())])]);
            assert_eq!(judge(|_| {}, reported.clone(), None).is_some(), fails);
            let problem = judge(|_| {}, reported, Some(&mut 9));
            assert_eq!(problem.is_some_and(|problem| problem.contains("node3")), fails_to_wait);
        }
    }

    #[test]
    fn members_that_have_diverged_are_a_problem_even_if_none_reports_it() {
        type Change = fn(&mut GetClusterStatusResponse);
        let cases: [(&str, Change); 2] = [
            ("node3 has committed entry 354, but the log of the leader node1 ends at 9", |node| {
                node.commit_index = 354
            }),
            ("node1 and node3 have different states after entry 9", |node| {
                node.state_digest = 7;
            }),
        ];
        for (told, change) in cases {
            let change =
                |answers: &mut NodeStatuses| change(answers.get_mut("a3").unwrap().as_mut().unwrap());
            let problem = problem_after(change, None).unwrap();
            assert!(problem.contains(told), "{problem}");
        }
    }

    #[test]
    fn a_member_may_lack_what_was_committed_since_the_previous_attempt() {
        let lag = |answers: &mut NodeStatuses| {
            answers.get_mut("a2").unwrap().as_mut().unwrap().applied_index = 8;
        };
        let mut committed = 8;
        assert_eq!(problem_after(lag, Some(&mut committed)), None);
        assert_eq!(committed, 9);
        assert!(problem_after(lag, Some(&mut committed)).is_some());
    }
}
