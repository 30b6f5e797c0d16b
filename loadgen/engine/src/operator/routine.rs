//! What the operator does on its own, beside the load. It lists the members, and asks for what must be refused. It also adds, moves and
//! removes learners that are never started, so that changes of members meet every fault, and the majority stays what it is.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use proto::raft::{GetMembershipResponse, MemberRole};
use rand::RngExt;
use rand::seq::IndexedRandom;
use record::Nanos;
use record::answers::Invalid;

use super::calls::{ANSWER_TIMEOUT, Request, is_settled};
use super::changes::Change;
use super::{Memory, Operator, Stage};
use crate::auxiliary::is_not_executed;
use crate::groups::ShapeControl;

/// The pause between two lists of the members.
const LIST_INTERVAL: Duration = Duration::from_millis(100);
/// A node that does not answer within this time is taken for no leader.
const LIST_TIMEOUT: Duration = Duration::from_millis(200);
/// The pauses between two changes, in seconds.
const PAUSES: [f64; 6] = [0.2, 0.5, 2.0, 4.0, 8.0, 8.0];
/// This share of the pauses ends when the leader is lost, so that the change meets an election.
const ELECTION_SHARE: f64 = 0.4;
/// In this share of the cases in which the leader seems cut off, it gets a change that is not repeated, and has to be undone.
const DOOMED_SHARE: f64 = 0.5;
/// This share of the lists is followed by a request that must be refused.
const INVALID_SHARE: f64 = 0.2;
/// With [`Routine::transfers`], this share of the lists is followed by a transfer.
const TRANSFER_SHARE: f64 = 0.003;
/// A change is repeated for as long as a run may last.
const PATIENCE: Duration = Duration::from_secs(24 * 3600);
/// Where the learners are added, where they move, the address in invalid requests, and that of a learner which is added once. These ports are reserved, so no node gets one.
const ADDRESSES: [&str; 4] = ["127.0.0.1:2", "127.0.0.1:4", "127.0.0.1:6", "127.0.0.1:8"];
/// The node in requests with an outdated condition.
const STRAY: &str = "stray";
/// A node that nobody asks to add.
const STRANGER: &str = "stranger";

/// The options of [`Operator::keep_busy`].
#[derive(Clone)]
pub struct Routine {
    /// No change begins while the load has a shape without writes.
    pub shape: ShapeControl,
    /// Whether the leader is sometimes asked to transfer leadership to a node of its choice.
    pub transfers: bool,
}

/// What the routine keeps from one change to the next.
#[derive(Default)]
struct Progress {
    /// The node that has listed the members last.
    leader: usize,
    /// The index of a configuration that a change has replaced.
    outdated: Option<u64>,
    /// How far the log of that node reached in its last list.
    leader_index: u64,
    /// The number of additions that were requested only once, and the names of those that have failed.
    doomed: (u64, Vec<String>),
}

impl Operator {
    /// Runs the routine until the future is dropped.
    pub async fn keep_busy(&self, routine: &Routine) -> Infallible {
        let (mut progress, mut number) = (Progress::default(), 0_u64);
        loop {
            number += 1;
            let name = format!("spare-{number}");
            for change in
                [Change::Add(ADDRESSES[0].to_owned()), Change::Move(ADDRESSES[1].to_owned()), Change::Remove]
            {
                self.pause(routine, &name, &mut progress).await;
                let before = self.settled().map(|list| list.index);
                while self.make_in_time(&name, &change, PATIENCE).await.is_err() {}
                progress.outdated = before;
            }
        }
    }

    /// Lists the members and makes invalid requests, until the next change is due.
    async fn pause(&self, routine: &Routine, learner: &str, progress: &mut Progress) {
        let (pause, awaits_election) = {
            let rng = &mut self.memory().rng;
            (PAUSES[rng.random_range(0..PAUSES.len())], rng.random_bool(ELECTION_SHARE))
        };
        let end = self.connections.now() + Duration::from_secs_f64(pause).as_nanos() as Nanos;
        loop {
            let list = self.find_leader(&mut progress.leader).await;
            let is_idle = routine.shape.stops_writes();
            if !is_idle && (self.connections.now() >= end || (awaits_election && list.is_none())) {
                return;
            }
            if let Some(list) = list {
                self.follow_list(&list, is_idle, progress).await;
            }
            let share: f64 = self.memory().rng.random();
            let request = if share < INVALID_SHARE {
                let list = self.settled();
                list.and_then(|list| self.draw_invalid(&list, learner, progress.outdated))
                    .map(|(request, invalid)| (request, Some(invalid)))
            } else {
                (routine.transfers && !is_idle && share < INVALID_SHARE + TRANSFER_SHARE)
                    .then(|| (Request::transfer(""), None))
            };
            if let Some((request, invalid)) = request {
                // The checker judges the answer.
                let _ = self.call(progress.leader, request, invalid, LIST_TIMEOUT).await;
            }
            self.connections.sleep(LIST_INTERVAL).await;
        }
    }

