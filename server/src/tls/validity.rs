//! When certificates expire. rustls checks that, but does not tell the time in advance.

use std::time::{Duration, SystemTime};

/// A node warns this long before its certificate expires.
pub(super) const WARN_BEFORE: Duration = Duration::from_secs(14 * 24 * 3600);

/// DER tags.
const SEQUENCE: u8 = 0x30;
const VERSION: u8 = 0xa0;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

/// The fields of an X.509 certificate that matter here (RFC 5280, section 4.1).
struct Fields<'a> {
    issuer: &'a [u8],
    not_after: SystemTime,
    subject: &'a [u8],
}

/// The first expiry among the certificates of a chain and the authority that has signed it. All are in DER.
pub(super) fn expiry<C: AsRef<[u8]>>(chain: &[C], authorities: &[C]) -> Option<SystemTime> {
    let chain: Vec<Fields<'_>> = chain.iter().filter_map(|der| fields(der.as_ref())).collect();
    let issuer = chain.last()?.issuer;
    let authorities = authorities.iter().filter_map(|der| fields(der.as_ref()));
    // The list may have an authority twice, from before and after its renewal.
    let signers = authorities.filter(|authority| authority.subject == issuer);
    let authority = signers.map(|authority| authority.not_after).max();
    chain.iter().map(|fields| fields.not_after).chain(authority).min()
}

fn fields(mut der: &[u8]) -> Option<Fields<'_>> {
    let mut certificate = sequence(&mut der)?;
    let signed = &mut sequence(&mut certificate)?;
    // The version is optional, and the serial number follows it.
    if element(signed)?.0 == VERSION {
        element(signed)?;
    }
    let _algorithm = sequence(signed)?;
    let issuer = sequence(signed)?;
    let validity = &mut sequence(signed)?;
    let _not_before = element(validity)?;
    let (tag, not_after) = element(validity)?;
    Some(Fields {
        issuer,
        not_after: time(tag, not_after)?,
        subject: sequence(signed)?,
    })
}

fn sequence<'a>(der: &mut &'a [u8]) -> Option<&'a [u8]> {
    element(der).and_then(|(tag, content)| (tag == SEQUENCE).then_some(content))
}

/// Takes the next element, and returns its tag and its content.
fn element<'a>(der: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let (&[tag, first], rest) = der.split_first_chunk()?;
    let (len, rest) = match first {
        0..=0x7f => (usize::from(first), rest),
        0x81..=0x83 => {
            let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
            (
                digits.iter().fold(0, |len, digit| len << 8 | usize::from(*digit)),
                rest,
            )
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(len)?;
    *der = rest;
    Some((tag, content))
}

fn time(tag: u8, content: &[u8]) -> Option<SystemTime> {
    let century = match (tag, content.first()?) {
        (UTC_TIME, b'0'..=b'4') => "20",
        (UTC_TIME, _) => "19",
        (GENERALIZED_TIME, _) => "",
        _ => return None,
    };
    let mut text = century.to_owned() + std::str::from_utf8(content).ok()?;
    if !text.is_ascii() || text.len() != "YYYYMMDDhhmmssZ".len() {
        return None;
    }
    for (at, separator) in [(12, ':'), (10, ':'), (8, 'T'), (6, '-'), (4, '-')] {
        text.insert(at, separator);
    }
    humantime::parse_rfc3339(&text).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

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
        let own = |year| {
            params("node", year)
                .signed_by(&key, &issuer)
                .unwrap()
                .der()
                .to_vec()
        };
        for (chain, authorities, year) in [
            (vec![own(1999)], vec![authority("ours", 2040)], 1999),
            (vec![own(2060)], vec![authority("ours", 2040)], 2040),
            (vec![own(2060)], vec![authority("theirs", 2040)], 2060),
            (
                vec![own(2060)],
                vec![authority("ours", 2040), authority("ours", 2055)],
                2055,
            ),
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
