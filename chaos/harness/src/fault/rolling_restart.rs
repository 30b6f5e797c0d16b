//! `rolling-restart`: restarts all nodes one after the other, as an upgrade does.
//!
//! It is planned as one `stop` for each node.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::fields::Fields;
use super::{Fault, FaultKind, Stop, Timing};
use crate::store::Capability;
use crate::syntax::{Span, Spanned, Target};

/// Restarts all nodes, one after the other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RollingRestart {
    /// When the first node is stopped.
    pub at: Spanned<Span>,
    /// How long each node is down.
    #[serde(rename = "for")]
    pub length: Spanned<Span>,
    /// Time from one node's start to the next node's stop.
    pub between: Spanned<Span>,
}

impl Fields for RollingRestart {
    fn timing(&self) -> Timing<'_> {
        Timing {
            at: &self.at,
            length: Some(&self.length),
            every: None,
            times: None,
            when: None,
            until: None,
        }
    }

    fn target(&self) -> Option<&Spanned<Target>> {
        None
    }

    fn target_mut(&mut self) -> Option<&mut Target> {
        None
    }
}

impl FaultKind for RollingRestart {
    const NAME: &'static str = "rolling-restart";
    const NEEDS: &'static [Capability] = &[Capability::Stop, Capability::Restart];

    fn steps(&self, nodes: u8) -> Option<Vec<Fault>> {
        let step = self.length.0 + self.between.0;
        let stop = |(n, node)| {
            Fault::Stop(Stop {
                target: Target::Node(node).into(),
                at: Span(self.at.0 + step * n).into(),
                length: self.length,
                until: None,
                every: None,
                times: None,
                when: None,
            })
        };
        Some((0u32..).zip(1..=nodes).map(stop).collect())
    }
}
