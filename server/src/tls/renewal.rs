//! Certificates that are renewed while the node runs.
//!
//! Guarantees: every new connection, accepted or dialled, uses the recent content of the files. Files that are half written or do not
//! match each other are ignored. So is a certificate that its authority does not verify, as long as the current certificate verifies. A
//! certificate for another name is used, with a warning. Open connections are not affected.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use super::{CertificateReporter, ClientTls, TlsArgs, is_valid_for, read, validity};

/// How often the files are read again. They are small, and comparing them costs less than one handshake.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The server-side TLS configuration of a node, up to date with its files.
#[derive(Clone)]
pub(crate) struct ServerTls(watch::Receiver<Arc<ServerConfig>>);

impl ServerTls {
    /// The acceptor for one new connection.
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        TlsAcceptor::from(Arc::clone(&self.0.borrow()))
    }
}

/// The paths of the TLS files, and whether clients must present a certificate.
struct Files {
    cert: PathBuf,
    key: PathBuf,
    ca: PathBuf,
    client_auth: bool,
}

/// The contents of the TLS files.
#[derive(Clone, PartialEq)]
struct Pems {
    cert: Vec<u8>,
    key: Vec<u8>,
    ca: Vec<u8>,
}

/// The parsed TLS files, and the configuration built from them.
struct Credentials {
    pems: Pems,
    chain: Vec<CertificateDer<'static>>,
    /// When the chain or its authority expires.
    expiry: Option<SystemTime>,
    roots: Arc<RootCertStore>,
    clients: Arc<dyn ClientCertVerifier>,
    server: Arc<ServerConfig>,
}

/// File contents that were rejected, or the error from reading them.
struct Refused {
    found: Result<Pems, String>,
    logged: bool,
}

/// Reloads the TLS files, and publishes the configuration for new connections.
pub(crate) struct Renewal {
    files: Files,
    /// The name of this node and, if known, the host at which others reach it.
    subjects: Vec<String>,
    in_force: Credentials,
    refused: Option<Refused>,
    server: watch::Sender<Arc<ServerConfig>>,
    client: watch::Sender<ClientTlsConfig>,
}

impl Renewal {
    /// Reads the files for the first time, for a node with these names. `None` without TLS; an error if the files are unusable.
    pub(crate) fn begin(args: &TlsArgs, subjects: Vec<String>) -> Result<Option<Renewal>, String> {
        let (Some(cert), Some(key), Some(ca)) = (&args.tls_cert, &args.tls_key, &args.tls_ca) else {
            return Ok(None);
        };
        let files =
            Files { cert: cert.clone(), key: key.clone(), ca: ca.clone(), client_auth: args.tls_client_auth };
        let in_force = files.read().and_then(|pems| files.credentials(pems))?;
        Ok(Some(Renewal {
            files,
            subjects,
            server: watch::Sender::new(Arc::clone(&in_force.server)),
            client: watch::Sender::new(in_force.client()),
            in_force,
            refused: None,
        }))
    }

    pub(crate) fn server(&self) -> ServerTls {
        ServerTls(self.server.subscribe())
    }

    pub(crate) fn client(&self) -> ClientTls {
        ClientTls(self.client.subscribe())
    }

    /// Reloads the files periodically, and at once on SIGHUP, for as long as the node runs. Reports on the certificate in force from
    /// the start.
    pub(crate) async fn run(self, reporter: CertificateReporter) {
        if let Err(error) = self.reload_forever(reporter).await {
            tracing::error!(
                "changed certificates are not noticed any more: {error}; restart this node to use them"
            );
        }
    }

    async fn reload_forever(mut self, mut reporter: CertificateReporter) -> io::Result<()> {
        let mut hangup = signal(SignalKind::hangup())?;
        self.report(&mut reporter);
        loop {
            let asked = tokio::select! {
                _ = hangup.recv() => true,
                () = sleep(RELOAD_INTERVAL) => false,
            };
            // The disk may hang, and must not hold up the node.
            let reading = spawn_blocking(move || {
                self.reload(asked);
                self.report(&mut reporter);
                (self, reporter)
            });
            (self, reporter) = reading.await?;
        }
    }

