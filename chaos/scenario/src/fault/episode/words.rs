//! Steps in one line, for previews and reports.

use std::fmt;
use std::time::Duration;

use super::{Nodes, Relation, Step};
use crate::syntax::Target;

impl Step {
    /// One line for people: the step's fault with these words for its target, or for its two sides.
    pub(super) fn describe(&self, sides: &[String], failover_time: Duration) -> String {
        let fault = self.kind.scaled(failover_time);
        match sides {
            [one, other] => fault.describe_between(one, other),
            [target] => fault.describe(target),
            _ => fault.describe(&Target::All.to_string()),
        }
    }
}

impl fmt::Display for Step {
    /// The step as it is written, before `T` and the nodes are known.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sides: Vec<String> = self.sides().map(Nodes::to_string).collect();
        let delays = || self.kind.times().into_iter();
        if delays().any(|delay| delay.is_relative()) {
            let delays: Vec<String> = delays().map(|delay| delay.to_string()).collect();
            let between = if self.between.is_some() { "between " } else { "" };
            let (name, sides) = (self.kind.name(), sides.join(" and "));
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
        f.write_str(self.kind.node_effects().healing_suffix())
    }
}
