//! Fetches the certificate of a TLS server, which needs no client certificate.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use tokio_rustls::TlsConnector;

use super::Attempt;
use super::connect::{connect, failed};
use super::probe::{Ping, Protocol, pingable};

/// The certificate of a server. It is not verified, so it proves nothing.
#[derive(Debug, Clone)]
pub struct ShownCertificate {
    address: String,
    certificate: CertificateDer<'static>,
    /// Whether the server asks its clients for a certificate, too.
    pub is_mutual: bool,
}

impl ShownCertificate {
    /// The certificate that the server at `address` has shown.
    pub fn new(address: &str, certificate: CertificateDer<'static>, is_mutual: bool) -> ShownCertificate {
        ShownCertificate { address: address.to_owned(), certificate, is_mutual }
    }

    /// Begins a handshake, and breaks it off as soon as the certificate is there. An error if the server does not speak TLS.
    pub async fn of(address: &str) -> Result<ShownCertificate, String> {
        let provider = hosts::security::provider();
        let recorder = Arc::new(CertificateRecorder {
            seen: OnceLock::new(),
            was_asked: AtomicBool::new(false),
            schemes: provider.signature_verification_algorithms.supported_schemes(),
        });
        let config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .map_err(failed)?
            .dangerous()
            .with_custom_certificate_verifier(recorder.clone())
            .with_client_cert_resolver(recorder.clone());
        let stream = connect(address).await?;
        let connector = TlsConnector::from(Arc::new(config));
        // The recorder refuses every certificate.
        let refused = connector.connect(Ipv4Addr::LOCALHOST.into(), stream).await.err();
        match recorder.seen.get() {
            Some(certificate) => Ok(ShownCertificate::new(
                address,
                certificate.clone(),
                recorder.was_asked.load(Ordering::Relaxed),
            )),
            None => Err(refused.map_or_else(String::new, failed)),
        }
    }

    /// Whether the certificate is valid for this name or address.
    pub fn names(&self, name: &ServerName<'_>) -> bool {
        let parsed = ParsedCertificate::try_from(&self.certificate);
        parsed.is_ok_and(|certificate| verify_server_name(&certificate, name).is_ok())
    }
}

/// Keeps the certificate of a server, and refuses it. So nothing is ever sent to a server that nobody has checked.
#[derive(Debug)]
struct CertificateRecorder {
    seen: OnceLock<CertificateDer<'static>>,
    was_asked: AtomicBool,
    schemes: Vec<SignatureScheme>,
}

impl ServerCertVerifier for CertificateRecorder {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // Only this handshake sets the cell.
        let _ = self.seen.set(certificate.clone().into_owned());
        Err(refusal())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(refusal())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(refusal())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}

/// A server asks for a client certificate before its own certificate is verified.
impl ResolvesClientCert for CertificateRecorder {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.was_asked.store(true, Ordering::Relaxed);
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

fn refusal() -> Error {
    Error::General("the certificate was only looked at".to_owned())
}

impl Protocol {
    /// Probes any TLS port, whatever protocol it carries. Each request is the beginning of another handshake.
    pub const TLS: Protocol = Protocol::Own(|address, _| pingable(ShownCertificate::of(address)));
}

impl Ping for ShownCertificate {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            match bytes {
                0 => ShownCertificate::of(&self.address).await.map(drop),
                _ => Err("a handshake has no room for other data".to_owned()),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use hosts::security::client::{Security, SecurityFiles};
    use rustls::pki_types::PrivateKeyDer;
    use rustls::server::WebPkiClientVerifier;
    use rustls::{RootCertStore, ServerConfig};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::task::JoinSet;
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::store::ProbeConnection;
    use crate::store::http::Http;

    const PAGE: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\n3.6";

    /// Serves a page over TLS to a number of clients, one after the other, with a certificate for `db1`. Returns its address, and what
    /// clients need. If `is_mutual`, that is another certificate, which none of them has.
    async fn serve(clients: usize, is_mutual: bool, server: &mut JoinSet<()>) -> (String, Security) {
        let issued = rcgen::generate_simple_self_signed(["db1".to_owned()]).unwrap();
        let key = PrivateKeyDer::try_from(issued.signing_key.serialize_der()).unwrap();
        let provider = Arc::new(hosts::security::provider());
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap();
        let config = if is_mutual {
            let mut roots = RootCertStore::empty();
            roots.add(issued.cert.der().clone()).unwrap();
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
            config.with_client_cert_verifier(verifier.build().unwrap())
        } else {
            config.with_no_client_auth()
        };
        let config = config.with_single_cert(vec![issued.cert.der().clone()], key).unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        server.spawn(async move {
            for _ in 0..clients {
                let client = listener.accept().await.unwrap().0;
                if let Ok(mut client) = acceptor.accept(client).await {
                    let _ = client.read(&mut [0; 1024]).await;
                    client.write_all(PAGE).await.unwrap();
                }
            }
        });
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, issued.cert.pem()).unwrap();
        let files = SecurityFiles { ca: Some(file.path().to_owned()), ..SecurityFiles::default() };
        (address, files.try_into().unwrap())
    }

    #[tokio::test]
    async fn a_page_comes_only_from_a_server_whose_certificate_has_the_right_name() {
        let mut server = JoinSet::new();
        let (address, security) = serve(3, false, &mut server).await;
        let ask = async |security: Security| {
            let mut http = Http::secured(&address, security.without_token()).await?;
            http.get("/version", 0).await
        };
        let named = |name: &'static str| {
            let name = ServerName::try_from(name).unwrap();
            security.clone().with_server_name(&address, name)
        };
        let error = ask(security.clone()).await.unwrap_err();
        assert!(error.contains("certificate"), "{error}");
        let error = ask(named("db2")).await.unwrap_err();
        assert!(error.contains("certificate"), "{error}");
        assert_eq!(ask(named("db1")).await.unwrap(), "3.6");
    }

    #[tokio::test]
    async fn everybody_sees_the_names_in_a_certificate() {
        let mut server = JoinSet::new();
        let (address, _) = serve(4, true, &mut server).await;
        let shown = ShownCertificate::of(&address).await.unwrap();
        assert!(shown.names(&"db1".try_into().unwrap()));
        assert!(!shown.names(&Ipv4Addr::LOCALHOST.into()));
        assert!(shown.is_mutual);
        let (other, _) = serve(1, false, &mut server).await;
        assert!(!ShownCertificate::of(&other).await.unwrap().is_mutual);
        let mut probe =
            ProbeConnection::open(Protocol::TLS, &address, &crate::wire::Security::default()).await.unwrap();
        assert_eq!(probe.request(0).await, Ok(()));
    }
}
