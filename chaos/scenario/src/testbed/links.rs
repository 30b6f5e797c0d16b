//! A description of link faults that every testbed can apply and prove.

use proxy::{Stream, Symptom, ToxicKind};

use crate::store::Capability;
use crate::syntax::{Links, Shape};

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LinkFault {
    /// Which links of the target nodes are affected.
    pub route: Route,
    /// Applied to the traffic on these links; without a toxic, connections are refused.
    pub toxic: Option<ToxicKind>,
    /// The effect that a request should show.
    pub symptom: Symptom,
}

/// The links that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route {
    /// The links that a partition of this shape cuts.
    Cut(Shape),
    /// All links of this kind.
    All(Links),
    /// Links between two groups of targets: the first `first` nodes, and the rest. With `is_one_way`, only what the first group sends.
    Between { first: usize, is_one_way: bool },
}

impl Route {
    /// Whether these are links between nodes, links to clients, or both.
    pub fn links(self) -> Links {
        match self {
            Route::Cut(Shape::ClientsOnly) => Links::Clients,
            Route::Cut(_) | Route::Between { .. } => Links::Peers,
            Route::All(links) => links,
        }
    }

    /// The capabilities that a fault on these links needs.
    pub fn needs(self) -> Vec<Capability> {
        let clients = self.links().has_clients().then_some(Capability::ClientLinks);
        let peers = self.links().has_peers().then_some(Capability::PeerLinks);
        clients.into_iter().chain(peers).collect()
    }
}

/// The directions in which a fault on `nodes` affects the link from `from` (`None` for clients) to `to`.
pub fn directions(from: Option<usize>, to: usize, route: Route, nodes: &[usize]) -> &'static [Stream] {
    const NONE: &[Stream] = &[];
    const BOTH: &[Stream] = &Stream::BOTH;
    let hit = |node: usize| nodes.contains(&node);
    let links = route.links();
    let Some(from) = from else {
        return if links.has_clients() && hit(to) { BOTH } else { NONE };
    };
    if !links.has_peers() {
        return NONE;
    }
    let is_affected = match route {
        Route::Cut(shape) if shape.involves_all() => is_cut_between(shape, nodes, from, to),
        // Links between the target nodes and the rest; each side stays connected.
        Route::Cut(Shape::Split | Shape::OneWay | Shape::Deaf) => hit(from) != hit(to),
        Route::Between { first, .. } => {
            hit(from) && hit(to) && nodes[..first].contains(&from) != nodes[..first].contains(&to)
        }
        // All links of the target nodes, including those among themselves.
        _ => hit(from) || hit(to),
    };
    match route {
        _ if !is_affected => NONE,
        // With `one-way`, a target node receives but cannot send; with `deaf`, it sends but cannot receive.
        Route::Cut(Shape::OneWay) if hit(from) => &[Stream::Upstream],
        Route::Cut(Shape::OneWay) => &[Stream::Downstream],
        Route::Cut(Shape::Deaf) if hit(from) => &[Stream::Downstream],
        Route::Cut(Shape::Deaf) => &[Stream::Upstream],
        Route::Between { first, is_one_way: true } if nodes[..first].contains(&from) => &[Stream::Upstream],
        Route::Between { is_one_way: true, .. } => &[Stream::Downstream],
        _ => BOTH,
    }
}

