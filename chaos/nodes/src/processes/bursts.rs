//! Notices from outside that a node is sent a snapshot: it gets far more bytes than any other node, and than is usual.

use std::sync::Arc;
use std::time::Duration;

use scenario::monitor::Monitor;
use scenario::testbed::Occurrence;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::proxy::FaultProxy;

/// Time between two polls of the proxies' counters, unless a poll takes long.
const INTERVAL: Duration = Duration::from_millis(5);
/// The fewest bytes between two polls that count as a burst.
const BURST_BYTES_MIN: f64 = 8192.0;
/// By how much a burst exceeds other traffic.
const BURST_FACTOR: f64 = 4.0;
/// The weight of the last poll in the moving average.
const SMOOTHING: f64 = 0.05;

/// Follows the bytes that each node gets from the others.
#[derive(Default)]
struct Detector {
    /// The totals at the last poll.
    received: Option<Vec<u64>>,
    /// The moving average of the bytes that the busiest node gets between two polls.
    usual: f64,
    /// The node that got a burst at the last poll.
    bursting: Option<usize>,
}

impl Detector {
    /// Takes the next totals. Returns the node to which a burst has begun.
    fn follow(&mut self, received: &[u64]) -> Option<usize> {
        let before = self.received.replace(received.to_vec())?;
        let news = received.iter().zip(before).map(|(now, before)| now.saturating_sub(before));
        let mut news: Vec<(u64, usize)> = news.zip(0..).collect();
        news.sort_unstable();
        let (most, node) = news.pop()?;
        let others = news.pop().map_or(0.0, |(bytes, _)| bytes as f64);
        let is_burst = most as f64 >= BURST_BYTES_MIN.max(BURST_FACTOR * others.max(self.usual));
        self.usual += SMOOTHING * (most as f64 - self.usual);
        let earlier = std::mem::replace(&mut self.bursting, is_burst.then_some(node));
        self.bursting.filter(|_| self.bursting != earlier)
    }
}

/// Reports bursts to the monitor until the result is dropped. Proxies without counters show none.
pub(super) fn watch(cluster: &Cluster, monitor: &Monitor) -> JoinSet<()> {
    let links = cluster.links().iter();
    let links: Vec<_> = links.filter_map(|link| Some((link.name.clone(), link.from?, link.to))).collect();
    let (proxy, monitor, nodes) = (Arc::clone(cluster.proxy()), monitor.clone(), cluster.nodes().len());
    let mut task = JoinSet::new();
    task.spawn(async move {
        let mut detector = Detector::default();
        loop {
            let began = Instant::now();
            let Some(received) = received(&proxy, &links, nodes).await else {
                return;
            };
            if let Some(node) = detector.follow(&received) {
                monitor.note_now(Occurrence::Snapshot, node);
            }
            sleep(INTERVAL.max(4 * began.elapsed())).await;
        }
    });
    task
}

/// The bytes that each node has got so far over these links, which are given by name and ends.
async fn received(proxy: &FaultProxy, links: &[(String, usize, usize)], nodes: usize) -> Option<Vec<u64>> {
    let mut received = vec![0; nodes];
    for (name, from, to) in links {
        let counters = proxy.counters(name).await.ok()??;
        for (node, stream) in [(*to, counters.upstream), (*from, counters.downstream)] {
            if let Some(bytes) = received.get_mut(node) {
                *bytes += stream.forwarded_bytes;
            }
        }
    }
    Some(received)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_goes_to_one_node_and_is_unusual() {
        let (mut detector, mut totals) = (Detector::default(), [1 << 30; 3]);
        let mut get = |bytes: [u64; 3]| {
            (0..3).for_each(|node| totals[node] += bytes[node]);
            detector.follow(&totals)
        };
        assert_eq!(get([0; 3]), None, "earlier traffic does not count");
        assert_eq!(get([10, 50_000, 50_000]), None, "the leader replicates a batch");
        assert_eq!(get([10, 500, 50_000]), Some(2));
        assert_eq!(get([10, 500, 50_000]), None, "it is the same burst");
        (0..100).for_each(|_| assert_eq!(get([10, 20_000, 20_000]), None));
        assert_eq!(get([10, 20_000, 0]), None, "the other follower is down");
    }
}
