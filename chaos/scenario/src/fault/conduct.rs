//! What the judge is told of a fault.

use judge::fault::{Conduct, Cut, Impact, RecordedFault};
use proxy::ToxicKind;
use record::requests::Act;

use super::{Fault, PlannedFault};
use crate::store::Capability;
use crate::syntax::{Links, Shape, Target};
use crate::testbed::Route;

impl Fault {
    /// What this fault does to its targets.
    pub fn conduct(&self) -> Conduct {
        let (links, capabilities) = (self.on_links(), self.capabilities());
        let (route, toxic) = (links.map(|links| links.route), links.and_then(|links| links.toxic));
        let needs = |any: [Capability; 2]| any.iter().any(|one| capabilities.contains(one));
        Conduct {
            effects: self.node_effects(),
            impact: self.impact(),
            delay: self.delay(),
            throughput: self.throughput(),
            cut: match route {
                Some(Route::Cut(Shape::Isolate | Shape::Split)) => Some(Cut::Apart),
                Some(Route::Cut(Shape::Bridge)) => Some(Cut::Bridge),
                Some(Route::Cut(_)) => Some(Cut::Other),
                _ => None,
            },
            skew: self.skew(),
            request: match self {
                Fault::Transfer(_) => Some(Act::Transfer),
                Fault::Snapshot(_) => Some(Act::Snapshot),
                _ => None,
            },
            contribution: self.contribution(),
            is_of_clients: route == Some(Route::All(Links::Clients)),
            is_of_disk: matches!(self, Fault::Disk(_)),
            is_command: matches!(self, Fault::Command(_)),
            hits_running_disk: needs([Capability::SlowSyncs, Capability::Disks]),
            hits_peers: needs([Capability::PeerLinks, Capability::Commands]),
            closes_connections: matches!(
                toxic,
                Some(ToxicKind::LimitData { .. } | ToxicKind::ResetPeer { .. })
            ),
        }
    }
}

impl PlannedFault {
    /// The fault for a record, which has no arguments of commands.
    pub fn recorded(mut self) -> RecordedFault {
        self.kind.hide_arguments();
        RecordedFault {
            kind: self.kind.conduct(),
            description: self.to_string(),
            is_instant: self.length.is_zero(),
            is_aimed_at_leader: self.target == Target::Leader,
            is_by_hand: self.kind == Fault::by_hand(),
            settings: self.kind.relaunch().map(|relaunch| relaunch.settings),
            written: serde_json::to_value(&self).expect("a fault is plain data"),
        }
    }
}

/// The impact of slow or lossy links. Clients follow the leader and notice only by timeout that it is unreachable. A leader whose
/// heartbeats still get through keeps its leadership, even if little else does.
pub(super) fn impact_of_slow(links: Links) -> Impact {
    match links {
        Links::Clients => Impact::Leader,
        Links::Peers | Links::All => Impact::TargetsOrLeader,
    }
}
