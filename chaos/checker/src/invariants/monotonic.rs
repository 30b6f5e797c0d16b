//! Values that never decrease on a node (§5.1 to §5.3 and figure 2 of the Raft paper).
//!
//! Within one process, these are its term, its commit and applied index and, while it leads, its log; and its vote in a term does not
//! change. After a restart, only state on disk must be preserved. Raft keeps the commit and applied index in memory, and they restart
//! at the newest snapshot. A reported term may not be on disk either, because the node may have been killed before it wrote the term.
//! But a node writes its term before any entry of that term, so it cannot lose the term of the last entry on its disk. If the disk is
//! restored from a backup, the last entry of the backup counts.

use std::collections::HashMap;

use record::format::count;
use record::{CheckName, Nanos, NodeSample, Role};

use super::{Coverage, Invariant, Sample, has_entry, seconds};

/// The check `monotonic`: nothing decreases within a process, and no node restarts in an earlier term than it had on disk.
#[derive(Default)]
pub(super) struct Monotonic {
    nodes: HashMap<Box<str>, NodeState>,
    restarts: u64,
}

/// The known state of a node.
struct NodeState {
    latest: Status,
    /// The latest term that was certainly on disk, and the time of the sample that showed it.
    durable: Option<(u64, Nanos)>,
}

/// The values of one sample that may not decrease.
struct Status {
    time: Nanos,
    incarnation: Option<Box<str>>,
    term: u64,
    commit: u64,
    applied: u64,
    vote: Option<Box<str>>,
    /// The index and term of the last log entry, if the node leads.
    last_as_leader: Option<(u64, u64)>,
}

impl Status {
    fn of(sample: &Sample<'_>) -> Status {
        let NodeSample { time, term, commit, applied, .. } = *sample.status;
        let leads = sample.status.role == Role::Leader;
        let last = sample.log.term_at(sample.log.last).map(|term| (sample.log.last, term));
        Status {
            time,
            incarnation: sample.status.incarnation.as_deref().map(Into::into),
            term,
            commit,
            applied,
            vote: sample.log.voted_for.as_deref().map(Into::into),
            last_as_leader: last.filter(|_| leads),
        }
    }
}

impl Invariant for Monotonic {
    const NAME: CheckName = CheckName::Monotonic;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let (node, now) = (sample.status.node.as_str(), Status::of(sample));
        let known = self.nodes.get_mut(node);
        let before = known.as_ref().and_then(|known| known.durable);
        // `max_by_key` returns the last maximum: of equal terms, the later sample.
        let durable = before.into_iter().chain(durable(sample)).max_by_key(|(term, _)| *term);
        if let Some((term, shown)) = durable.filter(|(term, _)| *term > now.term) {
            return Err(format!(
                "{} was in term {}, although it had an entry of term {term} on disk at {}",
                sample.source(),
                now.term,
                seconds(shown)
            ));
        }
        let Some(known) = known else {
            self.nodes.insert(node.into(), NodeState { latest: now, durable });
            return Ok(());
        };
        if now.incarnation.is_some() && now.incarnation == known.latest.incarnation {
            check_decrease(node, &known.latest, &now)?;
            check_leader_log(&known.latest, sample)?;
        } else {
            self.restarts += 1;
        }
        *known = NodeState { latest: now, durable };
        Ok(())
    }

    fn restore(&mut self, sample: &Sample<'_>) {
        if let Some(known) = self.nodes.get_mut(sample.status.node.as_str()) {
            known.durable = durable(sample);
        }
    }

    fn coverage(&self) -> Coverage {
        Coverage::Enough(count(self.restarts, "restart") + ", nothing decreased")
    }
}

/// The term of the last entry on disk, and the time of the sample. The term of the node can never be lower, even after a restart.
fn durable(sample: &Sample<'_>) -> Option<(u64, Nanos)> {
    let term = sample.log.term_at(sample.log.durable)?;
    (term > 0).then_some((term, sample.status.time))
}

/// Checks that nothing decreased between two samples of one process.
fn check_decrease(node: &str, before: &Status, after: &Status) -> Result<(), String> {
    let numbers = [
        ("term", before.term, after.term),
        ("commit index", before.commit, after.commit),
        ("applied index", before.applied, after.applied),
    ];
    let (from, to, term) = (seconds(before.time), seconds(after.time), after.term);
    if let Some((what, then, now)) = numbers.into_iter().find(|(_, then, now)| now < then) {
        return Err(format!(
            "the {what} of {node} decreased from {then} at {from} to {now} at {to}, in term {term}"
        ));
    }
    match (&before.vote, &after.vote) {
        (Some(first), second) if before.term == term && second.as_ref() != Some(first) => Err(format!(
            "{node} changed its vote in term {term} from {first} at {from} to {} at {to}",
            second.as_deref().unwrap_or("none")
        )),
        _ => Ok(()),
    }
}

/// Checks that a leader only appends to its log.
fn check_leader_log(before: &Status, sample: &Sample<'_>) -> Result<(), String> {
    let Some((index, term)) = before.last_as_leader else {
        return Ok(());
    };
    if sample.status.role != Role::Leader || sample.status.term != before.term || sample.status.log.is_none()
    {
        return Ok(());
    }
    has_entry(sample.log, index, term).map_err(|instead| {
        format!(
            "{} leads term {} and lost entry {index} of term {term}, which it had at {}: {instead}",
            sample.source(),
            before.term,
            seconds(before.time)
        )
    })
}
