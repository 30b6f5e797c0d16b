//! A model of a Raft cluster without messages or time. It takes random steps that the protocol allows, and on request one that it
//! forbids.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::{NodeLog, NodeSample, Role};

/// A step that the protocol forbids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// A second node leads a term.
    SecondLeader,
    /// A node is elected although its log lacks committed entries.
    LeaderWithoutLog,
    /// A leader commits entries without a majority.
    CommitsAlone,
    /// A follower appends new entries after entries that the leader does not have.
    ForkedLog,
    /// A node restarts in an earlier term.
    ForgottenTerm,
    /// A node votes twice in a term.
    SecondVote,
    /// A leader truncates its log.
    ShortenedLog,
    /// A node applies an uncommitted entry.
    AppliedEarly,
    /// A node has a different state than the others.
    OtherState,
}

pub(super) const FAULTS: [Fault; 9] = [
    Fault::SecondLeader,
    Fault::LeaderWithoutLog,
    Fault::CommitsAlone,
    Fault::ForkedLog,
    Fault::ForgottenTerm,
    Fault::SecondVote,
    Fault::ShortenedLog,
    Fault::AppliedEarly,
    Fault::OtherState,
];

#[derive(Clone)]
struct Node {
    term: u64,
    vote: Option<usize>,
    leads: bool,
    leader: Option<usize>,
    /// The terms of all entries, including those in the snapshot.
    log: Vec<u64>,
    snapshot: usize,
    commit: usize,
    applied: usize,
    process: u64,
    /// An offset of the digest that simulates a wrong state.
    digest_offset: u64,
}

impl Node {
    fn last(&self) -> (u64, usize) {
        (self.log.last().copied().unwrap_or(0), self.log.len())
    }

    fn enter_term(&mut self, term: u64) {
        if term > self.term {
            (self.term, self.vote, self.leads, self.leader) = (term, None, false, None);
        }
    }
}

pub(super) struct Cluster {
    nodes: Vec<Node>,
}

impl Cluster {
    pub(super) fn new(nodes: usize) -> Cluster {
        let node = Node {
            term: 0,
            vote: None,
            leads: false,
            leader: None,
            log: Vec::new(),
            snapshot: 0,
            commit: 0,
            applied: 0,
            process: 1,
            digest_offset: 0,
        };
        Cluster { nodes: vec![node; nodes] }
    }

    /// Takes a random step that the protocol allows.
    pub(super) fn step(&mut self, rng: &mut ChaCha8Rng) {
        let node = rng.random_range(0..self.nodes.len());
        let no_leader = self.nodes.iter().all(|node| !node.leads);
        match rng.random_range(0..40) {
            0 => self.elect(node, rng, true),
            1 => self.restart(node),
            2..4 => {
                let node = &mut self.nodes[node];
                let applied = node.applied.min(node.log.len());
                node.snapshot = rng.random_range(node.snapshot..=applied.max(node.snapshot));
            }
            4..8 => {
                let node = &mut self.nodes[node];
                node.applied = rng.random_range(node.applied..=node.commit.max(node.applied));
            }
            8..16 => self.commit(node),
            16..26 if no_leader => self.elect(node, rng, true),
            16..26 if self.nodes[node].leads => {
                let term = self.nodes[node].term;
                self.nodes[node].log.push(term);
            }
            _ => {
                let leaders: Vec<usize> =
                    (0..self.nodes.len()).filter(|node| self.nodes[*node].leads).collect();
                if let Some(leader) = leaders.get(rng.random_range(0..=leaders.len())) {
                    self.replicate(*leader, node, rng, true);
                }
            }
        }
    }

    /// Takes a step that the protocol forbids, if it is possible in the current state.
    pub(super) fn inject(&mut self, fault: Fault, rng: &mut ChaCha8Rng) {
        let node = rng.random_range(0..self.nodes.len());
        let other = (node + 1) % self.nodes.len();
        let leads = self.nodes[node].leads;
        match fault {
            Fault::SecondLeader if leads => {
                let term = self.nodes[node].term;
                let other = &mut self.nodes[other];
                other.enter_term(term);
                other.leads |= other.term == term;
            }
            Fault::LeaderWithoutLog if !leads => self.elect(node, rng, false),
            Fault::CommitsAlone if leads => self.nodes[node].commit = self.nodes[node].log.len(),
            Fault::ForkedLog if leads => self.replicate(node, other, rng, false),
            Fault::ForgottenTerm if self.nodes[node].term > 1 => {
                self.restart(node);
                self.nodes[node].term -= 1;
            }
            Fault::SecondVote if self.nodes[node].vote.is_some() => self.nodes[node].vote = None,
            Fault::ShortenedLog if leads && self.nodes[node].log.len() > self.nodes[node].commit => {
                self.nodes[node].log.pop();
            }
            Fault::AppliedEarly if self.nodes[node].log.len() > self.nodes[node].commit => {
                self.nodes[node].applied = self.nodes[node].commit + 1;
            }
            Fault::OtherState if self.nodes[node].applied > 0 => self.nodes[node].digest_offset = 1,
            _ => {}
        }
    }

