//! What a run with faults needs of a store besides its client: how to start, probe and observe its nodes, and what it guarantees.

mod by_client;
mod capability;
pub(crate) mod connect;
pub(crate) mod dialect;
mod feature;
pub(crate) mod http;
mod inspector;
mod installation;
mod kind;
mod operators;
mod placeholder;
pub(crate) mod probe;
mod quota;
pub mod settings;
mod survey;
pub(crate) mod terms;
mod tls;

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::call::Reads;
use crate::target::Package;

pub use by_client::observe_by_client;
pub use capability::Capability;
pub use connect::as_client;
pub use feature::Feature;
pub(crate) use inspector::{Inspector, Manual, StartedCluster};
pub use installation::Installation;

pub(crate) use kind::observe_each;
pub use kind::{
    Answer, Attempt, Configure, Introduction, NodeOptions, Observer, StoreInfo, StoreKind, setting_flag,
};
pub use operators::{Operators, Order};
pub use placeholder::Placeholder;
pub use probe::{Ping, ProbeConnection, Protocol, channel};
pub(crate) use quota::GAUGE_TIMEOUT;
pub use quota::{Evictions, QuotaGauge, QuotaUsage};
pub use settings::Settings;
pub use survey::{Contact, Survey, Topology};
pub use tls::ShownCertificate;

/// The setting of a client that leaves no trace of a deleted key, if it usually does.
pub const REMOVING: (&str, &str) = ("delete", "remove");

/// A node on the same machine that does not respond within this time is unreachable.
pub const SAMPLE_TIMEOUT: Duration = Duration::from_millis(500);

/// An absolute path, for programs that change their working directory.
pub(crate) fn full_path(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// What guarantees depend on.
pub struct Setup<'a> {
    /// The settings in force.
    pub settings: &'a Settings,
    /// The number of nodes.
    pub nodes: u32,
    /// How the load reads.
    pub reads: Reads,
}

/// Why a store cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A program is missing.
    #[error("there is no program `{name}`: {advice}")]
    NotInstalled {
        /// The program's name.
        name: String,
        /// How to install it.
        advice: String,
    },
    /// A setting is unknown or invalid.
    #[error("`with`: {0}")]
    Setting(String),
}

impl StoreError {
    /// The error for a program of this package.
    pub fn not_installed(name: &str, package: Package) -> StoreError {
        StoreError::NotInstalled { name: name.to_owned(), advice: package.to_string() }
    }
}
