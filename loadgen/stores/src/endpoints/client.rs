//! The settings of the client that a URL names.

use std::sync::Arc;

use super::Endpoints;
use crate::declared;
use crate::store::Settings;
use crate::target::Target;

/// The settings that the URL gives, such as `wait` or `database`. A password is not among them.
pub fn settings_of(url: &Endpoints) -> &Settings {
    &url.parameters.settings
}

/// The client of the URL, with these settings in the place of its own. Those that are not for the client are ignored.
///
/// # Errors
/// If a value is invalid.
pub fn client_with(url: &Endpoints, settings: &Settings) -> Result<Arc<dyn Target>, String> {
    let mut all = url.parameters.settings.clone();
    all.extend(settings.clone());
    if let Some((_, file)) = url.file {
        all.retain(|name, _| file.settings.contains_key(name));
        return declared::target(file, &all);
    }
    all.retain(|name, _| url.target.client_settings().contains(&name.as_str()));
    if all.is_empty() { Ok(Arc::clone(&url.target)) } else { url.target.with_settings(&all) }
}
