//! The hosts of a peer, for checking its certificate.

use super::Members;
use crate::raft::NodeId;

/// The hosts of a peer.
pub(in crate::transport) struct Hosts {
    /// Hosts known so far, from the command line and from the log.
    pub(in crate::transport) names: Vec<String>,
    /// Whether the peer was reached at one of the addresses. If not, it may turn up at another host.
    pub(in crate::transport) found: bool,
}

impl Members {
    /// The hosts of a peer; `None` if the name is unknown.
    pub(in crate::transport) fn hosts_of(&self, name: &str) -> Option<Hosts> {
        let known = self.lock();
        let id = NodeId::of(name);
        known.names.get(&id).filter(|named| named.name == name)?;
        let slots = known.slots.iter().filter(|slot| slot.name.as_deref() == Some(name));
        let found = slots.clone().any(|slot| !slot.inactive);
        let configured = known.configured.as_ref();
        let member = configured.and_then(|configured| configured.members.get(&id));
        let addresses =
            slots.map(|slot| slot.address.as_str()).chain(member.map(|(_, address)| address.as_str()));
        let mut names: Vec<String> = addresses.filter_map(host).collect();
        names.sort_unstable();
        names.dedup();
        Some(Hosts { names, found })
    }
}

/// The host in `host:port`, without the brackets of an IPv6 address.
pub(crate) fn host(address: &str) -> Option<String> {
    let (host, _) = address.rsplit_once(':')?;
    let inside = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    Some(inside.unwrap_or(host).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_is_the_part_before_the_port() {
        for (address, expected) in [
            ("localhost:1", Some("localhost")),
            ("10.0.0.1:50051", Some("10.0.0.1")),
            ("[::1]:2", Some("::1")),
            ("", None),
        ] {
            assert_eq!(host(address).as_deref(), expected, "{address:?}");
        }
    }
}
