//! `slow-close`: links that delay the end of a connection.

use std::time::Duration;

use judge::fault::Impact;
use proxy::ToxicKind;
use rand::RngExt;

use super::fields::fields;
use super::limits::check_min;
use super::{Context, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Links, Problem, Spanned, Time};
use crate::testbed::{LinkFault, Route, Symptom};

const DELAY_MIN: Duration = Duration::from_millis(10);

fields! {
    /// Delays the close of the target's connections: the other end learns of it late.
    lasting SlowClose {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
        /// How much later the other end learns that a connection was closed, at least 10ms.
        delay: Spanned<Time>,
    }
}

impl FaultKind for SlowClose {
    const NAME: &'static str = "slow-close";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;
    const RESOLUTION: Duration = DELAY_MIN;

    fn impact(&self) -> Impact {
        Impact::None
    }

    fn on_links(&self) -> Option<LinkFault> {
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::SlowClose { delay_ms: self.delay.fixed().as_millis() as u64 }),
            symptom: Symptom::ClosesLate(self.delay.fixed()),
        })
    }

    fn describe(&self, target: &str) -> String {
        let (delay, links) = (self.delay.value, self.links.suffix());
        format!("{} {target} {delay}{links}", Self::NAME)
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        check_min(&self.delay, DELAY_MIN, "a delay", found);
    }

    fn random(params: &mut RandomParams<'_>) -> SlowClose {
        let delay = Time::Fixed(Duration::from_millis(params.rng.random_range(10..3000)));
        SlowClose { links: params.links, delay: delay.into() }
    }
}