    /// Holds an election in which a random part of the nodes receives the request. Without `correct`, they vote for any log.
    fn elect(&mut self, candidate: usize, rng: &mut ChaCha8Rng, correct: bool) {
        let asked: Vec<usize> =
            (0..self.nodes.len()).filter(|node| *node == candidate || rng.random_bool(0.8)).collect();
        let term = self.nodes[candidate].term + 1;
        self.nodes[candidate].enter_term(term);
        let last = self.nodes[candidate].last();
        let mut votes = 0;
        for node in asked {
            let voter = &mut self.nodes[node];
            voter.enter_term(term);
            let free = voter.term == term && voter.vote.is_none();
            if free && (!correct || voter.last() <= last) {
                voter.vote = Some(candidate);
                votes += 1;
            }
        }
        if votes > self.nodes.len() / 2 {
            self.nodes[candidate].leads = true;
            self.nodes[candidate].leader = Some(candidate);
        }
    }

    /// Restarts a node, which keeps its disk and loses its memory.
    fn restart(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        (node.leads, node.leader) = (false, None);
        (node.commit, node.applied) = (node.snapshot, node.snapshot);
        node.process += 1;
    }

    /// A leader commits the last entry of its term that a majority has.
    fn commit(&mut self, leader: usize) {
        let own = &self.nodes[leader];
        let has =
            |node: &Node, end: usize| node.term == own.term && node.log.get(..end) == own.log.get(..end);
        let majority =
            |end: &usize| self.nodes.iter().filter(|node| has(node, *end)).count() > self.nodes.len() / 2;
        let ends = (own.commit + 1..=own.log.len()).rev();
        let mut ends = ends.filter(|end| own.leads && own.log[end - 1] == own.term);
        if let Some(end) = ends.find(majority) {
            self.nodes[leader].commit = end;
        }
    }

    /// A follower replicates the log of its leader up to a random index. Without `correct`, it appends the leader's last entry to its own
    /// log instead.
    fn replicate(&mut self, leader: usize, follower: usize, rng: &mut ChaCha8Rng, correct: bool) {
        let from = self.nodes[leader].clone();
        let to = &mut self.nodes[follower];
        if leader == follower || to.term > from.term || from.log.is_empty() {
            return;
        }
        to.enter_term(from.term);
        (to.leads, to.leader) = (false, Some(leader));
        if !correct {
            to.log.push(*from.log.last().expect("it has entries"));
            return;
        }
        let end = rng.random_range(0..=from.log.len());
        if to.log.get(..end) != Some(&from.log[..end]) {
            to.log = from.log[..end].to_vec();
        }
        to.commit = to.commit.max(from.commit.min(end));
    }

    /// The status that a node reports.
    pub(super) fn sample(&self, number: usize, time: u64) -> NodeSample {
        let node = &self.nodes[number];
        // After a fault, the log may be shorter than the snapshot.
        let snapshot = node.snapshot.min(node.log.len());
        let name = |node: usize| format!("n{}", node + 1);
        let mut runs: Vec<(u64, u64)> = Vec::new();
        for (at, term) in node.log.iter().enumerate().skip(snapshot) {
            if runs.last().is_none_or(|(_, last)| last != term) {
                runs.push((at as u64 + 1, *term));
            }
        }
        let before = snapshot.checked_sub(1).map_or(0, |at| node.log[at]);
        let applied = node.log[..node.applied.min(node.log.len())].iter();
        let digest =
            applied.fold(node.digest_offset, |digest, term| digest.wrapping_mul(31).wrapping_add(*term));
        NodeSample {
            time,
            node: name(number),
            role: if node.leads { Role::Leader } else { Role::Follower },
            term: node.term,
            leader: node.leader.map(name),
            commit: node.commit as u64,
            applied: node.applied as u64,
            digest: Some(format!("{digest:x}")),
            incarnation: Some(format!("{number}.{}", node.process)),
            compared: None,
            log: Some(NodeLog {
                voted_for: node.vote.map(name),
                start: (snapshot as u64, before),
                runs,
                last: node.log.len() as u64,
                durable: node.log.len() as u64,
            }),
        }
    }
}
