//! The messages of etcd's `Maintenance` service.

use prost::Message;

use crate::wire::Method;

pub(super) const STATUS: Method = Method::new("/etcdserverpb.Maintenance/Status");
pub(super) const HASH_KV: Method = Method::new("/etcdserverpb.Maintenance/HashKV");

/// `HashKVRequest`, and without a revision also `StatusRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct RevisionRequest {
    #[prost(uint64, tag = "1")]
    pub(super) revision: u64,
}

/// The relevant part of `StatusResponse`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<ResponseHeader>,
}

/// `ResponseHeader`.
#[derive(Clone, PartialEq, Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "3")]
    revision: u64,
}

/// `HashKVResponse`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct HashKvResponse {
    #[prost(uint32, tag = "2")]
    pub(super) hash: u32,
    #[prost(int64, tag = "3")]
    pub(super) compact_revision: i64,
}
