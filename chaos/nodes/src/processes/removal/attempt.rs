//! One attempt at the next membership change, which runs in the background.

use std::time::Duration;

use engine::operator::{self, Change};
use record::{Evidence, Role, neutral_evidence};
use scenario::monitor::Monitor;
use scenario::store::Order;
use stores::target::BoxFuture;

use crate::cluster::Cluster;
use crate::processes::admin::member;
use crate::processes::operators::Operator;

/// The operator of the reference store repeats its requests for this long in one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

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
    /// All nodes that are no members, if the store needs to know them.
    pub(super) absent: Vec<usize>,
}

impl Goal {
    fn is_reached(self, seen: &MembershipStatus) -> bool {
        match self {
            Goal::Known => true,
            Goal::Removed => !seen.is_member,
            // The members of other stores vote at once.
            Goal::Member | Goal::Voter => seen.is_member,
        }
    }
}

/// Sends the request to remove `node` to the node `via`. Only with the reference store is its answer evidence of an effect.
pub(super) fn request_removal(
    cluster: &Cluster,
    monitor: &Monitor,
    of_reference_store: operator::Operator,
    via: usize,
    node: usize,
) -> BoxFuture<'static, Evidence> {
    let has_led = monitor.log().last_sample(via).is_some_and(|sample| sample.role == Role::Leader);
    let (asked, member) = (member(cluster, via), member(cluster, node));
    let Some(operator) = Operator::of(cluster, monitor) else {
        return Box::pin(async move { of_reference_store.remove_once(&asked, has_led, &member).await });
    };
    Box::pin(async move {
        let answer = operator.requests().ask(&operator.plan, Order::Remove, via, node).await;
        let answer = answer.err().unwrap_or_else(|| "it agreed".to_owned());
        let role = if has_led { ", which led," } else { "" };
        neutral_evidence(format!("{}{role} was asked to remove {}: {answer}", asked.name, member.name))
    })
}

/// Reads the membership, and requests the change if `node` has not reached the goal. Succeeds only if the read shows the goal.
/// `turn` chooses whom to ask while no leader is known.
pub(super) fn attempt(
    cluster: &Cluster,
    monitor: &Monitor,
    of_reference_store: operator::Operator,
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
            Box::pin(by_admin_service(of_reference_store, cluster.own_name(node), change))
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
    let seen = MembershipStatus { is_member, absent };
    if goal.is_reached(&seen) {
        return Ok(seen);
    }
    let order = if is_member { Order::Remove } else { Order::Add };
    requests.ask(&operator.plan, order, via, node).await?;
    Err(NOT_SHOWN.to_owned())
}

async fn by_admin_service(
    operator: operator::Operator,
    name: String,
    change: Option<Change>,
) -> Result<MembershipStatus, String> {
    let is_member = match &change {
        Some(change) => {
            let made = operator.make(&name, change, ATTEMPT_TIMEOUT).await;
            made.map(|_| *change != Change::Remove).map_err(|error| error.message().to_owned())?
        }
        None => operator.is_member(&name, ATTEMPT_TIMEOUT).await.ok_or(NO_LEADER)?,
    };
    Ok(MembershipStatus { is_member, absent: Vec::new() })
}

const NO_LEADER: &str = "there was no leader";
const NOT_SHOWN: &str = "the committed members do not show the change";
