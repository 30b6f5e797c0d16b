//! The time without a write, for the recorder of a load and for the cost of a fault.
//!
//! A *wait* lasts from a request that is due to the next acknowledgement. From [`OUTAGE_MIN`] on it is an *outage*, unless it is a *slow
//! answer*: no request has failed in it, and it is shorter than the [`limit`] for the latency just before it, or just after it. So a
//! distant store is never out, and neither is one whose latency changes in a step. A stall stands out on both sides.

use std::collections::VecDeque;

use crate::Nanos;

/// A shorter wait is no outage.
pub const OUTAGE_MIN: Nanos = 100_000_000;
/// No latency explains a wait of this length.
pub const SLOW_ANSWER_MAX: Nanos = 1_000_000_000;
/// The latency on each side of a wait is the median of so many acknowledgements.
const NEIGHBOURS: usize = 5;

/// The shortest outage of a store with this latency. A request may have to wait for the one before it, and then for its own answer.
pub fn limit(latency: Nanos) -> Nanos {
    latency.saturating_mul(2).saturating_add(OUTAGE_MIN).min(SLOW_ANSWER_MAX)
}

/// How a request has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    Acknowledged,
    /// With an answer that leaves nothing to do, as for a compare-and-swap that has found another value.
    Declined,
    Failed,
}

/// The last few of some latencies.
#[derive(Debug, Clone, Copy, Default)]
struct Neighbours {
    latencies: [Nanos; NEIGHBOURS],
    count: usize,
}

impl Neighbours {
    #[inline]
    fn add(&mut self, latency: Nanos) {
        self.latencies[self.count % NEIGHBOURS] = latency;
        self.count += 1;
    }

    fn explain(mut self, wait: Nanos) -> bool {
        let latencies = &mut self.latencies[..self.count.min(NEIGHBOURS)];
        latencies.sort_unstable();
        latencies.get(latencies.len().saturating_sub(1) / 2).is_some_and(|median| wait < limit(*median))
    }
}

/// A wait that the latency before it does not explain.
#[derive(Debug)]
struct Suspect {
    from: Nanos,
    length: Nanos,
    has_failed: bool,
    /// The requests that began after the wait. Those that were held up by it say nothing about the store's latency.
    after: Neighbours,
}

/// Follows requests in the order of time, and finds their outages.
#[derive(Debug)]
pub struct Waits {
    is_always_due: bool,
    /// When the last wait ended.
    closed: Nanos,
    /// Start of the current wait, if there is one.
    due: Option<Nanos>,
    /// Requests that were sent and have not ended.
    pending: u64,
    /// Whether a request has failed in the current wait.
    has_failed: bool,
    before: Neighbours,
    suspects: VecDeque<Suspect>,
    listed_max: usize,
    found: Outages,
}

/// What [`Waits`] has found.
#[derive(Debug)]
pub struct Outages {
    /// Start and length of each outage, in order.
    pub listed: Vec<(Nanos, Nanos)>,
    /// Length and start of the longest outage, listed or not. Without any, of the longest wait below [`OUTAGE_MIN`].
    pub longest: (Nanos, Nanos),
}

impl Waits {
    /// No wait starts before `begins`, and only the first `listed_max` outages are listed. If a request `is_always_due`, each wait
    /// starts with the end of the last.
    pub fn since(begins: Nanos, is_always_due: bool, listed_max: usize) -> Waits {
        Waits {
            is_always_due,
            closed: begins,
            due: is_always_due.then_some(begins),
            pending: 0,
            has_failed: false,
            before: Neighbours::default(),
            suspects: VecDeque::new(),
            listed_max,
            found: Outages { listed: Vec::new(), longest: (0, begins) },
        }
    }

    /// Adds a request that was due at this time, and is sent now.
    #[inline]
    pub fn sent(&mut self, due: Nanos) {
        self.pending += 1;
        self.due_at(due);
    }

    /// Notes that an attempt of a pending request has failed.
    #[inline]
    pub fn refused(&mut self) {
        self.has_failed = true;
    }

    /// Notes the end of a request.
    #[inline]
    pub fn ended(&mut self, due: Nanos, began: Nanos, done: Nanos, end: End) {
        self.pending = self.pending.saturating_sub(1);
        self.due_at(due);
        match end {
            End::Failed => self.has_failed |= done >= self.closed,
            End::Declined => self.answered(done),
            End::Acknowledged => {
                self.close(done);
                let latency = done.saturating_sub(began);
                self.before.add(latency);
                if !self.suspects.is_empty() {
                    self.follow_suspects(began, latency);
                }
            }
        }
    }

