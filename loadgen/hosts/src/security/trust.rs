//! Which certificates of servers a client accepts.
//!
//! No certificate passes that OpenSSL, and so the stores' own tools, would refuse: see [`chain`](super::chain). With the authorities of the
//! system, the rules of the Web PKI apply too. With a file that the user names, a certificate may have version 1, and without alternative
//! names its common name counts for a host name.

use std::path::{Path, PathBuf};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use serde::{Deserialize, Serialize};

use super::certificate::Certificate;
use super::chain::{Trusted, refusal};

/// In place of a file: the certificate authorities of the system.
pub const SYSTEM: &str = "system";

/// What is verified of a server's certificate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verify {
    /// The issuing authority and the host name.
    #[default]
    Full,
    /// Only the issuing authority.
    Authority,
    /// Nothing: the connection is encrypted, but anybody may be at its other end.
    Nothing,
}

#[derive(Debug)]
pub(super) struct Verifier {
    verify: Verify,
    trusted: Trusted,
    /// Whether the user has named the file of the authorities.
    is_own: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn with_certificates(
        own: Vec<CertificateDer<'static>>,
        verify: Verify,
    ) -> Result<Verifier, Error> {
        let mut trusted = Trusted::default();
        for certificate in own {
            trusted.add(certificate)?;
        }
        Ok(Verifier::new(verify, trusted, true))
    }

    /// A verifier that trusts the authorities that OpenSSL would find.
    pub(super) fn with_system_roots(verify: Verify) -> Result<Verifier, Error> {
        let mut trusted = Trusted::default();
        if verify != Verify::Nothing {
            let files = system_files().into_iter();
            let found = files.filter_map(|file| CertificateDer::pem_file_iter(file).ok());
            let certificates = found.flat_map(|file| file.map_while(Result::ok));
            if certificates.filter_map(|one| trusted.add(one).ok()).count() == 0 {
                return Err(Error::General(
                    "this system has no certificate authorities; install ca-certificates, or name a file with --tls-ca"
                        .to_owned(),
                ));
            }
        }
        Ok(Verifier::new(verify, trusted, false))
    }

    fn new(verify: Verify, trusted: Trusted, is_own: bool) -> Verifier {
        Verifier { verify, trusted, is_own, algorithms: super::provider().signature_verification_algorithms }
    }

