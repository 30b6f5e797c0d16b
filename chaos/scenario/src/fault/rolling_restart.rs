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
    /// The stop of each node.
    pub(super) each: Stop,
}

/// Not made by `fields!`, because a rolling restart neither repeats nor waits for a condition.
pub(super) mod listed {
    use super::{Fault, ListedFault, Span, Spanned, Stop, Timing};
    use crate::fault::upgrade::{Changes, Release};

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
        /// The node comes back with these settings in addition to those under `with`, and keeps them. `{}` restores its original settings.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub settings: Option<Spanned<Changes>>,
        /// The node comes back with the programs in this directory, such as those of another release.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub programs: Option<Spanned<String>>,
        /// Instead of `programs` and `settings`: `new` for the release that `--upgrade-to` and `--upgrade-with` name, or `old` for a
        /// rollback.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub release: Option<Spanned<Release>>,
    }

    impl RollingRestart {
        pub fn read(self, wrap: fn(super::RollingRestart) -> Fault) -> ListedFault {
            ListedFault {
                kind: wrap(super::RollingRestart {
                    between: self.between,
                    each: Stop::new(self.settings, self.programs, self.release),
                }),
                target: None,
                of: None,
                timing: Timing::once(self.at, Some(self.length)),
            }
        }

        pub fn write(kind: &super::RollingRestart, entry: &ListedFault) -> Self {
            let mut each = kind.each.clone();
            let upgrade = each.upgrade_mut();
            RollingRestart {
                settings: upgrade.settings.take(),
                programs: upgrade.programs.take(),
                release: upgrade.release.take(),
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

    fn capabilities(&self) -> Vec<Capability> {
        self.each.capabilities()
    }

    fn parts(&self, timing: &Timing, nodes: u8) -> Option<Vec<ListedFault>> {
        let interval = timing.length() + self.between.0;
        let stop = |node: u8| ListedFault {
            kind: Fault::Stop(self.each.clone()),
            target: Some(Target::Node(node).into()),
            of: None,
            timing: Timing::once(Span(timing.at.0 + interval * u32::from(node - 1)).into(), timing.length),
        };
        Some((1..=nodes).map(stop).collect())
    }
}
