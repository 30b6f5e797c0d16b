//! The fields of an X.509 certificate (RFC 5280, section 4.1) that `rustls` does not show. It refuses version 1 and ignores the
//! common name, and the manuals of PostgreSQL and MariaDB make certificates that depend on both.

use rustls::CertificateError;
use rustls::pki_types::{ServerName, SignatureVerificationAlgorithm, UnixTime};
use x509_parser::asn1_rs::{Any, FromDer, Oid};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension, X509Extension};
use x509_parser::oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME;
use x509_parser::x509::{AlgorithmIdentifier, X509Version};

pub(super) struct Certificate<'a>(pub(super) X509Certificate<'a>);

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
        let (now, validity) = (i64::try_from(now.as_secs()).unwrap_or(i64::MAX), self.0.validity());
        if now < validity.not_before.timestamp() {
            Err(CertificateError::NotValidYet)
        } else if now > validity.not_after.timestamp() {
            Err(CertificateError::Expired)
        } else {
            Ok(())
        }
    }

    /// Whether the common name of the certificate matches `name`. `*` stands for the first of three or more labels.
    pub(super) fn has_common_name(&self, name: &ServerName<'_>) -> bool {
        let wanted = name.to_str();
        let wildcard = match (name, wanted.split_once('.')) {
            (ServerName::DnsName(_), Some((_, domain))) if domain.contains('.') => format!("*.{domain}"),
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

    /// Whether the other certificate names this one as its issuer. That says nothing about the signature.
    pub(super) fn is_named_by(&self, other: &Certificate<'_>) -> bool {
        let own_key = self.extensions().find_map(|extension| match extension {
            ParsedExtension::SubjectKeyIdentifier(key) => Some(key.0),
            _ => None,
        });
        let fits = |extension: &ParsedExtension<'_>| match extension {
            ParsedExtension::AuthorityKeyIdentifier(named) => {
                let keys = named.key_identifier.as_ref().zip(own_key);
                let mut issuers = named.authority_cert_issuer.iter().flatten();
                keys.is_none_or(|(named, own)| named.0 == own)
                    && named.authority_cert_serial.is_none_or(|serial| serial == self.0.raw_serial())
                    && issuers.all(|issuer| match issuer {
                        GeneralName::DirectoryName(name) => name.as_raw() == self.0.issuer().as_raw(),
                        _ => true,
                    })
            }
            _ => true,
        };
        self.0.subject().as_raw() == other.0.issuer().as_raw() && other.extensions().all(fits)
    }

    pub(super) fn extensions(&self) -> impl Iterator<Item = &ParsedExtension<'a>> {
        self.0.extensions().iter().map(X509Extension::parsed_extension)
    }

    pub(super) fn has_issued(
        &self,
        other: &Certificate<'_>,
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> bool {
        let is_named = self.is_named_by(other);
        let other = &other.0;
        is_named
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
            && algorithm.verify_signature(&key.subject_public_key.data, message, signature).is_ok()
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
