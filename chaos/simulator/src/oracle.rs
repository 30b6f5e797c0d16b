//! Invariants checked after every step, with access to the state of all nodes at once.
//!
//! These are the safety properties of the Raft paper (Figure 3): one leader per term, leaders have all committed entries, and all nodes
//! apply the same entries in the same order. The state digests of all nodes are compared at every index. Further checks cover what these
//! properties rest on: a node votes once per term, only for candidates whose log is at least as up to date as its own, and syncs
//! whatever it promises before it does so; and a leader commits only what a majority has synced. Breaking one of these loses data only
//! rarely, but the oracle reports it at once.

use std::collections::{BTreeMap, BTreeSet};

use record::{CheckName, Nanos};
use server::raft::{
    AppendResult, Configuration, Core, Entry, EntryKind, Index, Message, NodeId, Position, Term, VoteRequest,
};

use super::durable_state::DurableState;
use super::node::Node;
use super::response_checker::ResponseChecker;

/// The name of the failed check, and an explanation.
pub(super) type CheckFailure = (CheckName, String);

/// The first failed check of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Violation {
    pub(super) at: Nanos,
    /// The invariant; `None` if a response has violated consistency.
    pub(super) check: Option<CheckName>,
    pub(super) sentence: String,
}

/// The history of the cluster that later states must agree with.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    /// The leader of each term, as machine and incarnation.
    leaders: BTreeMap<Term, (usize, u32)>,
    /// The last entry that the leader of each term committed.
    committed: BTreeMap<Term, Position>,
    /// The highest index in `committed`.
    last_committed: Index,
    /// The term of every applied entry, and the digest of the state after it.
    applied: Vec<(Term, u64)>,
    /// The configurations among the applied entries.
    configurations: Vec<(Index, Configuration)>,
    /// The vote of each machine in each term, across restarts.
    votes: BTreeMap<(usize, Term), NodeId>,
    /// All votes, as term, candidate and voter. The votes of removed members stay.
    granted: BTreeSet<(Term, NodeId, NodeId)>,
    /// Checks responses to writes.
    pub(super) responses: ResponseChecker,
}

impl Oracle {
    /// How many terms have had a leader.
    pub(super) fn terms_led(&self) -> usize {
        self.leaders.len()
    }

    /// Checks a new leader.
    pub(super) fn check_leader(
        &mut self,
        process: (usize, u32),
        node: &Node,
        durable: &DurableState,
    ) -> Result<(), CheckFailure> {
        let term = node.core().term();
        if durable.hard_state.term < term {
            let sentence =
                format!("n{} leads term {term} before its vote for itself is synced", process.0 + 1);
            return Err((CheckName::DurablePromises, sentence));
        }
        if let Some(own) = node.core().vote() {
            self.check_vote(process.0, term, own)?;
        }
        let (leader, number) = (*self.leaders.entry(term).or_insert(process), process.0);
        if leader != process {
            let sentence = if leader.0 == number {
                format!("n{} leads term {term} again after a restart: it has forgotten its vote", number + 1)
            } else {
                format!("n{} and n{} both lead in term {term}", leader.0 + 1, number + 1)
            };
            return Err((CheckName::OneLeaderPerTerm, sentence));
        }
        // Only entries of earlier terms count: a node may learn late that it was elected, when a later term has a leader already.
        let earlier = self.committed.range(..term).map(|(_, last)| *last);
        let Some(needed) = earlier.max_by_key(|last| last.index) else {
            return Ok(());
        };
        let found = node.core().term_at(needed.index);
        let is_compacted = node.core().base().index > needed.index;
        if found == Some(needed.term) || is_compacted {
            Ok(())
        } else {
            Err((
                CheckName::LeaderCompleteness,
                format!(
                    "n{} leads term {term} without the committed entry {} of term {}; its log ends at entry {}",
                    number + 1,
                    needed.index,
                    needed.term,
                    node.core().last().index
                ),
            ))
        }
    }

    /// A node has granted its vote to another.
    pub(super) fn note_vote(&mut self, term: Term, candidate: NodeId, voter: NodeId) {
        self.granted.insert((term, candidate, voter));
    }

    /// Checks that a majority has voted for a new leader in its term. `all` lists all nodes.
    pub(super) fn check_elected(
        &self,
        number: usize,
        id: NodeId,
        core: &Core,
        all: impl Iterator<Item = NodeId>,
    ) -> Result<(), CheckFailure> {
        let term = core.term();
        let has_voted = |voter| voter == id || self.granted.contains(&(term, id, voter));
        if is_quorum(core, has_voted, all) {
            return Ok(());
        }
        let sentence =
            format!("n{} leads term {term} without the votes of a majority in that term", number + 1);
        Err((CheckName::OneLeaderPerTerm, sentence))
    }

    /// Checks an entry that a node has applied, and the digest of its state after it.
    pub(super) fn check_applied(
        &mut self,
        number: usize,
        entry: &Entry,
        digest: u64,
    ) -> Result<(), CheckFailure> {
        let position = entry.index as usize - 1;
        match self.applied.get(position) {
            None => {
                self.applied.push((entry.term, digest));
                if entry.kind == EntryKind::Configuration
                    && let Ok(configuration) = Configuration::decode(entry.payload.clone())
                {
                    self.configurations.push((entry.index, configuration));
                }
                let checked = self.responses.applied(entry);
                checked.map_err(|sentence| (CheckName::TrueAnswers, sentence))
            }
            Some((term, _)) if *term != entry.term => Err((
                CheckName::LogMatching,
                format!(
                    "n{} applied entry {} of term {}, but another node applied that of term {term}",
                    number + 1,
                    entry.index,
                    entry.term
                ),
            )),
            Some((_, known)) if *known != digest => Err((
                CheckName::StateDigests,
                format!(
                    "after entry {}, the state of n{} differs from that of another node",
                    entry.index,
                    number + 1
                ),
            )),
            Some(_) => Ok(()),
        }
    }

