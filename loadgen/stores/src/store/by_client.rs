//! Observes nodes of any store by what its client can ask: who answers at an address, and who leads.
//!
//! An address may lead to another server at any time, so a sample has no index and no digest. Its incarnation is the name that the server
//! gives itself, and its term counts the changes of leader that were seen at any address.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use hosts::security::client::{Security, with_token};
use record::{NodeSample, Role};

use super::{Answer, Observer, StoreKind, observe_each};
use crate::target::{NodeConnection, NodeStatus, Target};
use crate::wire::{self, Options};

/// A connection is replaced after this time, since it would stay with a server that the address has left.
const CONNECTION_LIFE: Duration = Duration::from_secs(2);
/// The time limit for a response. The monitor gives up earlier.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// An observer for each of `nodes`, which are given by name and address for clients.
pub fn observe_by_client(
    kind: &Arc<dyn StoreKind>,
    client: &Arc<dyn Target>,
    nodes: &[(String, String)],
    security: &Security,
) -> Vec<Box<dyn Observer>> {
    let terms = Terms::default();
    let mut security = with_token(security, &|token| client.credential(token));
    // A status never waits for other sessions, and only a new connection shows that an address has moved.
    let limit = security.limit.take();
    observe_each(nodes, |_, address| ClientObserver {
        kind: Arc::clone(kind),
        client: Arc::clone(client),
        address: address.to_owned(),
        security: security.clone(),
        limit: limit.clone(),
        connection: None,
        terms: terms.clone(),
    })
}

struct ClientObserver {
    kind: Arc<dyn StoreKind>,
    client: Arc<dyn Target>,
    address: String,
    security: wire::Security,
    limit: Option<hosts::sockets::ConnectionLimit>,
    /// With the time at which it was opened.
    connection: Option<(NodeConnection, Instant)>,
    terms: Terms,
}

impl Observer for ClientObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            // A connection is kept only after a response.
            let kept = self.connection.take().filter(|(_, opened)| opened.elapsed() < CONNECTION_LIFE);
            let (connection, opened) = kept.unwrap_or_else(|| {
                let options = Options::for_one_caller(RESPONSE_TIMEOUT);
                (
                    NodeConnection::new(&self.client, &self.address, options, self.security.clone()),
                    Instant::now(),
                )
            });
            let status = connection.whole_status(RESPONSE_TIMEOUT).await.ok()?;
            self.connection = Some((connection, opened));
            self.read(&status)
        })
    }
}

impl ClientObserver {
    fn read(&mut self, status: &[u8]) -> Option<NodeSample> {
        let NodeStatus { node, mut leader, .. } = self.client.probed(status).ok()?;
        if let Some(limit) = &self.limit {
            limit.leads_to(&self.address, &node);
        }
        let shards = self.client.sharding().map(|sharding| sharding.shards(status)).unwrap_or_default();
        let reports_lead = self.kind.leads_by_status(status);
        if reports_lead {
            leader.clone_from(&self.address);
        }
        let leads = reports_lead
            || (!node.is_empty() && node == leader)
            || shards.iter().any(|shard| shard.nodes[0].id == node);
        let term = match self.kind.term_in_status(status) {
            Some(term) => term,
            None if self.client.has_shards() => self.terms.observe_role(leads),
            None => self.terms.observe(&leader),
        };
        Some(NodeSample {
            term,
            incarnation: self.client.incarnation(status).or(Some(node)).filter(|node| !node.is_empty()),
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        })
    }
}

/// The term at one address. Clones share the latest term of the cluster.
#[derive(Debug, Clone, Default)]
struct Terms {
    /// The latest term, and its leader.
    latest: Arc<Mutex<(u64, String)>>,
    term: u64,
    /// The last leader that was named at this address.
    leader: String,
    /// Whether the last answer at this address was a leader's.
    has_led: bool,
}

impl Terms {
    /// The term of a node in a cluster with shards, where each leader gets one of its own.
    fn observe_role(&mut self, leads: bool) -> u64 {
        if !std::mem::replace(&mut self.has_led, leads) && leads {
            let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
            latest.0 += 1;
            self.term = latest.0;
        }
        self.term
    }

    /// The term of a node that names this leader, or none.
    fn observe(&mut self, leader: &str) -> u64 {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        if !leader.is_empty() {
            // A deposed leader that still names itself keeps its term.
            if leader != latest.1 && leader != self.leader {
                *latest = (latest.0 + 1, leader.to_owned());
            }
            if leader == latest.1 {
                self.term = latest.0;
            }
            leader.clone_into(&mut self.leader);
        }
        self.term
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_shards_each_promotion_begins_a_term() {
        let mut one = Terms::default();
        let mut other = one.clone();
        assert_eq!(
            [
                one.observe_role(true),
                other.observe_role(true),
                one.observe_role(false),
                one.observe_role(true)
            ],
            [1, 2, 1, 3]
        );
    }

    #[test]
    fn each_change_of_leader_begins_one_term() {
        let mut one = Terms::default();
        let mut other = one.clone();
        assert_eq!([one.observe("a"), other.observe("a"), other.observe("")], [1, 1, 1]);
        // The old leader has not noticed yet.
        assert_eq!([other.observe("b"), one.observe("a"), one.observe("b")], [2, 1, 2]);
        assert_eq!([one.observe("a"), other.observe("b"), other.observe("a")], [3, 2, 3]);
    }
}
