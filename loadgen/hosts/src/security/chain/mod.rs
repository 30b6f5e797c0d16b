//! Finds the chain of a server's certificate, and checks it as `openssl verify -purpose sslserver` does.
//!
//! `rustls` takes every trusted certificate for a root that may sign anything at any time, and ignores the usage of keys. So the chain is
//! built and checked here, and `rustls` then gets exactly this chain, for its own rules and the name constraints.

use std::sync::Arc;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError, RootCertStore};
use x509_parser::extensions::{GeneralName, NameConstraints, ParsedExtension};

use super::certificate::Certificate;

/// The most certificates in a chain, as in `rustls`. This also ends a cycle of authorities.
const LENGTH_MAX: usize = 8;

/// The certificates that a client trusts, each with its subject.
#[derive(Debug, Default)]
pub(super) struct Trusted(Vec<(Vec<u8>, CertificateDer<'static>)>);

/// A certificate of a chain.
struct Link<'a> {
    der: &'a CertificateDer<'a>,
    certificate: Certificate<'a>,
}

impl<'a> Link<'a> {
    fn read(der: &'a CertificateDer<'a>) -> Option<Link<'a>> {
        Certificate::read(der).map(|certificate| Link { der, certificate })
    }
}

impl Trusted {
    pub(super) fn add(&mut self, der: CertificateDer<'static>) -> Result<(), CertificateError> {
        let certificate = Certificate::read(&der).ok_or(CertificateError::BadEncoding)?;
        let subject = certificate.0.subject().as_raw().to_vec();
        drop(certificate);
        self.0.push((subject, der));
        Ok(())
    }

    /// Checks everything about the certificate of a server but its name. `sent` are the others that the server has sent.
    pub(super) fn check(
        &self,
        shown: &CertificateDer<'_>,
        sent: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> Result<(), Error> {
        let chain = self.chain(shown, sent, now, algorithms)?;
        for (depth, link) in chain.iter().enumerate() {
            link.certificate.check_time(now)?;
            check_extensions(&link.certificate)?;
            match depth {
                0 => check_server(&link.certificate)?,
                _ => check_authority(&link.certificate, &chain[..depth], depth + 1 == chain.len())?,
            }
        }
        match &chain[..] {
            [server, between @ .., root] if !server.certificate.is_version_1() => {
                let mut roots = RootCertStore::empty();
                roots.add(root.der.clone())?;
                let between = Vec::from_iter(between.iter().map(|link| link.der.clone()));
                let server = ParsedCertificate::try_from(shown)?;
                verify_server_cert_signed_by_trust_anchor(&server, &roots, &between, now, algorithms)
            }
            _ => Ok(()),
        }
    }

    /// The certificates from that of the server to a trusted one that is its own issuer. Each is signed by the next.
    fn chain<'a>(
        &'a self,
        shown: &'a CertificateDer<'a>,
        sent: &'a [CertificateDer<'a>],
        now: UnixTime,
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> Result<Vec<Link<'a>>, CertificateError> {
        let mut last = Link::read(shown).ok_or(CertificateError::BadEncoding)?;
        let mut chain = Vec::new();
        while !last.certificate.is_named_by(&last.certificate) && chain.len() < LENGTH_MAX {
            let name = last.certificate.0.issuer().as_raw();
            let trusted = self.0.iter().filter(|(subject, _)| subject == name);
            let issuer = |candidates: &mut dyn Iterator<Item = &'a CertificateDer<'a>>| {
                let issuers = candidates.filter_map(Link::read);
                let issuers = issuers.filter(|one| one.certificate.has_issued(&last.certificate, algorithms));
                // An authority may be there twice, from before and after its renewal.
                issuers.min_by_key(|one| one.certificate.check_time(now).is_err())
            };
            let next = issuer(&mut trusted.map(|(_, der)| der)).or_else(|| issuer(&mut sent.iter()));
            let Some(next) = next else { break };
            chain.push(std::mem::replace(&mut last, next));
        }
        let has_root = last.certificate.is_named_by(&last.certificate) && self.has(&last);
        chain.push(last);
        if has_root {
            Ok(chain)
        } else if chain.iter().any(|link| self.has(link)) {
            Err(refusal("the CA file has a part of its chain, but not the root; add that"))
        } else {
            Err(CertificateError::UnknownIssuer)
        }
    }

    fn has(&self, link: &Link<'_>) -> bool {
        self.0.iter().any(|(_, der)| **der == **link.der)
    }
}

