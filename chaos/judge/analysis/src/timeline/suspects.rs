//! Finds the nodes whose answers are in doubt, because the run has damaged their files or restored an old copy of them.
//!
//! Few stores promise to survive that, and no manual allows what follows from it.

use record::Nanos;
use record::effects::OnData;

use super::{Absence, MARGIN, Timeline, Unknown};
use crate::Period;

/// A node whose answers are in doubt from some time on.
pub(super) struct Suspect<'a> {
    /// `None` for all nodes.
    pub(super) node: Option<&'a str>,
    pub(super) from: Nanos,
}

impl Suspect<'_> {
    pub(super) fn covers(&self, node: Option<&str>, time: Nanos) -> bool {
        time >= self.from && (self.node.is_none() || self.node == node)
    }
}

pub(super) fn find<'a>(timeline: &Timeline<'a>, absences: &[Absence<'a>]) -> Vec<Suspect<'a>> {
    let mut suspects = Vec::new();
    for damage in absences.iter().filter(|absence| absence.cause.effect.alters_files()) {
        let window = damage.cause.window;
        let Some(restart) = window.healing else { continue };
        // A node that has refused its damage and got its files back has never run on it.
        let at_once = Period { until: damage.cause.healed().saturating_add(MARGIN), ..damage.cause.period() };
        let is_repaired = |node: &String| timeline.damage.was_repaired(node, at_once);
        if damage.cause.effect.data == OnData::Damaged && window.targets.iter().all(is_repaired)
            || !timeline.assumptions.grant(Unknown::AlteredFiles, || damage.cause.named())
        {
            continue;
        }
        let suspect = |node, from: Nanos| Suspect { node, from: from.max(restart) };
        suspects.extend(window.targets.iter().map(|node| suspect(Some(node.as_str()), restart)));
        suspects.extend(spreads_at(timeline, absences, damage).map(|from| suspect(None, from)));
    }
    suspects
}

/// When a damaged node may first have decided what the others hold: it has led, or a leader may have been elected by its vote while it
/// lacked data. Without roles, any node may lead at any time.
fn spreads_at(timeline: &Timeline<'_>, absences: &[Absence<'_>], damage: &Absence<'_>) -> Option<Nanos> {
    let (leaderships, replicas) = (&timeline.replication.leaderships, timeline.replicas);
    if leaderships.is_empty() {
        return Some(0);
    }
    let (cause, caught_up) = (damage.cause, timeline.caught_up(damage.cause));
    let needs_its_vote = |time: Nanos| {
        let is_away = |node: &&String| {
            cause.hits(node) || absences.iter().any(|other| other.cause.hits(node) && other.covers(time))
        };
        (cause.window.healing.unwrap_or(Nanos::MAX)..=caught_up).contains(&time)
            && 2 * replicas.iter().filter(is_away).count() >= replicas.len()
    };
    let decided = leaderships.iter().filter(|leader| {
        (cause.hits(leader.node) && leader.last_seen > cause.healed())
            || needs_its_vote(leader.began_after)
            || needs_its_vote(leader.from)
    });
    decided.map(|leader| leader.began_after).min()
}
