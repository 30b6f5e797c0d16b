//! TLS certificates and tokens of a client.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};

use super::wire::{self, WireSecurityError};
use super::{Renewal, Secret, Token, Verify};

/// Paths of certificates and tokens; none by default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SecurityFiles {
    /// CA certificate (PEM) that signed the nodes' certificates, or `system` for the authorities of the system; enables TLS.
    pub ca: Option<PathBuf>,
    /// Client certificate (PEM), for nodes that demand one.
    pub certificate: Option<PathBuf>,
    /// Private key (PEM) of the client certificate.
    pub key: Option<PathBuf>,
    /// Authentication token sent with every call: one line.
    pub token: Option<PathBuf>,
}

/// All that a [`Security`] is made from: its files, and what a URL adds to them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sources {
    #[serde(flatten)]
    pub files: SecurityFiles,
    /// What is verified of the nodes' certificates, if not everything.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Verify>,
    /// The user name for the login.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The password or token, if there is no file with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<Secret>,
}

/// The contents of [`SecurityFiles`]. Only the paths are serialized, and the receiver reads its own files, so their secrets
/// never leave a machine. A password from a URL has no file, and is serialized.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "Sources", into = "Sources")]
pub struct Security {
    sources: Sources,
    wire: wire::Security,
    token: Option<Arc<Token>>,
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sources.fmt(f)
    }
}

impl From<Security> for SecurityFiles {
    fn from(security: Security) -> SecurityFiles {
        security.sources.files
    }
}

impl From<Security> for Sources {
    fn from(security: Security) -> Sources {
        security.sources
    }
}

impl TryFrom<SecurityFiles> for Security {
    type Error = WireSecurityError;

    fn try_from(files: SecurityFiles) -> Result<Security, WireSecurityError> {
        Security::try_from(Sources { files, ..Sources::default() })
    }
}

impl TryFrom<Sources> for Security {
    type Error = WireSecurityError;

    fn try_from(sources: Sources) -> Result<Security, WireSecurityError> {
        let (files, user) = (&sources.files, sources.user.as_deref());
        let identity = files.certificate.as_deref().zip(files.key.as_deref());
        let wire = wire::Security::default();
        let token = match (&files.token, &sources.password) {
            (Some(file), _) => Some(Token::read(file, user)?),
            (None, Some(password)) => Some(Token::given(user, password.expose())),
            (None, None) => user.map(|user| Token::given(Some(user), "")),
        };
        Ok(Security {
            wire: match &files.ca {
                Some(ca) => wire.verifying(sources.verify.unwrap_or_default(), ca, identity)?,
                None => wire,
            },
            token: token.map(Arc::new),
            sources,
        })
    }
}

impl Security {
    /// Like [`wire::Security::with_server_name`]. The name is not serialized.
    pub fn with_server_name(mut self, address: &str, name: ServerName<'static>) -> Security {
        self.wire = self.wire.with_server_name(address, name);
        self
    }

    /// Lets all clones share a limit of so many connections to each address. That is not serialized.
    pub fn with_connection_limit(mut self, per_address: usize) -> Security {
        self.wire.limit = Some(crate::sockets::ConnectionLimit::new(per_address));
        self
    }

    /// The settings for connections that are not made by a `Client`. The token is missing, because its form depends on the store.
    pub fn without_token(&self) -> &wire::Security {
        &self.wire
    }

    /// Whether connections use TLS.
    pub fn uses_tls(&self) -> bool {
        self.sources.files.ca.is_some()
    }
}

/// The settings for the connections to one node. `credential` makes the name and value of its metadata field from a token.
pub fn with_token(
    security: &Security,
    credential: &dyn Fn(&str) -> (&'static str, String),
) -> wire::Security {
    let wire = security.wire.clone();
    match &security.token {
        Some(token) => {
            let (name, value) = credential(token.current().expose());
            let mut wire = wire.with_credential(name, value);
            wire.renewal = Some(Arc::new(Renewal::new(token)));
            wire
        }
        None => wire,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `openssl x509 … > ca.pem` writes UTF-16 in PowerShell.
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
        assert_eq!(security.token.unwrap().current().expose(), "secret");
    }
}