/// What holds for each certificate of a chain.
fn check_extensions(certificate: &Certificate<'_>) -> Result<(), CertificateError> {
    use ParsedExtension as Is;
    if certificate.0.extensions_map().is_err() {
        return Err(refusal("a certificate of its chain has an extension twice"));
    }
    for extension in certificate.0.extensions() {
        match extension.parsed_extension() {
            Is::ExtendedKeyUsage(usage) if !usage.server_auth => {
                return Err(CertificateError::InvalidPurpose);
            }
            // These are the extensions of X.509 itself (2.5.29).
            Is::ParseError { .. } if extension.oid.as_bytes().starts_with(&[0x55, 0x1d]) => {
                return Err(CertificateError::BadEncoding);
            }
            Is::BasicConstraints(_)
            | Is::CertificatePolicies(_)
            | Is::CRLDistributionPoints(_)
            | Is::ExtendedKeyUsage(_)
            | Is::InhibitAnyPolicy(_)
            | Is::KeyUsage(_)
            | Is::NameConstraints(_)
            | Is::NSCertType(_)
            | Is::PolicyConstraints(_)
            | Is::PolicyMappings(_)
            | Is::SubjectAlternativeName(_) => {}
            _ if extension.critical => return Err(CertificateError::UnhandledCriticalExtension),
            _ => {}
        }
    }
    Ok(())
}

fn check_server(server: &Certificate<'_>) -> Result<(), CertificateError> {
    let is_for_servers = server.extensions().all(|extension| match extension {
        ParsedExtension::KeyUsage(usage) => {
            usage.digital_signature() || usage.key_encipherment() || usage.key_agreement()
        }
        ParsedExtension::NSCertType(usage) => usage.ssl_server(),
        _ => true,
    });
    is_for_servers.then_some(()).ok_or(CertificateError::InvalidPurpose)
}

/// Checks that an authority may sign the certificates `below` it, of which the server's is the first.
fn check_authority(
    authority: &Certificate<'_>,
    below: &[Link<'_>],
    is_root: bool,
) -> Result<(), CertificateError> {
    let has_key_usage = matches!(authority.0.key_usage(), Ok(Some(_)));
    let mut is_authority = is_root && (authority.is_version_1() || has_key_usage);
    for extension in authority.extensions() {
        match extension {
            ParsedExtension::BasicConstraints(constraints) => {
                is_authority = constraints.ca;
                let between = below[1..].iter().filter(|link| !link.certificate.is_self_issued()).count();
                if constraints.path_len_constraint.is_some_and(|most| between as u64 > most.into()) {
                    return Err(refusal("its chain is longer than the `pathlen` of an authority allows"));
                }
            }
            ParsedExtension::KeyUsage(usage) if !usage.key_cert_sign() => {
                return Err(refusal("the `keyUsage` of an issuer in its chain lacks `keyCertSign`"));
            }
            ParsedExtension::NameConstraints(constraints) if escapes(constraints, below) => {
                return Err(refusal(
                    "its authority has name constraints, so its names have to be alternative names (`subjectAltName`)",
                ));
            }
            _ => {}
        }
    }
    let no_authority = || refusal("an issuer in its chain is no authority: it lacks `CA:TRUE`");
    is_authority.then_some(()).ok_or_else(no_authority)
}

/// Whether a subject has a name that falls under the constraints for OpenSSL. `rustls` applies them only to alternative names.
fn escapes(constraints: &NameConstraints<'_>, below: &[Link<'_>]) -> bool {
    let subtrees = [&constraints.permitted_subtrees, &constraints.excluded_subtrees];
    let bases = || subtrees.into_iter().flatten().flatten().map(|subtree| &subtree.base);
    let is_host = |name: &GeneralName<'_>| matches!(name, GeneralName::DNSName(_));
    let server = &below[0].certificate.0;
    let Ok(Some(alternatives)) = server.subject_alternative_name() else {
        return true;
    };
    let common_name_counts = !alternatives.value.general_names.iter().any(is_host)
        && (server.subject().iter_common_name()).any(|name| name.as_slice().contains(&b'.'));
    let has_email = (below.iter()).any(|link| link.certificate.0.subject().iter_email().next().is_some());
    common_name_counts && bases().any(is_host)
        || has_email && bases().any(|name| matches!(name, GeneralName::RFC822Name(_)))
}

pub(super) fn refusal(why: &str) -> CertificateError {
    CertificateError::Other(OtherError(Arc::from(Box::<dyn std::error::Error + Send + Sync>::from(why))))
}

#[cfg(test)]
mod tests;
