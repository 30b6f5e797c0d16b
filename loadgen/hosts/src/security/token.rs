//! The token that a client logs in with, and its renewal.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use record::text_file;

use super::Secret;
use super::wire::WireSecurityError;

/// A token, a password or `user:password`, as [`split_login`](super::split_login) reads it.
#[derive(Debug)]
pub struct Token {
    user: Option<String>,
    /// The file to read again, if it is a regular one. A pipe can be read only once.
    file: Option<PathBuf>,
    last: Mutex<Secret>,
}

impl Token {
    /// Reads a token from a file. With a `user`, the file holds the password, which may follow the name of this user and a colon.
    pub(super) fn read(file: &Path, user: Option<&str>) -> Result<Token, WireSecurityError> {
        Ok(Token {
            last: Mutex::new(read(file, user)?),
            user: user.map(str::to_owned),
            file: file.is_file().then(|| file.to_owned()),
        })
    }

    /// A token that never changes.
    pub(super) fn given(user: Option<&str>, password: &str) -> Token {
        edges::secrets::remember(password);
        let text = match user {
            None if !password.contains(':') => password.to_owned(),
            user => format!("{}:{password}", user.unwrap_or_default()),
        };
        Token { user: None, file: None, last: Mutex::new(Secret::new(text)) }
    }

    /// The current token, read from its file again. While the file is missing or empty, as during a rotation, the last token is used.
    pub fn current(&self) -> Secret {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = &self.file
            && let Ok(token) = read(file, self.user.as_deref())
        {
            *last = token;
        }
        last.clone()
    }
}

/// The state that the connections to one node share to renew an expired token.
#[derive(Debug)]
pub struct Renewal {
    /// The credential that the user has given.
    pub token: Arc<Token>,
    /// The token that the node has issued for the credential, until the node refuses it.
    pub issued: Mutex<Option<Secret>>,
    /// Held during a login, so that one login serves all connections.
    pub logging_in: tokio::sync::Mutex<()>,
}

impl Renewal {
    pub(super) fn new(token: &Arc<Token>) -> Renewal {
        Renewal {
            token: Arc::clone(token),
            issued: Mutex::default(),
            logging_in: tokio::sync::Mutex::default(),
        }
    }
}

/// Reads one line. It has no control characters, so it cannot end the header or the command in which it is sent.
fn read(file: &Path, user: Option<&str>) -> Result<Secret, WireSecurityError> {
    let invalid = |reason: String| WireSecurityError::Token { file: file.to_owned(), reason };
    let text = text_file::read(file).map_err(|error| invalid(error.to_string()))?;
    // The `.creds` file of NATS has several lines.
    if text.contains("NKEY SEED-----") {
        return Ok(Secret::new(Vec::from_iter(text.split_whitespace()).join(" ")));
    }
    let line = text.trim();
    if line.is_empty() || line.contains(char::is_control) {
        return Err(invalid("expected one line with a token, a password or user:password".to_owned()));
    }
    edges::secrets::remember(super::secret::split_login(line).1);
    Ok(Secret::new(match user.map(|user| format!("{user}:")) {
        Some(before) if !line.starts_with(&before) => before + line,
        _ => line.to_owned(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::split_login;

    #[test]
    fn a_password_arrives_whole() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (user, text, expected) in [
            (None, "word\n", (None, "word")),
            (None, "me:a:b", (Some("me"), "a:b")),
            (None, ":a:b", (None, "a:b")),
            (None, "grüne Wiese", (None, "grüne Wiese")),
            (None, "-----BEGIN USER NKEY SEED-----\nSU\n", (None, "-----BEGIN USER NKEY SEED----- SU")),
            (Some("me"), "Xy7:rest", (Some("me"), "Xy7:rest")),
            (Some("me"), "me:word", (Some("me"), "word")),
        ] {
            std::fs::write(&file, text).unwrap();
            let token = Token::read(file.path(), user).unwrap().current();
            assert_eq!(split_login(token.expose()), expected);
        }
        for (user, password) in [(None, "a"), (None, "a:b"), (Some("me"), "me:b"), (Some("me"), "")] {
            let token = Token::given(user, password).current();
            assert_eq!(split_login(token.expose()), (user, password));
        }
        for text in ["", "one\ntwo"] {
            std::fs::write(&file, text).unwrap();
            assert!(Token::read(file.path(), None).is_err());
        }
    }

    #[test]
    fn a_rotated_file_is_read_again() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "first").unwrap();
        let token = Token::read(file.path(), None).unwrap();
        for (text, expected) in [("", "first"), ("second", "second"), ("", "second")] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(token.current().expose(), expected);
        }
    }
}
