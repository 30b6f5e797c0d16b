//! The limits of the user's account in JetStream. The streams of the account's owner share them with the bucket of a run.
//!
//! Clients are not told the limits of a server.

use std::collections::BTreeMap;

use serde::Deserialize;
use tokio::time::timeout;

use super::codec::{Nats, STREAM};
use crate::store::connect::DirectConnection;
use crate::store::{Attempt, Contact, GAUGE_TIMEOUT, QuotaGauge, QuotaUsage, as_client};
use crate::wire::Security;

/// Asks one server about the account.
pub(crate) struct Account {
    address: String,
    security: Security,
    connection: Option<DirectConnection<Nats>>,
}

/// The answer to `$JS.API.INFO`, or one of its tiers. A negative limit is none.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Usage {
    storage: u64,
    streams: i64,
    limits: Limits,
    /// By the number of replicas, such as `R3`.
    tiers: BTreeMap<String, Usage>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Limits {
    max_storage: i64,
    max_streams: i64,
}

/// Why the bucket must not be created.
pub(crate) async fn harm(contact: Contact<'_>) -> Result<Option<String>, String> {
    let mut account = Account::at(contact);
    let usage = account.usage().await?;
    if usage.streams.checked_add(1) != Some(usage.limits.max_streams) {
        return Ok(None);
    }
    let bucket: serde_json::Value = account.ask(&format!("$JS.API.STREAM.INFO.{STREAM}")).await?;
    Ok(bucket.get("config").is_none().then(|| {
        "the bucket `whitewater` would be the last stream that the account may have; raise its `max_streams`, or use another account".to_owned()
    }))
}

impl Account {
    pub(crate) fn at(contact: Contact<'_>) -> Account {
        Account {
            address: contact.address.to_owned(),
            security: as_client(contact.security),
            connection: None,
        }
    }

    async fn usage(&mut self) -> Result<Usage, String> {
        let mut usage: Usage = self.ask("$JS.API.INFO").await?;
        let tier = usage.tiers.remove("R3").or_else(|| usage.tiers.remove("R1"));
        Ok(tier.unwrap_or(usage))
    }

    /// The default stands for an answer that the server refuses, or does not give in time. Fails only if it takes no connection.
    async fn ask<T: Default + for<'a> Deserialize<'a>>(&mut self, subject: &str) -> Result<T, String> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                DirectConnection::open(
                    &self.address,
                    &self.security,
                    Nats::new(self.security.credential(), None),
                )
                .await?
            }
        };
        let Ok(Ok(answer)) =
            timeout(GAUGE_TIMEOUT, connection.ask(|codec, out| codec.ask_api(subject, out))).await
        else {
            return Ok(T::default());
        };
        self.connection = Some(connection);
        Ok(serde_json::from_slice(&answer).unwrap_or_default())
    }
}

impl QuotaGauge for Account {
    fn read(&mut self) -> Attempt<'_, QuotaUsage> {
        Box::pin(async {
            let usage = timeout(2 * GAUGE_TIMEOUT, self.usage()).await.map_err(|_| "no answer")??;
            Ok(QuotaUsage {
                size: usage.storage,
                quota: u64::try_from(usage.limits.max_storage).ok().filter(|bytes| *bytes > 0),
                remedy: "to make room, raise the `max_file` of the account".to_owned(),
                ..QuotaUsage::default()
            })
        })
    }
}
