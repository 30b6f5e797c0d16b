//! Packed integers for the script of a page.
//!
//! Protobuf varints (seven bits per byte, lowest first), compressed with gzip, which browsers can unpack, and encoded as
//! base64.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::{Compression, GzBuilder};

/// The largest input that gets the best compression. Beyond it, compression would take longer than all the rest of a page.
const BEST_COMPRESSION_BYTES_MAX: usize = 32 << 10;

/// Encodes integers.
#[derive(Debug, Default)]
pub(super) struct Packer(Vec<u8>);

impl Packer {
    pub(super) fn push(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }

    /// The base64 text.
    pub(super) fn finish(self) -> String {
        let level = if self.0.len() <= BEST_COMPRESSION_BYTES_MAX {
            Compression::best()
        } else {
            Compression::new(2)
        };
        // No timestamp or file name in the header, so that the output is reproducible.
        let mut gzip = GzBuilder::new().write(Vec::new(), level);
        gzip.write_all(&self.0).expect("writing to memory cannot fail");
        STANDARD.encode(gzip.finish().expect("writing to memory cannot fail"))
    }
}

#[cfg(test)]
pub(super) fn unpack(text: &str) -> Vec<u64> {
    let mut bytes = Vec::new();
    let packed = STANDARD.decode(text).expect("base64");
    std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(&packed[..]), &mut bytes).expect("gzip");
    let mut numbers = vec![0u64];
    let mut shift = 0;
    for byte in bytes {
        let last = numbers.len() - 1;
        numbers[last] |= u64::from(byte & 0x7f) << shift;
        shift += 7;
        if byte < 0x80 {
            numbers.push(0);
            shift = 0;
        }
    }
    numbers.pop();
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_any_size_round_trip() {
        let numbers = [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX];
        let mut packer = Packer::default();
        numbers.iter().for_each(|number| packer.push(*number));
        assert_eq!(unpack(&packer.finish()), numbers);
    }
}
