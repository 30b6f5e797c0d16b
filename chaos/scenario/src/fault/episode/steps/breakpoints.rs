//! Steps that wait for an operation on a file. A breakpoint holds the node there until the step is injected.

use super::{State, Steps};
use crate::fault::episode::order::Order;
use crate::fault::episode::roles::Choice;
use crate::fault::episode::{NodeSelector, Step};
use crate::fault::target::TargetPicker;
use crate::testbed::Testbed;

#[derive(Default, Clone, PartialEq, Eq)]
pub(super) enum Breakpoint {
    #[default]
    Unset,
    /// It is to be set at these nodes.
    Wanted(Vec<usize>),
    Set,
}

impl Steps {
    /// No two steps that run at the same time have the same one.
    pub(super) fn breakpoint_id(&self, index: usize) -> usize {
        self.first_line.0 + index
    }

    /// Asks for the step's breakpoint as soon as its targets are known. Without a target, or with `source`, any node will do.
    pub(super) fn want_breakpoint(&mut self, index: usize, step: &Step, testbed: &impl Testbed) {
        if self.progress[index].breakpoint != Breakpoint::Unset {
            return;
        }
        // The same seed chooses the same nodes for the fault.
        let mut choice = Choice { picker: &mut TargetPicker::new(self.progress[index].seed), source: None };
        let nodes = match step.sides().next().filter(|side| !side.0.contains(&NodeSelector::Source)) {
            Some(side) => self.roles.find(&side.0, testbed, &mut choice).ok(),
            None => Some((0..testbed.running().len()).collect()),
        };
        self.progress[index].breakpoint = nodes.map_or(Breakpoint::Unset, Breakpoint::Wanted);
    }

    /// Sets a breakpoint that is wanted, or clears one that has served its step.
    pub(super) fn breakpoint_order(&mut self) -> Option<Order> {
        (0..self.progress.len()).find_map(|index| {
            let id = self.breakpoint_id(index);
            let (step, progress) = (&self.episode.steps[index], &mut self.progress[index]);
            let is_needed = progress.state == State::Pending
                || matches!(progress.state, State::Due(_)) && step.offset.is_none();
            let (next, order) = match &progress.breakpoint {
                Breakpoint::Wanted(nodes) => {
                    (Breakpoint::Set, Order::SetBreakpoint(id, nodes.clone(), step.file_event()?.clone()))
                }
                Breakpoint::Set if !is_needed => {
                    (Breakpoint::Unset, Order::ClearBreakpoint(id, progress.began.map(|_| progress.number)))
                }
                Breakpoint::Set | Breakpoint::Unset => return None,
            };
            progress.breakpoint = next;
            Some(order)
        })
    }
}
