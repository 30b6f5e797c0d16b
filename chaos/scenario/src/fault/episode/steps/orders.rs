//! The orders by which the runner injects, skips and heals a step.

use std::time::Duration;

use rand::seq::SliceRandom;
use record::{Nanos, StepRun};

use super::{Sides, State, Steps};
use crate::fault::PlannedFault;
use crate::fault::episode::order::Order;
use crate::fault::episode::roles::named;
use crate::fault::episode::{Nodes, Step};
use crate::fault::injector::Aim;
use crate::syntax::{Shape, Spanned, Target};
use crate::testbed::{Route, Testbed, neutral_evidence};

impl Steps {
    pub(super) fn inject(
        &mut self,
        index: usize,
        mut sides: Sides,
        testbed: &impl Testbed,
        number: usize,
    ) -> Order {
        let (step, size) = (&self.episode.steps[index], testbed.running().len());
        let via = step.kind.via().and_then(|_| sides.pop()?.pop());
        let names = |nodes: &Vec<usize>| nodes.iter().map(|node| testbed.name(*node)).collect::<Vec<_>>();
        let names: Vec<Vec<String>> = sides.iter().map(names).collect();
        let mut nodes = sides.concat();
        let route = step.kind.on_links().map(|links| links.route);
        if matches!(route, Some(Route::Cut(shape)) if shape.involves_all()) {
            let mut others: Vec<usize> = (0..size).filter(|node| !nodes.contains(node)).collect();
            others.shuffle(self.picker.rng());
            nodes.extend(others);
        }
        let target = match nodes[..] {
            [node] => named(node),
            [_, ..] if 2 * nodes.len() <= size => Target::Minority,
            [_, ..] if nodes.len() < size => Target::Majority,
            _ => Target::All,
        };
        let fault = self.planned(index, target, testbed.now());
        let aim = Aim {
            label: step.sides().next().map(|_| self.label(step, &names)),
            route: step.between.as_ref().map(|_| Route::Between {
                first: sides[0].len(),
                is_one_way: route == Some(Route::Cut(Shape::OneWay)),
            }),
            via,
            nodes,
        };
        let between = if step.between.is_some() { names } else { Vec::new() };
        self.ran.push(StepRun { index, fault: number, is_skipped: false, between });
        let progress = &mut self.progress[index];
        (progress.state, progress.number, progress.began) = (State::Injecting, number, Some(testbed.now()));
        progress.nodes.clone_from(&aim.nodes);
        Order::Inject(fault, aim, progress.seed)
    }

    pub(super) fn skip(&mut self, index: usize, why: String, testbed: &impl Testbed, number: usize) -> Order {
        self.progress[index].state = State::Skipped;
        self.ran.push(StepRun { index, fault: number, is_skipped: true, between: Vec::new() });
        let label = self.label(&self.episode.steps[index], &[]);
        Order::Skip(self.planned(index, Target::Random, testbed.now()), label, format!("skipped: {why}"))
    }

    pub(super) fn heal(&mut self, index: usize, now: Nanos) -> Order {
        let progress = &mut self.progress[index];
        let (first, has_come) = match progress.state {
            State::Healing(first, _) => (first, None),
            State::Ending(has_come) => (now, Some(has_come)),
            _ => (now, None),
        };
        progress.state = State::Healing(first, now);
        let until = self.episode.steps[index].until.as_deref();
        let ending = until.zip(has_come).map(|(until, has_come)| {
            neutral_evidence(if has_come {
                format!("ended early, by `{until}`")
            } else {
                format!("`{until}` did not come while it lasted")
            })
        });
        Order::Heal(progress.number, ending)
    }

    /// The step as a planned fault, the form that the verdict uses.
    fn planned(&self, index: usize, target: Target, now: Nanos) -> PlannedFault {
        let (step, at) = (&self.episode.steps[index], Duration::from_nanos(now));
        let length = if step.is_open_ended() {
            self.episode.longest(self.failover_time).max(self.failover_time)
        } else {
            step.length_at(self.failover_time)
        };
        let mut kind = step.kind.scaled(self.failover_time);
        if step.between.is_some() {
            kind.limit_to_two_sides();
        }
        PlannedFault {
            of: None,
            at,
            length,
            when: None,
            until: None,
            kind,
            target,
            fault: self.first_line.0 + index,
            repetition: self.first_line.1,
        }
    }

    /// One line for reports, with the `names` of the nodes on each side if they are known.
    fn label(&self, step: &Spanned<Step>, names: &[Vec<String>]) -> String {
        let side = |(index, asked): (usize, &Nodes)| match (asked.to_string(), names.get(index)) {
            (asked, Some(names)) if asked != names.join("+") => format!("{asked} {}", names.join(" ")),
            (asked, _) => asked,
        };
        step.describe(&step.sides().enumerate().map(side).collect::<Vec<_>>(), self.failover_time)
    }
}
