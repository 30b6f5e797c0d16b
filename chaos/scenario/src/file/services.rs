//! Which services the nodes of a run have to show.

use hosts::place::Inventory;
use judge::facts::NodeService;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use storefile::guarantees::{Allows, Guarantees};

use super::admit::Site;
use super::{Scenario, Spanned};
use crate::probes::ProbePlan;
use crate::store::{Assumption, Capability};
use crate::syntax::Within;

/// The services that each node has to provide when `chaos` probes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Services {
    /// Not checked.
    None,
    /// Reads, writes, scans, watches and sessions, probed after the last fault is healed.
    Clients,
    /// Like `clients`, and the node also has to take a snapshot and to take over as the leader.
    All,
    /// Like `all`, and the node is also probed before each episode that may restart it.
    BeforeRestarts,
}

/// What every node of a store does for a client that asks only that node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AtEachNode {
    pub reads: bool,
    /// Whether those reads are the store's usual ones, and not of the node's own data.
    pub usual_reads: bool,
    pub writes: bool,
}

impl AtEachNode {
    /// The followers of the reference store serve linearizable reads, and refuse writes.
    pub const REFERENCE: AtEachNode = AtEachNode { reads: true, usual_reads: true, writes: false };
}

impl Scenario {
    /// `checks.services`, or its default. A transfer by a command that nobody vouches for is only requested where the scenario asks for it.
    pub fn services(&self) -> Services {
        let default = if self.cluster.target.assumes(Assumption::CorrectAdapter) {
            Services::All
        } else {
            Services::Clients
        };
        self.checks.services.unwrap_or(default)
    }

    /// What the probes ask for.
    pub fn probe_plan(
        &self,
        place: Option<&Inventory>,
        guarantees: &Guarantees,
        at_each_node: AtEachNode,
    ) -> ProbePlan {
        use NodeService::{Leading, Read, Scan, Session, Snapshot, Watch, Write};
        let (store, tolerance) = (&self.cluster.target, self.tolerance());
        let has = |service: &NodeService| match service {
            Write => at_each_node.writes,
            Watch => store.offers(Capability::Watches),
            Scan => store.offers(Capability::Scans),
            Read => true,
            Session => store.offers(Capability::Sessions),
            // Other stores may take snapshots only when they see fit.
            Snapshot => tolerance.is_reference,
            Leading => store.offers(Capability::Transfers) && self.cluster.nodes.value > 1,
        };
        let is_recorded = at_each_node.usual_reads && self.checks.linearizable && !guarantees.is_weak();
        let must_agree = self.checks.converges != Within::Off && !guarantees.allows(Allows::Divergence);
        let mut plan = ProbePlan {
            services: Vec::new(),
            left_out: Vec::new(),
            must_catch_up: must_agree || is_recorded,
            is_recorded,
            may_lose_writes: guarantees.may_fork(),
        };
        for service in [Write, Watch, Scan, Read, Session, Snapshot, Leading].into_iter().filter(has) {
            match self.obstacle_to(service, self.site(place), guarantees, at_each_node) {
                Some(why) => plan.left_out.push((service, why)),
                None => plan.services.push(service),
            }
        }
        plan
    }

    /// Why the nodes are not asked for a service that their store has.
    fn obstacle_to(
        &self,
        service: NodeService,
        site: Site,
        guarantees: &Guarantees,
        at_each_node: AtEachNode,
    ) -> Option<&'static str> {
        use NodeService::{Leading, Scan, Session, Snapshot, Watch};
        let (store, workload) = (&self.cluster.target, &self.workload);
        // A store may speak the protocol in part, and its scenario then has no such clients.
        let is_unused = |clients: Spanned<u32>| clients.value == 0 && self.checks.services.is_none();
        Some(match service {
            _ if self.services() == Services::None => "`services: none`",
            _ if self.checks.recovers_within == Within::Off => "`recovers_within: false`",
            _ if store.has_shards() => "a node has only some of the keys",
            _ if !(0..self.cluster.nodes.value as usize).all(|node| self.takes_clients(node)) => {
                "not every kind of node takes clients"
            }
            _ if !at_each_node.reads => "not every node answered reads before the load",
            Watch if is_unused(workload.watches) => "the workload has none",
            Scan if is_unused(workload.scans) => "the workload has none",
            Session if is_unused(workload.sessions) => "the workload has none",
            Snapshot if !site.offers(Capability::Snapshots, store) => "this place does not allow it",
            Leading if !site.offers(Capability::Transfers, store) => "this place does not allow it",
            Leading if self.tolerance().settle_time.is_some() => "the store may refuse a transfer",
            Leading if guarantees.may_fork() => "the store may lose writes",
            Snapshot | Leading if self.services() < Services::All => "that needs `services: all`",
            _ => return None,
        })
    }
}
