//! `locks`: the locks or leases of a store.

use std::time::Duration;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};

const GRACE: Duration = Duration::from_secs(2);

/// Locks that expire after a time to live (TTL). They need a client program, or the built-in client `etcd`, `redis` or `valkey`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Locks {
    /// Whether each grant of a lock comes with a fencing token. The tokens have to increase.
    #[serde(default)]
    pub tokens: bool,
    /// Whether the holder of a lock can start its TTL again. A client program then needs `renew`.
    #[serde(default)]
    pub renewals: bool,
    /// The shortest TTL that the store takes, if it has a limit.
    pub min_ttl: Option<Spanned<String>>,
    /// How long a healthy cluster may take to free a lock after its TTL or its release; 2s by default.
    pub grace: Option<Spanned<String>>,
}

impl Locks {
    /// The value of `min_ttl`.
    pub fn min_ttl(&self) -> Duration {
        duration(self.min_ttl.as_ref()).unwrap_or_default()
    }

    /// The value of `grace`.
    pub fn grace(&self) -> Duration {
        duration(self.grace.as_ref()).unwrap_or(GRACE)
    }

    /// Reads a bare `locks:` as the defaults.
    pub(super) fn even_if_empty<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Spanned<Locks>>, D::Error> {
        Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
    }
}

fn duration(text: Option<&Spanned<String>>) -> Option<Duration> {
    edges::units::duration(text?).ok()
}
