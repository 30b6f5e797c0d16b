//! Passwords and tokens in memory.

use std::fmt;

use serde::{Deserialize, Serialize};

pub use edges::secrets::MASK;

/// A password or a token. It has no `Display`, and its `Debug` is [`MASK`].
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password or a token.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// The text, to be sent to a store.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MASK)
    }
}

/// The user and the password in `user:password`. There is no user in `password`, nor in `:pass:word`.
pub fn split_login(credential: &str) -> (Option<&str>, &str) {
    match credential.split_once(':') {
        Some(("", password)) => (None, password),
        Some((user, password)) => (Some(user), password),
        None => (None, credential),
    }
}
