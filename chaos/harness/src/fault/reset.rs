//! `reset`: links that reset every connection.

use super::fields::fields;
use super::random::lasting;
use super::{ExclusionGroup, FaultKind, Impact, RandomParams};
use crate::proxy::ToxicKind;
use crate::store::Capability;
use crate::syntax::{Links, Spanned, Target};
use crate::testbed::{LinkFault, Route, Symptom};

fields! {
    /// Resets connections.
    lasting Reset aimed at target {
        /// The node whose links are affected.
        pub target: Spanned<Target>,
        /// Which of its links: to other nodes, to clients, or all.
        #[serde(default)]
        pub links: Spanned<Links>,
    }
}

impl FaultKind for Reset {
    const NAME: &'static str = "reset";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        Impact::of_slow(self.links.value)
    }

    fn on_links(&self) -> Option<LinkFault> {
        Some(LinkFault {
            route: Route::All(self.links.value),
            toxic: Some(ToxicKind::ResetPeer { timeout_ms: 0 }),
            symptom: Symptom::Reset,
        })
    }

    fn describe(&self, target: &str) -> String {
        format!("{} {target}{}", Self::NAME, self.links.suffix())
    }

    fn random(params: &mut RandomParams<'_>) -> Reset {
        lasting!(params => Reset { target: params.target, links: params.links })
    }
}
