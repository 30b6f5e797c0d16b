//! `slow-close`: links that delay the end of a connection.

use std::time::Duration;

use rand::RngExt;

use super::fields::fields;
use super::limits::check_min;
use super::random::lasting;
use super::{ClusterContext, ExclusionGroup, FaultKind, Impact, RandomParams};
use crate::proxy::ToxicKind;
use crate::store::Capability;
use crate::syntax::{Links, Problem, Span, Spanned, Target};
use crate::testbed::{LinkFault, Route, Symptom};

pub(super) const DELAY_MIN: Duration = Duration::from_millis(10);

fields! {
    /// Delays the end of connections.
    lasting SlowClose aimed at target {
        /// The node whose links are affected.
        pub target: Spanned<Target>,
        /// Which of its links: to other nodes, to clients, or all.
        #[serde(default)]
        pub links: Spanned<Links>,
        /// How much later the other end learns that a connection was closed, at least 10ms.
        pub delay: Spanned<Span>,
    }
}

impl FaultKind for SlowClose {
    const NAME: &'static str = "slow-close";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        Impact::None
    }

    fn on_links(&self) -> Option<LinkFault> {
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::SlowClose {
                delay_ms: self.delay.0.as_millis() as u64,
            }),
            symptom: Symptom::ClosesLate(self.delay.0),
        })
    }

    fn describe(&self, target: &str) -> String {
        let (delay, links) = (self.delay.value, self.links.suffix());
        format!("{} {target} {delay}{links}", Self::NAME)
    }

    fn check(&self, _: ClusterContext, found: &mut Vec<Problem>) {
        check_min(&self.delay, DELAY_MIN, "a delay", found);
    }

    fn random(params: &mut RandomParams<'_>) -> SlowClose {
        let delay = Span(Duration::from_millis(params.rng.random_range(10..3000)));
        lasting!(params => SlowClose { target: params.target, links: params.links, delay: delay.into() })
    }
}
