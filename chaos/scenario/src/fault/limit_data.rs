//! `limit-data`: links that close each connection after a number of bytes, even in the middle of a message.

use judge::fault::Impact;
use proxy::ToxicKind;
use rand::RngExt;

use super::conduct::impact_of_slow;
use super::fields::fields;
use super::{Context, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Links, Problem, Spanned};
use crate::testbed::{LinkFault, Route, Symptom};

fields! {
    /// Closes each of the target's connections after a number of bytes, even in the middle of a message.
    lasting LimitData {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
        /// A connection is closed after this many bytes in one direction.
        bytes: Spanned<u32>,
    }
}

impl FaultKind for LimitData {
    const NAME: &'static str = "limit-data";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        impact_of_slow(self.links.value)
    }

    fn on_links(&self) -> Option<LinkFault> {
        let bytes = self.bytes.value.into();
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::LimitData { bytes }),
            symptom: Symptom::CutOff { bytes },
        })
    }

    fn describe(&self, target: &str) -> String {
        let (bytes, links) = (record::format::count(self.bytes.value, "byte"), self.links.suffix());
        format!("{} {target} {bytes}{links}", Self::NAME)
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        if self.bytes.value == 0 {
            let note = "allowed: 1 and more; to let nothing through, use `partition`";
            found.push(Problem::error(self.bytes.location(), "a limit of 0 bytes").note(note));
        }
    }

    fn random(params: &mut RandomParams<'_>) -> LimitData {
        let bytes: u32 = params.rng.random_range(5_000..100_000);
        LimitData { links: params.links, bytes: bytes.into() }
    }
}
