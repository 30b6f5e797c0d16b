//! TLS and authentication of a connection.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use record::text_file;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, InconsistentKeys};
use thiserror::Error;

use super::certificate::Certificate;
use super::trust::{Verifier, is_system};
use super::{Renewal, Secret, Verify};

/// ALPN identifier of HTTP/2 over TLS (RFC 9113, section 3.2).
pub const ALPN_HTTP2: &[u8] = b"h2";

/// TLS and an authentication token; by default neither.
#[derive(Clone, Default)]
pub struct Security {
    pub tls: Option<Arc<ClientConfig>>,
    /// A metadata field sent with every call.
    pub credential: Option<(&'static str, Secret)>,
    /// Where later values of `credential` come from.
    pub renewal: Option<Arc<Renewal>>,
    /// Set if a connection with an unanswered request still counts after its client has given up.
    pub limit: Option<crate::sockets::ConnectionLimit>,
    /// By address, the names of servers that are reached at other addresses than their own.
    server_names: BTreeMap<String, ServerName<'static>>,
}

/// Why TLS or a token could not be set up.
#[derive(Debug, Error)]
pub enum WireSecurityError {
    /// A PEM file cannot be read or has other contents.
    #[error("{} is not a {what} in PEM format: {reason}", file.display())]
    File {
        file: PathBuf,
        /// The expected contents.
        what: &'static str,
        /// What is wrong.
        reason: String,
    },
    /// A token file cannot be read or is invalid.
    #[error("{} is not a valid token file: {reason}", file.display())]
    Token {
        file: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// TLS rejected the files, for example because certificate and key do not match.
    #[error("cannot set up TLS with these files: {0}")]
    Tls(#[from] rustls::Error),
}

/// Does not print secrets.
impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security")
            .field("tls", &self.tls.is_some())
            .field("credential", &self.credential.as_ref().map(|(name, _)| name))
            .finish()
    }
}

impl Security {
    /// Enables TLS with servers whose certificates are signed by `ca`, or are in that file. `system` stands for the
    /// authorities of the system. `identity` is a client certificate and its key, for servers that demand one.
    pub fn with_tls(
        self,
        ca: &Path,
        identity: Option<(&Path, &Path)>,
    ) -> Result<Security, WireSecurityError> {
        self.verifying(Verify::Full, ca, identity)
    }

    pub(super) fn verifying(
        mut self,
        verify: Verify,
        ca: &Path,
        identity: Option<(&Path, &Path)>,
    ) -> Result<Security, WireSecurityError> {
        let verifier = if is_system(ca) {
            Verifier::with_system_roots(verify)?
        } else {
            Verifier::with_certificates(certificates(ca)?, verify)?
        };
        let provider = Arc::new(super::provider());
        let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match identity {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let key = provider.key_provider.load_private_key(private_key(key)?)?;
                let chain = certificates(certificate)?;
                // The check of `rustls` refuses version 1.
                let own = Certificate::read(&chain[0]);
                let own = own.ok_or_else(|| invalid_file(certificate, "certificate", &"it is not X.509"))?;
                if key.public_key().is_some_and(|public| *public != *own.key_info()) {
                    return Err(rustls::Error::from(InconsistentKeys::KeyMismatch).into());
                }
                let identity = SingleCertAndKey::from(CertifiedKey::new(chain, key));
                config.with_client_cert_resolver(Arc::new(identity))
            }
        };
        config.alpn_protocols = vec![ALPN_HTTP2.to_vec()];
        self.tls = Some(Arc::new(config));
        Ok(self)
    }

    /// Turns ALPN off, for protocols other than gRPC. Some servers refuse clients that announce HTTP/2.
    pub fn without_http2(mut self) -> Security {
        if let Some(tls) = &mut self.tls {
            Arc::make_mut(tls).alpn_protocols.clear();
        }
        self
    }

    /// The server at `address` (host:port) is behind a proxy: its certificate has to be valid for this name, and not for
    /// that address.
    pub fn with_server_name(mut self, address: &str, name: ServerName<'static>) -> Security {
        self.server_names.insert(address.to_owned(), name);
        self
    }

    /// The TLS configuration for a connection to `address` that speaks HTTP/1, and the name for which the certificate there has to be
    /// valid. `None` without TLS.
    pub fn for_http1(&self, address: &str) -> io::Result<Option<(Arc<ClientConfig>, ServerName<'static>)>> {
        match self.clone().without_http2().tls {
            Some(config) => Ok(Some((config, self.server_name(address)?))),
            None => Ok(None),
        }
    }

    /// The name for which the certificate of the server at `address` has to be valid.
    pub fn server_name(&self, address: &str) -> io::Result<ServerName<'static>> {
        if let Some(name) = self.server_names.get(address) {
            return Ok(name.clone());
        }
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        ServerName::try_from(host).map_err(io::Error::other)
    }

    /// Adds a metadata field to every call, such as `authorization`.
    pub fn with_credential(mut self, name: &'static str, value: String) -> Security {
        self.credential = Some((name, Secret::new(value)));
        self.renewal = None;
        self
    }

    /// The value of the credential, if there is one.
    pub fn credential(&self) -> Option<&str> {
        self.credential.as_ref().map(|(_, value)| value.expose())
    }
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, WireSecurityError> {
    const WHAT: &str = "certificate";
    let text = text_file::read_bytes(file).map_err(|error| invalid_file(file, WHAT, &error))?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    match found {
        Ok(found) if found.is_empty() => Err(invalid_file(file, WHAT, &"it contains none")),
        Ok(found) => Ok(found),
        Err(error) => Err(invalid_file(file, WHAT, &error)),
    }
}

fn private_key(file: &Path) -> Result<PrivateKeyDer<'static>, WireSecurityError> {
    const WHAT: &str = "private key";
    let text = text_file::read_bytes(file).map_err(|error| invalid_file(file, WHAT, &error))?;
    PrivateKeyDer::from_pem_slice(&text).map_err(|error| invalid_file(file, WHAT, &error))
}

fn invalid_file(file: &Path, what: &'static str, reason: &dyn fmt::Display) -> WireSecurityError {
    WireSecurityError::File { file: file.to_owned(), what, reason: reason.to_string() }
}
