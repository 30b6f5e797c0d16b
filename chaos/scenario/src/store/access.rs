//! The access to a running cluster by its URL.

use std::sync::Arc;

use hosts::security::client::Security;
use storefile::StoreFile;
use stores::endpoints::Endpoints;
use stores::endpoints::client::{client_with, settings_of};
use stores::target::Target;

use super::Settings;

/// How clients reach the cluster that a URL names.
#[derive(Debug, Clone)]
pub struct Access {
    pub url: Endpoints,
    pub security: Security,
    pub settings: Settings,
    /// The store file that the cluster's answers have put in the place of the URL's.
    pub variant: Option<&'static StoreFile>,
}

impl Access {
    /// The client, with these settings in the place of those of the scenario.
    pub fn client(&self, changed: Settings) -> Result<Arc<dyn Target>, String> {
        let client = client_with(&self.url, &self.settings.clone().into_iter().chain(changed).collect())?;
        Ok(match self.variant {
            Some(file) => stores::declared::with_client(file, Settings::new(), client),
            None => client,
        })
    }

    /// The settings of the URL, and those of the scenario.
    pub(super) fn all_settings(&self) -> Settings {
        settings_of(&self.url).clone().into_iter().chain(self.settings.clone()).collect()
    }
}
