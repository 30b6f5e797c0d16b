//! TLS: from the certificate flags to the configuration of the transport.
//!
//! With TLS, nodes always authenticate each other: their certificates must be signed by the given authority and match
//! the name or host of the calling node. Clients verify the node's certificate; a flag decides whether they need one
//! too. A running node reloads its files, see `renewal`.

mod renewal;
mod status;
mod validity;

use std::path::{Path, PathBuf};

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use tokio::sync::watch;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};

pub(crate) use renewal::{Renewal, ServerTls};
pub(crate) use status::CertificateReporter;

/// The TLS flags of a node.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct TlsArgs {
    /// Certificate of this node (PEM). Enables TLS for clients and between nodes.
    ///
    /// It must be valid for the names or addresses by which others reach this node. When this node calls another one, the
    /// certificate must match its --node-id, or the host by which the other knows it. New connections use changed
    /// certificate, key and authority files.
    #[arg(long, value_name = "FILE", requires_all = ["tls_key", "tls_ca"], help_heading = "Security")]
    pub tls_cert: Option<PathBuf>,

    /// Private key of the certificate (PEM).
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = "Security")]
    pub tls_key: Option<PathBuf>,

    /// Certificate authority (PEM) that signed the certificates of nodes and clients.
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = "Security")]
    pub tls_ca: Option<PathBuf>,

    /// Accept only clients with a certificate signed by that authority.
    #[arg(long, requires = "tls_cert", help_heading = "Security")]
    pub tls_client_auth: bool,
}

/// The TLS configuration of a client, up to date with its files.
#[derive(Clone)]
pub(crate) struct ClientTls(watch::Receiver<ClientTlsConfig>);

impl ClientTls {
    /// Makes [`ClientTls::changed`] wait for the next change.
    pub(crate) fn mark_unchanged(&mut self) {
        self.0.mark_unchanged();
    }

    /// Completes when the files have changed; with `None` if they are no longer read.
    pub(crate) async fn changed(&mut self) -> Option<()> {
        self.0.changed().await.ok()
    }
}

/// The TLS configuration of a client: the authority of the nodes, and optionally a certificate of its own.
pub(crate) fn client(
    ca: Option<&Path>,
    cert: Option<&Path>,
    key: Option<&Path>,
) -> Result<Option<ClientTls>, String> {
    let Some(ca) = ca else { return Ok(None) };
    let mut config = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(read(ca, "CERTIFICATE")?));
    if let (Some(cert), Some(key)) = (cert, key) {
        config = config.identity(Identity::from_pem(read(cert, "CERTIFICATE")?, read(key, "PRIVATE KEY")?));
    }
    // Not reloaded: a client is short-lived.
    Ok(Some(ClientTls(watch::channel(config).1)))
}

/// The endpoint of an address, with or without TLS.
pub(crate) fn endpoint(address: &str, tls: Option<&ClientTls>) -> Result<Endpoint, tonic::transport::Error> {
    match tls {
        None => Endpoint::from_shared(format!("http://{address}")),
        Some(tls) => Endpoint::from_shared(format!("https://{address}"))?.tls_config(tls.0.borrow().clone()),
    }
}

/// Whether a certificate is valid for a DNS name or an IP address. Its signature is verified elsewhere.
pub(crate) fn is_valid_for(certificate: &CertificateDer<'_>, subject: &str) -> bool {
    let parsed = ParsedCertificate::try_from(certificate);
    let subject = ServerName::try_from(subject);
    matches!((parsed, subject), (Ok(parsed), Ok(subject)) if verify_server_name(&parsed, &subject).is_ok())
}

fn read(file: &Path, what: &str) -> Result<Vec<u8>, String> {
    let text = edges::text_file::read_bytes(file)
        .map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    if String::from_utf8_lossy(&text).contains(&format!("{what}-----")) {
        Ok(text)
    } else {
        Err(format!("{} holds no {what} in PEM format", file.display()))
    }
}
