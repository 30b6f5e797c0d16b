//! Detects partitions that did not isolate their nodes.
//!
//! Members of an external cluster only use the proxies as far as the packet filter leads them there. Dropped bytes show that some
//! of their connections do, but not that all do. A member that is really cut off from the majority cannot commit a write.

use std::collections::HashSet;

use record::evidence_of;
use record::format::count;
use record::{Event, EventKind, FaultWindow, Function, Nanos};
use storefile::guarantees::{Allows, Guarantees};

use crate::fault::{Cut, RecordedFault};

/// Whether a store acknowledges a write only with a majority of so many nodes.
pub(super) fn needs_majority(guarantees: &Guarantees, nodes: usize) -> bool {
    let writes_alone =
        |allows| matches!(allows, Allows::LossInFailover | Allows::LossInOutage | Allows::Divergence);
    guarantees.replicas.is_none_or(|replicas| replicas >= nodes)
        && !guarantees.allowances.iter().any(|allowance| writes_alone(allowance.allows))
}

/// Adds contrary evidence to each partition during which the smaller side has acknowledged writes. `plan` has the fault of each window, and
/// the events are in the order of time.
pub(super) fn check(windows: &mut [FaultWindow], plan: &[RecordedFault], nodes: &[String], events: &[Event]) {
    for (window, fault) in windows.iter_mut().zip(plan) {
        let (Some(Cut::Apart), Some(from), Some(until)) = (fault.kind.cut, window.injected, window.healing)
        else {
            continue;
        };
        let lacks_majority = |node: &&String| {
            let is_on_its_side =
                |other: &&String| window.targets.contains(other) == window.targets.contains(node);
            2 * nodes.iter().filter(is_on_its_side).count() <= nodes.len()
        };
        let cut_off: Vec<&String> = nodes.iter().filter(lacks_majority).collect();
        for node in cut_off {
            let writes = acknowledged_by(node, events, from, until);
            if writes > 0 {
                let what = format!(
                    "{node} acknowledged {} while it should have been cut off from the majority, so it has a connection that \
                     bypasses the proxies, or acknowledges without a quorum",
                    count(writes, "write")
                );
                window.evidence.push(evidence_of(false, what));
            }
        }
    }
}

/// The number of writes that began in this period, and that the node has acknowledged in it.
fn acknowledged_by(node: &str, events: &[Event], from: Nanos, until: Nanos) -> usize {
    let first = events.partition_point(|event| event.time <= from);
    let within = events[first..].iter().take_while(|event| event.time < until);
    let (mut pending, mut writes) = (HashSet::new(), 0);
    for event in within.filter(|event| matches!(event.f, Function::Write | Function::Cas)) {
        if event.kind == EventKind::Invoke {
            pending.insert(event.process);
        } else if pending.remove(&event.process) && event.kind == EventKind::Ok {
            let is_answer_of_node = event.node.as_deref() == Some(node);
            writes += usize::from(is_answer_of_node);
        }
    }
    writes
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;
    use crate::fault::Conduct;
    use crate::verdict::tests::window;

    /// The doubt about a partition from 10 to 20, if a node acknowledges a write that lasts for this period.
    fn doubt(cut: Cut, targets: &[&str], node: &str, invoked: Nanos, answered: Nanos) -> Option<String> {
        let plan = [RecordedFault {
            kind: Conduct { cut: Some(cut), ..Conduct::default() },
            ..RecordedFault::default()
        }];
        let evidence = vec![evidence_of(true, "540 bytes dropped".to_owned())];
        let mut windows =
            [FaultWindow { injecting: 9, healed: Some(21), evidence, ..window(targets, 10, 20) }];
        let event = |kind, time| Event {
            node: Some(node.to_owned()),
            ..Event::bare(0, kind, Function::Write, "k".to_owned(), Value::Absent, time)
        };
        let events = [event(EventKind::Invoke, invoked), event(EventKind::Ok, answered)];
        check(&mut windows, &plan, &["n1", "n2", "n3"].map(str::to_owned), &events);
        windows[0].doubt().map(str::to_owned)
    }

    #[test]
    fn a_partition_through_which_writes_are_acknowledged_has_not_taken_effect() {
        let isolated = |node, (invoked, answered)| doubt(Cut::Apart, &["n2"], node, invoked, answered);
        let found = isolated("n2", (11, 19)).unwrap_or_default();
        assert!(found.starts_with("n2 acknowledged 1 write while"), "{found}");
        for (node, period) in [("n1", (11, 19)), ("n2", (9, 11)), ("n2", (19, 21))] {
            assert_eq!(isolated(node, period), None, "{node} {period:?}");
        }
        let split = |node| doubt(Cut::Apart, &["n1", "n2"], node, 11, 19);
        assert!(split("n3").is_some() && split("n2").is_none());
        assert_eq!(doubt(Cut::Other, &["n2"], "n2", 11, 19), None);
    }
}
