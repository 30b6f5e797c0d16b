//! The state of a run, built from its events.

use std::collections::VecDeque;

use record::{Counts, Nanos, Role};
use runner::{FaultStep, RunEvent};

/// The number of event lines to keep; more than any terminal can show.
const EVENT_LINES_MAX: usize = 100;
/// The number of throughput points to keep. At this limit, every other point is dropped.
const THROUGHPUT_POINTS_MAX: usize = 4096;

/// Everything that the live view shows of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct State {
    /// Name of the run.
    pub(super) title: String,
    /// Current phase of the run.
    pub(super) stage: Stage,
    pub(super) elapsed: Nanos,
    /// Planned duration of the load.
    pub(super) total: Nanos,
    pub(super) counts: Counts,
    pub(super) ok_per_second: f64,
    /// Times, with the number of operations acknowledged until then.
    pub(super) acknowledged: Vec<(Nanos, u64)>,
    /// Ordered by name.
    pub(super) nodes: Vec<Node>,
    /// Ordered by injection time.
    pub(super) faults: Vec<Fault>,
    /// Recent events, newest last.
    pub(super) event_lines: VecDeque<String>,
}

/// A phase of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) enum Stage {
    #[default]
    Starting,
    Loading,
    /// Stopped by a safety violation.
    Violated,
    Settling,
    Judging,
}

/// The history of one node.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Node {
    pub(super) name: String,
    /// Each change of role or term, with the time it was observed.
    pub(super) role_changes: Vec<(Nanos, Role, u64)>,
}

/// The period of one fault.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Fault {
    number: usize,
    pub(super) label: String,
    pub(super) from: Nanos,
    pub(super) until: Option<Nanos>,
}

impl State {
    /// The initial state of the run with this name.
    pub(crate) fn new(title: String) -> State {
        State { title, ..State::default() }
    }

    /// Updates the state with an event.
    pub(crate) fn take_in(&mut self, event: &RunEvent) {
        match event {
            RunEvent::Host { what } => self.add_event_line(0, what),
            RunEvent::Ready { proxy_api } => {
                self.stage = Stage::Loading;
                if let Some(address) = proxy_api {
                    self.add_event_line(
                        0,
                        &format!("to inspect the proxies: toxiproxy-cli -h {address} list"),
                    );
                }
            }
            RunEvent::Progress { elapsed, total, counts, ok_per_second } => {
                (self.elapsed, self.total) = (elapsed.as_nanos() as Nanos, total.as_nanos() as Nanos);
                (self.counts, self.ok_per_second) = (*counts, *ok_per_second);
                self.add_point((self.elapsed, counts.ok));
            }
            RunEvent::Role { at, node, role, term } => self.update_role(*at, node, *role, *term),
            RunEvent::Fault { at, number, step, what } => {
                self.add_event_line(*at, &step.describe(what));
                self.update_fault(*at, *number, *step, what);
            }
            RunEvent::Violation { at, what } => {
                self.stage = Stage::Violated;
                self.add_event_line(*at, &format!("safety violation: {what}"));
            }
            RunEvent::Settling => self.stage = Stage::Settling,
            RunEvent::Judging if self.stage == Stage::Violated => {}
            RunEvent::Judging => self.stage = Stage::Judging,
        }
    }

    fn add_point(&mut self, point: (Nanos, u64)) {
        if self.acknowledged.len() == THROUGHPUT_POINTS_MAX {
            let mut keep = false;
            self.acknowledged.retain(|_| {
                keep = !keep;
                keep
            });
        }
        self.acknowledged.push(point);
    }

    fn update_role(&mut self, at: Nanos, name: &str, role: Role, term: u64) {
        let index = self.nodes.binary_search_by(|node| node.name.as_str().cmp(name));
        let index = index.unwrap_or_else(|index| {
            let name = name.to_owned();
            self.nodes.insert(index, Node { name, role_changes: Vec::new() });
            index
        });
        self.nodes[index].role_changes.push((at, role, term));
    }

    fn update_fault(&mut self, at: Nanos, number: usize, step: FaultStep, what: &str) {
        match step {
            FaultStep::Began | FaultStep::Happened => self.faults.push(Fault {
                number,
                label: what.to_owned(),
                from: at,
                until: (step == FaultStep::Happened).then_some(at),
            }),
            FaultStep::Ended | FaultStep::Expired => {
                let mut faults = self.faults.iter_mut();
                if let Some(fault) = faults.rfind(|fault| fault.number == number) {
                    fault.until = Some(at);
                }
            }
            FaultStep::Failed => {}
        }
    }

    fn add_event_line(&mut self, at: Nanos, what: &str) {
        if self.event_lines.len() == EVENT_LINES_MAX {
            self.event_lines.pop_front();
        }
        self.event_lines.push_back(format!("{:7.2} s  {what}", at as f64 / 1e9));
    }
}
