//! Encodes an image of one colour with varying opacity as a `data:` URL.
//!
//! The format is PNG with a palette (Portable Network Graphics, second edition, §11), with one byte per pixel for the
//! opacity. The image suits light and dark backgrounds.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::write::ZlibEncoder;
use flate2::{Compression, Crc};

/// A colour that is visible on light and dark backgrounds.
const COLOUR: [u8; 3] = [58, 124, 208];

/// Encodes the image, row by row from the top. `points` contains `width` bytes per row.
pub(super) fn data_url(width: usize, points: &[u8]) -> String {
    let height = points.len() / width.max(1);
    let mut png = b"\x89PNG\r\n\x1a\n".to_vec();
    let mut head = Vec::new();
    head.extend((width as u32).to_be_bytes());
    head.extend((height as u32).to_be_bytes());
    // 8 bits per pixel, with a palette; default compression, filter and interlace methods.
    head.extend([8, 3, 0, 0, 0]);
    chunk(&mut png, b"IHDR", &head);
    chunk(&mut png, b"PLTE", &COLOUR.repeat(256));
    chunk(&mut png, b"tRNS", &(0..=255).collect::<Vec<u8>>());
    let mut packed = ZlibEncoder::new(Vec::new(), Compression::best());
    for row in points.chunks_exact(width.max(1)) {
        // Filter type of the row: none.
        packed.write_all(&[0]).expect("writing to memory cannot fail");
        packed.write_all(row).expect("writing to memory cannot fail");
    }
    chunk(&mut png, b"IDAT", &packed.finish().expect("writing to memory cannot fail"));
    chunk(&mut png, b"IEND", &[]);
    format!("data:image/png;base64,{}", STANDARD.encode(png))
}

fn chunk(png: &mut Vec<u8>, kind: &[u8; 4], data: &[u8]) {
    let mut sum = Crc::new();
    sum.update(kind);
    sum.update(data);
    png.extend((data.len() as u32).to_be_bytes());
    png.extend(kind);
    png.extend(data);
    png.extend(sum.sum().to_be_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_matches_the_standard() {
        let mut png = Vec::new();
        chunk(&mut png, b"IEND", &[]);
        assert_eq!(png[8..], [0xae, 0x42, 0x60, 0x82]);
        assert!(data_url(2, &[0, 255, 128, 3]).starts_with("data:image/png;base64,iVBORw0KGgo"));
    }
}
