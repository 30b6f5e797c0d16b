//! What is known of a run so far.

use std::collections::{BTreeMap, VecDeque};

use engine::clock::nanos;
use engine::run::Progress;
use record::{Nanos, Role};

pub(super) const SECOND: Nanos = 1_000_000_000;
/// The number of events to keep; more than any terminal can show.
const EVENTS_MAX: usize = 100;
/// The number of points to keep. At this limit, every other point is dropped.
pub(super) const POINTS_MAX: usize = 4096;

/// Everything that is shown of a run. Nodes, faults and events get a pane only if there are any.
#[derive(Debug, Clone, Default)]
pub struct State {
    pub(super) title: String,
    /// `None` for a run that is only a load.
    pub(super) stage: Option<Stage>,
    pub(super) progress: Progress,
    pub(super) points: Vec<Point>,
    /// For each node, when it was seen with a new role or term.
    pub(super) nodes: BTreeMap<String, Vec<(Nanos, Role, u64)>>,
    /// In the order of their injection.
    pub(super) faults: Vec<Fault>,
    /// The newest is last.
    pub(super) events: VecDeque<String>,
}

/// A phase of a run with faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Starting,
    Loading,
    /// Stopped by a safety violation.
    Violated,
    Settling,
    Judging,
}

/// What the charts need of a report.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Point {
    at: Nanos,
    /// Successful operations until then.
    ok: u64,
    pub(super) p99: Option<Nanos>,
}

#[derive(Debug, Clone)]
pub(super) struct Fault {
    number: usize,
    pub(super) label: String,
    pub(super) from: Nanos,
    pub(super) until: Option<Nanos>,
}

impl State {
    /// Moves on to a stage. A violation stays until the end.
    pub fn enter(&mut self, stage: Stage) {
        if self.stage != Some(Stage::Violated) {
            self.stage = Some(stage);
        }
    }

    /// Notes the new role or term of a node.
    pub fn set_role(&mut self, at: Nanos, node: String, role: Role, term: u64) {
        self.nodes.entry(node).or_default().push((at, role, term));
    }

    /// Notes that the fault with this number is in force.
    pub fn begin_fault(&mut self, at: Nanos, number: usize, label: &str) {
        self.faults.push(Fault { number, label: label.to_owned(), from: at, until: None });
    }

    /// Notes that the fault with this number is over.
    pub fn end_fault(&mut self, at: Nanos, number: usize) {
        if let Some(fault) = self.faults.iter_mut().rfind(|fault| fault.number == number) {
            fault.until = Some(at);
        }
    }

    pub(super) fn add_event(&mut self, line: String) {
        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(line);
    }

    pub(super) fn advance(&mut self, progress: &Progress) {
        if self.points.len() == POINTS_MAX {
            self.points = self.points.iter().step_by(2).copied().collect();
        }
        let p99 = progress.interval.as_ref().and_then(|interval| interval.latency.p99);
        self.points.push(Point { at: nanos(progress.elapsed), ok: progress.counts.ok, p99 });
        self.progress.clone_from(progress);
    }

    pub(super) fn now(&self) -> Nanos {
        nanos(self.progress.elapsed)
    }

    /// The last point until a time, and the next one.
    pub(super) fn points_around(&self, at: Nanos) -> (Point, Option<Point>) {
        let (before, after) = self.points.split_at(self.points.partition_point(|point| point.at <= at));
        (before.last().copied().unwrap_or_default(), after.first().copied())
    }

    /// Successful operations per second between two times.
    pub(super) fn rate(&self, from: Nanos, to: Nanos) -> f64 {
        let ok_by = |at: Nanos| match self.points_around(at) {
            (last, Some(next)) => {
                let share = (at - last.at) as f64 / (next.at - last.at) as f64;
                last.ok as f64 + next.ok.saturating_sub(last.ok) as f64 * share
            }
            (last, None) => last.ok as f64,
        };
        (ok_by(to) - ok_by(from)).max(0.0) * SECOND as f64 / to.saturating_sub(from).max(1) as f64
    }

    /// The rate of the last `span`, as a whole number, or with a decimal if it is below 1.
    pub(super) fn recent_rate(&self, span: Nanos) -> String {
        let rate = self.rate(self.now().saturating_sub(span), self.now());
        let digits = usize::from(rate > 0.0 && rate < 1.0);
        format!("{rate:.digits$} ok/s")
    }
}
