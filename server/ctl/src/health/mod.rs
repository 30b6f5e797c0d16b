//! Determines whether a cluster has a leader, from the status of its nodes.
//!
//! A leader needs the confirmation of other nodes, and only nodes that its cluster knows count. This is difficult
//! because two clusters may use the same names, a node may have several addresses, and a deposed leader may not know it
//! yet. In doubt, the result is no leader, with the reason.

mod contradictions;
mod problems;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, ToSocketAddrs as _};

use proto::raft::{GetClusterStatusResponse, MemberRole, PeerStatus, Role};

use crate::plural::plural;
use crate::problems::Problem;
pub(super) use contradictions::overtaken_leaders;
pub(super) use problems::Health;

/// The status of each queried address, or the error.
pub(super) type NodeStatuses = BTreeMap<String, Result<GetClusterStatusResponse, String>>;

/// The problems that the node at each address reports with its status.
pub(super) type NodeProblems = BTreeMap<String, Vec<Problem>>;

/// Identifies a process by name and incarnation, because two clusters may have nodes of the same name.
type Process<'a> = (&'a str, u64);

/// The leader of the cluster to which all nodes at the addresses `asked` belong, or the reason why there is none.
pub(super) fn leader(asked: &[String], answers: &NodeStatuses) -> Result<String, String> {
    let best = Cluster::best(asked, answers);
    if let Some(cluster) = best.as_ref().filter(|cluster| cluster.count(asked) > 0) {
        let unknown_nodes = asked.iter().filter(|address| !cluster.has(address));
        let unknown_nodes: Vec<&str> = unknown_nodes.map(String::as_str).collect();
        return if unknown_nodes.is_empty() {
            Ok(name(cluster.leader).to_owned())
        } else {
            Err(format!(
                "{} leads a cluster that knows no node at {}; ask each cluster by itself, and use the addresses that \
                 `server ctl member list` shows",
                name(cluster.leader),
                unknown_nodes.join(", ")
            ))
        };
    }
    let mut why = "there is no leader: writes and linearizable reads are not served".to_owned();
    let objections = Cluster::all(answers).filter_map(|cluster| cluster.objection());
    for objection in objections.collect::<BTreeSet<_>>() {
        why += &format!("; {objection}");
    }
    if let Some(other) = best {
        let other = name(other.leader);
        why += &format!("; {other} leads another cluster, which does not know the queried nodes");
    }
    Err(why)
}

/// Whether the nodes disagree about term or leader, as they briefly do when leadership changes.
pub(super) fn is_changing(answers: &NodeStatuses) -> bool {
    let views = answers.values().flatten().map(|node| (term(node), &node.leader_id));
    views.collect::<BTreeSet<_>>().len() > 1
}

/// Lists each node once, preferably at the address given by the user.
pub(super) fn deduplicated(asked: &[String], mut answers: NodeStatuses) -> NodeStatuses {
    let found: BTreeSet<String> = answers.values().flatten().map(|node| name(node).to_owned()).collect();
    let peers = answers.values().flatten().flat_map(|node| &node.peers);
    // Other addresses of nodes that have responded.
    let spare: BTreeSet<String> =
        peers.filter(|peer| found.contains(&peer.node_id)).map(|peer| peer.address.clone()).collect();
    let others: Vec<String> = answers.keys().cloned().collect();
    let mut seen = BTreeSet::new();
    let mut once = NodeStatuses::new();
    for address in asked.iter().chain(&others) {
        let Some(answer) = answers.remove(address) else {
            continue;
        };
        let is_new = match &answer {
            Ok(node) => seen.insert((name(node).to_owned(), node.incarnation)),
            Err(_) => asked.contains(address) || !spare.contains(address),
        };
        if is_new {
            once.insert(address.clone(), answer);
        }
    }
    once
}

/// The members of a cluster, according to a node that claims to lead it.
struct Cluster<'a> {
    leader: &'a GetClusterStatusResponse,
    answers: &'a NodeStatuses,
    /// The peers in the leader's list, with their status if they responded.
    members: Vec<(&'a PeerStatus, Option<&'a GetClusterStatusResponse>)>,
}

