//! The messages of the key-value service, each in a buffer of its own. tonic's codec has one buffer for each direction of a stream,
//! which keeps the size of its largest message until the stream ends.

use bytes::{BufMut as _, Bytes, BytesMut};
use prost::Message;
use tonic::Status;

use super::memory::Share;

/// gRPC's prefix of a message: a compression flag, and the length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// A whole message of a request.
pub(crate) struct Incoming {
    /// The prefix and the content.
    pub(crate) framed: Bytes,
    /// Its share of the budget for requests, unless it is small.
    pub(crate) share: Option<Share>,
}

impl Incoming {
    /// The caller keeps the share until the request has its result.
    pub(crate) fn decode<M: Message + Default>(self) -> Result<(M, Option<Share>), Status> {
        Ok((decode(self.framed.slice(PREFIX_BYTES..))?, self.share))
    }
}

/// Decodes a message without its prefix.
pub(crate) fn decode<M: Message + Default>(content: Bytes) -> Result<M, Status> {
    M::decode(content).map_err(|error| Status::internal(error.to_string()))
}

/// Encodes a message with its prefix.
pub(crate) fn encode(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut framed = BytesMut::with_capacity(PREFIX_BYTES + length);
    framed.put_u8(0);
    framed.put_u32(length as u32);
    message.encode(&mut framed).expect("there is room for it");
    framed.freeze()
}
