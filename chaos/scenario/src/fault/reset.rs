//! `reset`: links that reset every connection.

use judge::fault::Impact;
use proxy::ToxicKind;

use super::conduct::impact_of_slow;
use super::fields::fields;
use super::{ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Links, Spanned};
use crate::testbed::{LinkFault, Route, Symptom};

fields! {
    /// Resets the target's connections (TCP RST) as soon as anything is sent over them.
    lasting Reset {
        /// The node whose links are affected.
        target,
        /// Which of the target's links are hit: those to other nodes, those to clients, or all.
        #[serde(default)]
        links: Spanned<Links>,
    }
}

impl FaultKind for Reset {
    const NAME: &'static str = "reset";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Traffic;

    fn impact(&self) -> Impact {
        impact_of_slow(self.links.value)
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

    fn keeps_from_serving(&self) -> bool {
        true
    }

    fn random(params: &mut RandomParams<'_>) -> Reset {
        Reset { links: params.links }
    }
}
