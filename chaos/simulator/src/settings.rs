//! The settings of simulated nodes, which are flags of the server.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::Parser;
use server::config::Args;
use stores::store::setting_flag;

/// The flags that concern simulated code.
pub const SIMULATED_SETTINGS: [&str; 5] =
    ["election-timeout", "lease-reads", "snapshot-bytes", "snapshot-entries", "snapshot-trailing"];

/// The flags of all nodes, as the server has parsed them.
#[derive(Debug, Clone)]
pub struct Settings(pub(super) Arc<Args>);

/// Why nodes cannot be simulated with some settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettingError {
    /// This setting is none of the [`SIMULATED_SETTINGS`].
    NotSimulated(String),
    /// The server rejects the settings with this message.
    Invalid(String),
}

impl Settings {
    /// The defaults of the server, changed by these values.
    pub fn parse(values: &BTreeMap<String, String>) -> Result<Settings, SettingError> {
        if let Some(name) = values.keys().find(|name| !SIMULATED_SETTINGS.contains(&name.as_str())) {
            return Err(SettingError::NotSimulated(name.clone()));
        }
        let required = ["server", "--node-id=n1", "--port=0", "--single-node"].map(str::to_owned);
        let flags = values.iter().map(|(name, value)| setting_flag(name, value));
        let args = Args::try_parse_from(required.into_iter().chain(flags)).map_err(|error| {
            let text = error.to_string();
            let first_line = text.lines().next().unwrap_or_default();
            SettingError::Invalid(first_line.trim_start_matches("error: ").to_owned())
        })?;
        args.check().map_err(SettingError::Invalid)?;
        Ok(Settings(Arc::new(args)))
    }
}
