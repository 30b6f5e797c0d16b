//! `bandwidth`: links with limited bandwidth.

use std::time::Duration;

use judge::fault::Impact;
use proxy::ToxicKind;
use rand::RngExt;

use super::conduct::impact_of_slow;
use super::fields::fields;
use super::limits::RateBounds;
use super::{Context, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{ByteRate, Links, Problem, Spanned};
use crate::testbed::{LinkFault, Route, Symptom};

fields! {
    /// Limits the bandwidth of the target's links.
    lasting Bandwidth {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
        /// Bandwidth of each link in each direction, for all its connections together: 1KB/s to 100MB/s.
        rate: Spanned<ByteRate>,
    }
}

impl FaultKind for Bandwidth {
    const NAME: &'static str = "bandwidth";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        impact_of_slow(self.links.value)
    }

    fn throughput(&self) -> Option<u64> {
        Some(self.rate.0)
    }

    fn on_links(&self) -> Option<LinkFault> {
        let rate = self.rate.0;
        // What the link carries in a quarter of a second, within bounds. The proxy lets some of it through at once.
        let bytes = (rate / 4).clamp(1_000, 1_000_000);
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::Bandwidth { rate_kb_per_s: rate.div_ceil(1000) }),
            symptom: Symptom::Delayed {
                bytes,
                least: Duration::from_secs_f64(0.5 * bytes as f64 / rate.max(1) as f64),
                average: Duration::ZERO,
            },
        })
    }

    fn describe(&self, target: &str) -> String {
        let (rate, links) = (self.rate.value, self.links.suffix());
        format!("{} {target} {rate}{links}", Self::NAME)
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        let bounds = RateBounds {
            stopped: "a cut",
            unlimited: "a whole link",
            to_stop: "`partition` with `mode: jam`",
        };
        bounds.check(&self.rate, found);
    }

    fn random(params: &mut RandomParams<'_>) -> Bandwidth {
        let kilobytes: u64 = params.rng.random_range(20..400);
        let rate = ByteRate(kilobytes * 1000).into();
        Bandwidth { links: params.links, rate }
    }
}
