//! The client for nodes with the setting `lease-reads`, which has no effect on a client that does not ask for it.

use proto::raft::Consistency;
use record::Operation;

use super::client::Raft;
use crate::call::Call;
use crate::outcome::{Disposition, Obstacle};
use crate::target::protobuf::put_number;
use crate::target::{Launch, Malformed, NodeStatus, Reply, Target};
use crate::wire::{Method, RpcStatus};

/// Like [`Raft`], but it lets the leader serve reads of a key under its lease.
#[derive(Debug)]
pub(super) struct LeaseReads;

impl Target for LeaseReads {
    fn encode(&self, call: &Call, body: &mut Vec<u8>) {
        Raft.encode(call, body);
        if let Call::Get { .. } = call {
            put_number(2, Consistency::Lease as u64, body);
        }
    }

    /// The consistency field then occurs twice, and the last one counts.
    fn encode_serializable(&self, call: &Call, body: &mut Vec<u8>) {
        Raft.encode_serializable(call, body);
    }

    fn scheme(&self) -> &'static str {
        Raft.scheme()
    }

    fn supports(&self, operation: Operation) -> bool {
        Raft.supports(operation)
    }

    fn method(&self, call: &Call) -> Method {
        Raft.method(call)
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        Raft.answer(call, body)
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        Raft.disposition(status)
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        Raft.obstacle(status)
    }

    fn leader_hint<'a>(&self, status: &'a RpcStatus) -> (Option<&'a str>, Option<&'a str>) {
        Raft.leader_hint(status)
    }

    fn gives_leader_hints(&self) -> bool {
        Raft.gives_leader_hints()
    }

    fn only_leaders_write(&self) -> bool {
        Raft.only_leaders_write()
    }

    fn probe(&self) -> Method {
        Raft.probe()
    }

    fn encode_probe(&self, body: &mut Vec<u8>) {
        Raft.encode_probe(body);
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        Raft.probed(body)
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Raft.launch()
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use proto::raft::GetRequest;

    use super::*;
    use crate::target::encode;

    #[test]
    fn a_read_asks_for_the_lease_unless_it_may_be_stale() {
        for (may_be_stale, expected) in [(false, Consistency::Lease), (true, Consistency::Stale)] {
            let mut body = Vec::new();
            encode(&LeaseReads, &Call::Get { key: "k".into() }, may_be_stale, &mut body);
            let request = GetRequest::decode(&body[..]).unwrap();
            assert_eq!((request.key.as_str(), request.consistency()), ("k", expected));
        }
    }
}
