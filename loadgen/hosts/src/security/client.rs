//! TLS certificates and tokens of a client, read from files.

use std::fmt;
use std::path::{Path, PathBuf};

use record::text_file;
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};

use super::wire::{self, WireSecurityError};

/// Paths of certificates and tokens; none by default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SecurityFiles {
    /// CA certificate (PEM) that signed the nodes' certificates; enables TLS.
    pub ca: Option<PathBuf>,
    /// Client certificate (PEM), for nodes that demand one.
    pub certificate: Option<PathBuf>,
    /// Private key (PEM) of the client certificate.
    pub key: Option<PathBuf>,
    /// Authentication token sent with every call: one line.
    pub token: Option<PathBuf>,
}

/// The contents of [`SecurityFiles`]. Only the paths are serialized, and the receiver reads its own files, so secrets
/// never leave a machine.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "SecurityFiles", into = "SecurityFiles")]
pub struct Security {
    files: SecurityFiles,
    wire: wire::Security,
    token: Option<String>,
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(f)
    }
}

impl From<Security> for SecurityFiles {
    fn from(security: Security) -> SecurityFiles {
        security.files
    }
}

impl TryFrom<SecurityFiles> for Security {
    type Error = WireSecurityError;

    fn try_from(files: SecurityFiles) -> Result<Security, WireSecurityError> {
        let identity = files.certificate.as_deref().zip(files.key.as_deref());
        let wire = wire::Security::default();
        Ok(Security {
            wire: match &files.ca {
                Some(ca) => wire.with_tls(ca, identity)?,
                None => wire,
            },
            token: files.token.as_deref().map(token).transpose()?,
            files,
        })
    }
}

impl Security {
    /// Like [`wire::Security::with_server_name`]. The name is not serialized.
    pub fn with_server_name(mut self, address: &str, name: ServerName<'static>) -> Security {
        self.wire = self.wire.with_server_name(address, name);
        self
    }

    /// For connections that are not made by a `Client`. The token is missing, because its form depends on
    /// the store.
    pub fn without_token(&self) -> &wire::Security {
        &self.wire
    }

    /// Whether connections use TLS.
    pub fn uses_tls(&self) -> bool {
        self.files.ca.is_some()
    }
}

/// The settings for connections to a store. `credential` makes the name and value of its metadata field from a token.
pub fn with_token(
    security: &Security,
    credential: &dyn Fn(&str) -> (&'static str, String),
) -> wire::Security {
    let wire = security.wire.clone();
    match &security.token {
        Some(token) => {
            let (name, value) = credential(token);
            wire.with_credential(name, value)
        }
        None => wire,
    }
}

/// Reads a token: one line of visible ASCII, so that it is a valid header value.
fn token(file: &Path) -> Result<String, WireSecurityError> {
    let invalid = |reason: String| WireSecurityError::Token {
        file: file.to_owned(),
        reason,
    };
    let text = text_file::read(file).map_err(|error| invalid(error.to_string()))?;
    let token = text.trim();
    if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        Ok(token.to_owned())
    } else {
        Err(invalid("not one line of visible ASCII characters".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// `openssl x509 … > ca.pem` writes UTF-16 there.
    #[test]
    fn files_may_come_from_powershell() {
        let folder = tempfile::tempdir().unwrap();
        let save = |name: &str, text: &str| {
            let text = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
            let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let path = folder.path().join(name);
            std::fs::write(&path, bytes).unwrap();
            Some(path)
        };
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let files = SecurityFiles {
            ca: save("ca.pem", &issued.cert.pem()),
            certificate: save("cert.pem", &issued.cert.pem()),
            key: save("key.pem", &issued.signing_key.serialize_pem()),
            token: save("token", "secret"),
        };
        let security = Security::try_from(files).unwrap();
        assert!(security.uses_tls());
        assert_eq!(security.token.as_deref(), Some("secret"));
    }
}
