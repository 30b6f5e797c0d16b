//! When certificates expire. rustls checks that, but does not tell the time in advance.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use x509_parser::certificate::X509Certificate;
use x509_parser::parse_x509_certificate;

/// A node warns this long before its certificate expires.
pub(super) const WARN_BEFORE: Duration = Duration::from_secs(14 * 24 * 3600);

/// The first expiry among the certificates of a chain and the authority that has signed it. All are in DER.
pub(super) fn expiry<C: AsRef<[u8]>>(chain: &[C], authorities: &[C]) -> Option<SystemTime> {
    let chain = Vec::from_iter(readable(chain));
    let issuer = chain.last()?.issuer().as_raw();
    let not_after = |certificate: &X509Certificate<'_>| certificate.validity().not_after;
    // The list may have an authority twice, from before and after its renewal.
    let signers = readable(authorities).filter(|authority| authority.subject().as_raw() == issuer);
    let authority = signers.map(|authority| not_after(&authority)).max();
    let first = chain.iter().map(not_after).chain(authority).min()?;
    Some(UNIX_EPOCH + Duration::from_secs(first.timestamp().try_into().unwrap_or(0)))
}

fn readable<C: AsRef<[u8]>>(certificates: &[C]) -> impl Iterator<Item = X509Certificate<'_>> {
    let parsed = certificates.iter().map(|der| parse_x509_certificate(der.as_ref()));
    parsed.flatten().map(|(_, certificate)| certificate)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair, date_time_ymd};

    use super::*;

    fn params(name: &str, last_year: i32) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = date_time_ymd(last_year, 2, 3);
        params
    }

    #[test]
    fn a_certificate_expires_with_its_own_authority_at_the_latest() {
        let key = KeyPair::generate().unwrap();
        let authority = |name, year| params(name, year).self_signed(&key).unwrap().der().to_vec();
        let issuer = Issuer::new(params("ours", 2040), &key);
        let own = |year| params("node", year).signed_by(&key, &issuer).unwrap().der().to_vec();
        for (chain, authorities, year) in [
            (vec![own(1999)], vec![authority("ours", 2040)], 1999),
            (vec![own(2060)], vec![authority("ours", 2040)], 2040),
            (vec![own(2060)], vec![authority("theirs", 2040)], 2060),
            (vec![own(2060)], vec![authority("ours", 2040), authority("ours", 2055)], 2055),
            (vec![own(2060), own(2030)], vec![], 2030),
        ] {
            let found = humantime::format_rfc3339(expiry(&chain, &authorities).unwrap());
            assert_eq!(found.to_string(), format!("{year}-02-03T00:00:00Z"));
        }
        let whole = own(2030);
        for at in 0..whole.len() {
            assert_eq!(expiry(&[&whole[..at]], &[]), None);
            let mut damaged = whole.clone();
            damaged[at] ^= 0x81;
            // Parsing must not panic.
            expiry(&[damaged], &[]);
        }
    }
}