    fn check_name(
        &self,
        der: &CertificateDer<'_>,
        shown: &Certificate<'_>,
        name: &ServerName<'_>,
    ) -> Result<(), Error> {
        if shown.has_alternative_names() || !self.is_own {
            verify_server_name(&ParsedCertificate::try_from(der)?, name)
        } else if !shown.has_common_name(name) {
            Err(CertificateError::NotValidForName.into())
        } else if let ServerName::IpAddress(_) = name {
            let address = name.to_str();
            Err(refusal(&format!(
                "a common name does not count for an IP address; issue the certificate with `subjectAltName=IP:{address}`, or add \
                 `sslmode=verify-ca` to the URL to verify only its authority"
            ))
            .into())
        } else {
            Ok(())
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let shown = Certificate::read(der).ok_or(CertificateError::BadEncoding)?;
        if self.verify != Verify::Nothing {
            self.trusted.check(der, intermediates, now, self.algorithms.all)?;
        }
        if self.verify == Verify::Full {
            self.check_name(der, &shown, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(shown) = Certificate::read(der).filter(|shown| shown.is_version_1()) else {
            return crypto::verify_tls12_signature(message, der, signed, &self.algorithms);
        };
        let schemes = self.algorithms.mapping.iter();
        let of_scheme = schemes.filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| algorithms.iter());
        if algorithms.any(|algorithm| shown.has_signed(message, signed.signature(), *algorithm)) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match Certificate::read(der).filter(|shown| shown.is_version_1()) {
            Some(shown) => {
                let key = shown.key_info().into();
                crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
            }
            None => crypto::verify_tls13_signature(message, der, signed, &self.algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Whether this is [`SYSTEM`], and no file has that name.
pub(super) fn is_system(ca: &Path) -> bool {
    ca == Path::new(SYSTEM) && !ca.is_file()
}

/// The bundle of the system or `SSL_CERT_FILE`, and the files in `SSL_CERT_DIR`. The system's own directories repeat its bundle.
fn system_files() -> Vec<PathBuf> {
    let found = openssl_probe::probe();
    let folders = match std::env::var_os(openssl_probe::ENV_CERT_DIR) {
        Some(folders) => std::env::split_paths(&folders).collect(),
        None if found.cert_file.is_none() => found.cert_dir,
        None => Vec::new(),
    };
    let entries = folders.into_iter().filter_map(|folder| folder.read_dir().ok());
    let files = entries.flatten().flatten().map(|entry| entry.path());
    let files = found.cert_file.into_iter().chain(files);
    files.filter(|file| file.is_file()).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Made by the commands in PostgreSQL's manual, with OpenSSL 3.0, and valid for a century: a self-signed certificate for
    /// `CN=db.example`, an authority, a certificate of version 1 from it for `CN=*.example`, and another authority of the same name.
    const PEM: &[u8] = include_bytes!("test_certificates.pem");
    const SELF_SIGNED: usize = 0;
    const AUTHORITY: usize = 1;
    const VERSION_1: usize = 2;
    const IMPOSTOR: usize = 3;

    fn certificate(number: usize) -> CertificateDer<'static> {
        CertificateDer::pem_slice_iter(PEM).nth(number).unwrap().unwrap()
    }

    fn verdict(verifier: &Verifier, shown: &CertificateDer<'_>, name: &str, year: u64) -> String {
        let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 86_400));
        match verifier.verify_server_cert(shown, &[], &name.try_into().unwrap(), &[], now) {
            Ok(_) => "accepted".to_owned(),
            Err(error) => format!("{error:?}"),
        }
    }

    #[test]
    fn a_file_of_the_user_counts_as_it_does_for_openssl() {
        use Verify::{Authority, Full, Nothing};
        assert!(Certificate::read(&certificate(VERSION_1)).unwrap().is_version_1());
        for (own, verify, shown, name, year, expected) in [
            (SELF_SIGNED, Full, SELF_SIGNED, "DB.example", 2040, "accepted"),
            (SELF_SIGNED, Full, SELF_SIGNED, "other.example", 2040, "NotValidForName"),
            (SELF_SIGNED, Authority, SELF_SIGNED, "other", 2040, "accepted"),
            (SELF_SIGNED, Full, SELF_SIGNED, "db.example", 2200, "Expired"),
            (SELF_SIGNED, Full, SELF_SIGNED, "db.example", 2000, "NotValidYet"),
            (AUTHORITY, Authority, SELF_SIGNED, "db.example", 2040, "UnknownIssuer"),
            (AUTHORITY, Nothing, SELF_SIGNED, "other", 2200, "accepted"),
            (AUTHORITY, Authority, VERSION_1, "db.example", 2040, "accepted"),
            (AUTHORITY, Full, VERSION_1, "a.db.example", 2040, "NotValidForName"),
            (AUTHORITY, Full, VERSION_1, "db.example", 2200, "Expired"),
            (IMPOSTOR, Authority, VERSION_1, "db.example", 2040, "UnknownIssuer"),
        ] {
            let verifier = Verifier::with_certificates(vec![certificate(own)], verify).unwrap();
            let found = verdict(&verifier, &certificate(shown), name, year);
            assert!(found.contains(expected), "{own} {shown} {name} {year}: {found}");
        }
    }

    #[test]
    fn a_common_name_counts_where_it_does_for_openssl() {
        for (common, name, expected) in [
            ("db", "db", "accepted"),
            ("*.shop.example", "db.shop.example", "accepted"),
            ("*.shop.example", "a.db.shop.example", "NotValidForName"),
            ("*.example", "db.example", "NotValidForName"),
            ("127.0.0.1", "127.0.0.1", "`subjectAltName=IP:127.0.0.1`"),
            ("::1", "::1", "`subjectAltName=IP:::1`"),
            ("db", "127.0.0.1", "NotValidForName"),
        ] {
            let mut parameters = rcgen::CertificateParams::default();
            parameters.distinguished_name.push(rcgen::DnType::CommonName, common);
            let issued = parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
            let verifier = Verifier::with_certificates(vec![issued.der().clone()], Verify::Full).unwrap();
            let found = verdict(&verifier, issued.der(), name, 2040);
            assert!(found.contains(expected), "{common} {name}: {found}");

            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, issued.pem()).unwrap();
            let option =
                if name.parse::<std::net::IpAddr>().is_ok() { "-verify_ip" } else { "-verify_hostname" };
            let mut openssl = std::process::Command::new("openssl");
            let theirs =
                openssl.args(["verify", option, name, "-CAfile"]).args([file.path(); 2]).output().unwrap();
            assert_eq!(theirs.status.success(), expected == "accepted", "{common} {name}: {theirs:?}");
        }
    }

    #[test]
    fn alternative_names_replace_the_common_name() {
        let mut parameters = rcgen::CertificateParams::new(["db1".to_owned()]).unwrap();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "db2");
        let issued = parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        let verifier = Verifier::with_certificates(vec![issued.der().clone()], Verify::Full).unwrap();
        assert_eq!(verdict(&verifier, issued.der(), "db1", 2040), "accepted");
        assert!(verdict(&verifier, issued.der(), "db2", 2040).contains("NotValidForName"));
    }

    #[test]
    fn no_damaged_certificate_is_accepted() {
        let verifier = Verifier::with_certificates(vec![certificate(AUTHORITY)], Verify::Authority).unwrap();
        let whole = certificate(VERSION_1).to_vec();
        let signed =
            Certificate::read(&whole).unwrap().key_info().as_ptr_range().end.addr() - whole.as_ptr().addr();
        for at in 0..whole.len() {
            assert_ne!(verdict(&verifier, &whole[..at].into(), "db.example", 2040), "accepted");
            let mut flipped = whole.clone();
            flipped[at] ^= 0x81;
            let found = verdict(&verifier, &flipped.into(), "db.example", 2040);
            // The tags outside of the signed part carry no meaning: those of the certificate, of its algorithm, and of that one's name.
            assert!(found != "accepted" || [0, signed, signed + 2].contains(&at), "{at}");
        }
    }
}
