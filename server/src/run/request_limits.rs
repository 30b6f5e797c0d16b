//! Assembles the messages of a client's request on the regular path, and checks their limits as the data arrives.
//!
//! A message for which the node has no memory left is refused at its prefix, and does not wait. The HTTP/2 library releases the windows
//! of a stream and of its connection only together, so a few waiting streams would use up the window that the others need to finish.

use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use tonic::Status;

use super::batch_limit::OperationCount;
use super::methods::{Method, Service};
use crate::grpc::BATCH_OPERATIONS_MAX;
use crate::grpc::framing::{Incoming, PREFIX_BYTES};
use crate::grpc::memory::{Memory, Share};

/// The current message of one request.
pub(super) struct Assembler {
    method: Method,
    memory: Arc<Memory>,
    /// What has arrived of the message, with its prefix.
    buffer: Vec<u8>,
    /// The length of the message with its prefix, once the prefix has arrived.
    length: Option<usize>,
    operations: OperationCount,
    share: Option<Share>,
}

impl Assembler {
    pub(super) fn new(method: Method, memory: Arc<Memory>) -> Assembler {
        Assembler {
            method,
            memory,
            buffer: Vec::new(),
            length: None,
            operations: OperationCount::default(),
            share: None,
        }
    }

    /// Consumes all data, or that up to the end of a message of a stream, which it returns. An error ends the request.
    pub(super) fn take(&mut self, data: &mut Bytes) -> Result<Option<Incoming>, Status> {
        while !data.is_empty() {
            if self.is_complete() {
                return Err(Status::unimplemented("this method takes one message, and the request has more"));
            }
            let missing = self.length.unwrap_or(PREFIX_BYTES) - self.buffer.len();
            let part = &data[..missing.min(data.len())];
            if self.length.is_some() && self.method.takes_batches && self.operations.admit(part) < part.len()
            {
                let text = format!("a batch has at most {BATCH_OPERATIONS_MAX} operations");
                return Err(Status::invalid_argument(text));
            }
            self.buffer.extend_from_slice(part);
            data.advance(part.len());
            if let (None, Some(&prefix)) = (self.length, self.buffer.first_chunk()) {
                self.begin(prefix)?;
            }
            if self.is_complete() && !self.method.takes_one_message {
                return Ok(Some(self.message()));
            }
        }
        Ok(None)
    }

    /// The request has ended. Returns its message if its method takes only one.
    pub(super) fn end(&mut self) -> Result<Option<Incoming>, Status> {
        if self.is_complete() {
            Ok(Some(self.message()))
        } else if self.buffer.is_empty() {
            Ok(None)
        } else {
            Err(Status::internal("the request ends within a message"))
        }
    }

    /// How much has arrived of a message that has a share of the node's budget.
    pub(super) fn counted_bytes(&self) -> Option<usize> {
        self.share.as_ref().map(|_| self.buffer.len())
    }

    pub(super) fn is_memory_scarce(&self) -> bool {
        self.memory.requests.is_scarce()
    }

    fn begin(&mut self, [flag, length @ ..]: [u8; PREFIX_BYTES]) -> Result<(), Status> {
        if flag != 0 {
            return Err(Status::internal(
                "a message is marked as compressed, but its call names no compression",
            ));
        }
        let (length, limit) = (u32::from_be_bytes(length) as usize, self.method.request_bytes_max);
        if length > limit {
            return Err(Status::out_of_range(format!(
                "a message has {length} bytes; at most {limit} are allowed"
            )));
        }
        if self.method.service == Service::KeyValues {
            self.share = self.memory.admit_request(length)?;
        }
        self.buffer.reserve_exact(length);
        self.length = Some(PREFIX_BYTES + length);
        Ok(())
    }

    fn is_complete(&self) -> bool {
        self.length == Some(self.buffer.len())
    }

    fn message(&mut self) -> Incoming {
        (self.length, self.operations) = (None, OperationCount::default());
        Incoming { framed: std::mem::take(&mut self.buffer).into(), share: self.share.take() }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    fn message(length: usize) -> Bytes {
        let mut message = vec![0; PREFIX_BYTES + length];
        message[1..PREFIX_BYTES].copy_from_slice(&(length as u32).to_be_bytes());
        message.into()
    }

    #[test]
    fn a_message_counts_from_its_prefix_and_its_stream_keeps_nothing_of_it() {
        let memory: Arc<Memory> = Arc::default();
        let mut stream = Assembler::new(Method::of("/raft.KeyValueService/Batch"), memory.clone());
        let mut data = message(20_000);
        assert!(stream.take(&mut data.split_to(PREFIX_BYTES)).unwrap().is_none());
        assert_eq!(memory.requests.used(), 20_000);
        let whole = stream.take(&mut data).unwrap().unwrap();
        assert_eq!((&whole.framed, memory.requests.used()), (&message(20_000), 20_000));
        drop(whole);
        assert_eq!((memory.requests.used(), stream.buffer.capacity()), (0, 0));
    }

    #[test]
    fn only_large_requests_for_keys_need_room() {
        let memory: Arc<Memory> = Arc::default();
        let _others: Vec<_> = std::iter::from_fn(|| memory.requests.try_take(1 << 20)).collect();
        let reflection = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
        for (path, length, expected) in [
            ("/raft.KeyValueService/Put", 4096, None),
            ("/raft.KeyValueService/Put", 4097, Some(Code::ResourceExhausted)),
            ("/raft.KeyValueService/Put", 6 << 20, Some(Code::OutOfRange)),
            ("/raft.AdminService/TakeSnapshot", 16 << 10, None),
            (reflection, 17 << 10, Some(Code::OutOfRange)),
        ] {
            let mut request = Assembler::new(Method::of(path), memory.clone());
            let refusal = request.take(&mut message(length).slice(..PREFIX_BYTES)).err();
            assert_eq!(refusal.map(|error| error.code()), expected, "{path}, {length}");
        }
    }
}
