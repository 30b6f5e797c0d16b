//! Signs that something was done to a cluster by other means than the suite's: by a command, or by hand.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use analysis::{Period, seconds};
use record::{Event, EventKind, Function, Nanos, NodeSample, Role};

const SECOND: Nanos = 1_000_000_000;
/// Signs of one kind with less time between them are one. So what went on before a command is no sign of it.
const GAP_MIN: Nanos = SECOND;
/// Signs with less time between them belong to one fault.
const FAULT_GAP_MIN: Nanos = 5 * SECOND;

/// The signs so far. Clones share them.
#[derive(Clone)]
pub struct Signs(Arc<Mutex<State>>);

struct State {
    names: Vec<String>,
    /// The time and the role of the last answer of each node.
    answers: Vec<Option<(Nanos, Role)>>,
    is_silent: Vec<bool>,
    term: u64,
    /// In the order in which they were seen.
    signs: Vec<Sign>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    NewTerm(u64),
    SeveralLeaders,
    Silence(usize),
    Errors,
}

struct Sign {
    kind: Kind,
    period: Period,
    what: String,
}

impl Sign {
    /// A node is seen to change between two samples, of which the first may precede the command.
    fn began_after(&self, time: Nanos) -> bool {
        match self.kind {
            Kind::NewTerm(_) => self.period.until >= time,
            Kind::Silence(_) => self.period.until >= time && self.period.from + GAP_MIN >= time,
            Kind::SeveralLeaders | Kind::Errors => self.period.from >= time,
        }
    }
}

/// Signs that belong together.
#[derive(Debug, PartialEq, Eq)]
pub struct Disturbance {
    pub period: Period,
    pub signs: Vec<String>,
}

impl Signs {
    pub(super) fn new(names: Vec<String>) -> Signs {
        Signs(Arc::new(Mutex::new(State {
            answers: vec![None; names.len()],
            is_silent: vec![false; names.len()],
            names,
            term: 0,
            signs: Vec::new(),
        })))
    }

    /// Takes the next sample of a node. With shards, several leaders are usual.
    pub(super) fn sampled(&self, sample: &NodeSample, has_shards: bool) {
        let (state, at, name) = (&mut *self.lock(), sample.time, &sample.node);
        let Some(node) = state.names.iter().position(|known| known == name) else {
            return;
        };
        let before = state.answers[node];
        if !sample.is_answer() {
            // A node that has never answered shows nothing.
            if let Some((answered, _)) = before {
                state.is_silent[node] = true;
                state.add(Kind::Silence(node), answered, at, || {
                    format!("{name} stopped answering at {}", seconds(answered))
                });
            }
            return;
        }
        (state.answers[node], state.is_silent[node]) = (Some((at, sample.role)), false);
        if let Some((answered, _)) = before.filter(|_| sample.term > state.term && state.term > 0) {
            let what =
                if sample.role == Role::Leader { "began to lead" } else { "reported a change of leader" };
            state.add(Kind::NewTerm(sample.term), answered, at, || {
                format!("{name} {what} at {}", seconds(at))
            });
        }
        state.term = state.term.max(sample.term);
        let leads = |node: &usize| {
            !state.is_silent[*node] && state.answers[*node].is_some_and(|(_, role)| role == Role::Leader)
        };
        if !has_shards && (0..state.names.len()).filter(leads).count() > 1 {
            state.add(Kind::SeveralLeaders, at, at, || format!("several nodes led from {} on", seconds(at)));
        }
    }

    /// Takes the next event of the history. A compare-and-swap fails whenever another client was first.
    pub fn follow(&self, event: &Event) {
        if event.kind == EventKind::Info || (event.kind == EventKind::Fail && event.f != Function::Cas) {
            let (at, error) = (event.time, event.error.as_deref().unwrap_or("no answer"));
            self.lock()
                .add(Kind::Errors, at, at, || format!("operations failed from {} on: {error}", seconds(at)));
        }
    }

    /// The signs that began after this time, as sentences.
    pub fn since(&self, since: Nanos) -> Vec<String> {
        let state = self.lock();
        let new = state.signs.iter().filter(|sign| sign.began_after(since));
        new.map(|sign| sign.what.clone()).collect()
    }

    /// The nodes that have answered before, and do not now.
    pub fn silent_nodes(&self) -> Vec<usize> {
        let state = self.lock();
        (0..state.names.len()).filter(|node| state.is_silent[*node]).collect()
    }

    /// All signs, grouped by the faults that they show.
    pub fn disturbances(&self) -> Vec<Disturbance> {
        let state = self.lock();
        let mut signs = Vec::from_iter(&state.signs);
        signs.sort_by_key(|sign| sign.period.from);
        let mut all = Vec::<Disturbance>::new();
        for Sign { kind, period, what } in signs {
            // The cluster has to serve without a node that stays away.
            let until = if matches!(kind, Kind::Silence(_)) {
                period.until.min(period.from + GAP_MIN)
            } else {
                period.until
            };
            match all.last_mut().filter(|last| period.from < last.period.until + FAULT_GAP_MIN) {
                Some(last) => {
                    last.period.until = last.period.until.max(until);
                    last.signs.push(what.clone());
                }
                None => {
                    all.push(Disturbance { period: Period { until, ..*period }, signs: vec![what.clone()] })
                }
            }
        }
        all
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn add(&mut self, kind: Kind, from: Nanos, until: Nanos, what: impl FnOnce() -> String) {
        let last = self.signs.iter_mut().rfind(|sign| sign.kind == kind);
        match last.filter(|last| from < last.period.until + GAP_MIN) {
            Some(last) => last.period.until = last.period.until.max(until),
            None => self.signs.push(Sign { kind, period: Period { from, until }, what: what() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The signs of two nodes that are polled twice a second. A letter is a role, or `-` for no answer; a capital has the next term.
    fn signs_of(roles: [&str; 2]) -> Signs {
        let (signs, mut terms) = (Signs::new(vec!["n1".to_owned(), "n2".to_owned()]), [1, 1]);
        for poll in 0..roles[0].len() {
            for node in 0..2 {
                let letter = roles[node].as_bytes()[poll];
                terms[node] += u64::from(letter.is_ascii_uppercase());
                let role = match letter.to_ascii_lowercase() {
                    b'l' => Role::Leader,
                    b'f' => Role::Follower,
                    _ => Role::Unreachable,
                };
                let sample = NodeSample::bare(&format!("n{}", node + 1), poll as Nanos * SECOND / 2, role);
                signs.sampled(&NodeSample { term: terms[node], ..sample }, false);
            }
        }
        signs
    }

    #[test]
    fn a_calm_cluster_shows_nothing() {
        assert_eq!(signs_of(["llll", "ffff"]).disturbances(), []);
        assert_eq!(signs_of(["llll", "----"]).disturbances(), []);
    }

    #[test]
    fn what_began_before_a_command_does_not_prove_it() {
        let signs = signs_of(["llllllllll", "f---------"]);
        assert_eq!((signs.since(0).len(), signs.since(3 * SECOND).len()), (1, 0));
        assert_eq!(signs.silent_nodes(), [1]);
    }

    #[test]
    fn a_failover_lasts_until_the_old_leader_follows() {
        let signs = signs_of(["llllllllllllllllFfff", "ffLlllllllllllllllll"]);
        let [failover] = &signs.disturbances()[..] else { panic!("not one fault") };
        assert_eq!((failover.period.from, failover.period.until), (SECOND / 2, 15 * SECOND / 2));
        assert!(failover.signs[0].starts_with("n2 began to lead at 1"), "{failover:?}");
    }
}
