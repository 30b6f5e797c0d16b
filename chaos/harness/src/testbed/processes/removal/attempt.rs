//! One attempt at the next membership change, which runs in the background.

use proto::raft::MemberRole;
use record::Role;
use stores::target::BoxFuture;

use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::store::Order;
use crate::testbed::processes::admin::members;
use crate::testbed::processes::membership::{Change, request_change};
use crate::testbed::processes::operators::Operator;

/// What a node is to become.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// Nothing is requested: the membership is only read.
    Known,
    Removed,
    Member,
    Voter,
}

/// What an attempt has seen of the committed membership.
#[derive(Debug)]
pub(super) struct MembershipStatus {
    pub(super) is_member: bool,
    pub(super) is_voter: bool,
    /// All nodes that are no members, if the store needs to know them.
    pub(super) absent: Vec<usize>,
}

impl Goal {
    fn is_reached(self, seen: &MembershipStatus) -> bool {
        match self {
            Goal::Known => true,
            Goal::Removed => !seen.is_member,
            Goal::Member => seen.is_member,
            Goal::Voter => seen.is_voter,
        }
    }
}

/// Sends the request to remove `node` to the node `via`, and returns its answer.
pub(super) fn request_removal(
    cluster: &Cluster,
    monitor: &Monitor,
    via: usize,
    node: usize,
) -> BoxFuture<'static, Result<(), String>> {
    if let Some(operator) = Operator::of(cluster, monitor) {
        return Box::pin(async move {
            operator
                .requests()
                .ask(&operator.plan, Order::Remove, via, node)
                .await
        });
    }
    let (address, name) = (cluster.nodes()[via].address(), cluster.own_name(node));
    let monitor = monitor.clone();
    Box::pin(async move {
        let answer = request_change(&address, &name, &Change::Remove, &monitor).await;
        answer.map(drop).map_err(|status| status.message().to_owned())
    })
}

/// Reads the membership, and requests the change if `node` has not reached the goal. Succeeds only if the read shows the goal.
/// `turn` chooses whom to ask while no leader is known.
pub(super) fn attempt(
    cluster: &Cluster,
    monitor: &Monitor,
    node: usize,
    goal: Goal,
    turn: usize,
) -> BoxFuture<'static, Result<MembershipStatus, String>> {
    match Operator::of(cluster, monitor) {
        Some(operator) => {
            // Another node than the leader may not know yet that an earlier removal of `node` was healed.
            let needs_leader = goal == Goal::Removed && operator.requests().shows_leader();
            let any = Some(turn % cluster.nodes().len()).filter(|via| !needs_leader && *via != node);
            Box::pin(by_operators(operator, monitor.leader().or(any), node, goal))
        }
        None => {
            let change = match goal {
                Goal::Known => None,
                Goal::Removed => Some(Change::Remove),
                Goal::Member => Some(Change::Add(cluster.nodes()[node].node_spec().peer_address())),
                Goal::Voter => Some(Change::Promote),
            };
            Box::pin(by_admin_service(
                settled_leader(cluster, monitor),
                cluster.own_name(node),
                goal,
                change,
                monitor.clone(),
            ))
        }
    }
}

async fn by_operators(
    operator: Operator,
    via: Option<usize>,
    node: usize,
    goal: Goal,
) -> Result<MembershipStatus, String> {
    let (via, requests) = (via.ok_or(NO_LEADER)?, operator.requests());
    let absent = requests.absent(&operator.plan, via).await?;
    let is_member = !absent.contains(&node);
    let seen = MembershipStatus {
        is_member,
        is_voter: is_member,
        absent,
    };
    if goal.is_reached(&seen) {
        return Ok(seen);
    }
    let order = if is_member { Order::Remove } else { Order::Add };
    requests.ask(&operator.plan, order, via, node).await?;
    Err(NOT_SHOWN.to_owned())
}

async fn by_admin_service(
    leader: Option<String>,
    name: String,
    goal: Goal,
    change: Option<Change>,
    monitor: Monitor,
) -> Result<MembershipStatus, String> {
    let leader = leader.ok_or(NO_LEADER)?;
    let answer = members(&leader, &monitor).await;
    let membership = answer.map_err(|status| status.message().to_owned())?;
    let member = membership.members.iter().find(|member| member.node_id == name);
    let seen = MembershipStatus {
        is_member: member.is_some(),
        is_voter: member.is_some_and(|member| member.role() == MemberRole::Voter),
        absent: Vec::new(),
    };
    if goal.is_reached(&seen) {
        let is_settled = membership.committed && !membership.joint;
        return is_settled.then_some(seen).ok_or_else(|| NOT_SHOWN.to_owned());
    }
    if let Some(change) = change {
        let answer = request_change(&leader, &name, &change, &monitor).await;
        answer.map_err(|status| status.message().to_owned())?;
    }
    Err(NOT_SHOWN.to_owned())
}

const NO_LEADER: &str = "there was no leader";
const NOT_SHOWN: &str = "the committed members do not show the change";

/// The address of the leader of the latest term, once it has committed an entry of its own. No change that an earlier leader has begun can
/// be committed without its knowledge then.
fn settled_leader(cluster: &Cluster, monitor: &Monitor) -> Option<String> {
    let leader = monitor.leader_name()?;
    let log = monitor.log();
    let mut samples = (0..cluster.nodes().len()).filter_map(|node| log.last_sample(node));
    let has_committed = samples.any(|sample| {
        let term = sample.log.as_ref().and_then(|log| log.term_at(sample.commit));
        matches!(sample.role, Role::Leader | Role::Follower) && term == Some(log.term())
    });
    cluster.addresses().remove(&leader).filter(|_| has_committed)
}
