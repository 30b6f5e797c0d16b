//! Toxics: faults on one direction of a share of a proxy's connections.
//!
//! The types and attributes are Toxiproxy's. The fields here carry units; one table maps them to the wire names.
//! Only agents on other hosts get these types as they are; `api.rs` writes Toxiproxy's JSON.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::ProxyError;

/// The direction in which a toxic acts, as seen by the client that connects to the proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Stream {
    /// From the client to the upstream server.
    Upstream,
    /// From the upstream server back to the client.
    Downstream,
}

impl Stream {
    /// Both directions.
    pub const BOTH: [Self; 2] = [Self::Upstream, Self::Downstream];

    /// Toxiproxy's name of the direction.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Upstream => "upstream",
            Self::Downstream => "downstream",
        }
    }
}

impl fmt::Display for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Stream {
    type Err = ProxyError;

    /// Ignores case, as Toxiproxy does.
    fn from_str(text: &str) -> Result<Self, ProxyError> {
        Self::BOTH
            .into_iter()
            .find(|stream| stream.as_str().eq_ignore_ascii_case(text))
            .ok_or_else(|| ProxyError::UnknownStream { given: text.to_owned() })
    }
}

/// The type of a toxic, with its attributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToxicKind {
    /// Delays every chunk and keeps pipelining: the bytes in flight are not limited.
    Latency {
        /// Delay of each chunk.
        latency_ms: u64,
        /// Up to this much is added or subtracted, drawn uniformly per chunk.
        jitter_ms: u64,
    },
    /// Limits the rate.
    Bandwidth {
        /// Kilobytes (1000 bytes) per second; 0 blocks everything.
        rate_kb_per_s: u64,
    },
    /// Delays the end of the stream.
    SlowClose {
        /// Delay of the close.
        delay_ms: u64,
    },
    /// Drops all bytes. Removing it closes the connections it was active on, because they have lost bytes.
    Timeout {
        /// Closes the connection after this time; 0 means never.
        timeout_ms: u64,
    },
    /// Resets the TCP connections on both sides once bytes are sent.
    ResetPeer {
        /// Time from the first bytes to the reset.
        timeout_ms: u64,
    },
    /// Cuts chunks into small pieces.
    Slicer {
        /// Average size of a piece; 0 means 1.
        average_size_bytes: u64,
        /// How much larger or smaller than the average a piece may be.
        size_variation_bytes: u64,
        /// Pause between pieces; a value below one millisecond is rounded up to one.
        delay_us: u64,
    },
    /// Closes the connection after a number of bytes.
    LimitData {
        /// Bytes that pass, per connection.
        bytes: u64,
    },
}

impl ToxicKind {
    /// Toxiproxy's name of the type.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Latency { .. } => "latency",
            Self::Bandwidth { .. } => "bandwidth",
            Self::SlowClose { .. } => "slow_close",
            Self::Timeout { .. } => "timeout",
            Self::ResetPeer { .. } => "reset_peer",
            Self::Slicer { .. } => "slicer",
            Self::LimitData { .. } => "limit_data",
        }
    }

    /// The type with that name, with all attributes zero, which are Toxiproxy's defaults.
    pub fn with_zero_attributes(type_name: &str) -> Option<Self> {
        Some(match type_name {
            "latency" => Self::Latency { latency_ms: 0, jitter_ms: 0 },
            "bandwidth" => Self::Bandwidth { rate_kb_per_s: 0 },
            "slow_close" => Self::SlowClose { delay_ms: 0 },
            "timeout" => Self::Timeout { timeout_ms: 0 },
            "reset_peer" => Self::ResetPeer { timeout_ms: 0 },
            "slicer" => Self::Slicer { average_size_bytes: 0, size_variation_bytes: 0, delay_us: 0 },
            "limit_data" => Self::LimitData { bytes: 0 },
            _ => return None,
        })
    }

    /// The attributes with their wire names.
    pub fn attributes(&self) -> Vec<(&'static str, u64)> {
        let mut copy = *self;
        copy.attributes_mut().into_iter().map(|(name, value)| (name, *value)).collect()
    }

    /// The table of wire names, used for parsing, serializing and comparing.
    pub fn attributes_mut(&mut self) -> Vec<(&'static str, &mut u64)> {
        match self {
            Self::Latency { latency_ms, jitter_ms } => vec![("latency", latency_ms), ("jitter", jitter_ms)],
            Self::Bandwidth { rate_kb_per_s } => vec![("rate", rate_kb_per_s)],
            Self::SlowClose { delay_ms } => vec![("delay", delay_ms)],
            Self::Timeout { timeout_ms } | Self::ResetPeer { timeout_ms } => vec![("timeout", timeout_ms)],
            Self::Slicer { average_size_bytes, size_variation_bytes, delay_us } => vec![
                ("average_size", average_size_bytes),
                ("size_variation", size_variation_bytes),
                ("delay", delay_us),
            ],
            Self::LimitData { bytes } => vec![("bytes", bytes)],
        }
    }
}

