//! `rolling-restart`: restarts all nodes one after the other, as an upgrade does.
//!
//! It is planned as one `stop` for each node.

use super::fields::Fields;
use super::stop::Stop;
use super::{Fault, FaultKind, ListedFault, Timing};
use crate::store::Capability;
use crate::syntax::{Span, Spanned, Target, Time};

/// Restarts all nodes, one after the other.
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct RollingRestart {
    between: Spanned<Span>,
}

/// Not made by `fields!`, because a rolling restart neither repeats nor waits for a condition.
pub(super) mod listed {
    use super::{Fault, ListedFault, Span, Spanned, Timing};

    /// Restarts all nodes, one after the other.
    #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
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

    impl RollingRestart {
        pub(crate) fn read(self, wrap: fn(super::RollingRestart) -> Fault) -> ListedFault {
            ListedFault {
                kind: wrap(super::RollingRestart {
                    between: self.between,
                }),
                target: None,
                timing: Timing::once(self.at, Some(self.length)),
            }
        }

        pub(crate) fn write(kind: &super::RollingRestart, entry: &ListedFault) -> Self {
            RollingRestart {
                at: entry.timing.at,
                length: entry.timing.length.unwrap_or_default(),
                between: kind.between,
            }
        }
    }
}

impl Fields for RollingRestart {
    const ABOUT: &'static str = "Restarts all nodes in order: each is stopped gracefully and started again after `for`; the next one \
                                 follows after `between`.";
    const HAS_TARGET: bool = false;
    const IS_LASTING: bool = true;

    fn times_mut(&mut self) -> Vec<&mut Spanned<Time>> {
        Vec::new()
    }
}

impl FaultKind for RollingRestart {
    const NAME: &'static str = "rolling-restart";
    const NEEDS: &'static [Capability] = &[Capability::Stop, Capability::Restart];

    fn parts(&self, timing: &Timing, nodes: u8) -> Option<Vec<ListedFault>> {
        let interval = timing.length() + self.between.0;
        let stop = |node: u8| ListedFault {
            kind: Fault::Stop(Stop {}),
            target: Some(Target::Node(node).into()),
            timing: Timing::once(
                Span(timing.at.0 + interval * u32::from(node - 1)).into(),
                timing.length,
            ),
        };
        Some((1..=nodes).map(stop).collect())
    }
}