    /// The leader of `term` has committed all entries up to `last`.
    pub(super) fn note_commit(&mut self, term: Term, last: Position) {
        let before = self.committed.insert(term, last);
        self.last_committed = if before.is_some_and(|before| before.index > last.index) {
            // Only after a violation: a term has had two leaders.
            self.committed.values().map(|last| last.index).max().unwrap_or(0)
        } else {
            self.last_committed.max(last.index)
        };
    }

    /// The last entry that any node has committed.
    pub(super) fn last_committed(&self) -> Index {
        self.last_committed
    }

    /// A new member has taken the place of the one on this machine.
    pub(super) fn forget_votes(&mut self, number: usize) {
        self.votes.retain(|(voter, _), _| *voter != number);
    }

    /// Checks a vote that a machine has granted.
    pub(super) fn check_vote(
        &mut self,
        number: usize,
        term: Term,
        candidate: NodeId,
    ) -> Result<(), CheckFailure> {
        if *self.votes.entry((number, term)).or_insert(candidate) == candidate {
            Ok(())
        } else {
            Err((
                CheckName::OneVotePerTerm,
                format!("n{} voted for two candidates in term {term}", number + 1),
            ))
        }
    }

    /// Checks the configuration of a node at its commit index against the one that was committed there.
    pub(super) fn check_membership(&self, number: usize, core: &Core) -> Result<(), CheckFailure> {
        let failure = |what: String| Err((CheckName::Membership, format!("n{} {what}", number + 1)));
        let (commit, last) = (core.commit(), core.last().index);
        if let Some((index, _)) = core.configuration().filter(|(index, _)| *index > last) {
            return failure(format!("uses the configuration of entry {index}, but its log ends at {last}"));
        }
        // The last committed entries may not have been applied on any node yet.
        if commit > self.applied.len() as Index {
            return Ok(());
        }
        let count = self.configurations.partition_point(|(index, _)| *index <= commit);
        let expected = count.checked_sub(1).map(|last| &self.configurations[last].1);
        if core.configuration_at(commit).map(|found| &**found) == expected {
            Ok(())
        } else {
            failure(format!("uses another configuration at entry {commit} than the committed one"))
        }
    }
}

/// Checks that a node has synced what it promises with a message.
pub(super) fn check_promise(
    number: usize,
    to: NodeId,
    message: &Message,
    durable: &DurableState,
) -> Result<(), CheckFailure> {
    let what = match message {
        Message::VoteResponse(vote) if vote.granted && !vote.pre_vote => {
            let synced = durable.hard_state;
            if synced.term > vote.term || synced.term == vote.term && synced.vote == Some(to) {
                return Ok(());
            }
            format!("its vote in term {}", vote.term)
        }
        // A later leader may have replaced the entries before they were written, as it could have afterwards.
        Message::AppendResponse(response) if durable.hard_state.term > response.term => return Ok(()),
        Message::AppendResponse(response) => match response.result {
            AppendResult::Matched(index) if !durable.reached(index) => format!("entry {index}"),
            _ => return Ok(()),
        },
        _ => return Ok(()),
    };
    let sentence = format!("n{} acknowledged {what} before it was synced", number + 1);
    Err((CheckName::DurablePromises, sentence))
}

/// Checks that a candidate which got a vote has every entry that the voter may have acknowledged.
pub(super) fn check_vote_earned(
    number: usize,
    request: &VoteRequest,
    last: Position,
    durable: &DurableState,
) -> Result<(), CheckFailure> {
    let needed = last.max(durable.end_before_damage);
    if request.last >= needed {
        Ok(())
    } else {
        Err((
            CheckName::LeaderCompleteness,
            format!(
                "n{} voted in term {} for a candidate whose log ends with entry {} of term {}, behind its own entry {} of term {}",
                number + 1,
                request.term,
                request.last.index,
                request.last.term,
                needed.index,
                needed.term
            ),
        ))
    }
}

/// Checks that a leader may commit `commit`. `holds` tells whether a node has synced that entry, and `all` lists all nodes.
pub(super) fn check_commit(
    number: usize,
    core: &Core,
    commit: Position,
    holds: impl Fn(NodeId) -> bool,
    all: impl Iterator<Item = NodeId>,
) -> Result<(), CheckFailure> {
    let failure = |what: &str| {
        let (index, term) = (commit.index, commit.term);
        let sentence = format!("n{} committed entry {index} of term {term} {what}", number + 1);
        Err((CheckName::CommittedByMajority, sentence))
    };
    if commit.term != core.term() {
        return failure(
            "while it leads another term, in which a majority is not enough (Raft paper, §5.4.2)",
        );
    }
    if is_quorum(core, holds, all) { Ok(()) } else { failure("before a majority had synced it") }
}

/// Whether the nodes that count are a majority of each set of voters that this node knows. `all` lists all nodes.
fn is_quorum(core: &Core, counts: impl Fn(NodeId) -> bool, mut all: impl Iterator<Item = NodeId>) -> bool {
    let is_majority = |voters: &mut dyn Iterator<Item = NodeId>, total: usize| {
        2 * voters.filter(|voter| counts(*voter)).count() > total
    };
    match core.configuration() {
        Some((_, known)) => {
            is_majority(&mut known.voters(), known.voters().count())
                && (!known.joint
                    || is_majority(&mut known.outgoing_voters(), known.outgoing_voters().count()))
        }
        None => is_majority(&mut all, core.voters_told()),
    }
}
