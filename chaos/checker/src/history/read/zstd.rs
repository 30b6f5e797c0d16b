//! Decompresses zstd (RFC 8878) as the `zstd` program does.
//!
//! `ruzstd` decodes the blocks of one frame. This module adds several frames in a row, skippable frames, the comparison of size and
//! checksum, and the text of a truncated file up to its last complete block.

use std::io::{self, BufRead, BufReader, ErrorKind, Read};

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// An empty last block, and a checksum. The decoder holds back a window of text, usually megabytes, until its frame ends.
const END_OF_FRAME: [u8; 7] = [1, 0, 0, 0, 0, 0, 0];

/// The type of a block that repeats one byte: its header has the length of the text, not of the block.
const RLE_BLOCK: u32 = 1;

/// The text of a zstd stream. A truncated stream ends with [`ErrorKind::UnexpectedEof`].
pub(super) struct ZstdDecoder<R> {
    input: BufReader<R>,
    frame: FrameDecoder,
    /// The length of the text that the frame has returned so far.
    frame_bytes: u64,
    /// The current block, with its header.
    block: Vec<u8>,
    is_truncated: bool,
}

impl<R: Read> ZstdDecoder<R> {
    pub(super) fn new(input: R) -> ZstdDecoder<R> {
        ZstdDecoder {
            input: BufReader::new(input),
            frame: FrameDecoder::new(),
            frame_bytes: 0,
            block: Vec::new(),
            is_truncated: false,
        }
    }

    /// Reads the header of the next frame that is not skippable. Returns `false` at the end of the input.
    fn begin_frame(&mut self) -> io::Result<bool> {
        while !self.input.fill_buf()?.is_empty() {
            match self.frame.reset(&mut self.input) {
                Ok(()) => {
                    self.frame_bytes = 0;
                    return Ok(true);
                }
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    let mut skipped = self.input.by_ref().take(length.into());
                    if io::copy(&mut skipped, &mut io::sink())? < u64::from(length) {
                        return Err(ErrorKind::UnexpectedEof.into());
                    }
                }
                Err(error) => return Err(io_error(error)),
            }
        }
        Ok(false)
    }

    /// Reads a whole block, so that the decoder never sees a part of one.
    fn read_block(&mut self) -> io::Result<()> {
        let mut header = [0; 4];
        self.input.read_exact(&mut header[..3])?;
        let bits = u32::from_le_bytes(header);
        let length = if (bits >> 1) & 0b11 == RLE_BLOCK { 1 } else { bits >> 3 };
        self.block.resize(3 + length as usize, 0);
        self.block[..3].copy_from_slice(&header[..3]);
        self.input.read_exact(&mut self.block[3..])
    }

    fn decode_block(&mut self) -> io::Result<()> {
        let one = BlockDecodingStrategy::UptoBlocks(1);
        let decoded = match self.read_block() {
            // The checksum follows the last block.
            Ok(()) => self.frame.decode_blocks(self.block.as_slice().chain(&mut self.input), one),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                self.is_truncated = true;
                self.frame.decode_blocks(END_OF_FRAME.as_slice(), one)
            }
            Err(error) => return Err(error),
        };
        match decoded.map_err(io_error) {
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => self.is_truncated = true,
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Compares the text of a finished frame with its size and checksum, if it has them.
    fn verify_frame(&self) -> io::Result<()> {
        let (size, checksum) = (self.frame.content_size(), self.frame.get_checksum_from_data());
        let has_size = size == 0 || size == self.frame_bytes;
        if has_size && (checksum.is_none() || checksum == self.frame.get_calculated_checksum()) {
            return Ok(());
        }
        let problem = "the decompressed text does not match the size or the checksum of its zstd frame";
        Err(io::Error::new(ErrorKind::InvalidData, problem))
    }
}

