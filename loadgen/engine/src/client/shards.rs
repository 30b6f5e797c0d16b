//! Routing by key, in a cluster whose shards have a primary each.
//!
//! The map of slots only saves redirects: a node refuses a key that it does not have, so a stale map never changes an outcome.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use stores::target::{NodeStatus, Shard, SlotRedirect};
use stores::wire::CallError;

use super::endpoint::{Endpoint, ProbeError};
use super::{AttemptError, Call, Route, Shared};

/// Most nodes that a cluster may add to the endpoints.
const ANNOUNCED_MAX: usize = 1_000;
/// Time limit for asking a node for the map.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);
/// Shortest time between two requests for the map.
const REFRESH_PAUSE: Duration = Duration::from_millis(200);

/// Which endpoints hold which slots.
#[derive(Debug, Default)]
pub(super) struct SlotMap {
    /// By slot, the primary and then its replicas. Empty until a node has shown that there are shards.
    holders: RwLock<Vec<Option<Arc<[usize]>>>>,
    addresses: Mutex<Addresses>,
    is_refreshing: AtomicBool,
}

/// A node may announce another address than the one at which it was given: behind NAT or a proxy, or as a number instead of a name.
#[derive(Debug, Default)]
struct Addresses {
    announced: HashMap<String, usize>,
    /// Endpoints whose connections lead to different nodes.
    load_balancers: HashSet<usize>,
}

