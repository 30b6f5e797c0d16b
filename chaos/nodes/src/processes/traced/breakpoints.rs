//! Breakpoints: a tracer holds its node at an operation on a file, until a fault has been injected.

use scenario::syntax::FileEvent;
use scenario::testbed::{Reached, Result, Testbed};
use tracer::{CrashPoint, Moment, Request, RuleId};

use super::{Processes, Traced};

pub(super) struct Breakpoint {
    nodes: Vec<usize>,
    moment: Moment,
    reached: Option<Reached>,
}

impl Traced {
    pub(in crate::processes) fn reached(&self, id: usize) -> Option<&Reached> {
        self.breakpoints.get(&id)?.reached.as_ref()
    }

    /// Whether one of these nodes is held at a breakpoint.
    pub(super) fn holds_any(&self, nodes: &[usize]) -> bool {
        self.breakpoints
            .values()
            .flat_map(|breakpoint| &breakpoint.reached)
            .any(|reached| nodes.contains(&reached.node))
    }
}

impl Processes {
    pub(in crate::processes) async fn add_breakpoint(
        &mut self,
        id: usize,
        nodes: &[usize],
        event: &FileEvent,
    ) -> Result {
        self.traced
            .breakpoints
            .insert(id, Breakpoint { nodes: nodes.to_vec(), moment: event.moment, reached: None });
        let mut rule = event.breakpoint();
        if let Some(sight) = &mut rule.first_sight {
            sight.known.clone_from(&self.traced.cut_points.lock());
        }
        self.ask_tracers(nodes, |_| Request::AddRule(RuleId::Breakpoint(id), rule.clone())).await.map(drop)
    }

    pub fn share_cut_points(&mut self, points: &scenario::testbed::CutPoints) {
        self.traced.cut_points = points.clone();
    }

    /// What each breakpoint at first sight has reached: its ID, the point, and how many such operations had passed.
    pub fn first_sights(&self) -> &[(usize, CrashPoint, u64)] {
        &self.traced.first_sights
    }

    pub(in crate::processes) async fn remove_breakpoint(&mut self, id: usize) -> Result {
        let Some(Breakpoint { nodes, .. }) = self.traced.breakpoints.remove(&id) else {
            return Ok(());
        };
        // A node that is being killed must not get past it.
        self.await_kills().await;
        self.ask_tracers(&nodes, |_| Request::RemoveRule(RuleId::Breakpoint(id))).await.map(drop)
    }

    pub(in crate::processes) async fn poll_breakpoints(&mut self) {
        let open = self.traced.breakpoints.iter().filter(|(_, breakpoint)| breakpoint.reached.is_none());
        let open: Vec<_> =
            open.map(|(id, breakpoint)| (*id, breakpoint.nodes.clone(), breakpoint.moment)).collect();
        for (id, nodes, moment) in open {
            // A tracer that has failed has taken its node along, which is reported.
            let reports =
                self.ask_tracers(&nodes, |_| Request::Hits(RuleId::Breakpoint(id))).await.unwrap_or_default();
            let hit = nodes
                .iter()
                .zip(reports)
                .find_map(|(&node, report)| Some((node, report.hits.first?, report.hits.point)));
            let reached = hit.map(|(node, (operation, file), point)| {
                self.traced.cut_points.lock().extend(point.iter().map(|(point, _)| point.clone()));
                let moment = point.as_ref().map_or(moment, |(point, _)| point.moment);
                self.traced.first_sights.extend(point.map(|(point, skip)| (id, point, skip)));
                let what = format!("{} was held just {moment} `{operation}` of {file}", self.name(node));
                Reached { node, at: self.now(), what }
            });
            self.traced.breakpoints.insert(id, Breakpoint { nodes, moment, reached });
        }
    }
}
