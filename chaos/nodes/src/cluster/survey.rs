//! What the nodes of a cluster say about themselves before the load.

use std::time::Duration;

use engine::client::Security;
use scenario::store::{QuotaGauge, Settings};
use stores::store::{Contact, Survey};
use tokio::time::timeout;

use super::Cluster;

/// Nothing is under load yet, and each node is only asked once.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// What a client creates may have to elect a leader.
const CREATION_TIMEOUT: Duration = Duration::from_secs(10);

impl Cluster {
    /// How clients with this security reach the node at an address.
    pub(super) fn contact<'a>(&'a self, address: &'a str, security: &'a Security) -> Contact<'a> {
        let settings = const { &Settings::new() };
        Contact { address, security, client: &self.target, settings, at_url: self.is_at_url() }
    }

    async fn survey(&self, node: usize) -> Option<Survey> {
        let address = self.address_for_clients(node);
        timeout(ANSWER_TIMEOUT, self.kind.survey(self.contact(&address, self.security()))).await.ok()?.ok()
    }

    /// The settings that decide what the store guarantees, from the first node that answers.
    pub async fn settings_in_force(&self) -> Settings {
        if let Some(surveyed) = &self.url {
            return surveyed.settings.clone();
        }
        for node in 0..self.nodes.len() {
            if let Some(survey) = self.survey(node).await {
                return survey.settings;
            }
        }
        Settings::new()
    }

    /// How the writes of a run would harm the owner of an external cluster. One at a URL has been asked that already.
    pub async fn harm(&self) -> Option<String> {
        for node in (0..self.nodes.len()).filter(|_| !self.is_at_url()) {
            if let Some(harm) = self.survey(node).await.and_then(|survey| survey.harm) {
                return Some(format!("{}: {harm}", self.member_name(node)));
            }
        }
        None
    }

    /// Asks a cluster at a URL for the status that its survey may have left out: see [`Survey::software`]. An error says what its client
    /// cannot create.
    pub async fn prepare_for_clients(&self) -> Result<(), String> {
        if !self.url.as_ref().is_some_and(|surveyed| surveyed.lacks_status) {
            return Ok(());
        }
        let address = self.address_for_clients(0);
        let connection = self.contact(&address, self.security()).connect(CREATION_TIMEOUT);
        connection.status(CREATION_TIMEOUT).await.map(drop).map_err(|error| format!("{address}: {error}"))
    }

    /// A gauge for each member, with its name and host. None if the store has no quota.
    pub fn quota_gauges(&self) -> Vec<(String, Box<dyn QuotaGauge>)> {
        let gauges = (0..self.nodes.len()).filter_map(|node| {
            let gauge =
                self.kind.quota_gauge(self.contact(&self.address_for_clients(node), self.security()))?;
            Some((self.member_name(node), gauge))
        });
        gauges.collect()
    }
}
