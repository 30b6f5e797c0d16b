//! `slice`: links that deliver data in small pieces, which a local network never does.

use std::ops::RangeInclusive;
use std::time::Duration;

use judge::fault::Impact;
use proxy::ToxicKind;
use rand::RngExt;

use super::conduct::impact_of_slow;
use super::fields::fields;
use super::limits::check_min;
use super::{Context, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Links, Problem, Spanned, Time};
use crate::testbed::{LinkFault, Route, Symptom};

/// Larger pieces would be split up anyway.
const SLICE_BYTES_RANGE: RangeInclusive<u32> = 1..=16_384;
const PAUSE_MIN: Duration = Duration::from_micros(100);
/// Slices in a probe's request: enough for the pauses between them to show.
const PROBED_SLICES: u32 = 20;

fields! {
    /// Splits everything sent over the target's links into small pieces.
    lasting Slice {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
        /// Average size of a piece in bytes, 1 to 16,384; sizes vary by half of this.
        size: Spanned<u32>,
        /// Pause between two pieces, at least 100us.
        pause: Spanned<Time>,
    }
}

impl FaultKind for Slice {
    const NAME: &'static str = "slice";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;
    const RESOLUTION: Duration = PAUSE_MIN;

    fn impact(&self) -> Impact {
        impact_of_slow(self.links.value)
    }

    fn throughput(&self) -> Option<u64> {
        // Timers have a resolution of a millisecond.
        Some(u64::from(self.size.value) * 1000 / (self.pause.fixed().as_millis() as u64 + 1))
    }

    fn on_links(&self) -> Option<LinkFault> {
        let (size, pause) = (self.size.value, self.pause.fixed());
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::Slicer {
                average_size_bytes: size.into(),
                size_variation_bytes: u64::from(size) / 2,
                delay_us: pause.as_micros() as u64,
            }),
            symptom: Symptom::Delayed {
                bytes: u64::from(PROBED_SLICES) * u64::from(size),
                // Pieces may be half as large again, and the proxy does not guarantee the pauses.
                least: pause * PROBED_SLICES / 2,
                average: Duration::ZERO,
            },
        })
    }

    fn describe(&self, target: &str) -> String {
        let size = record::format::count(self.size.value, "byte");
        let (pause, links) = (self.pause.value, self.links.suffix());
        format!("{} {target} {size} every {pause}{links}", Self::NAME)
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        if !SLICE_BYTES_RANGE.contains(&self.size.value) {
            let message = format!("pieces of {} bytes", self.size.value);
            let note = format!("allowed: {} to {}", SLICE_BYTES_RANGE.start(), SLICE_BYTES_RANGE.end());
            found.push(Problem::error(self.size.location(), message).note(note));
        }
        check_min(&self.pause, PAUSE_MIN, "a pause", found);
    }

    fn random(params: &mut RandomParams<'_>) -> Slice {
        let pause = Time::Fixed(Duration::from_millis(params.rng.random_range(1..4))).into();
        let size: u32 = params.rng.random_range(20..200);
        Slice { links: params.links, size: size.into(), pause }
    }
}