/// A fault on one direction of a proxy's connections, both open and future ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Toxic {
    /// The name of the toxic, unique on its proxy.
    pub name: String,
    /// The direction that the toxic affects.
    pub stream: Stream,
    /// The share of connections that the toxic affects, from 0 to 1. It is drawn once per connection, not per byte: with 0.3, 30 % of the
    /// connections are fully affected.
    pub toxicity: f32,
    /// Type and attributes.
    pub kind: ToxicKind,
    /// For `bandwidth`: the name of a budget. All connections under toxics with this budget then have the rate together. Toxiproxy has no
    /// such thing, and gives the rate to each connection.
    #[serde(default)]
    pub budget: Option<String>,
}

impl Toxic {
    /// A toxic that affects all connections, with Toxiproxy's default name `<type>_<stream>`.
    pub fn new(stream: Stream, kind: ToxicKind) -> Self {
        Self { name: default_name(kind.type_name(), stream), stream, toxicity: 1.0, kind, budget: None }
    }

    /// Sets the name.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the share of connections that the toxic affects.
    #[must_use]
    pub fn with_toxicity(mut self, toxicity: f32) -> Self {
        self.toxicity = toxicity;
        self
    }

    /// Rejects values that neither implementation supports.
    pub fn check(&self) -> Result<(), ProxyError> {
        check_name("toxic", &self.name)?;
        if (0.0..=1.0).contains(&self.toxicity) {
            return Ok(());
        }
        Err(ProxyError::Invalid {
            what: format!(
                "toxic `{}` has toxicity {}; it must be a share of connections from 0 to 1",
                self.name, self.toxicity
            ),
        })
    }
}

/// Toxiproxy's default name for a toxic.
pub fn default_name(type_name: &str, stream: Stream) -> String {
    format!("{type_name}_{stream}")
}

/// Allows only names that need no escaping: they become part of a URL of the remote server, and its client does not
/// escape them.
pub fn check_name(what: &str, name: &str) -> Result<(), ProxyError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.~".contains(c);
    if !name.is_empty() && name.chars().all(plain) && !name.chars().all(|c| c == '.') {
        return Ok(());
    }
    Err(ProxyError::Invalid {
        what: format!("`{name}` cannot be the name of a {what}; use letters, digits, `-`, `_`, `.` and `~`"),
    })
}

/// The state of a proxy.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ProxyInfo {
    /// The name of the proxy, unique on its server.
    pub name: String,
    /// The listen address, also while the proxy is disabled.
    pub listen: String,
    /// The address that the proxy forwards to.
    pub upstream: String,
    /// Whether the proxy accepts connections.
    pub enabled: bool,
    /// The toxics of the proxy, in the order in which they are applied.
    pub toxics: Vec<Toxic>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_round_trips_by_name() {
        for name in ["latency", "bandwidth", "slow_close", "timeout", "reset_peer", "slicer", "limit_data"] {
            assert_eq!(ToxicKind::with_zero_attributes(name).unwrap().type_name(), name);
        }
        assert_eq!(ToxicKind::with_zero_attributes("packet_loss"), None);
    }

    #[test]
    fn attributes_carry_the_wire_names() {
        let kind = ToxicKind::Slicer { average_size_bytes: 1, size_variation_bytes: 2, delay_us: 3 };
        assert_eq!(kind.attributes(), [("average_size", 1), ("size_variation", 2), ("delay", 3)]);
    }

    #[test]
    fn names_that_need_url_escaping_are_rejected() {
        for good in ["n1-n2", "client.n1", "a_b~c"] {
            check_name("proxy", good).unwrap();
        }
        for bad in ["", "a/b", "a b", "..", "n1?x", "n1→n2"] {
            assert!(check_name("proxy", bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn stream_names_ignore_case() {
        assert_eq!("UpStream".parse::<Stream>().unwrap(), Stream::Upstream);
        assert!("sideways".parse::<Stream>().is_err());
    }
}
