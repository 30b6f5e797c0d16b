//! The fields of an X.509 certificate (RFC 5280, section 4.1) that `rustls` does not show. It refuses version 1 and ignores the
//! common name, and the manuals of PostgreSQL and MariaDB make certificates that depend on both.

use std::time::{Duration, UNIX_EPOCH};

use rustls::CertificateError;
use rustls::pki_types::{ServerName, SignatureVerificationAlgorithm, UnixTime};

const BIT_STRING: u8 = 0x03;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
/// The object identifiers 2.5.4.3 and 2.5.29.17.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];

pub(super) struct Certificate<'a> {
    pub(super) is_version_1: bool,
    pub(super) has_alternative_names: bool,
    /// The public key with its algorithm, in DER.
    pub(super) key_info: &'a [u8],
    key_algorithm: &'a [u8],
    key: &'a [u8],
    issuer: &'a [u8],
    subject: Element<'a>,
    /// The first and the last second, as YYYYMMDDhhmmss.
    validity: [String; 2],
    signed: &'a [u8],
    signature_algorithm: &'a [u8],
    signature: &'a [u8],
}

impl<'a> Certificate<'a> {
    pub(super) fn read(der: &'a [u8]) -> Option<Certificate<'a>> {
        let [signed, signature_algorithm, signature] = Element::read(der)?.first()?;
        let mut fields = signed.children().peekable();
        let is_version_1 = fields.next_if(|field| field.tag == VERSION).is_none();
        // After the serial number and the algorithm.
        let issuer = fields.nth(2)?;
        let (validity, subject, key_info) = (fields.next()?, fields.next()?, fields.next()?);
        let extensions = fields.filter(|field| field.tag == EXTENSIONS);
        let mut extensions = extensions.flat_map(Element::children).flat_map(Element::children);
        let ([from, until], [key_algorithm, key]) = (validity.first()?, key_info.first()?);
        Some(Certificate {
            is_version_1,
            has_alternative_names: extensions
                .any(|extension| extension.value_of(ALTERNATIVE_NAMES).is_some()),
            key_info: key_info.whole,
            key_algorithm: key_algorithm.content,
            key: key.bits()?,
            issuer: issuer.content,
            subject,
            validity: [from.time()?, until.time()?],
            signed: signed.whole,
            signature_algorithm: signature_algorithm.content,
            signature: signature.bits()?,
        })
    }

    pub(super) fn check_time(&self, now: UnixTime) -> Result<(), CertificateError> {
        let now = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(now.as_secs()));
        let now: String = now.to_string().chars().filter(char::is_ascii_digit).collect();
        match &self.validity {
            [from, _] if now < *from => Err(CertificateError::NotValidYet),
            [_, until] if now > *until => Err(CertificateError::Expired),
            _ => Ok(()),
        }
    }

    /// Whether the common name of the certificate matches `name`. `*` stands for the first label.
    pub(super) fn has_common_name(&self, name: &ServerName<'_>) -> bool {
        let wanted = name.to_str();
        let wildcard = match (name, wanted.split_once('.')) {
            (ServerName::DnsName(_), Some((_, domain))) => format!("*.{domain}"),
            _ => wanted.to_string(),
        };
        let attributes = self.subject.children().flat_map(Element::children);
        let mut names = attributes.filter_map(|attribute| attribute.value_of(COMMON_NAME));
        names.any(|name| {
            name.eq_ignore_ascii_case(wanted.as_bytes()) || name.eq_ignore_ascii_case(wildcard.as_bytes())
        })
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.issuer == self.subject.content
    }

    pub(super) fn has_issued(
        &self,
        other: &Certificate<'_>,
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> bool {
        self.subject.content == other.issuer
            && algorithms.iter().any(|algorithm| {
                *algorithm.signature_alg_id() == *other.signature_algorithm
                    && self.has_signed(other.signed, other.signature, *algorithm)
            })
    }

    pub(super) fn has_signed(
        &self,
        message: &[u8],
        signature: &[u8],
        algorithm: &dyn SignatureVerificationAlgorithm,
    ) -> bool {
        *algorithm.public_key_alg_id() == *self.key_algorithm
            && algorithm.verify_signature(self.key, message, signature).is_ok()
    }
}

/// A value in DER.
#[derive(Clone, Copy)]
struct Element<'a> {
    tag: u8,
    content: &'a [u8],
    /// The encoded element, with tag and length.
    whole: &'a [u8],
}

impl<'a> Element<'a> {
    /// Reads the first element of `der`.
    fn read(der: &'a [u8]) -> Option<Element<'a>> {
        let (start, length) = match *der.get(1)? {
            short @ ..=0x7f => (2, usize::from(short)),
            long @ 0x81..=0x83 => {
                let digits = der.get(2..2 + usize::from(long & 0x7f))?;
                let length = digits
                    .iter()
                    .fold(0, |sum, digit| (sum << 8) | usize::from(*digit));
                (2 + digits.len(), length)
            }
            _ => return None,
        };
        let whole = der.get(..start + length)?;
        Some(Element {
            tag: whole[0],
            content: &whole[start..],
            whole,
        })
    }

    fn children(self) -> impl Iterator<Item = Element<'a>> {
        let mut rest = self.content;
        std::iter::from_fn(move || {
            let child = Element::read(rest)?;
            rest = &rest[child.whole.len()..];
            Some(child)
        })
    }

    /// The first `N` children of the element.
    fn first<const N: usize>(self) -> Option<[Element<'a>; N]> {
        Vec::from_iter(self.children().take(N)).try_into().ok()
    }

    /// The contents of the second element of a sequence, if the first is this object identifier.
    fn value_of(self, identifier: &[u8]) -> Option<&'a [u8]> {
        let [name, value] = self.first()?;
        (name.content == identifier).then_some(value.content)
    }

    fn bits(self) -> Option<&'a [u8]> {
        self.content.strip_prefix(&[0]).filter(|_| self.tag == BIT_STRING)
    }

    fn time(self) -> Option<String> {
        let digits = std::str::from_utf8(self.content).ok()?.strip_suffix('Z')?;
        match (self.tag, digits.len()) {
            (UTC_TIME, 12) if digits < "50" => Some(format!("20{digits}")),
            (UTC_TIME, 12) => Some(format!("19{digits}")),
            (GENERALIZED_TIME, 14) => Some(digits.to_owned()),
            _ => None,
        }
    }
}