    /// Asks the nodes in turn for the members, from the last `leader` on, until one answers.
    async fn find_leader(&self, leader: &mut usize) -> Option<Arc<GetMembershipResponse>> {
        let nodes = self.connections.nodes();
        for _ in 0..nodes {
            if let Ok(list) = self.members(*leader, LIST_TIMEOUT).await {
                return Some(list);
            }
            *leader = (*leader + 1) % nodes;
        }
        None
    }

    /// Gives a leader that seems cut off a change to undo, and removes a node that a list has although its addition was undone.
    async fn follow_list(&self, list: &GetMembershipResponse, is_idle: bool, progress: &mut Progress) {
        let is_listed =
            |name: &&String| is_settled(list) && list.members.iter().any(|member| member.node_id == **name);
        if let Some(name) = progress.doomed.1.iter().find(is_listed) {
            let _ = self
                .call(
                    progress.leader,
                    Change::Remove.request(name, None),
                    Some(Invalid::NotAdded),
                    ANSWER_TIMEOUT,
                )
                .await;
        }
        let voters = list.members.iter().filter(|member| member.role() == MemberRole::Voter);
        let mut indexes = Vec::from_iter(voters.map(|member| member.match_index));
        indexes.sort_unstable();
        let before = std::mem::replace(&mut progress.leader_index, indexes.last().copied().unwrap_or(0));
        let majority_index = indexes.get(indexes.len().saturating_sub(1) / 2).copied().unwrap_or(0);
        let is_cut_off = (1..before).contains(&majority_index);
        if is_cut_off && !is_idle && self.memory().rng.random_bool(DOOMED_SHARE) {
            self.add_once(progress).await;
        }
    }

    /// Asks the last leader once to add a learner. If that succeeds after all, the learner is removed again.
    async fn add_once(&self, progress: &mut Progress) {
        progress.doomed.0 += 1;
        let name = format!("doomed-{}", progress.doomed.0);
        let request = Change::Add(ADDRESSES[3].to_owned()).request(&name, None);
        let is_member = match self.call(progress.leader, request, None, PATIENCE).await {
            Ok(_) => true,
            Err(error) if is_not_executed(&error) => return,
            Err(_) => self.is_member(&name, PATIENCE).await != Some(false),
        };
        if is_member {
            while self.make_in_time(&name, &Change::Remove, PATIENCE).await.is_err() {}
        } else {
            progress.doomed.1.push(name);
        }
    }

    /// A request that stays invalid whatever happens, however late a node reads it. It follows from all earlier answers, so a node that has
    /// forgotten something is asked about that. Only a request with a condition follows from the committed `list` alone.
    fn draw_invalid(
        &self,
        list: &GetMembershipResponse,
        learner: &str,
        outdated: Option<u64>,
    ) -> Option<(Request, Invalid)> {
        let Memory { rng, stages, .. } = &mut *self.memory();
        let those = |meant: &[Stage]| {
            Vec::from_iter(
                stages.iter().filter(|(_, stage)| meant.contains(stage)).map(|(name, _)| name.as_str()),
            )
        };
        let (voter, member) =
            (*those(&[Stage::Voter]).choose(rng)?, *those(&[Stage::Member, Stage::Voter]).choose(rng)?);
        let removed = those(&[Stage::Removed]);
        let voters = Vec::from_iter(list.members.iter().filter(|member| member.role() == MemberRole::Voter));
        let [add, moved] = [Change::Add, Change::Move].map(|change| change(ADDRESSES[2].to_owned()));
        let any = [&moved, &Change::Promote, &Change::Remove][rng.random_range(0..3)];
        Some(match rng.random_range(0..11) {
            0 | 1 => (add.request(STRAY, Some(outdated?)), Invalid::Outdated),
            2 => (add.request(member, None), Invalid::WasAdded),
            3 | 4 => (add.request(removed.choose(rng)?, None), Invalid::WasRemoved),
            5 => (any.request(removed.choose(rng)?, None), Invalid::WasRemoved),
            6 => (Change::Promote.request(voter, None), Invalid::WasPromoted),
            7 => (any.request(STRANGER, None), Invalid::Stranger),
            8 => (Request::transfer(learner), Invalid::Learner),
            9 if voters.len() == 1 => {
                (Change::Remove.request(&voters[0].node_id, Some(list.index)), Invalid::LastVoter)
            }
            _ => {
                let listed = list.members.iter().find(|listed| listed.node_id == member)?;
                (Change::Move(listed.address.clone()).request(member, Some(list.index)), Invalid::SameAddress)
            }
        })
    }
}
