//! Recognizes the values that a load writes: `name:key:checksum:padding`. A history has only the name of one that is intact.

/// Hexadecimal digits of the checksum.
pub const CHECKSUM_DIGITS: usize = 8;
const HEX: &[u8; 16] = b"0123456789abcdef";

/// The name of a value if it is intact and belongs to `key`.
#[inline]
pub fn name_of<'a>(key: &str, value: &'a str) -> Option<&'a str> {
    let bytes = value.as_bytes();
    let name = bytes.iter().position(|byte| *byte == b':')?;
    let rest = bytes[name + 1..].strip_prefix(key.as_bytes())?.strip_prefix(b":")?;
    let (written, rest) = rest.split_at_checked(CHECKSUM_DIGITS)?;
    let padding = rest.strip_prefix(b":")?;
    let head = &bytes[..name + key.len() + 2];
    let checksum = crc32c::crc32c_append(crc32c::crc32c(head), padding);
    (hex(checksum) == written).then(|| &value[..name])
}

/// A checksum as a value has it.
#[inline]
pub fn hex(number: u32) -> [u8; CHECKSUM_DIGITS] {
    std::array::from_fn(|at| HEX[(number >> (28 - 4 * at)) as usize & 15])
}
