//! The fields of an X.509 certificate (RFC 5280, section 4.1) that `rustls` does not show. It refuses version 1 and ignores the
//! common name, and the manuals of PostgreSQL and MariaDB make certificates that depend on both.

use rustls::CertificateError;
use rustls::pki_types::{ServerName, SignatureVerificationAlgorithm, UnixTime};
use x509_parser::asn1_rs::{Any, FromDer, Oid};
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME;
use x509_parser::x509::{AlgorithmIdentifier, X509Version};

pub(super) struct Certificate<'a>(X509Certificate<'a>);

impl<'a> Certificate<'a> {
    pub(super) fn read(der: &'a [u8]) -> Option<Certificate<'a>> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        // A signature consists of whole bytes.
        (certificate.signature_value.unused_bits == 0).then_some(Certificate(certificate))
    }

    pub(super) fn is_version_1(&self) -> bool {
        self.0.version() == X509Version::V1
    }

    pub(super) fn has_alternative_names(&self) -> bool {
        let mut extensions = self.0.iter_extensions();
        extensions.any(|extension| extension.oid == OID_X509_EXT_SUBJECT_ALT_NAME)
    }

    /// The public key with its algorithm, in DER.
    pub(super) fn key_info(&self) -> &'a [u8] {
        self.0.tbs_certificate.subject_pki.raw
    }

    pub(super) fn check_time(&self, now: UnixTime) -> Result<(), CertificateError> {
        let (now, validity) = (
            i64::try_from(now.as_secs()).unwrap_or(i64::MAX),
            self.0.validity(),
        );
        if now < validity.not_before.timestamp() {
            Err(CertificateError::NotValidYet)
        } else if now > validity.not_after.timestamp() {
            Err(CertificateError::Expired)
        } else {
            Ok(())
        }
    }

    /// Whether the common name of the certificate matches `name`. `*` stands for the first label.
    pub(super) fn has_common_name(&self, name: &ServerName<'_>) -> bool {
        let wanted = name.to_str();
        let wildcard = match (name, wanted.split_once('.')) {
            (ServerName::DnsName(_), Some((_, domain))) => format!("*.{domain}"),
            _ => wanted.to_string(),
        };
        let mut names = self.0.subject().iter_common_name().map(|name| name.as_slice());
        names.any(|name| {
            name.eq_ignore_ascii_case(wanted.as_bytes()) || name.eq_ignore_ascii_case(wildcard.as_bytes())
        })
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.0.issuer().as_raw() == self.0.subject().as_raw()
    }

    pub(super) fn has_issued(
        &self,
        other: &Certificate<'_>,
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> bool {
        let other = &other.0;
        self.0.subject().as_raw() == other.issuer().as_raw()
            && algorithms.iter().any(|algorithm| {
                is_algorithm(&other.signature_algorithm, &algorithm.signature_alg_id())
                    && self.has_signed(
                        other.tbs_certificate.as_ref(),
                        &other.signature_value.data,
                        *algorithm,
                    )
            })
    }

    pub(super) fn has_signed(
        &self,
        message: &[u8],
        signature: &[u8],
        algorithm: &dyn SignatureVerificationAlgorithm,
    ) -> bool {
        let key = self.0.public_key();
        is_algorithm(&key.algorithm, &algorithm.public_key_alg_id())
            && algorithm
                .verify_signature(&key.subject_public_key.data, message, signature)
                .is_ok()
    }
}

/// Whether a certificate names the algorithm that `rustls` knows by this encoding: an object identifier, and its parameters if it has any.
fn is_algorithm(named: &AlgorithmIdentifier<'_>, encoded: &[u8]) -> bool {
    fn content<'a>(parameters: &'a Any<'_>) -> (u32, &'a [u8]) {
        (parameters.tag().0, parameters.data)
    }
    Oid::from_der(encoded).is_ok_and(|(rest, identifier)| {
        let parameters = Any::from_der(rest).ok().map(|(_, parameters)| parameters);
        named.algorithm == identifier && named.parameters().map(content) == parameters.as_ref().map(content)
    })
}
