//! Other settings or programs for a node that exists already.

use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::store::Settings;

/// How a node differs from its first start, from its next start on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relaunch {
    /// They take precedence over the settings of the cluster.
    pub settings: Settings,
    /// A directory that is searched first for programs.
    pub programs: Option<PathBuf>,
}

/// What a [`Relaunch`] has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relaunched {
    /// What the store calls its version, before and after.
    pub versions: (Option<String>, Option<String>),
    /// What differs in how the node is started, such as `its arguments`.
    pub changes: Vec<String>,
}

impl fmt::Display for Relaunch {
    /// Without secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings = edges::secrets::mask_settings(self.settings.clone()).into_iter();
        let programs =
            self.programs.iter().map(|directory| format!("the programs in {}", directory.display()));
        match Vec::from_iter(programs.chain(settings.map(|(name, value)| format!("{name}={value}"))))
            .join(", ")
        {
            all if all.is_empty() => f.write_str("their first settings and programs"),
            all => f.write_str(&all),
        }
    }
}
