//! The nodes' part of the check `serves_again`: as many nodes as before the faults answer reads, and show the last write.
//!
//! Only their number counts, because in some stores only the leader answers, which may be another node by then. The others still have
//! to respond, if only with a refusal.

use std::time::Duration;

use notation::units::Within;
use record::format::count;
use record::{Check, CheckName, CheckStatus};
use serde::{Deserialize, Serialize};
use storefile::guarantees::Allows;

use super::wait::{Wait, not_awaited};
use super::{CONVERGE_TIMEOUT, RunRecord};
use crate::brief::Brief;

/// What the single nodes have answered after the last write.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct NodeReads {
    pub nodes: usize,
    /// How many nodes answered reads before the faults.
    pub serving: usize,
    /// Whether every node is meant to accept every operation.
    pub serves_anywhere: bool,
    /// The nodes that may have held damaged data at that time.
    pub damaged: Vec<String>,
    /// The time that the nodes get whatever the deadline: the comparison before the first round may have used that up.
    #[serde(with = "record::nanos")]
    pub timeout_min: Duration,
    pub wait: Option<Wait<Vec<KeyResponses>>>,
    /// The nodes at which the final reads are incomplete.
    pub unread: Vec<(String, Unread)>,
}

/// The response of each node to a read of one key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeyResponses {
    /// The probe key of a shard; absent for the key that is written last.
    pub shard_key: Option<String>,
    /// How many nodes answered for this key before the faults.
    pub serving: usize,
    pub responses: Vec<(String, Response)>,
}

/// What a node has done with a read of the key that is written last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Response {
    /// The node does not even respond to a probe, although it did before the faults.
    Gone,
    Silent,
    Behind,
    Current,
}

/// Why a node was not read in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unread {
    NoReads,
    Behind,
    /// So many keys were not compared.
    Uncompared(usize),
    /// A simulated node gave no answer for so many keys.
    Unanswered(u64),
}

impl RunRecord {
    /// Whether all nodes have to reach the same state.
    pub fn must_agree(&self, brief: &Brief) -> bool {
        brief.checks.deadlines.converges != Within::Off && !brief.guarantees.allows(Allows::Divergence)
    }

    /// Whether the reads at single nodes have shown nothing amiss.
    pub fn were_nodes_read(&self, brief: &Brief) -> bool {
        self.node_reads.judge(brief, self).0.is_none()
    }

    /// The deadline for the nodes, if a check sets one.
    fn node_limit(&self, brief: &Brief) -> Option<Duration> {
        self.convergence_limit(brief).filter(|_| self.must_agree(brief)).or(self.recovery_limit(brief))
    }
}

impl NodeReads {
    /// How long the nodes are waited for.
    pub fn timeout(&self, brief: &Brief, record: &RunRecord) -> Duration {
        // An overdue node has had the deadline of the run, but not one that is given afterwards.
        if !record.overdue_nodes.is_empty() && record.with_own_deadlines(brief).is_none() {
            return self.timeout_min;
        }
        record.node_limit(brief).unwrap_or(CONVERGE_TIMEOUT).max(self.timeout_min)
    }

    /// Whether these responses end the wait.
    pub fn suffice(&self, seen: &[KeyResponses], must_agree: bool) -> bool {
        self.finding(seen, must_agree).is_none()
    }

    /// The check `serves_again` unless the nodes pass it, and a note for each further node whose data the verdict does not cover.
    pub(super) fn judge(&self, brief: &Brief, record: &RunRecord) -> (Option<Check>, Vec<String>) {
        let (mut check, mut notes) = (self.late_nodes(brief, record), Vec::new());
        let silent = self.unread.iter().filter(|(_, why)| *why == Unread::NoReads).count();
        let were_silent_before = silent + self.serving <= self.nodes;
        for (node, unread) in &self.unread {
            let is_usual = *unread == Unread::NoReads && were_silent_before;
            let why = match unread {
                // No run of this store covers such a node.
                _ if is_usual && !self.serves_anywhere => continue,
                Unread::NoReads => "it answered no read".to_owned(),
                Unread::Behind => "it did not show the last write".to_owned(),
                Unread::Uncompared(keys) => format!("{} could not be compared", count(*keys, "key")),
                Unread::Unanswered(_) if check.is_some() => continue,
                Unread::Unanswered(keys) => format!("{} could not be read", count(*keys, "key")),
            };
            let what = format!("the final reads at {node} are incomplete: {why}");
            if is_usual || self.damaged.contains(node) || check.is_some() {
                notes.push(what);
            } else {
                check = Some(CheckName::ServesAgain.check(CheckStatus::Inconclusive, what));
            }
        }
        (check, notes)
    }