/// Whether a shape that involves all nodes, in this order, cuts the link between two of them.
fn is_cut_between(shape: Shape, order: &[usize], one: usize, other: usize) -> bool {
    let place = |node: usize| order.iter().position(|placed| *placed == node);
    let (Some(one), Some(other)) = (place(one), place(other)) else {
        return false;
    };
    let count = order.len();
    let distance = one.abs_diff(other);
    match shape {
        // Each node keeps just enough neighbours on the ring for a majority.
        Shape::Ring => distance.min(count - distance) > (count / 2).div_ceil(2),
        // The first node in the order is the bridge between the two halves.
        Shape::Bridge => one > 0 && other > 0 && (one <= count / 2) != (other <= count / 2),
        _ => distance > 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For each node, the nodes that it can reach, including itself. The nodes are in ascending order.
    fn seen(shape: Shape, count: usize) -> Vec<Vec<usize>> {
        let order: Vec<usize> = (0..count).collect();
        let sees = |one: usize| {
            let linked = |other: &usize| {
                *other == one || directions(Some(one), *other, Route::Cut(shape), &order).is_empty()
            };
            (0..count).filter(linked).collect()
        };
        (0..count).map(sees).collect()
    }

    #[test]
    fn each_node_in_a_ring_reaches_a_different_majority() {
        assert_eq!(
            seen(Shape::Ring, 5),
            [vec![0, 1, 4], vec![0, 1, 2], vec![1, 2, 3], vec![2, 3, 4], vec![0, 3, 4]]
        );
        for count in 4..=9 {
            let mut seen = seen(Shape::Ring, count);
            assert!(seen.iter().all(|seen| seen.len() > count / 2 && seen.len() < count), "{seen:?}");
            seen.sort();
            seen.dedup();
            assert_eq!(seen.len(), count);
        }
    }

    #[test]
    fn a_bridge_connects_two_halves_and_a_chain_neighbours() {
        assert_eq!(seen(Shape::Bridge, 3), [vec![0, 1, 2], vec![0, 1], vec![0, 2]]);
        assert_eq!(
            seen(Shape::Bridge, 5),
            [vec![0, 1, 2, 3, 4], vec![0, 1, 2], vec![0, 1, 2], vec![0, 3, 4], vec![0, 3, 4]]
        );
        assert_eq!(seen(Shape::Chain, 4), [vec![0, 1], vec![0, 1, 2], vec![1, 2, 3], vec![2, 3]]);
    }

    #[test]
    fn each_route_affects_only_its_own_links() {
        const BOTH: &[Stream] = &Stream::BOTH;
        let (up, down) = (&[Stream::Upstream][..], &[Stream::Downstream][..]);
        let cut = Route::Cut;
        let between = |is_one_way| Route::Between { first: 1, is_one_way };
        let table = [
            // Three nodes; node 0 is the target unless listed otherwise.
            (cut(Shape::Isolate), Some(0), 1, &[0][..], BOTH),
            (cut(Shape::Isolate), Some(1), 0, &[0], BOTH),
            (cut(Shape::Isolate), Some(1), 2, &[0], &[]),
            (cut(Shape::Isolate), None, 0, &[0], &[]),
            (cut(Shape::Split), Some(0), 1, &[0, 1], &[]),
            (cut(Shape::Split), Some(1), 2, &[0, 1], BOTH),
            (cut(Shape::OneWay), Some(0), 1, &[0], up),
            (cut(Shape::OneWay), Some(1), 0, &[0], down),
            (cut(Shape::OneWay), Some(1), 2, &[0], &[]),
            (cut(Shape::Deaf), Some(0), 1, &[0], down),
            (cut(Shape::Deaf), Some(1), 0, &[0], up),
            (cut(Shape::ClientsOnly), None, 0, &[0], BOTH),
            (cut(Shape::ClientsOnly), None, 1, &[0], &[]),
            (cut(Shape::ClientsOnly), Some(0), 1, &[0], &[]),
            (between(false), Some(0), 2, &[2, 0], BOTH),
            (between(false), Some(1), 2, &[2, 0], &[]),
            (between(false), Some(0), 1, &[2, 0, 1], &[]),
            (between(false), None, 2, &[2, 0], &[]),
            (between(true), Some(2), 0, &[2, 0], up),
            (between(true), Some(0), 2, &[2, 0], down),
            (Route::All(Links::Peers), Some(1), 0, &[0], BOTH),
            (Route::All(Links::Peers), None, 0, &[0], &[]),
            (Route::All(Links::Clients), Some(1), 0, &[0], &[]),
            (Route::All(Links::Clients), None, 0, &[0], BOTH),
            (Route::All(Links::All), Some(1), 2, &[0], &[]),
        ];
        for (route, from, to, nodes, expected) in table {
            let got = directions(from, to, route, nodes);
            assert_eq!(got, expected, "{route:?} of {nodes:?} on {from:?} -> {to}");
        }
    }
}
