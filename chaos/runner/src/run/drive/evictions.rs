//! Finds out whether a store has evicted keys during a run. A restart resets the count of a node, and its settings may change at any time,
//! so the nodes are asked throughout.

use std::time::Duration;

use futures_util::future::join_all;
use record::format::count;
use scenario::store::{Evictions, QuotaGauge};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Asks the nodes until it is finished or dropped.
pub(super) struct EvictionWatch {
    nodes: JoinSet<Tally>,
    is_over: watch::Sender<bool>,
}

/// What is known of one node.
#[derive(Default)]
struct Tally {
    node: String,
    last: Option<Evictions>,
    /// The evictions between two answers of one process.
    counted: u64,
    /// Whether there may have been others.
    may_lack: bool,
}

impl EvictionWatch {
    /// Returns once the nodes, each given with its name, have told their counts from before the run. `None` if the store never evicts.
    pub(super) async fn start(gauges: Vec<(String, Box<dyn QuotaGauge>)>) -> Option<EvictionWatch> {
        let gauges = gauges.into_iter().filter(|(_, gauge)| gauge.can_evict());
        let asked = gauges.map(async |(node, mut gauge)| {
            let first = read(&mut *gauge).await;
            (Tally { node, last: first, ..Tally::default() }, gauge)
        });
        let (mut nodes, is_over) = (JoinSet::new(), watch::Sender::new(false));
        for (tally, gauge) in join_all(Vec::from_iter(asked)).await {
            nodes.spawn(tally.follow(gauge, is_over.subscribe()));
        }
        (!nodes.is_empty()).then_some(EvictionWatch { nodes, is_over })
    }

    /// Asks once more. Returns the phrase for the node that has evicted most, or else for one that may have.
    pub(super) async fn finish(self) -> Option<String> {
        self.is_over.send_replace(true);
        let mut tallies = self.nodes.join_all().await;
        tallies.sort_by(|one, other| other.counted.cmp(&one.counted).then(one.node.cmp(&other.node)));
        tallies.iter().find_map(Tally::phrase)
    }
}

async fn read(gauge: &mut dyn QuotaGauge) -> Option<Evictions> {
    gauge.read().await.ok()?.evictions
}

impl Tally {
    async fn follow(mut self, mut gauge: Box<dyn QuotaGauge>, mut over: watch::Receiver<bool>) -> Tally {
        loop {
            let is_last = tokio::select! {
                () = sleep(POLL_INTERVAL) => false,
                _ = over.changed() => true,
            };
            match read(&mut *gauge).await {
                Some(now) => self.add(now),
                None => self.may_lack |= is_last && self.last.as_ref().is_some_and(|last| last.is_on),
            }
            if is_last {
                return self;
            }
        }
    }

    fn add(&mut self, now: Evictions) {
        match &self.last {
            Some(last) if last.process == now.process && last.count <= now.count => {
                self.counted += now.count - last.count;
            }
            // The count of another process may be from before the run, if an address leads to another server now.
            last => self.may_lack |= now.count > 0 || last.as_ref().is_some_and(|last| last.is_on),
        }
        self.last = Some(now);
    }

    fn phrase(&self) -> Option<String> {
        let (node, setting) = (&self.node, self.last.as_ref()?.setting);
        if self.counted > 0 {
            return Some(format!("{node} has evicted {} by its `{setting}`", count(self.counted, "key")));
        }
        self.may_lack
            .then(|| format!("{node} may have evicted keys by its `{setting}`, and has not kept count"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evictions_count_from_the_first_answer_on_and_a_lost_count_may_hide_some() {
        let phrase = |answers: &[(&str, u64, bool)]| {
            let mut answers = answers.iter().map(|&(process, count, is_on)| Evictions {
                process: process.to_owned(),
                count,
                is_on,
                setting: "policy",
            });
            let mut tally = Tally { node: "n1".to_owned(), last: answers.next(), ..Tally::default() };
            answers.for_each(|answer| tally.add(answer));
            tally.phrase().unwrap_or_default()
        };
        assert_eq!(phrase(&[("a", 9, true), ("a", 9, true)]), "");
        assert_eq!(phrase(&[("a", 9, false), ("b", 0, false), ("b", 0, true)]), "");
        assert_eq!(
            phrase(&[("a", 9, false), ("a", 12, false), ("b", 0, true), ("b", 2, true)]),
            "n1 has evicted 5 keys by its `policy`"
        );
        for lost in [
            [("a", 0, true), ("b", 0, false)],
            [("a", 9, true), ("a", 0, true)],
            [("a", 0, false), ("b", 4, true)],
        ] {
            assert!(phrase(&lost).starts_with("n1 may have evicted"), "{lost:?}");
        }
    }
}