impl<'a> Cluster<'a> {
    /// The cluster of each node that claims to lead.
    fn all(answers: &'a NodeStatuses) -> impl Iterator<Item = Cluster<'a>> {
        let nodes = answers.values().flatten();
        let leading = nodes.filter(|node| node.role() == Role::Leader);
        leading.map(move |leader| Cluster::of(leader, answers))
    }

    /// The cluster with an accepted leader to which most of the nodes at the addresses `asked` belong.
    fn best(asked: &[String], answers: &'a NodeStatuses) -> Option<Cluster<'a>> {
        let followed = Cluster::all(answers).filter(|cluster| cluster.objection().is_none());
        followed.max_by_key(|cluster| cluster.count(asked))
    }

    fn of(leader: &'a GetClusterStatusResponse, answers: &'a NodeStatuses) -> Cluster<'a> {
        let listed = leader.peers.iter().filter(|peer| peer.role() != MemberRole::NotAMember);
        let members = listed.map(|peer| (peer, find_process(peer, leader, answers)));
        Cluster { leader, answers, members: members.collect() }
    }

    /// The number of these addresses that belong to members.
    fn count(&self, addresses: &[String]) -> usize {
        addresses.iter().filter(|address| self.has(address)).count()
    }

    /// Whether the node at an address is a member.
    fn has(&self, address: &str) -> bool {
        match self.answers.get(address) {
            Some(Ok(node)) => {
                let mut members = self.members.iter().filter_map(|(_, member)| *member);
                process(node) == process(self.leader)
                    || members.any(|member| process(member) == process(node))
            }
            _ => {
                let mut peers = self.leader.peers.iter();
                peers.any(|peer| peer.address == address || resolve_to_same_address(&peer.address, address))
            }
        }
    }

    /// The reason not to accept this leader, if there is one.
    fn objection(&self) -> Option<String> {
        let own = format!("{} claims to lead term {}", name(self.leader), term(self.leader));
        let mut members = self.members.iter().filter_map(|(_, member)| *member);
        if let Some(next) = members.find(|node| node.role() == Role::Leader && term(node) > term(self.leader))
        {
            return Some(format!("{own}, but {} leads term {}", name(next), term(next)));
        }
        let (following, voters) = self.minority(|_| true)?;
        Some(format!("{own}, but is followed by only {following} of {}", plural(voters, "voter")))
    }

    /// The number of voters that follow the leader and meet a condition, and the number of all voters; `None` if the former are a majority.
    fn minority(&self, condition: impl Fn(&GetClusterStatusResponse) -> bool) -> Option<(usize, usize)> {
        // During a joint configuration, both majorities are needed.
        let votes = [&[MemberRole::Voter][..], &[MemberRole::Voter, MemberRole::OutgoingVoter]];
        votes
            .map(|roles| self.following(roles, &condition))
            .into_iter()
            .find(|(following, voters)| following * 2 <= *voters)
    }

    /// The number of nodes with these roles that follow the leader, itself included, and meet a condition, and their total
    /// number.
    fn following(
        &self,
        roles: &[MemberRole],
        condition: impl Fn(&GetClusterStatusResponse) -> bool,
    ) -> (usize, usize) {
        let own = (self.leader.own_role(), Some(self.leader));
        let members = self.members.iter().map(|(peer, node)| (peer.role(), *node));
        let voters: Vec<_> = members.chain([own]).filter(|(role, _)| roles.contains(role)).collect();
        let answering = voters.iter().filter_map(|(_, node)| *node);
        let following = answering.filter(|node| follows(node, self.leader) && condition(node));
        (following.map(process).collect::<BTreeSet<_>>().len(), voters.len())
    }
}

/// The process that a peer in the leader's list stands for: the one at its address. If the nodes use addresses that do
/// not work from here, it is the process of that name that follows this leader and knows no other leader by its name.
fn find_process<'a>(
    peer: &PeerStatus,
    leader: &GetClusterStatusResponse,
    answers: &'a NodeStatuses,
) -> Option<&'a GetClusterStatusResponse> {
    // The first release does not report its cluster.
    let is_of_cluster = |node: &&GetClusterStatusResponse| {
        [0, leader.cluster_id].contains(&node.cluster_id) || leader.cluster_id == 0
    };
    let is_meant = |node: &&GetClusterStatusResponse| peer.node_id.is_empty() || name(node) == peer.node_id;
    let at = |address: &str| answers.get(address).and_then(|answer| answer.as_ref().ok());
    let knows_another = |node: &GetClusterStatusResponse| {
        let mut leaders = node.peers.iter().filter(|peer| peer.node_id == name(leader));
        leaders.any(|peer| at(&peer.address).is_some_and(|known| process(known) != process(leader)))
    };
    at(&peer.address).filter(is_of_cluster).filter(is_meant).or_else(|| {
        let mut others = answers.values().flatten().filter(is_of_cluster);
        others.find(|node| name(node) == peer.node_id && follows(node, leader) && !knows_another(node))
    })
}