    /// Notes an answer that is no acknowledgement. It ends the wait if no request is pending, and none has failed.
    #[inline]
    pub fn answered(&mut self, time: Nanos) {
        if self.pending == 0 && !self.has_failed {
            self.close(time);
        }
    }

    /// Ends the last wait at `end`.
    pub fn finish(mut self, end: Nanos) -> Outages {
        self.close(end);
        while let Some(suspect) = self.suspects.pop_front() {
            self.decide(&suspect);
        }
        self.found
    }

    #[inline]
    fn due_at(&mut self, time: Nanos) {
        let from = time.max(self.closed);
        self.due = Some(self.due.map_or(from, |due| due.min(from)));
    }

    #[inline]
    fn close(&mut self, time: Nanos) {
        if let Some(from) = self.due {
            let (length, has_failed) = (time.saturating_sub(from), self.has_failed);
            if length < OUTAGE_MIN {
                self.keep_longest(from, length);
            } else if has_failed || !self.before.explain(length) {
                self.suspects.push_back(Suspect { from, length, has_failed, after: Neighbours::default() });
            }
        }
        self.closed = self.closed.max(time);
        self.has_failed = false;
        self.due = (self.is_always_due || self.pending > 0).then_some(self.closed);
    }

    fn follow_suspects(&mut self, began: Nanos, latency: Nanos) {
        for suspect in self.suspects.iter_mut().take_while(|suspect| suspect.from + suspect.length <= began) {
            suspect.after.add(latency);
        }
        while let Some(suspect) = self.suspects.pop_front_if(|suspect| suspect.after.count >= NEIGHBOURS) {
            self.decide(&suspect);
        }
    }

    fn decide(&mut self, suspect: &Suspect) {
        if suspect.has_failed || !suspect.after.explain(suspect.length) {
            self.keep_longest(suspect.from, suspect.length);
            if self.found.listed.len() < self.listed_max {
                self.found.listed.push((suspect.from, suspect.length));
            }
        }
    }

    #[inline]
    fn keep_longest(&mut self, from: Nanos, length: Nanos) {
        if length > self.found.longest.0 {
            self.found.longest = (length, from);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    /// The outages of ten seconds with a write every `step`. `fate` tells when and how the write ends that begins at a time. All in ms.
    fn outages(step: usize, fate: impl Fn(u64) -> (u64, End)) -> Vec<(u64, u64)> {
        let steps = (0..10_000).step_by(step).flat_map(|at| {
            let (done, end) = fate(at);
            [(at, at, None), (done, at, Some(end))]
        });
        let mut steps = Vec::from_iter(steps);
        steps.sort_by_key(|(time, ..)| *time);
        let mut waits = Waits::since(0, false, usize::MAX);
        for (time, began, end) in steps {
            match end {
                None => waits.sent(began * MS),
                Some(end) => waits.ended(began * MS, began * MS, time * MS, end),
            }
        }
        waits.finish(10_000 * MS).listed.iter().map(|(from, length)| (from / MS, length / MS)).collect()
    }

    #[test]
    fn neither_a_distance_nor_a_delay_is_an_outage() {
        for step in [10, 200, 700] {
            assert_eq!(outages(step, |at| (at + 300, End::Acknowledged)), []);
            let latency = |at: u64| if (3000..8000).contains(&at) { 125 } else { 1 };
            assert_eq!(outages(step, |at| (at + latency(at), End::Acknowledged)), []);
        }
    }

    #[test]
    fn a_stall_is_an_outage_at_any_rate_and_at_a_distance() {
        for (step, latency, expected) in [(10, 1, 301), (200, 1, 301), (200, 150, 450)] {
            let served = |at: u64| if (4000..4300).contains(&at) { 4300 } else { at };
            assert_eq!(outages(step, |at| (served(at) + latency, End::Acknowledged)), [(4000, expected)]);
        }
    }

    #[test]
    fn stalls_do_not_explain_each_other() {
        let served = |at: u64| at.max(at / 1000 * 1000 + 800);
        assert_eq!(outages(10, |at| (served(at) + 1, End::Acknowledged)).len(), 10);
    }

    #[test]
    fn no_latency_explains_a_failure_or_a_whole_second() {
        let end = |at: u64| if at == 4000 { End::Failed } else { End::Acknowledged };
        assert_eq!(outages(200, |at| (at + 150, end(at))), [(4000, 350)]);
        assert_eq!(outages(2000, |at| (at + 1000, End::Acknowledged)).len(), 5);
    }
}
