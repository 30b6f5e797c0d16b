//! Steps in one line, for previews and reports.

use std::fmt;
use std::time::Duration;

use super::{Action, Nodes, Relation, Step};
use crate::fault::Process;
use crate::syntax::{Shape, Target};

impl Step {
    /// One line for people: its fault with these words for its target, or for its two sides.
    pub(super) fn describe(&self, sides: &[String], failover_time: Duration) -> String {
        let fault = self
            .action
            .fault(Target::All, (Duration::ZERO, Duration::ZERO), failover_time);
        match (sides, &self.action) {
            ([one, other], Action::Partition { shape, mode })
                if shape.is_some_and(|shape| shape.value == Shape::OneWay) =>
            {
                format!("cut from {one} to {other} ({})", mode.value)
            }
            ([one, other], Action::Partition { mode, .. }) => {
                format!("cut between {one} and {other} ({})", mode.value)
            }
            (_, Action::Remove { via }) => {
                let via = via.as_ref().map(|via| format!(" via {}", via.value));
                format!(
                    "{} {}{}",
                    self.action.name(),
                    sides.concat(),
                    via.unwrap_or_default()
                )
            }
            ([one, other], _) => fault.describe(&format!("between {one} and {other}")),
            ([target], _) => fault.describe(target),
            _ => fault.describe(&Target::All.to_string()),
        }
    }
}

impl fmt::Display for Step {
    /// As it is written, before `T` and the nodes are known.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sides: Vec<String> = self.sides().map(Nodes::to_string).collect();
        let delays = || self.action.delays().into_iter().flatten();
        if delays().any(|delay| delay.is_relative()) {
            let delays: Vec<String> = delays().map(|delay| delay.to_string()).collect();
            let between = if self.between.is_some() { "between " } else { "" };
            let (name, sides) = (self.action.kind().name(), sides.join(" and "));
            write!(f, "{name} {between}{sides} (delay {})", delays.join(" ± "))?;
        } else {
            f.write_str(&self.describe(&sides, Duration::ZERO))?;
        }
        for (relation, id) in self.relations() {
            let word = match relation {
                Relation::With => "with",
                Relation::During => "during",
                Relation::After => "after",
            };
            write!(f, " {word} {}", id.value)?;
        }
        let parts = [
            ("on", self.on.as_ref().map(|on| on.to_string())),
            ("offset", self.offset.map(|offset| offset.to_string())),
            ("for", self.length.map(|length| length.to_string())),
            ("until", self.until.as_ref().map(|until| until.to_string())),
            ("as", self.id.as_ref().map(|id| id.to_string())),
        ];
        for (word, part) in parts {
            part.map_or(Ok(()), |part| write!(f, " {word} {part}"))?;
        }
        match self.action.kind().node_effects().process {
            _ if self.action.is_removal() => f.write_str(", and replace"),
            Process::Ends => f.write_str(", and restart"),
            Process::Paused | Process::Runs => Ok(()),
        }
    }
}
