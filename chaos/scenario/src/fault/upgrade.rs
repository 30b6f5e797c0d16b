//! What `kill`, `stop` and `rolling-restart` share: a node may come back with other settings or other programs.
//!
//! In the configuration files of the node, only the lines that depend on the change are replaced, since a store may have rewritten
//! others. With kinds of nodes, a version counts only for a node whose own program, arguments or files have changed. If the settings
//! change what the store guarantees, each answer is held to those of its node at that time, or of its leader if they are weaker.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize, Serializer};

use super::Fault;
use crate::store::{Capability, Settings};
use crate::syntax::Spanned;
use crate::testbed::{Injection, Relaunch, Result, Testbed};

/// Settings of the store by name, as they are written. They are recorded without secrets.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(transparent)]
pub struct Changes(pub BTreeMap<String, String>);

/// One of the two releases of an upgrade that the command line names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Release {
    /// The one with which the cluster has started.
    Old,
    /// The one of `--upgrade-to` and `--upgrade-with`.
    New,
}

/// The fields of a fault that say how its nodes come back.
pub(crate) struct Upgrade<'a> {
    pub settings: &'a mut Option<Spanned<Changes>>,
    pub programs: &'a mut Option<Spanned<String>>,
    pub release: &'a mut Option<Spanned<Release>>,
}

impl Serialize for Changes {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        let shown = self.0.iter().map(|(name, value)| match notation::template::whole(value) {
            Some(_) => (name, value.clone()),
            None => (name, edges::secrets::mask_setting(name, value)),
        });
        serializer.collect_map(shown)
    }
}

impl JsonSchema for Changes {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Changes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "object", "additionalProperties": { "type": ["string", "number", "boolean"] } })
    }
}

/// How a node comes back, if not as it was.
pub(super) fn relaunch(
    settings: Option<&Spanned<Changes>>,
    programs: Option<&Spanned<String>>,
) -> Option<Relaunch> {
    let changes = settings.into_iter().flat_map(|changes| &changes.0);
    (settings.is_some() || programs.is_some()).then(|| Relaunch {
        settings: changes
            .map(|(name, value)| (name.clone(), notation::variables::fill(value)))
            .collect::<Settings>(),
        programs: programs.map(|directory| notation::variables::fill(directory).into()),
    })
}

/// What a fault with these usual needs takes if its nodes come back in this way.
pub(super) fn capabilities(usual: &[Capability], relaunch: Option<Relaunch>) -> Vec<Capability> {
    usual.iter().copied().chain(relaunch.map(|_| Capability::Upgrades)).collect()
}

/// Starts the targets again.
pub(super) async fn restart(
    relaunch: Option<Relaunch>,
    testbed: &mut impl Testbed,
    injection: &mut Injection<'_>,
) -> Result<bool> {
    if let Some(relaunch) = relaunch {
        testbed.reconfigure(&relaunch, injection).await?;
    }
    testbed.restart(injection).await.map(|()| true)
}

impl Fault {
    /// The fields that say how its nodes come back, if its kind has them.
    pub(crate) fn upgrade_mut(&mut self) -> Option<Upgrade<'_>> {
        match self {
            Fault::Kill(kill) => Some(kill.upgrade_mut()),
            Fault::Stop(stop) => Some(stop.upgrade_mut()),
            Fault::RollingRestart(restart) => Some(restart.each.upgrade_mut()),
            _ => None,
        }
    }

    /// How its nodes come back, if not as they were.
    pub fn relaunch(&self) -> Option<Relaunch> {
        match self {
            Fault::Kill(kill) => kill.relaunch(),
            Fault::Stop(stop) => stop.relaunch(),
            Fault::RollingRestart(restart) => restart.each.relaunch(),
            _ => None,
        }
    }
}