    fn report(&self, reporter: &mut CertificateReporter) {
        let file = self.files.cert.display().to_string();
        let refusal = self.in_force.check().err().map(|why| why.to_string());
        reporter.report(&file, self.in_force.expiry, refusal, SystemTime::now());
    }

    fn reload(&mut self, asked: bool) {
        let found = self.files.read();
        if found.as_ref().is_ok_and(|pems| *pems == self.in_force.pems) {
            self.refused = None;
            if asked {
                tracing::info!("the certificates were read again and have not changed");
            }
            return;
        }
        let next = found.clone().and_then(|pems| self.files.credentials(pems));
        match next.and_then(|next| self.acceptable(next)) {
            Ok(next) => {
                if self.in_force.is_for_any(&self.subjects) && !next.is_for_any(&self.subjects) {
                    tracing::warn!(
                        "the new certificate is not valid for {}, as the former one was: other nodes refuse it unless they know this \
                         one by a name in it",
                        self.subjects.join(" or ")
                    );
                }
                self.server.send_replace(Arc::clone(&next.server));
                self.client.send_replace(next.client());
                (self.in_force, self.refused) = (next, None);
                tracing::info!("the certificates have changed: new connections use what the files hold now");
            }
            Err(why) => self.refuse(found, &why, asked),
        }
    }

    /// Rejects new credentials that their own authority does not verify, unless the current ones fail that check too.
    fn acceptable(&self, next: Credentials) -> Result<Credentials, String> {
        match next.check() {
            Err(why) if self.in_force.check().is_ok() => Err(format!(
                "by the authority in {}, other nodes would refuse the certificate in {}: {why}",
                self.files.ca.display(),
                self.files.cert.display()
            )),
            _ => Ok(next),
        }
    }

    /// Logs why the files are rejected: once, and whenever a reload was `asked` for. A periodic reload logs only when it finds the same
    /// content a second time, because the files may be in the middle of being replaced one by one.
    fn refuse(&mut self, found: Result<Pems, String>, why: &str, asked: bool) {
        let known = self.refused.take().filter(|known| known.found == found);
        let log = asked || known.as_ref().is_some_and(|known| !known.logged);
        if log {
            tracing::error!(
                "the changed certificates are not used, and the former ones stay in force: {why}; put the files right, they \
                 are read again by themselves"
            );
        }
        let logged = log || known.is_some_and(|known| known.logged);
        self.refused = Some(Refused { found, logged });
    }
}

impl Files {
    fn read(&self) -> Result<Pems, String> {
        Ok(Pems {
            cert: read(&self.cert, "CERTIFICATE")?,
            key: read(&self.key, "PRIVATE KEY")?,
            ca: read(&self.ca, "CERTIFICATE")?,
        })
    }

    fn credentials(&self, pems: Pems) -> Result<Credentials, String> {
        let chain = certificates(&self.cert, &pems.cert)?;
        let key = PrivateKeyDer::from_pem_slice(&pems.key).map_err(|why| damaged(&self.key, &why))?;
        let mut roots = RootCertStore::empty();
        let authorities = certificates(&self.ca, &pems.ca)?;
        let expiry = validity::expiry(&chain, &authorities);
        roots.add_parsable_certificates(authorities);
        let roots = Arc::new(roots);
        #[expect(deprecated, reason = "the provider with post-quantum algorithms takes minutes to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let clients =
            if self.client_auth { clients.build() } else { clients.allow_unauthenticated().build() };
        let clients = clients.map_err(|why| format!("{} makes no TLS: {why}", self.ca.display()))?;
        let server = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let server =
            server.expect("ring has TLS 1.2 and 1.3").with_client_cert_verifier(Arc::clone(&clients));
        let server = server.with_single_cert(chain.clone(), key).map_err(|why| {
            let (cert, key) = (self.cert.display(), self.key.display());
            match why {
                rustls::Error::InconsistentKeys(_) => {
                    format!("{key} is not the key of {cert}, together they make no TLS")
                }
                _ => format!("{cert} and {key} make no TLS: {why}"),
            }
        });
        let mut server = server?;
        server.alpn_protocols.push(b"h2".to_vec());
        Ok(Credentials { pems, chain, expiry, roots, clients, server: Arc::new(server) })
    }
}