    fn late_nodes(&self, brief: &Brief, record: &RunRecord) -> Option<Check> {
        let (wait, timeout) = (self.wait.as_ref()?, self.timeout(brief, record));
        let round = wait.deciding(timeout);
        let (status, what) = self.finding(&round.seen, record.must_agree(brief))?;
        let what = format!("{:?} after the load, {what}", Duration::from_secs(round.ended.as_secs()));
        let suspected = (status == CheckStatus::Inconclusive).then_some(CheckStatus::Liveness);
        let check = Check { suspected, ..CheckName::ServesAgain.check(status, what) };
        Some(match record.node_limit(brief) {
            None => check.in_doubt("no check sets a deadline"),
            Some(limit) if round.began < timeout => check.in_doubt(&not_awaited(limit)),
            Some(_) => check,
        })
    }

    fn finding(&self, seen: &[KeyResponses], must_agree: bool) -> Option<(CheckStatus, String)> {
        seen.iter().find_map(|one| {
            let (status, what) =
                judge(&one.responses, one.serving, must_agree && one.shard_key.is_none(), &self.damaged)?;
            Some(match &one.shard_key {
                Some(key) => (status, format!("for the key `{key}`, {what}")),
                None => (status, what),
            })
        })
    }
}

/// What is wrong with these responses. `serving` is the number of nodes that answered reads before the faults.
fn judge(
    responses: &[(String, Response)],
    serving: usize,
    must_agree: bool,
    damaged: &[String],
) -> Option<(CheckStatus, String)> {
    let damaged_and_sound = |wanted: &[Response]| -> (Vec<&str>, Vec<&str>) {
        let found = responses.iter().filter(|(_, response)| wanted.contains(response));
        found.map(|(node, _)| node.as_str()).partition(|node| damaged.iter().any(|one| one == node))
    };
    let (damaged, silent) = damaged_and_sound(&[Response::Silent, Response::Gone]);
    let (damaged_gone, gone) = damaged_and_sound(&[Response::Gone]);
    let (damaged_behind, behind) = damaged_and_sound(&[Response::Behind]);
    // If no node shows the write, none is behind another.
    let is_due = must_agree && responses.iter().any(|(_, response)| *response == Response::Current);
    let excuse = "but its files were damaged or restored, which may explain that";
    Some(if silent.len() + serving > responses.len() {
        let (silent, serving) = (silent.join(", "), count(serving, "node"));
        (CheckStatus::Liveness, format!("{silent} answered no read; {serving} did before the faults"))
    } else if !gone.is_empty() {
        (CheckStatus::Liveness, format!("{} no longer responded to any request", gone.join(", ")))
    } else if is_due && !behind.is_empty() {
        (
            CheckStatus::Liveness,
            format!("{} did not show the last write, as other nodes did", behind.join(", ")),
        )
    } else if silent.len() + damaged.len() + serving > responses.len() || !damaged_gone.is_empty() {
        (CheckStatus::Inconclusive, format!("{} answered no read; {excuse}", damaged.join(", ")))
    } else if is_due && !damaged_behind.is_empty() {
        (
            CheckStatus::Inconclusive,
            format!("{} did not show the last write; {excuse}", damaged_behind.join(", ")),
        )
    } else {
        return None;
    })
}

#[cfg(test)]
mod tests {
    use super::Response::{Behind, Current, Gone, Silent};
    use super::*;

    #[test]
    fn a_node_that_is_of_no_use_is_no_pass_and_is_accused_unless_it_was_damaged() {
        let damage = ["n1".to_owned()];
        let (accused, doubted) = (Some(CheckStatus::Liveness), Some(CheckStatus::Inconclusive));
        for (responses, serving, must_agree, expected) in [
            ([Current, Current, Current], 3, true, None),
            ([Silent, Silent, Current], 1, true, None),
            ([Silent, Gone, Current], 1, true, accused),
            ([Gone, Silent, Current], 1, true, doubted),
            ([Current, Behind, Current], 3, false, None),
            ([Current, Behind, Current], 3, true, accused),
            ([Current, Silent, Current], 3, false, accused),
            ([Silent, Silent, Current], 3, true, accused),
            ([Silent, Current, Current], 3, true, doubted),
            ([Behind, Current, Current], 3, true, doubted),
        ] {
            let responses: Vec<_> =
                ["n1", "n2", "n3"].into_iter().map(str::to_owned).zip(responses).collect();
            let found = judge(&responses, serving, must_agree, &damage);
            assert_eq!(found.map(|(status, _)| status), expected, "{responses:?}");
        }
    }
}
