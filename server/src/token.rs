//! The admin token: a secret that calls must carry to change the cluster or to act as one of its nodes. It is sent as
//! the metadata `authorization: Bearer <token>`, and never logged.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tonic::metadata::{Ascii, MetadataMap, MetadataValue};

const METADATA_KEY: &str = "authorization";

/// One line of visible ASCII characters.
#[derive(Clone)]
pub(crate) struct Token(String);

/// Why a token was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BadToken {
    /// The call has no token.
    Missing,
    /// The call has a different token.
    Wrong,
}

impl Token {
    /// Reads the token from a file, which other users must not be able to read.
    pub(crate) fn read(file: &Path) -> Result<Token, String> {
        let failed = |error: std::io::Error| format!("cannot read the token in {}: {error}", file.display());
        let mode = fs::metadata(file).map_err(failed)?.permissions().mode();
        if mode & 0o007 != 0 {
            return Err(format!("other users can read the token in {}; `chmod 600` it", file.display()));
        }
        let text = edges::text_file::read_bytes(file).map_err(failed)?;
        let text = String::from_utf8_lossy(&text);
        let token = text.trim();
        let valid = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
        if valid {
            Ok(Token(token.to_owned()))
        } else {
            Err(format!("{} holds no token: one line of visible ASCII characters", file.display()))
        }
    }

    /// Adds the token to a call.
    pub(crate) fn attach(&self, metadata: &mut MetadataMap) {
        let value = format!("Bearer {}", self.0).parse::<MetadataValue<Ascii>>();
        let mut value = value.expect("visible characters may be sent");
        value.set_sensitive(true);
        metadata.insert(METADATA_KEY, value);
    }

    /// Checks that a call has this token.
    pub(crate) fn check(&self, metadata: &MetadataMap) -> Result<(), BadToken> {
        let given = metadata.get(METADATA_KEY).and_then(|value| value.to_str().ok());
        match given.and_then(|value| value.strip_prefix("Bearer ")) {
            None => Err(BadToken::Missing),
            Some(given) if constant_time_eq(given, &self.0) => Ok(()),
            Some(_) => Err(BadToken::Wrong),
        }
    }
}

/// Compares in constant time.
fn constant_time_eq(given: &str, token: &str) -> bool {
    let bytes = given.bytes().zip(token.bytes());
    let differences = bytes.fold(0, |differences, (one, other)| differences | (one ^ other));
    given.len() == token.len() && differences == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_compared_whole() {
        assert!(constant_time_eq("secret", "secret"));
        for wrong in ["", "secre", "secrets", "Secret", "tecret"] {
            assert!(!constant_time_eq(wrong, "secret"), "{wrong:?}");
        }
    }

    #[test]
    fn a_call_brings_the_token_that_was_attached_to_it() {
        let token = |text: &str| Token(text.to_owned());
        let mut metadata = MetadataMap::new();
        assert_eq!(token("secret").check(&metadata), Err(BadToken::Missing));
        token("secret").attach(&mut metadata);
        assert_eq!(token("secret").check(&metadata), Ok(()));
        assert_eq!(token("wrong").check(&metadata), Err(BadToken::Wrong));
        assert!(!format!("{metadata:?}").contains("secret"), "not for logs");
    }

    #[test]
    fn unprotected_and_invalid_token_files_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        let write = |text: &str, mode| {
            fs::write(&file, text).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
            Token::read(&file).map(|token| token.0)
        };
        for text in ["secret\n", "\u{feff}secret\r\n"] {
            assert_eq!(write(text, 0o600), Ok("secret".to_owned()), "{text:?}");
        }
        assert!(write("secret\n", 0o644).unwrap_err().contains("chmod 600"));
        for text in ["", "\n", "two words", "gr\u{fc}n"] {
            assert!(write(text, 0o600).unwrap_err().contains("holds no token"), "{text:?}");
        }
        let none = Token::read(&dir.path().join("none")).map(|token| token.0);
        assert!(none.unwrap_err().contains("cannot read"));
    }
}
