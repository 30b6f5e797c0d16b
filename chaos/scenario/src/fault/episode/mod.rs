//! Episodes: short chains of related faults on nodes that are bound to roles, timed in multiples of the failover time `T`, and set off by
//! what the cluster does.
//!
//! [`Series`] and `steps` only decide what is due, as the schedule of a list does. The runner injects and heals it.

mod load;
mod nodes;
mod order;
mod roles;
mod series;
mod steps;
#[cfg(test)]
mod tests;
mod trigger;
mod words;

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Fault;
use crate::syntax::{FileEvent, Spanned, Time};

pub(crate) use self::load::Load;
pub use self::nodes::NodeSelector;
pub(crate) use self::nodes::Nodes;
pub(super) use self::order::{Faults, Order, Wakeup};
pub(crate) use self::series::EpisodePlan;
pub use self::series::Series;
pub(crate) use self::trigger::Trigger;

/// An election that needs several rounds fits into this.
const WITHIN_DEFAULT: Time = Time::Relative(5_000);

/// A short chain of related faults. An episode waits until every node serves requests, assigns its `roles` to nodes, runs its steps, and
/// heals its faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Episode {
    /// The name of the episode in reports: lower-case letters, digits and hyphens. Several episodes may share a name.
    pub name: Spanned<String>,
    /// Names for nodes and groups, such as `old: leader` or `both: [a, b]`. They are assigned once, when the episode begins. `a:
    /// previous.target` names the node that the previous episode hit last.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, Spanned<Nodes>>,
    /// The faults. A step begins with the episode, unless it refers to an earlier one.
    pub steps: Vec<Spanned<Step>>,
    /// Changes the load before, during and after the steps: other rates, down to zero, or large values. It needs `workload.groups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<Spanned<Load>>,
    /// Whether the episode waits until every node serves requests. If not, it begins while the cluster is recovering from the previous
    /// episode.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub wait: bool,
    /// How often the episode runs in a row, each time with new roles. The default is once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<Spanned<u32>>,
    /// This number and the seed of the run determine the episode's random choices. By default, the episode's name and the number of earlier
    /// episodes with that name are used in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<u32>,
}

fn yes() -> bool {
    true
}

/// One fault of an episode, or of the background. `fault/fields.rs` documents the fields, and how they are written.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    pub kind: Fault,
    pub id: Option<Spanned<String>>,
    pub target: Option<Spanned<Nodes>>,
    /// The two sides whose links the fault hits.
    pub between: Option<Spanned<Vec<Nodes>>>,
    /// `for`.
    pub length: Option<Spanned<Time>>,
    pub until: Option<Spanned<Trigger>>,
    pub hold: bool,
    pub with: Option<Spanned<String>>,
    pub during: Option<Spanned<String>>,
    pub after: Option<Spanned<String>>,
    pub on: Option<Spanned<Trigger>>,
    pub within: Option<Spanned<Time>>,
    pub offset: Option<Spanned<Time>>,
}

/// How the start of a step depends on an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    With,
    During,
    After,
}

impl Episode {
    /// Reads one episode, with the reader that is compiled for scenarios.
    pub fn parse(text: &str) -> Result<Episode, crate::syntax::Problem> {
        notation::yaml::parse_yaml(text)
    }

    /// How often the episode runs.
    pub fn repetitions(&self) -> u32 {
        self.times.map_or(1, |times| times.value)
    }

    /// The longest that the episode takes, if faults act at once.
    pub fn longest(&self, failover_time: Duration) -> Duration {
        let around = self.load.iter().flat_map(|load| load.times());
        self.longest_steps(failover_time) + around.map(|time| time.at(failover_time)).sum::<Duration>()
    }

    /// The latest time at which the last step ends, from the binding of the roles.
    fn longest_steps(&self, failover_time: Duration) -> Duration {
        let mut periods: Vec<(Duration, Duration)> = Vec::new();
        for step in self.steps.iter().take_while(|step| !step.is_armed()) {
            let offset = step.offset.map_or(Duration::ZERO, |offset| offset.at(failover_time));
            let members = step.sides().flat_map(|nodes| nodes.members(&self.roles));
            let may_wait =
                step.on.is_some() || members.into_iter().any(|who| *who == NodeSelector::Successor);
            let delay = offset + step.wait_timeout(failover_time) * u32::from(may_wait);
            let start = match step.anchor(&self.steps[..periods.len()]) {
                None => delay,
                Some((Relation::During, index)) if self.steps[index].length.is_some() => periods[index].1,
                Some((Relation::During, index)) => periods[index].0 + delay.max(failover_time),
                Some((Relation::With, index)) => periods[index].0 + delay,
                Some((Relation::After, index)) => periods[index].1 + delay,
            };
            periods.push((start, start + step.length_at(failover_time)));
        }
        periods.iter().map(|(_, end)| *end).max().unwrap_or_default()
    }
}

impl Step {
    /// The steps that the step refers to. In a valid scenario, that is at most one.
    pub fn relations(&self) -> impl Iterator<Item = (Relation, &Spanned<String>)> {
        let all =
            [(Relation::With, &self.with), (Relation::During, &self.during), (Relation::After, &self.after)];
        all.into_iter().filter_map(|(relation, id)| Some((relation, id.as_ref()?)))
    }

    /// The step's relation to one of `steps`, and the index of that step.
    pub(crate) fn anchor(&self, steps: &[Spanned<Step>]) -> Option<(Relation, usize)> {
        let (relation, id) = self.relations().next()?;
        let index = steps.iter().position(|step| step.id.as_ref() == Some(id))?;
        Some((relation, index))
    }

    /// The step's target, or its two sides.
    pub fn sides(&self) -> impl Iterator<Item = &Nodes> {
        let target = self.target.iter().map(|target| &target.value);
        target.chain(self.between.iter().flat_map(|sides| &sides.value))
    }

    /// The operation on a file that the step waits for.
    pub fn file_event(&self) -> Option<&FileEvent> {
        match self.on.as_deref()? {
            Trigger::File(event) => Some(event),
            Trigger::Event(..) | Trigger::Holds(_) => None,
        }
    }

    /// See [`FileEvent::is_armed`].
    pub fn is_armed(&self) -> bool {
        self.file_event().is_some_and(FileEvent::is_armed)
    }

    /// Makes the step wait for this operation on a file.
    pub fn wait_for(&mut self, event: FileEvent) {
        self.on = Some(Trigger::File(event).into());
    }

    /// The step's `on` and its `until`.
    pub(crate) fn triggers(&self) -> impl Iterator<Item = &Spanned<Trigger>> {
        self.on.iter().chain(&self.until)
    }

    /// Whether any of the step's times depends on `T`.
    pub(crate) fn uses_failover_time(&self) -> bool {
        let mut times =
            [self.length, self.within, self.offset].into_iter().flatten().chain(self.kind.times());
        times.any(|time| time.is_relative())
    }

    /// Whether the step lasts until the other steps are over.
    pub(crate) fn is_open_ended(&self) -> bool {
        self.length.is_none() && self.kind.is_lasting()
    }

    /// How long the step waits for its event, or for its nodes.
    fn wait_timeout(&self, failover_time: Duration) -> Duration {
        self.within.map_or(WITHIN_DEFAULT, |within| within.value).at(failover_time)
    }

    /// The step's `for`; zero without one.
    pub fn length_at(&self, failover_time: Duration) -> Duration {
        self.length.map_or(Duration::ZERO, |length| length.at(failover_time))
    }
}
