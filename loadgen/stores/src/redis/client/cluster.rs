//! Redis Cluster: <https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/>.
//!
//! A node decides whether it has the slot before it executes a command, so `MOVED`, `ASK`, `TRYAGAIN` and `CLUSTERDOWN` all mean that
//! the command was not executed.

use std::sync::Arc;

use super::{Redis, status};
use crate::target::crc16::crc16;
use crate::target::{Shard, Sharding, SlotRedirect, Target};
use crate::wire::RpcStatus;

const SLOTS: usize = 16_384;

/// The metadata fields of a redirect.
const SLOT: &str = "slot";
const ADDRESS: &str = "address";

impl Sharding for Redis {
    fn slots(&self) -> usize {
        SLOTS
    }

    /// Of a key with a hash tag, as in `{user}1`, only the tag counts.
    fn slot(&self, key: &str) -> usize {
        let tag = key.split_once('{').and_then(|(_, rest)| rest.split_once('}'));
        let hashed = tag.map(|(tag, _)| tag).filter(|tag| !tag.is_empty());
        usize::from(crc16(hashed.unwrap_or(key).as_bytes())) % SLOTS
    }

    fn shards(&self, status: &[u8]) -> Vec<Shard> {
        status::shards(status)
    }

    fn redirect<'a>(&self, error: &'a RpcStatus) -> Option<SlotRedirect<'a>> {
        Some(SlotRedirect {
            slot: error.field(SLOT)?.parse().ok()?,
            address: error.field(ADDRESS)?,
            is_temporary: error.message.starts_with("ASK "),
        })
    }

    fn importing(&self) -> Arc<dyn Target> {
        Arc::new(Redis { is_asking: true, ..self.clone() })
    }
}

/// The error for `MOVED 3999 10.0.0.1:6379` or `ASK …` from the node at `asked`. Errors are counted by their text, so the text has no slot.
pub(super) fn redirect(message: &str, asked: &str) -> Option<RpcStatus> {
    let (code @ ("MOVED" | "ASK"), rest) = message.split_once(' ')? else {
        return None;
    };
    let (slot, endpoint) = rest.split_once(' ')?;
    let (host, port) = endpoint.rsplit_once(':')?;
    let address = address(host, port.parse().ok()?, asked)?;
    let error = RpcStatus::of_store(format!("{code} to {address}"));
    Some(error.with_field(SLOT, slot).with_field(ADDRESS, &address))
}

/// `host:port` of a node that the node at `asked` has named. An empty host means the host of `asked`, and `?` an unknown host.
pub(super) fn address(host: &str, port: u16, asked: &str) -> Option<String> {
    match host {
        "?" => None,
        "" => asked.rsplit_once(':').map(|(host, _)| format!("{host}:{port}")),
        _ if host.contains(':') && !host.starts_with('[') => Some(format!("[{host}]:{port}")),
        _ => Some(format!("{host}:{port}")),
    }
}

/// The ID and the address of each working node in the answer to `CLUSTER NODES`. `CLUSTER SLOTS` omits a replica until its offset is known.
pub(in crate::redis) fn members(nodes: &str, asked: &str) -> Vec<(String, String)> {
    let member = |line: &str| {
        let [id, endpoint, flags, ..] = Vec::from_iter(line.split(' '))[..] else { return None };
        let is_away = flags.split(',').any(|flag| ["fail", "fail?", "handshake", "noaddr"].contains(&flag));
        let (ip, port) = endpoint.split_once('@')?.0.rsplit_once(':')?;
        let host = endpoint.split(',').nth(1).filter(|name| !name.is_empty()).unwrap_or(ip);
        let address = address(host, port.parse().ok()?, asked)?;
        (!is_away && !address.contains(char::is_control)).then(|| (status::short(id), address))
    };
    nodes.lines().filter_map(member).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_those_of_cluster_keyslot() {
        let slot = |key| Redis::REDIS.slot(key);
        assert_eq!([slot("123456789"), slot("foo"), slot("")], [0x31c3, 12_182, 0]);
        assert_eq!([slot("{foo}1"), slot("a{foo}{bar}")], [12_182; 2]);
        assert_eq!(slot("a{{bar}}"), slot("{bar"));
        assert_ne!(slot("foo{}{bar}"), slot("bar"));
    }

    #[test]
    fn a_redirect_names_a_node_in_any_form() {
        for (message, expected) in [
            ("MOVED 7 10.0.0.1:2", Some(("10.0.0.1:2", false))),
            ("ASK 7 db2.example:2", Some(("db2.example:2", true))),
            ("MOVED 7 ::1:2", Some(("[::1]:2", false))),
            ("MOVED 7 :2", Some(("seed:2", false))),
            ("MOVED 7 ?:2", None),
            ("MOVED 7", None),
            ("ERR 7 a:2", None),
        ] {
            let error = redirect(message, "seed:1");
            let expected =
                expected.map(|(address, is_temporary)| SlotRedirect { slot: 7, address, is_temporary });
            let found = error.as_ref().and_then(|error| Redis::REDIS.redirect(error));
            assert_eq!(found, expected, "{message}");
        }
    }

    #[test]
    fn members_are_the_nodes_that_work() {
        let nodes = "a :7000@17000 myself,master - 0 0 1 connected 0-16383\n\
                     b 10.0.0.2:7001@17001,db2 slave a 0 0 1 connected\n\
                     c ::1:7002@17002,,tls-port=0 slave a 0 0 1 connected\n\
                     d 10.0.0.4:7003@17003 slave,fail a 0 0 1 disconnected\n";
        let expected = [("a", "db1:7000"), ("b", "db2:7001"), ("c", "[::1]:7002")];
        assert_eq!(members(nodes, "db1:7000"), expected.map(|(id, at)| (id.to_owned(), at.to_owned())));
    }
}
