//! The check `requests_finish`: leadership transfers, snapshots and membership changes finish.

use analysis::timeline::Needs;
use analysis::{Period, seconds};
use record::format::count;
use record::requests::{Act, Request};
use record::{CheckName, Nanos};

use super::{Facts, TimedCheck, conclude};

/// No request is repeated in vain for a whole deadline while its needs are met. Absent if there was none.
pub(super) fn check(facts: &Facts<'_>) -> Option<TimedCheck> {
    let requests = &facts.record.requests;
    let missed = requests.iter().filter_map(|request| overdue(facts, request));
    let done = requests.iter().filter(|request| request.is_done);
    let slowest = done.filter_map(|request| Some(request.ended? - request.asked));
    let passed = format!(
        "{} of {} finished, the slowest in {}; none was overdue",
        slowest.clone().count(),
        count(requests.len(), "request"),
        seconds(slowest.max().unwrap_or(0))
    );
    (!requests.is_empty()).then(|| conclude(CheckName::RequestsFinish, missed, passed))
}

/// The result for a request that has missed its deadline.
fn overdue(facts: &Facts<'_>, request: &Request) -> Option<TimedCheck> {
    let node = request.node.as_str();
    let is_reference = facts.brief.tolerance.is_reference;
    let (needs, limit) = match request.act {
        Act::Transfer | Act::Snapshot => (Needs::Node(node), facts.copy_limit),
        // etcd, for one, refuses to change its members until all of them have been connected for a while.
        _ if !is_reference => (Needs::AllBut(node), facts.limit + facts.copy_limit),
        Act::Promotion => (Needs::Node(node), facts.copy_limit),
        Act::Replacement => (Needs::Place(node), facts.copy_limit),
        Act::Join | Act::Move | Act::Removal => (Needs::Majority, facts.copy_limit),
    };
    let open = Period {
        from: request.asked,
        until: request.ended.unwrap_or(facts.end).min(facts.record.interrupted_at.unwrap_or(Nanos::MAX)),
    };
    let wait = facts.due(needs, open).find(|wait| wait.length() >= limit)?;
    let what = match request.act {
        Act::Transfer => format!("leadership was not transferred to {node}"),
        Act::Snapshot => format!("{node} took no snapshot"),
        Act::Join => format!("{node} was not added"),
        Act::Move => format!("{node} did not get its new address"),
        Act::Promotion => format!("{node} was not made a voter"),
        Act::Removal => format!("{node} was not removed"),
        Act::Replacement => format!("{node} was not replaced"),
    };
    let mut requests = facts.record.requests.iter();
    let is_proven = facts.brief.cluster.has_correct_adapter
        || requests.any(|other| other.act == request.act && other.is_done);
    let doubt = "no such request succeeded in this run, so its command in the store file may be wrong";
    let missed = facts.overdue(CheckName::RequestsFinish, &what, wait, needs, limit);
    Some(missed.unless((!is_proven).then_some(doubt)))
}