impl<R: Read> Read for ZstdDecoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes = self.frame.read(buffer)?;
            self.frame_bytes += bytes as u64;
            if bytes > 0 || buffer.is_empty() {
                return Ok(bytes);
            }
            if self.is_truncated {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if self.frame.is_finished() {
                self.verify_frame()?;
                if !self.begin_frame()? {
                    return Ok(0);
                }
            }
            self.decode_block()?;
        }
    }
}

/// An error in reading a header or a checksum keeps its kind. All others mean damage: blocks are complete when they are decoded.
fn io_error(error: FrameDecoderError) -> io::Error {
    use ReadFrameHeaderError as Header;
    match error {
        FrameDecoderError::FailedToReadChecksum(error)
        | FrameDecoderError::ReadFrameHeaderError(
            Header::MagicNumberReadError(error)
            | Header::FrameDescriptorReadError(error)
            | Header::WindowDescriptorReadError(error)
            | Header::DictionaryIdReadError(error)
            | Header::FrameContentSizeReadError(error),
        ) => error,
        error => io::Error::new(ErrorKind::InvalidData, error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "one\ntwo\ntwo\ntwo\ntwo\ntwo\ntwo\ntwo\n";
    /// The text as compressed by `zstd -19`: a header of 6 bytes, one block, and a checksum of 4 bytes.
    const FRAME: [u8; 26] = [
        0x28, 0xb5, 0x2f, 0xfd, 0x04, 0x68, 0x6d, 0x00, 0x00, 0x38, 0x6f, 0x6e, 0x65, 0x0a, 0x74, 0x77, 0x6f,
        0x01, 0x00, 0x96, 0x6b, 0x04, 0xac, 0x5d, 0x9e, 0x50,
    ];
    const SKIPPABLE: [u8; 10] = [0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7];

    /// The text, and the error after it.
    fn decoded(parts: &[&[u8]]) -> (String, Option<ErrorKind>) {
        let mut text = Vec::new();
        let end = ZstdDecoder::new(parts.concat().as_slice()).read_to_end(&mut text);
        (String::from_utf8_lossy(&text).into_owned(), end.err().map(|error| error.kind()))
    }

    #[test]
    fn frames_follow_each_other() {
        assert_eq!(decoded(&[&FRAME]), (TEXT.to_owned(), None));
        assert_eq!(decoded(&[&FRAME, &SKIPPABLE, &FRAME, &SKIPPABLE]), (TEXT.repeat(2), None));
        // Without a checksum; the only block repeats one byte five times.
        let repeated = [0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x68, (5 << 3) | 0b011, 0, 0, b'a'];
        assert_eq!(decoded(&[&repeated, &FRAME]), (format!("aaaaa{TEXT}"), None));
    }

    #[test]
    fn a_truncated_stream_yields_its_complete_blocks() {
        let truncated = |times: usize| (TEXT.repeat(times), Some(ErrorKind::UnexpectedEof));
        for length in 1..FRAME.len() {
            let has_block = length >= FRAME.len() - 4;
            assert_eq!(
                decoded(&[&FRAME, &FRAME[..length]]),
                truncated(1 + usize::from(has_block)),
                "{length}"
            );
        }
        assert_eq!(decoded(&[&FRAME, &SKIPPABLE[..9]]), truncated(1));
        // The block is not the last one, so all its text is still in the window.
        let mut unfinished = FRAME;
        unfinished[6] &= !1;
        assert_eq!(decoded(&[&unfinished[..22]]), truncated(1));
    }

    #[test]
    fn damage_is_an_error() {
        let mut damaged = FRAME;
        damaged[10] ^= 1;
        // The frame header announces six bytes.
        let short = [0x28, 0xb5, 0x2f, 0xfd, 0x20, 6, (5 << 3) | 0b011, 0, 0, b'a'];
        for parts in [[&damaged[..], &[]], [&short, &[]], [&FRAME, b"garbage"]] {
            assert_eq!(decoded(&parts).1, Some(ErrorKind::InvalidData));
        }
    }
}