impl Credentials {
    fn client(&self) -> ClientTlsConfig {
        ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(&self.pems.ca))
            .identity(Identity::from_pem(&self.pems.cert, &self.pems.key))
    }

    /// Whether the certificate is valid for one of these subjects.
    fn is_for_any(&self, subjects: &[String]) -> bool {
        let own = self.chain.first();
        own.is_some_and(|own| subjects.iter().any(|subject| is_valid_for(own, subject)))
    }

    /// Checks that peers that trust the same authority accept the certificate now.
    fn check(&self) -> Result<(), rustls::Error> {
        let (own, intermediates) = self.chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        let algorithms = self.server.crypto_provider().signature_verification_algorithms;
        let now = UnixTime::now();
        // This node is a TLS client of the nodes that it dials.
        self.clients.verify_client_cert(own, intermediates, now)?;
        let own = ParsedCertificate::try_from(own)?;
        verify_server_cert_signed_by_trust_anchor(&own, &self.roots, intermediates, now, algorithms.all)
    }
}

fn certificates(file: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<_, _> = CertificateDer::pem_slice_iter(pem).collect();
    found.map_err(|why| damaged(file, &why))
}

fn damaged(file: &Path, why: &pem::Error) -> String {
    format!("{} is damaged or not written to its end: {why}", file.display())
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    /// Issues a certificate, and writes its PEM text as transformed by `saved`. Returns the flags for it, and its text.
    fn issue(dir: &Path, saved: fn(&str) -> String) -> (TlsArgs, String) {
        let key = rcgen::KeyPair::generate().unwrap();
        let params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
        let own = params.self_signed(&key).unwrap().pem();
        for (name, text) in [("cert", &own), ("ca", &own), ("key", &key.serialize_pem())] {
            fs::write(dir.join(name), saved(text)).unwrap();
        }
        let args = TlsArgs {
            tls_cert: Some(dir.join("cert")),
            tls_key: Some(dir.join("key")),
            tls_ca: Some(dir.join("ca")),
            tls_client_auth: false,
        };
        (args, own)
    }

    #[test]
    fn files_may_be_saved_by_an_editor_on_windows() {
        let dir = tempfile::tempdir().unwrap();
        let (args, _) = issue(dir.path(), |text| format!("\u{feff}{}", text.replace('\n', "\r\n")));
        assert_eq!(Renewal::begin(&args, Vec::new()).map(drop), Ok(()));
    }

    #[test]
    fn what_is_wrong_with_changed_files_is_logged_once_and_not_at_first_sight() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let (args, own) = issue(dir.path(), str::to_owned);
        let mut renewal = Renewal::begin(&args, vec!["node1".to_owned()]).unwrap().unwrap();
        let log = File::create(path("log")).unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(log).with_ansi(false).finish();
        let mut errors = |changed: &str, text: &str, asked: bool| {
            fs::write(path(changed), text).unwrap();
            renewal.reload(asked);
            fs::read_to_string(path("log")).unwrap().matches("ERROR").count()
        };
        tracing::subscriber::with_default(subscriber, || {
            let (less, more) = (&own[..own.len() / 3], &own[..own.len() / 2]);
            assert_eq!(errors("cert", less, false), 0);
            assert_eq!(errors("cert", more, false), 0, "it is being written");
            assert_eq!(errors("cert", more, false), 1);
            assert_eq!(errors("cert", more, false), 1);
            assert_eq!(errors("cert", more, true), 2, "who asks is told");
            assert_eq!(errors("cert", &own, false), 2);
            assert_eq!(errors("key", "half", true), 3);
        });
    }
}
