//! The access to a running cluster by its URL.

use std::sync::Arc;

use hosts::security::client::Security;
use loadgen::target::Target;
use stores::endpoints::Endpoints;
use stores::endpoints::client::client_with;

use super::Settings;

/// How clients reach the cluster that a URL names.
#[derive(Debug, Clone)]
pub(crate) struct Access {
    pub(crate) url: Endpoints,
    pub(crate) security: Security,
    pub(crate) settings: Settings,
}

impl Access {
    /// The client, with these settings in the place of those of the scenario.
    pub(crate) fn client(&self, changed: Settings) -> Result<Arc<dyn Target>, String> {
        client_with(
            &self.url,
            &self.settings.clone().into_iter().chain(changed).collect(),
        )
    }
}
