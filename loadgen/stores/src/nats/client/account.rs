//! The limits of the user's account in JetStream. The streams of the account's owner share them with the bucket of a run.
//!
//! Clients are not told the limits of a server, but it refuses a stream that would reserve more.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::codec::{Nats, STREAM};
use crate::store::connect::DirectConnection;
use crate::store::{Attempt, Contact, GAUGE_TIMEOUT, QuotaGauge, QuotaUsage, Survey, as_client};
use crate::wire::Security;

/// The error of a server without a cluster for a stream with replicas.
const NOT_CLUSTERED: u64 = 10074;

/// Asks one server about the account.
pub(crate) struct Account {
    address: String,
    security: Security,
    connection: Option<DirectConnection<Nats>>,
    /// The version of the server, once it has been asked something.
    version: String,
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

/// Asks a server about itself and the account, and creates nothing.
pub(crate) async fn survey(contact: Contact<'_>) -> Result<Survey, String> {
    let mut account = Account::at(contact);
    let harm = account.harm().await?;
    Ok(Survey { harm, software: Some(format!("NATS {}", account.version)), ..Survey::default() })
}

impl Account {
    pub(crate) fn at(contact: Contact<'_>) -> Account {
        Account {
            address: contact.address.to_owned(),
            security: as_client(contact.security),
            connection: None,
            version: String::new(),
        }
    }

    /// Why the bucket must not be created.
    async fn harm(&mut self) -> Result<Option<String>, String> {
        let usage = self.usage().await?;
        if usage.streams.checked_add(1) != Some(usage.limits.max_streams) {
            return Ok(None);
        }
        let bucket: Value = self.ask(&format!("$JS.API.STREAM.INFO.{STREAM}"), "").await?;
        Ok(bucket.get("config").is_none().then(|| {
            "the bucket `whitewater` would be the last stream that the account may have; raise its `max_streams`, or use another account".to_owned()
        }))
    }

    async fn usage(&mut self) -> Result<Usage, String> {
        let mut usage: Usage = self.ask("$JS.API.INFO", "").await?;
        let tier = usage.tiers.remove("R3").or_else(|| usage.tiers.remove("R1"));
        Ok(tier.unwrap_or(usage))
    }

    /// Creates an empty stream that reserves so many bytes, and deletes it. Returns the server's error.
    async fn reserve(&mut self, bytes: u64, replicas: u8) -> Result<Value, String> {
        let name = format!("{STREAM}_room");
        let config = json!({ "name": name, "storage": "file", "num_replicas": replicas, "max_bytes": bytes });
        let answer: Value = self.ask(&format!("$JS.API.STREAM.CREATE.{name}"), &config.to_string()).await?;
        // Also after an error: the answer may be late, or the stream one of a run that was killed here.
        self.ask::<Value>(&format!("$JS.API.STREAM.DELETE.{name}"), "").await?;
        Ok(answer["error"].clone())
    }

    /// The bytes in those streams of the account that have reserved their room.
    async fn within_reservations(&mut self) -> Result<u64, String> {
        let list: Value = self.ask("$JS.API.STREAM.LIST", "").await?;
        let streams = list["streams"].as_array().into_iter().flatten();
        let reserving = streams.filter(|one| {
            one["config"]["max_bytes"].as_i64() > Some(0) && one["config"]["storage"] == "file"
        });
        Ok(reserving.filter_map(|one| one["state"]["bytes"].as_u64()).fold(0, u64::saturating_add))
    }

    /// The default stands for an answer that the server refuses, or does not give in time. Fails only if it takes no connection.
    async fn ask<T: Default + for<'a> Deserialize<'a>>(
        &mut self,
        subject: &str,
        body: &str,
    ) -> Result<T, String> {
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
        let asked = connection.ask(|codec, out| {
            codec.version().clone_into(&mut self.version);
            codec.ask_api(subject, body, out);
        });
        let Ok(Ok(answer)) = timeout(GAUGE_TIMEOUT, asked).await else {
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

    fn try_room(&mut self, bytes: u64, percent: u64) -> Attempt<'_, ()> {
        Box::pin(async move {
            let used = self.usage().await?.storage;
            let margin = |used: u64| used.saturating_add(bytes) / percent * (100 - percent);
            let mut error = self.reserve(bytes.saturating_add(margin(used / 3)), 3).await?;
            if error["err_code"] == NOT_CLUSTERED {
                // A single server holds a reservation only against other reservations.
                let unreserved = used.saturating_sub(self.within_reservations().await?);
                error = self
                    .reserve(unreserved.saturating_add(bytes).saturating_add(margin(unreserved)), 1)
                    .await?;
            }
            if error["description"].as_str().is_some_and(|why| why.contains("insufficient storage")) {
                return Err(format!(
                    "that would fill more than {percent} % of the storage of a server; lower the duration or the rate, or raise its \
                     `max_file_store`"
                ));
            }
            Ok(())
        })
    }
}
