//! Kinds of nodes.

use super::Check;
use super::names::is_word;
use crate::model::Kind;

const NODES_MAX: u32 = 9;
/// The words by which episodes name nodes in other ways.
const TARGETS: [&str; 11] = [
    "leader",
    "follower",
    "random",
    "all",
    "minority",
    "majority",
    "most-behind",
    "most-up-to-date",
    "successor",
    "rest",
    "source",
];

impl Check<'_> {
    pub(super) fn kinds(&mut self) {
        let file = self.file;
        let names = Vec::from_iter(file.kinds.iter().map(|kind| kind.name.as_str()));
        for kind in file.lists.values().filter_map(|list| list.kind.as_ref()) {
            self.one_of(kind.location(), kind, "kind", &names);
        }
        let Some(last) = file.kinds.last() else { return };
        file.kinds.iter().for_each(|kind| self.kind(kind));
        let place = last.nodes.location();
        if let Some(nodes) = file.kinds.nodes().filter(|nodes| *nodes > NODES_MAX) {
            self.refuse(
                place,
                format!("the kinds have {nodes} nodes together"),
                format!("allowed: up to {NODES_MAX}"),
            );
        }
        if let Some(port) =
            self.port_names().first().filter(|port| file.kinds.iter().all(|kind| !kind.has_port(port)))
        {
            self.refuse(
                file.ports.location(),
                format!("no kind has the port `{port}`, so clients have no node"),
                "put the port for clients first",
            );
        }
        if file.kinds.iter().all(|kind| kind.stores_keys == Some(false)) {
            self.refuse(place, "no kind stores keys", "leave `stores_keys` out where they are kept");
        }
        let alike = [
            ("nodes", file.nodes.is_some()),
            ("max_voters", file.max_voters.is_some()),
            ("observer", file.observer.is_some()),
            ("loadgen", file.loadgen.is_some()),
            ("first", file.node.first.is_some()),
            ("join", file.node.join.is_some()),
            ("rejoin", file.operators.rejoin.is_some()),
        ];
        for (field, _) in alike.into_iter().filter(|(_, is_given)| *is_given) {
            self.refuse(
                place,
                format!("`{field}` is for a store whose nodes are all alike"),
                "leave it out, or `kinds`",
            );
        }
    }

    fn kind(&mut self, kind: &Kind) {
        let (name, place) = (&kind.name, kind.nodes.location());
        let is_node = name.strip_prefix('n').is_some_and(|number| number.parse::<u8>().is_ok());
        if !is_word(name, "_-") || is_node || TARGETS.contains(&name.as_str()) {
            self.refuse(
                place,
                format!("`{name}` cannot be the name of a kind"),
                "use a word that is no target of a fault, such as `gateway`",
            );
        }
        if *kind.nodes == 0 {
            self.refuse(place, format!("the kind `{name}` has no nodes"), "leave it out");
        } else if let Some(needed) = kind.needed.filter(|needed| **needed > *kind.nodes) {
            self.refuse(
                needed.location(),
                format!("`{name}` has only {} nodes", *kind.nodes),
                "need at most that many",
            );
        }
        if kind.ports.is_empty() {
            self.refuse(
                kind.ports.location(),
                format!("the kind `{name}` has no port"),
                "name those on which its nodes listen",
            );
        }
        for port in kind.ports.iter() {
            self.one_of(port.location(), port, "port", &self.port_names());
        }
        if *kind.nodes > 0 && self.file.commands_of(kind.members().start).is_empty() {
            self.refuse(
                place,
                format!("the kind `{name}` has no command"),
                "give it `command`, or write one for all kinds under `node`",
            );
        }
    }
}
