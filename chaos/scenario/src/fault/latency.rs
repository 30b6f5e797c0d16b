//! `latency`: links with extra latency.

use std::time::Duration;

use judge::fault::{HARMLESS_DELAY_MAX, Impact};
use proxy::ToxicKind;
use rand::RngExt;

use super::conduct::impact_of_slow;
use super::fields::fields;
use super::limits::{DELAY_MIN, check_min};
use super::{Context, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Links, Problem, Span, Spanned, Time};
use crate::testbed::{LinkFault, Route, Symptom};

fields! {
    /// Adds latency to the target's links.
    lasting Latency {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
        /// Extra latency in each direction, at least 1ms.
        delay: Spanned<Time>,
        /// Varies the latency: each delay is uniformly distributed over `delay ± jitter`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        jitter: Option<Spanned<Time>>,
    }
}

impl FaultKind for Latency {
    const NAME: &'static str = "latency";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        if self.delay.fixed() + self.jitter() <= HARMLESS_DELAY_MAX {
            Impact::None
        } else {
            impact_of_slow(self.links.value)
        }
    }

    fn delay(&self) -> Option<Duration> {
        Some(self.delay.fixed() + self.jitter())
    }

    fn on_links(&self) -> Option<LinkFault> {
        let (delay, jitter) = (self.delay.fixed(), self.jitter());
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

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        check_min(&self.delay, DELAY_MIN, "a delay", found);
        if !context.length.is_zero() && self.delay.fixed() >= context.length {
            let message = format!(
                "with a delay of {}, nothing would arrive during a fault of {}",
                self.delay.value,
                Span(context.length)
            );
            let note = "let it last longer; to let nothing through, use `partition`";
            found.push(Problem::error(self.delay.location(), message).note(note));
        }
        let exceeds_delay = |jitter: &&Spanned<Time>| jitter.fixed() + DELAY_MIN > self.delay.fixed();
        if let Some(jitter) = self.jitter.as_ref().filter(exceeds_delay) {
            let message =
                format!("a delay of {} ± {} would be none at times", self.delay.value, jitter.value);
            let note = format!("allowed: a jitter that always leaves {} of it", Span(DELAY_MIN));
            found.push(Problem::error(jitter.location(), message).note(note));
        }
    }

    /// Whatever `T` is, the jitter leaves some of the delay.
    fn after_scaling(&mut self) {
        let most = self.delay.fixed().saturating_sub(DELAY_MIN);
        if let Some(jitter) = &mut self.jitter {
            jitter.value = Time::Fixed(jitter.fixed().min(most));
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Latency {
        // A fault lasts at least 100 ms.
        let delay = Duration::from_millis(params.rng.random_range(2..100));
        let (delay, jitter) = (Time::Fixed(delay).into(), Some(Time::Fixed(delay / 2).into()));
        Latency { links: params.links, delay, jitter }
    }
}

impl Latency {
    fn jitter(&self) -> Duration {
        self.jitter.as_ref().map_or(Duration::ZERO, |jitter| jitter.fixed())
    }
}