/// Whether two addresses resolve to the same socket address.
fn resolve_to_same_address(one: &str, other: &str) -> bool {
    let resolved = |address: &str| -> BTreeSet<SocketAddr> {
        // This blocks, but nothing else is running now.
        address.to_socket_addrs().map_or_else(|_| BTreeSet::new(), Iterator::collect)
    };
    !resolved(one).is_disjoint(&resolved(other))
}

fn follows(node: &GetClusterStatusResponse, leader: &GetClusterStatusResponse) -> bool {
    term(node) == term(leader) && node.leader_id == name(leader)
}

fn process(node: &GetClusterStatusResponse) -> Process<'_> {
    (name(node), node.incarnation)
}

fn name(node: &GetClusterStatusResponse) -> &str {
    node.header.as_ref().map_or("", |header| &header.node_id)
}

fn term(node: &GetClusterStatusResponse) -> u64 {
    node.header.as_ref().map_or(0, |header| header.term)
}

#[cfg(test)]
mod tests {
    use proto::raft::ResponseHeader;

    use super::*;

    /// Parses the status of a process, such as `node1@a1 follows node2 in 5 and knows node2@a2 node3@a3`. The first
    /// letter of the address distinguishes processes of the same name.
    fn says(line: &str) -> (String, Result<GetClusterStatusResponse, String>) {
        let (own, rest) = line.split_once(' ').unwrap();
        let (name, address) = own.split_once('@').unwrap();
        let (view, peers) = rest.split_once(" and knows ").unwrap();
        let view: Vec<&str> = view.split(' ').collect();
        let ["follows", leader, "in", term] = view[..] else { panic!("{line}") };
        let peers = peers.split(' ').map(|peer| peer.split_once('@').unwrap());
        let status = GetClusterStatusResponse {
            header: Some(ResponseHeader { node_id: name.to_owned(), term: term.parse().unwrap() }),
            role: if leader == name { Role::Leader } else { Role::Follower }.into(),
            leader_id: leader.replace("nobody", ""),
            incarnation: address.as_bytes()[0].into(),
            peers: peers
                .map(|(node_id, address)| PeerStatus {
                    node_id: node_id.to_owned(),
                    address: address.to_owned(),
                    connected: true,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        (address.to_owned(), Ok(status))
    }

    /// Parses statuses; an address alone is unreachable.
    pub(super) fn answers(lines: &[&str]) -> NodeStatuses {
        let answer = |line: &&str| {
            if line.contains('@') { says(line) } else { ((*line).to_owned(), Err("no route".to_owned())) }
        };
        lines.iter().map(answer).collect()
    }

    /// The leader that is found for the addresses `asked`.
    fn find_leader(asked: &str, lines: &[&str]) -> Result<String, String> {
        let asked: Vec<String> = asked.split(' ').map(str::to_owned).collect();
        leader(&asked, &answers(lines))
    }

    pub(super) const A: [&str; 3] = [
        "node1@a1 follows node1 in 5 and knows node2@a2 node3@a3",
        "node2@a2 follows node1 in 5 and knows node1@a1 node3@a3",
        "node3@a3 follows node1 in 5 and knows node1@a1 node2@a2",
    ];

    #[test]
    fn a_leader_needs_followers_that_confirm_it() {
        for asked in ["a1", "a2", "a1 a2 a3"] {
            assert_eq!(find_leader(asked, &A).unwrap(), "node1");
        }
        assert_eq!(find_leader("a1 a3", &[A[0], A[1], "a3"]).unwrap(), "node1", "one may be down");
        let replaced = [
            A[0],
            "node2@a2 follows node2 in 6 and knows node1@a1 node3@a3",
            "node3@a3 follows node2 in 6 and knows node1@a1 node2@a2",
        ];
        assert_eq!(
            find_leader("a1 a2", &replaced).unwrap(),
            "node2",
            "the deposed leader does not know it yet"
        );
        let seceded = "node3@a3 follows nobody in 5 and knows node1@a1 node2@a2";
        assert_eq!(find_leader("a3", &[A[0], A[1], seceded]).unwrap(), "node1");
        for lines in
            [[A[0], "a2", "a3"], [A[0], "a2", seceded], [replaced[1], A[0], A[2]], ["a1", A[1], A[2]]]
        {
            let why = find_leader("a1 a2 a3", &lines).unwrap_err();
            assert!(why.starts_with("there is no leader"), "{lines:?}: {why}");
        }
    }

    #[test]
    fn a_node_with_several_addresses_counts_once() {
        let unmet = "node1@a1 follows node1 in 5 and knows @a2 @also-a2 @a3 @a4";
        let twice = A[1].replace("@a2", "@also-a2");
        let why = find_leader("a1", &[unmet, A[1], &twice, "a3", "a4"]).unwrap_err();
        assert!(why.contains("only 2 of 5 voters"), "{why}");
        assert_eq!(find_leader("a1 a2 also-a2", &[A[0], A[1], &twice, A[2]]).unwrap(), "node1");
    }

    #[test]
    fn nodes_of_another_cluster_do_not_count_even_with_the_same_names() {
        let other = A.map(|line| line.replace("@a", "@b"));
        let both: Vec<&str> = A.into_iter().chain(other.iter().map(String::as_str)).collect();
        for asked in ["a1 b1", "a1 a2 a3 b3", "b2 a3"] {
            let why = find_leader(asked, &both).unwrap_err();
            assert!(why.contains("ask each cluster by itself"), "{asked}: {why}");
        }
        assert_eq!(find_leader("b1 b2 b3", &both).unwrap(), "node1");
        // This node's only peer is down, and its list contains a node of the other cluster.
        let lost = "lost@c1 follows nobody in 2 and knows mate@c2 @a3";
        let why = find_leader("c1", &[A[0], A[1], A[2], lost, "c2"]).unwrap_err();
        assert!(why.starts_with("there is no leader") && why.contains("another cluster"), "{why}");
        let why = find_leader("a1 d1", &[A[0], A[1], A[2], "d1"]).unwrap_err();
        assert!(why.contains("knows no node at d1"), "{why}");
    }

    #[test]
    fn nodes_may_use_addresses_that_do_not_work_for_clients() {
        let inside = A.map(|line| {
            let (own, known) = line.split_once(" and ").unwrap();
            format!("{own} and {}", known.replace("@a", "@inside-"))
        });
        let mut lines: Vec<&str> = inside.iter().map(String::as_str).collect();
        lines.extend(["inside-1", "inside-2", "inside-3"]);
        assert_eq!(find_leader("a1 a2 a3", &lines).unwrap(), "node1");
        let asked = ["a1", "a2", "a3"].map(str::to_owned);
        let shown = deduplicated(&asked, answers(&lines));
        assert!(shown.keys().eq(&asked), "{shown:?}");
    }

    #[test]
    fn a_node_of_another_cluster_is_no_member_even_at_a_members_address() {
        let mut answers = answers(&A);
        for (address, answer) in &mut answers {
            answer.as_mut().unwrap().cluster_id = if address == "a3" { 9 } else { 5 };
        }
        assert_eq!(leader(&["a1".to_owned()], &answers).unwrap(), "node1");
        let why = leader(&["a3".to_owned()], &answers).unwrap_err();
        assert!(why.starts_with("there is no leader"), "{why}");
    }
}
