//! Counts the operations in the messages of a batch stream before they are decoded.
//!
//! An empty operation has two bytes, and takes over a hundred in memory. To decode a message full of them would take longer than an
//! election timeout.

use crate::grpc::BATCH_OPERATIONS_MAX;

/// The tag of `BatchRequest.operations`: field 1, with a length.
const OPERATION_TAG: u64 = 1 << 3 | 2;

/// The part of a protobuf field that the next byte belongs to.
#[derive(Default, Clone, Copy)]
enum Part {
    #[default]
    Tag,
    Varint,
    Length,
    /// This many more bytes of a value.
    Value(u64),
}

/// The position in one `BatchRequest`. It notices no mistakes: the decoder does.
#[derive(Default)]
pub(super) struct OperationCount {
    part: Part,
    /// The value and the number of bits of an unfinished varint.
    varint: (u64, u32),
    operations: usize,
}

impl OperationCount {
    /// Takes the next data of the message. Returns how many of its bytes come before the first operation that is too many.
    pub(super) fn admit(&mut self, all: &[u8]) -> usize {
        let mut data = all;
        while let Some(&byte) = data.first() {
            let taken = match self.part {
                Part::Value(bytes) => {
                    let taken = bytes.min(data.len() as u64);
                    self.part = Part::value(bytes - taken);
                    taken as usize
                }
                _ => {
                    self.take_varint(byte);
                    1
                }
            };
            if self.operations > BATCH_OPERATIONS_MAX {
                break;
            }
            data = &data[taken..];
        }
        all.len() - data.len()
    }

    fn take_varint(&mut self, byte: u8) {
        let (before, bits) = std::mem::take(&mut self.varint);
        let number = before | u64::from(byte & 0x7f).checked_shl(bits).unwrap_or(0);
        if byte >= 0x80 {
            self.varint = (number, bits.saturating_add(7));
            return;
        }
        self.part = match self.part {
            Part::Tag => {
                self.operations += usize::from(number == OPERATION_TAG);
                Part::after_tag(number)
            }
            Part::Length => Part::value(number),
            Part::Varint | Part::Value(_) => Part::Tag,
        };
    }
}

impl Part {
    fn after_tag(tag: u64) -> Part {
        match tag & 7 {
            0 => Part::Varint,
            1 => Part::Value(8),
            2 => Part::Length,
            5 => Part::Value(4),
            _ => Part::Tag,
        }
    }

    fn value(bytes: u64) -> Part {
        if bytes == 0 { Part::Tag } else { Part::Value(bytes) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use proptest::prelude::*;
    use prost::Message as _;
    use proto::raft::{BatchGet, BatchRequest, Operation, operation};

    use super::*;
    use crate::run::methods::Method;
    use crate::run::request_limits::Assembler;

    /// A message with unknown fields of every type, a read for each size of a key, and almost as many empty operations as are allowed.
    /// The fields and keys are full of what looks like a tag.
    fn message(key_sizes: &[usize]) -> Vec<u8> {
        let get = |&size: &usize| Operation {
            kind: (size > 0)
                .then(|| operation::Kind::Get(BatchGet { key: "\n".repeat(size), consistency: 0 })),
            ..Operation::default()
        };
        let mut body = [&[0x10, 0x8a, 10, 0x12, 2, 10, 10, 0x11][..], &[10; 8], &[0x15], &[10; 4]].concat();
        let operations = key_sizes.iter().map(get).collect();
        body.extend(BatchRequest { operations }.encode_to_vec());
        body.extend([10, 0].repeat(BATCH_OPERATIONS_MAX - 5));
        [&[0][..], &(body.len() as u32).to_be_bytes(), &body].concat()
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn each_message_is_counted_by_itself_however_the_stream_is_cut(
            messages in prop::collection::vec(prop::collection::vec(prop_oneof![Just(0), 0_usize..300], 0..7), 0..4),
            piece in 1_usize..400,
        ) {
            let stream: Vec<u8> = messages.iter().flat_map(|sizes| message(sizes)).collect();
            let mut assembler = Assembler::new(Method::of("/raft.KeyValueService/Batch"), Arc::default());
            let mut admitted = Vec::new();
            let ended = stream.chunks(piece).map(Bytes::copy_from_slice).try_for_each(|mut data| {
                while let Some(message) = assembler.take(&mut data)? {
                    admitted.push(message.framed);
                }
                Ok::<_, tonic::Status>(())
            });
            let valid: Vec<_> = messages.iter().take_while(|sizes| sizes.len() <= 5).map(|sizes| message(sizes)).collect();
            prop_assert_eq!(ended.is_err(), valid.len() < messages.len());
            prop_assert_eq!(admitted, valid);
        }
    }
}
