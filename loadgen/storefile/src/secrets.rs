//! The passwords and tokens that a store file passes to its store.

use edges::secrets::{is_secret, remember, secrets_of_setting};
use notation::encoding::{self, ENCODINGS};
use notation::template;

use crate::{Settings, StoreFile};

impl StoreFile {
    /// Remembers the secrets among these settings and the file's variables, in each encoding, so that they are masked in what the store
    /// says. A default without a variable is no secret: a run folder has a copy of the file.
    pub fn remember_secrets(&self, given: &Settings) {
        let headers = self.headers().filter(|(name, _)| is_secret(name));
        let in_logins = Vec::from_iter(
            headers.flat_map(|(_, text)| template::names(text)).map(|name| encoding::split(name).0),
        );
        let variables = template::names(&self.text).filter_map(|placeholder| {
            let name = encoding::split(placeholder).0;
            Some((name.to_owned(), std::env::var(name.strip_prefix("env.")?).ok()?))
        });
        let settings = self
            .resolve(given)
            .into_iter()
            .filter(|(name, value)| self.settings.get(name).is_none_or(|default| default.value != *value));
        for (name, value) in variables.chain(settings.map(|(name, value)| (format!("with.{name}"), value))) {
            let login = in_logins.contains(&name.as_str()).then_some(value.as_str());
            for secret in secrets_of_setting(&name, &value).into_iter().chain(login) {
                ENCODINGS.iter().for_each(|(_, encoding)| remember(&encoding.apply(secret)));
            }
        }
    }
}
