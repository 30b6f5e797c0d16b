//! The parts of a built-in store that a store file selects by name, besides its client: its observer, and what its manual says.

use std::fmt;
use std::time::Duration;

use hosts::security::client::Security;
use storefile::StoreFile;
use storefile::guarantees::Guarantees;

use super::{
    Answer, Attempt, Contact, Introduction, Observer, Protocol, QuotaGauge, Settings, Setup, StoreInfo,
    Survey,
};
use crate::target::{NodeSpec, Plan};

/// What `observer` selects: all that is asked of nodes besides operations. The methods are described at
/// [`StoreKind`](super::StoreKind).
pub(crate) trait Inspector: fmt::Debug + Sync {
    /// Adds what follows from this inspector to the description of a store.
    fn describe(&self, _: &mut StoreInfo) {}

    /// See [`StoreKind::term_in_status`](crate::store::StoreKind::term_in_status).
    fn term_in_status(&self, _status: &[u8]) -> Option<u64> {
        None
    }

    /// The name of the port that observers use, which the file has to declare; `None` for the first one.
    fn observed_port(&self) -> Option<&'static str> {
        None
    }

    /// How to probe the port with this name; `None` for the name means the first one.
    fn protocol(&self, port: Option<&str>) -> Option<Protocol>;

    fn is_settled<'a>(&self, _: StartedCluster<'a>, _limit: Duration) -> Answer<'a, ()> {
        Box::pin(std::future::ready(Some(())))
    }

    fn survey<'a>(&self, _: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(std::future::ready(Ok(Survey::default())))
    }

    fn introduction<'a>(&self, _address: &'a str, _: &'a Security) -> Attempt<'a, Option<Introduction>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    fn quota_gauge(&self, _: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        None
    }

    fn observers(&self, nodes: &[(String, String)], _: &Security) -> Vec<Box<dyn Observer>>;

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)];
}

/// A cluster that has been started.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StartedCluster<'a> {
    pub(crate) file: &'a StoreFile,
    pub(crate) plan: &'a Plan,
    pub(crate) settings: &'a Settings,
}

impl StartedCluster<'_> {
    /// The port of a node that has this name in the file.
    pub(crate) fn port(&self, node_spec: &NodeSpec, name: &str) -> Option<u16> {
        node_spec.ports.get(self.file.port_number(name)?).copied()
    }
}

/// What `guarantees_of` selects: what a manual says about settings, as far as it takes computation.
#[derive(Debug)]
pub(crate) struct Manual {
    pub(crate) guarantees: fn(&Setup<'_>) -> Guarantees,
    /// When an acknowledged write is on disk, for reports.
    pub(crate) durability: fn(&Settings) -> &'static str,
    /// The settings as the file needs them, or why they cannot be used.
    pub(crate) checked: fn(&Settings) -> Result<Settings, String>,
    // As in `StoreInfo`.
    pub(crate) usual_name: fn(&str) -> String,
    pub(crate) size_error: fn(&Settings, u32) -> Option<String>,
    pub(crate) setting_warning: fn(&str, &str) -> Option<String>,
}

impl Manual {
    /// The manual of a store that takes any settings, with case-insensitive names.
    pub(crate) const fn new(
        guarantees: fn(&Setup<'_>) -> Guarantees,
        durability: fn(&Settings) -> &'static str,
    ) -> Manual {
        Manual {
            guarantees,
            durability,
            checked: |settings| Ok(settings.clone()),
            usual_name: str::to_lowercase,
            size_error: |_, _| None,
            setting_warning: |_, _| None,
        }
    }
}
