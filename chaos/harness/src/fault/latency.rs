//! `latency`: links with extra latency.

use std::time::Duration;

use rand::RngExt;

use super::fields::fields;
use super::limits::{DELAY_MIN, check_min};
use super::random::lasting;
use super::{ClusterContext, ExclusionGroup, FaultKind, Impact, RandomParams};
use crate::proxy::ToxicKind;
use crate::store::Capability;
use crate::syntax::{Links, Problem, Span, Spanned, Target};
use crate::testbed::{LinkFault, Route, Symptom};

/// Every store must work with this much extra latency in each direction.
pub(super) const HARMLESS_DELAY_MAX: Duration = Duration::from_millis(50);

fields! {
    /// Adds latency to links.
    lasting Latency aimed at target {
        /// The node whose links are affected.
        pub target: Spanned<Target>,
        /// Which of its links: to other nodes, to clients, or all.
        #[serde(default)]
        pub links: Spanned<Links>,
        /// Extra latency in each direction, at least 1ms.
        pub delay: Spanned<Span>,
        /// Varies the latency: each delay is uniformly distributed over `delay ± jitter`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub jitter: Option<Spanned<Span>>,
    }
}

impl FaultKind for Latency {
    const NAME: &'static str = "latency";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        if self.delay.0 + self.jitter() <= HARMLESS_DELAY_MAX {
            Impact::None
        } else {
            Impact::of_slow(self.links.value)
        }
    }

    fn delay(&self) -> Option<Duration> {
        Some(self.delay.0 + self.jitter())
    }

    fn on_links(&self) -> Option<LinkFault> {
        let (delay, jitter) = (self.delay.0, self.jitter());
        let least = delay.saturating_sub(jitter);
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::Latency {
                latency_ms: delay.as_millis() as u64,
                jitter_ms: jitter.as_millis() as u64,
            }),
            symptom: Symptom::Delayed {
                bytes: 0,
                // Round trip.
                least: 2 * least,
                // Lower, because bytes that were in flight when the fault began were hardly delayed.
                average: least / 2,
            },
        })
    }

    fn describe(&self, target: &str) -> String {
        let (delay, jitter) = (self.delay.value, self.jitter());
        let jitter = (!jitter.is_zero()).then(|| format!(" ± {}", Span(jitter)));
        let (jitter, links) = (jitter.unwrap_or_default(), self.links.suffix());
        format!("{} {target} {delay}{jitter}{links}", Self::NAME)
    }

    fn check(&self, _: ClusterContext, found: &mut Vec<Problem>) {
        check_min(&self.delay, DELAY_MIN, "a delay", found);
        if !self.length.0.is_zero() && self.delay.0 >= self.length.0 {
            let message = format!(
                "with a delay of {}, nothing would arrive during a fault of {}",
                self.delay.value, self.length.value
            );
            let note = "let it last longer; to let nothing through, use `partition`";
            found.push(Problem::error(self.delay.location(), message).note(note));
        }
        let exceeds_delay = |jitter: &&Spanned<Span>| jitter.0 + DELAY_MIN > self.delay.0;
        if let Some(jitter) = self.jitter.as_ref().filter(exceeds_delay) {
            let message = format!(
                "a delay of {} ± {} would be none at times",
                self.delay.value, jitter.value
            );
            let note = format!("allowed: a jitter that always leaves {} of it", Span(DELAY_MIN));
            found.push(Problem::error(jitter.location(), message).note(note));
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Latency {
        // A fault lasts at least 100 ms.
        let delay = Duration::from_millis(params.rng.random_range(2..100));
        let (delay, jitter) = (Span(delay).into(), Some(Span(delay / 2).into()));
        lasting!(params => Latency { target: params.target, links: params.links, delay: delay, jitter: jitter })
    }
}

impl Latency {
    fn jitter(&self) -> Duration {
        self.jitter.as_ref().map_or(Duration::ZERO, |jitter| jitter.0)
    }
}