impl SlotMap {
    fn addresses(&self) -> MutexGuard<'_, Addresses> {
        self.addresses.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shared {
    /// The number of endpoints that are nodes of the cluster: the given ones and the announced ones.
    pub(super) fn members(&self) -> usize {
        match self.target.sharding() {
            Some(_) => self.endpoints.read().unwrap_or_else(PoisonError::into_inner).len(),
            None => self.given,
        }
    }

    /// The endpoint for the key of `call`, if there are shards, and the routes leave the choice to the client.
    pub(super) fn endpoint_of_key(&self, call: &Call) -> Option<usize> {
        let sharding = self.target.sharding().filter(|_| self.options.route == Route::Leader)?;
        let slots = self.slots.holders.read().unwrap_or_else(PoisonError::into_inner);
        if slots.is_empty() {
            return None;
        }
        let holders = slots.get(sharding.slot(call.key()))?.as_ref()?;
        match self.read_route(call) {
            None | Some(Route::Leader) => Some(holders[0]),
            Some(Route::RoundRobin) => {
                Some(holders[self.round_robin.fetch_add(1, Ordering::Relaxed) % holders.len()])
            }
            Some(Route::Endpoint(_)) => None,
        }
    }

    /// Where an error of the server sends an operation, if that is because of its key.
    pub(super) fn slot_redirect<'a>(&self, error: &'a AttemptError) -> Option<SlotRedirect<'a>> {
        match error {
            AttemptError::Wire(CallError::Status(status)) => self.target.sharding()?.redirect(status),
            _ => None,
        }
    }

    /// The endpoint that endpoint `from` has named. A slot seldom moves alone, so this also renews the whole map.
    pub(super) fn follow_slot(&self, from: usize, redirect: SlotRedirect<'_>) -> Option<usize> {
        let mut to = self.member("", redirect.address);
        if to == Some(from) {
            // No node redirects to itself.
            let mut addresses = self.slots.addresses();
            addresses.load_balancers.insert(from);
            addresses.announced.retain(|_, endpoint| *endpoint != from);
            drop(addresses);
            to = self.member("", redirect.address);
        }
        let has_moved = |to| !redirect.is_temporary && self.move_slot(redirect.slot, to);
        if to.is_none_or(has_moved) {
            self.refresh(to.unwrap_or(from));
        }
        to
    }

    /// Asks these endpoints for their status concurrently, and takes the first slot map that any of them returns.
    pub(super) async fn survey(
        &self,
        numbers: Vec<usize>,
        limit: Duration,
    ) -> Vec<Result<NodeStatus, ProbeError>> {
        let probes: Vec<_> = numbers
            .into_iter()
            .map(|number| {
                let endpoint = self.endpoint(number);
                tokio::spawn(async move { endpoint.probe(limit).await })
            })
            .collect();
        let (mut answers, mut map) = (Vec::with_capacity(probes.len()), Vec::new());
        for probe in probes {
            let answer = probe.await.unwrap_or_else(|error| {
                let reason = error.to_string();
                Err(ProbeError { error: CallError::Lost { reason }, refusal: None })
            });
            answers.push(answer.map(|(status, shards)| {
                if map.is_empty() {
                    map = shards;
                }
                status
            }));
        }
        // Apply the map only now, after all endpoints have reported their node IDs.
        for shard in map {
            self.learn(shard);
        }
        answers
    }

    fn learn(&self, shard: Shard) {
        let mut nodes = shard.nodes.iter().map(|node| self.member(&node.id, &node.address));
        let Some(primary) = nodes.next().flatten() else {
            return;
        };
        let holders: Arc<[usize]> = std::iter::once(primary).chain(nodes.flatten()).collect();
        self.change_slots(|slots| slots.get_mut(shard.slots).unwrap_or_default().fill(Some(holders)));
    }

    /// Returns whether the slot had another primary.
    fn move_slot(&self, slot: usize, primary: usize) -> bool {
        self.change_slots(|slots| {
            let is_stale =
                |holders: &&mut Option<Arc<[usize]>>| holders.as_deref().is_none_or(|old| old[0] != primary);
            let stale = slots.get_mut(slot).filter(is_stale);
            stale.map(|holders| *holders = Some(Arc::from([primary]))).is_some()
        })
    }

    fn change_slots<T>(&self, change: impl FnOnce(&mut [Option<Arc<[usize]>>]) -> T) -> T {
        let mut slots = self.slots.holders.write().unwrap_or_else(PoisonError::into_inner);
        slots.resize(self.target.sharding().map_or(0, |sharding| sharding.slots()), None);
        change(&mut slots)
    }

    /// The endpoint of the node that announces `address`, which is added if there is none. `id` may be empty.
    ///
    /// A client with named endpoints adds no endpoint, unless it may dial hints: in a fault test, the endpoints are proxies.
    fn member(&self, id: &str, address: &str) -> Option<usize> {
        let mut addresses = self.slots.addresses();
        let mut endpoints = self.endpoints.write().unwrap_or_else(PoisonError::into_inner);
        let is_the_node = |number: &usize| {
            !id.is_empty() && !addresses.load_balancers.contains(number) && endpoints[*number].leads_to(id)
        };
        let known = (0..endpoints.len()).find(is_the_node);
        let known = known.or_else(|| addresses.announced.get(address).copied());
        let number = match known.or_else(|| endpoints.iter().position(|endpoint| endpoint.address == address))
        {
            Some(number) => number,
            None => {
                let may_dial = self.options.names.is_empty() || self.options.dial_hints;
                if !may_dial || endpoints.len() >= self.given + ANNOUNCED_MAX {
                    return None;
                }
                let added = Endpoint::new(address, None, &self.target, &self.options).ok()?;
                endpoints.push(Arc::new(added));
                endpoints.len() - 1
            }
        };
        addresses.announced.insert(address.to_owned(), number);
        Some(number)
    }

    /// In the background, asks endpoint `number` for the slot map, and the given endpoints for their node IDs if those are unknown.
    fn refresh(&self, number: usize) {
        let Some(shared) = self.this.upgrade() else {
            return;
        };
        if self.slots.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }
        let is_unknown = |other: &usize| *other != number && self.endpoint(*other).node_id().is_none();
        let numbers = std::iter::once(number).chain((0..self.given).filter(is_unknown)).collect();
        tokio::spawn(async move {
            shared.survey(numbers, REFRESH_TIMEOUT).await;
            tokio::time::sleep(REFRESH_PAUSE).await;
            shared.slots.is_refreshing.store(false, Ordering::Relaxed);
        });
    }
}

/// Extends the error of an announced node, which the user has not named, with the origin of its address.
pub(super) fn explain_announced(failed: &mut ProbeError) {
    if let CallError::NotSent { reason } | CallError::Lost { reason } = &mut failed.error {
        reason.push_str(
            "; the cluster announces this address for one of its nodes: if they have other addresses from here, list them all",
        );
    }
}
