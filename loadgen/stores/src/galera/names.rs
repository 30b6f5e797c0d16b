//! The spellings of MariaDB's settings.

use crate::store::{Settings, settings};

/// Options of Galera itself, which follow those that the store file chooses.
const PROVIDER_OPTIONS: &str = "wsrep_provider_options";

/// The canonical name of a setting. MariaDB takes hyphens for underscores, and `loose` only says that it need not know the setting.
pub(super) fn usual(name: &str) -> String {
    let name = name.to_lowercase().replace('-', "_");
    name.strip_prefix("loose_").unwrap_or(&name).to_owned()
}

/// The same settings, with the spelling of the store file for those that it names. Fails if one sets an address.
pub(super) fn as_declared(given: &Settings) -> Result<Settings, String> {
    let file = *super::FILE;
    let spelled = given.iter().map(|(name, value)| match usual(name) {
        usual if usual == PROVIDER_OPTIONS => {
            if value.contains("_addr") || value.contains("_bind") {
                return Err(format!(
                    "`{PROVIDER_OPTIONS}` cannot set addresses: the run chooses them; leave them out"
                ));
            }
            Ok((usual, settings::unquoted(value).to_owned()))
        }
        usual if file.settings.contains_key(&usual) || file.reserved.contains(&usual) => {
            Ok((usual, value.clone()))
        }
        _ => Ok((name.clone(), value.clone())),
    });
    spelled.collect()
}
