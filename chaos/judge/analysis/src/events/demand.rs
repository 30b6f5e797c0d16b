//! Whether clients still ask for reads and for writes. A load may pause either for long, and a store owes no answer that nobody asks for.

use record::{Event, EventKind, Function, MISMATCH, Nanos};

use crate::attempts::PAUSES_PER_DEADLINE;
use crate::invocations::Invocations;

/// The operations of the history so far. Each pair is for reads and for writes.
pub(super) struct Demand {
    open: Invocations,
    kinds: [Kind; 2],
    /// When an operation has last failed at each node.
    failed_at: Vec<[Option<Nanos>; 2]>,
    /// Clients that pause for longer have stopped asking. Without it, they never have.
    pause: Option<Nanos>,
    /// The latest time that was seen.
    pub(super) now: Nanos,
}

#[derive(Clone, Copy, Default)]
struct Kind {
    open: usize,
    last_event: Option<Nanos>,
    last_failure: Option<Nanos>,
}

impl Demand {
    pub(super) fn new(nodes: usize) -> Demand {
        Demand {
            open: Invocations::default(),
            kinds: Default::default(),
            failed_at: vec![Default::default(); nodes],
            pause: None,
            now: 0,
        }
    }

    pub(super) fn set_deadline(&mut self, deadline: Nanos) {
        self.pause = Some(deadline / PAUSES_PER_DEADLINE);
    }

    /// Takes the next event, which may be at one of the initial nodes. If an operation has succeeded with it, returns when that began.
    pub(super) fn follow(&mut self, event: &Event, node: Option<usize>) -> Option<Nanos> {
        let is_write = usize::from(event.f != Function::Read);
        let kind = &mut self.kinds[is_write];
        (self.now, kind.last_event) = (self.now.max(event.time), Some(event.time));
        kind.open = match event.kind {
            EventKind::Invoke => kind.open + 1,
            _ => kind.open.saturating_sub(1),
        };
        if matches!(event.kind, EventKind::Fail | EventKind::Info) && event.error.as_deref() != Some(MISMATCH)
        {
            kind.last_failure = Some(event.time);
            if let Some(node) = node {
                self.failed_at[node][is_write] = Some(event.time);
            }
        }
        self.open.follow(event)
    }

    /// Whether clients still ask a node, or the cluster, for a service that has been due `since` then.
    pub(super) fn is_asked(&self, is_write: bool, node: Option<usize>, since: Nanos) -> bool {
        let Some(pause) = self.pause else { return true };
        let is_recent = |time: Option<Nanos>| time.is_some_and(|time| self.now < time + pause);
        let kind = self.kinds[usize::from(is_write)];
        let failure = node.map_or(kind.last_failure, |node| self.failed_at[node][usize::from(is_write)]);
        // The history tells the node of an operation only at its end.
        let hangs = || self.open.starts().any(|began| since <= began && began + pause / 2 < self.now);
        is_recent(failure)
            || (is_recent(Some(since)) && (kind.open > 0 || is_recent(kind.last_event)))
            || (kind.open > 0 && hangs())
    }
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    #[test]
    fn a_service_is_asked_for_while_requests_fail_or_hang() {
        let is_asked = |events: &[(EventKind, Nanos)], now, node| {
            let mut demand = Demand::new(2);
            demand.set_deadline(30);
            for (kind, time) in events {
                let event = Event::bare(0, *kind, Function::Write, "k".to_owned(), Value::Absent, *time);
                demand.follow(&event, Some(0));
            }
            demand.now = now;
            assert!(!demand.is_asked(false, node, 100), "nobody reads");
            demand.is_asked(true, node, 100)
        };
        let (invoke, fail) = (EventKind::Invoke, EventKind::Fail);
        assert!(!is_asked(&[(invoke, 50), (fail, 60)], 101, None), "the writers had stopped before");
        assert!(is_asked(&[(invoke, 95), (EventKind::Ok, 96)], 101, None), "the next one is about to come");
        assert!(is_asked(&[(invoke, 120), (fail, 121)], 125, Some(0)));
        assert!(!is_asked(&[(invoke, 120), (fail, 121)], 125, Some(1)));
        assert!(!is_asked(&[(invoke, 120), (fail, 121)], 135, None));
        assert!(is_asked(&[(invoke, 105)], 135, Some(1)), "it may hang at any node");
        assert!(!is_asked(&[(invoke, 95)], 135, None), "the fault may have lost it");
    }
}
