//! Packed histograms in HdrHistogram's V2 encoding. In memory they are uncompressed, which takes microseconds to encode
//! and about the same space. In files and on the wire they are compressed, which takes a millisecond.
//!
//! Payloads are validated when they are parsed, so unpacking cannot fail later. Allocations are limited by the size of
//! the input, and by [`HISTOGRAM_BYTES_MAX`].

use std::borrow::Cow;
use std::io::{Read, Write};
use std::sync::Arc;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::{DeserializeError, Deserializer, Serializer, V2Serializer};

/// Maximum size of an uncompressed encoding; any histogram with three digits is smaller.
pub const HISTOGRAM_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// `0x1c849303` and the word size, as in Java's `V2EncodingCookieBase | 0x10`.
const PLAIN: u32 = 0x1c84_9313;
/// `0x1c849304` and the word size, as in Java's `V2CompressedEncodingCookieBase | 0x10`.
const COMPRESSED: u32 = 0x1c84_9314;
/// Cookie, payload length, normalizing offset, digits, lowest and highest value, ratio.
const HEADER_BYTES: usize = 40;

/// Java writes padding, some ports do not.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Why a payload is not a histogram.
#[derive(Debug, thiserror::Error)]
pub enum PayloadError {
    /// Not base64.
    #[error("the histogram is not base64")]
    Base64(#[source] base64::DecodeError),
    /// Shorter than its header says.
    #[error("the histogram is truncated")]
    Short,
    /// Decompression failed.
    #[error("the histogram cannot be decompressed")]
    Inflate(#[source] std::io::Error),
    /// Larger than [`HISTOGRAM_BYTES_MAX`].
    #[error("the histogram is larger than {HISTOGRAM_BYTES_MAX} bytes")]
    TooLarge,
    /// Not the V2 encoding.
    #[error(
        "the histogram is not V2 encoded (it starts with {0:#010x}); write it with HdrHistogram 2.1 or later"
    )]
    Encoding(u32),
    /// Invalid header or counts.
    #[error("the histogram is damaged")]
    Damaged(#[source] DeserializeError),
}

/// A valid histogram in the plain encoding. Copies of a log share it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Payload(Arc<[u8]>);

impl Payload {
    pub(super) fn pack(histogram: &Histogram<u64>) -> Payload {
        let mut bytes = Vec::new();
        V2Serializer::new()
            .serialize(histogram, &mut bytes)
            .expect("writing to memory cannot fail, and any histogram can be encoded");
        Payload(bytes.into())
    }

    /// Returns the histogram as well, because validation has to unpack it.
    pub(super) fn from_base64(text: &str) -> Result<(Payload, Histogram<u64>), PayloadError> {
        let bytes = BASE64.decode(text).map_err(PayloadError::Base64)?;
        let plain = plain(&bytes)?;
        let (histogram, length) = decode_plain(&plain)?;
        Ok((Payload(plain[..length].into()), histogram))
    }

    pub(super) fn to_base64(&self) -> String {
        BASE64.encode(self.compressed())
    }

    /// The compressed form in files and messages, identical to that of `V2DeflateSerializer`.
    pub(super) fn compressed(&self) -> Vec<u8> {
        let mut body = ZlibEncoder::new(Vec::new(), Compression::default());
        body.write_all(&self.0).expect("writing to memory cannot fail");
        let body = body.finish().expect("writing to memory cannot fail");
        let mut bytes = Vec::with_capacity(body.len() + 8);
        bytes.extend(COMPRESSED.to_be_bytes());
        bytes.extend((body.len() as u32).to_be_bytes());
        bytes.extend(body);
        bytes
    }

    pub(super) fn unpack(&self) -> Histogram<u64> {
        let (histogram, _) = decode_plain(&self.0).expect("payloads are validated when they are created");
        histogram
    }
}

pub(super) fn decode(bytes: &[u8]) -> Result<Histogram<u64>, PayloadError> {
    decode_plain(&plain(bytes)?).map(|(histogram, _)| histogram)
}

/// The plain encoding in `bytes`, which may be compressed.
fn plain(bytes: &[u8]) -> Result<Cow<'_, [u8]>, PayloadError> {
    match word(bytes, 0)? {
        PLAIN => Ok(Cow::Borrowed(bytes)),
        COMPRESSED => {
            let length = word(bytes, 4)? as usize;
            let body = bytes[8..].get(..length).ok_or(PayloadError::Short)?;
            let mut plain = Vec::new();
            // One more byte than allowed detects larger payloads. Reading to the end verifies the checksum.
            ZlibDecoder::new(body)
                .take(HISTOGRAM_BYTES_MAX + 1)
                .read_to_end(&mut plain)
                .map_err(PayloadError::Inflate)?;
            if plain.len() as u64 > HISTOGRAM_BYTES_MAX {
                return Err(PayloadError::TooLarge);
            }
            Ok(Cow::Owned(plain))
        }
        other => Err(PayloadError::Encoding(other)),
    }
}

/// The histogram, and the length of its encoding.
fn decode_plain(bytes: &[u8]) -> Result<(Histogram<u64>, usize), PayloadError> {
    let cookie = word(bytes, 0)?;
    if cookie != PLAIN {
        return Err(PayloadError::Encoding(cookie));
    }
    let length = word(bytes, 4)? as usize;
    // The deserializer allocates what the header says, so check that first.
    if bytes.len() < HEADER_BYTES || bytes.len() - HEADER_BYTES < length {
        return Err(PayloadError::Short);
    }
    let end = HEADER_BYTES + length;
    Deserializer::new()
        .deserialize(&mut &bytes[..end])
        .map(|histogram| (histogram, end))
        .map_err(PayloadError::Damaged)
}

fn word(bytes: &[u8], at: usize) -> Result<u32, PayloadError> {
    let word = bytes.get(at..at + 4).and_then(|word| word.try_into().ok());
    word.map(u32::from_be_bytes).ok_or(PayloadError::Short)
}
