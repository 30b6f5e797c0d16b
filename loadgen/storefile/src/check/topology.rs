//! Addresses, fixed ports and shards.

use super::Check;
use crate::model::{Addresses, AffectedNodes, Assumption, Network};

/// Only root may listen on a lower port.
const UNPRIVILEGED_PORT_MIN: u16 = 1024;

impl Check<'_> {
    pub(super) fn topology(&mut self) {
        self.fixed_ports();
        let file = self.file;
        if file.has_own_addresses() && file.node.network == Network::Host {
            let place = self.source.find(file.node.location(), "network");
            self.refuse(
                place,
                "nodes with addresses of their own need network namespaces",
                "leave out `network: host`",
            );
        }
        if let Some(observer) =
            file.observer.as_ref().filter(|_| file.has_own_addresses() || file.shards.is_some())
        {
            let message = "a built-in observer knows neither shards nor an address for each node";
            self.refuse(
                observer.location(),
                message,
                "leave it out: `status` or `leader` then tells the roles",
            );
        }
        if file.shards.is_some() {
            self.refuse_single_group();
        }
    }

    /// The further placeholders of `status` and `leader`.
    pub(super) fn shard_placeholders(&self) -> Vec<String> {
        self.file.shards.iter().map(|_| "key".to_owned()).collect()
    }

    fn fixed_ports(&mut self) {
        let file = self.file;
        for (name, number) in &file.fixed_ports {
            let place = self.source.key(number, name);
            self.one_of(place, name, "port", &self.port_names());
            let mut earlier = file.fixed_ports.iter().take_while(|(other, _)| *other != name);
            if **number < UNPRIVILEGED_PORT_MIN {
                let advice = format!("give the store a number from {UNPRIVILEGED_PORT_MIN} on");
                self.refuse(number.location(), format!("a node cannot listen on port {}", **number), advice);
            } else if let Some((other, _)) = earlier.find(|(_, other)| other.value == number.value) {
                let advice = format!("for TCP and UDP at one number, write `{other}/tcp+udp` in `ports`");
                self.refuse(number.location(), format!("`{other}` has this number too"), advice);
            }
            if let Some(shared) =
                file.addresses.as_ref().filter(|addresses| addresses.value == Addresses::Shared)
            {
                self.refuse(
                    shared.location(),
                    "nodes with `fixed_ports` cannot share an address",
                    "leave out `addresses`",
                );
            }
        }
    }

    /// Refuses what only makes sense if every node has every key.
    fn refuse_single_group(&mut self) {
        let file = self.file;
        let assumptions = file.assume.iter().filter(|assumption| {
            matches!(
                assumption.value,
                Assumption::ComparableIndexes | Assumption::TermPerLeader | Assumption::LocalReads
            )
        });
        let mut found: Vec<_> =
            assumptions.map(|assumption| (assumption.location(), "this assumption")).collect();
        found.extend(file.guarantees_of.as_ref().map(|name| (name.location(), "`guarantees_of`")));
        found.extend(file.operators.transfer.as_ref().map(|request| (request.location(), "`transfer`")));
        let counting = file
            .guarantees
            .iter()
            .filter(|entry| matches!(entry.of, AffectedNodes::Majority | AffectedNodes::All));
        found.extend(counting.map(|entry| (entry.location(), "this entry's `of`")));
        for (place, what) in found {
            self.refuse(place, format!("{what} is only for a store without `shards`"), "leave it out");
        }
    }
}
