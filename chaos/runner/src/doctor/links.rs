//! Step 5: the nodes speak to each other through the proxies, and a node that is cut off is replaced.

use std::time::Duration;

use nodes::cluster::{Cluster, Link};
use record::format::bytes;
use scenario::store::has_terms;
use scenario::syntax::Shape;
use tokio::time::Instant;

use super::finding::Finding;
use super::leader::leaders;
use super::session::Backoff;
use super::{Examination, seconds, wrong};

/// Time for the other nodes to take writes without the one that is cut off, unless the file expects more.
const FAILOVER_WITHIN: Duration = Duration::from_secs(30);
/// Time for the status to show who has taken over.
const NOTICED_WITHIN: Duration = Duration::from_secs(5);
/// A proposed deadline is this multiple of the failover time, which is measured once, on an idle cluster.
const MARGIN: u32 = 3;

/// The bytes that have passed the links that `is_wanted` selects, in both directions.
async fn traffic(cluster: &Cluster, is_wanted: impl Fn(&Link) -> bool) -> u64 {
    let mut sum = 0;
    for link in cluster.links() {
        if is_wanted(link)
            && let Ok(Some(counters)) = cluster.proxy().counters(&link.name).await
        {
            sum += counters.upstream.forwarded_bytes + counters.downstream.forwarded_bytes;
        }
    }
    sum
}

impl Examination<'_> {
    /// A part of step 3: a client program sends each operation to the requested node.
    pub(super) async fn check_choice_of_node(&mut self) -> Result<(), Finding> {
        let (caller, cluster) = (self.session.caller.clone(), self.testbed.cluster());
        if caller.file.client.command.is_none() {
            return Ok(());
        }
        for node in caller.nodes() {
            let key = self.session.new_key();
            let here = |link: &Link| link.from.is_none() && link.to == node;
            let elsewhere = |link: &Link| link.from.is_none() && link.to != node;
            let before = (traffic(cluster, here).await, traffic(cluster, elsewhere).await);
            let read = self.session.read(node, &key).await?;
            if traffic(cluster, here).await == before.0 && traffic(cluster, elsewhere).await > before.1 {
                let what =
                    format!("the client ignores `node`: it sent a read for {} to another node", read.name);
                return Err(wrong::showing(&caller, what, &[&read], &read).advice(STAY_WITH_THE_NODE));
            }
        }
        Ok(())
    }

    pub(super) async fn check_traffic(&self) -> Result<(), Finding> {
        let (caller, cluster) = (&self.session.caller, self.testbed.cluster());
        let file = caller.file;
        for node in caller.nodes() {
            let is_own = |link: &Link| link.from.is_some_and(|from| from == node || link.to == node);
            if traffic(cluster, is_own).await == 0 {
                let what = format!(
                    "no byte has passed between {} and another node, so no partition would affect it",
                    caller.name(node)
                );
                let advice = if cluster.namespace(0).is_some() {
                    "nodes have to reach each other at declared ports, not through Unix sockets or shared files; or it has not joined"
                } else {
                    "give the nodes each other's addresses as `{PORT.advertised}`, and let them advertise these"
                };
                return Err(Finding::new(what).at(file, file.ports.location()).advice(advice));
            }
        }
        let mut used = Vec::new();
        for (number, port) in file.port_list().iter().enumerate() {
            let plan = cluster.shared_plan();
            let is_to_port =
                |link: &Link| link.from.is_some() && plan.seats[link.to].ports[number] == link.port;
            match traffic(cluster, is_to_port).await {
                0 => used.push(format!("none at `{}`", port.name)),
                sum => used.push(format!("{} at `{}`", bytes(sum), port.name)),
            }
        }
        self.tell.passed(format!("traffic between the nodes passes the proxies: {}", used.join(", ")));
        Ok(())
    }

    /// Cuts the leader off, or any node that takes writes. Returns the time until another one took a write.
    pub(super) async fn isolate(&mut self) -> Result<Option<Duration>, Finding> {
        let (cut_off, term) = self.leader().await?;
        let caller = self.session.caller.clone();
        let (file, name) = (caller.file, caller.name(cut_off));
        let others: Vec<usize> = caller.nodes().into_iter().filter(|node| *node != cut_off).collect();
        let limit = file.recovery_time().map_or(FAILOVER_WITHIN, |usual| MARGIN * usual);
        self.partition(Shape::Isolate, cut_off).await?;
        let began = Instant::now();
        let waiting = format!("{name} is cut off; waiting up to {limit:?} for another node to take a write");
        let written = self
            .tell
            .if_slow(|| vec![Finding::new(&waiting)], self.session.write_to_each_shard(&others, limit))
            .await?;
        let took = began.elapsed();
        let Ok(write) = written else {
            let keys = if self.session.has_shards() { " of its keys" } else { "" };
            let what = format!("with {name} cut off, no other node has taken a write{keys} within {limit:?}");
            self.tell.warning(Finding::new(what).advice(
                "if the store is slower, set `recovers_within`; if it does not replace its leader by itself, set `failover: false`",
            ));
            self.heal(Shape::Isolate, cut_off).await?;
            return Ok(None);
        };
        self.tell.passed(format!(
            "with {name} cut off, {} took a write after {}",
            if self.session.has_shards() { "every shard" } else { &write.name },
            seconds(took)
        ));
        let read = self.read_briefly(cut_off, &write).await?;
        if let Some(read) = read.filter(|read| read.found() == Some(write.written())) {
            let what = format!("{name} is cut off, and yet it returns a value that was written afterwards");
            let advice = caller.advice(BYPASS, &format!("{STAY_WITH_THE_NODE};\notherwise, {BYPASS}"));
            return Err(wrong::showing(&caller, what, &[&write, &read], &read).advice(advice));
        }
        if self.has_leader && !self.session.has_shards() {
            self.check_successor(cut_off, term).await?;
        }
        self.heal(Shape::Isolate, cut_off).await?;
        let proposal = (MARGIN * took).as_secs() + 2;
        match file.recovery_time() {
            Some(usual) if usual < took => self.tell.warning(
                Finding::new("that is longer than the file allows")
                    .at(file, file.recovers_within.as_ref().and_then(|time| time.location()))
                    .advice(format!("set `recovers_within: {proposal}s`")),
            ),
            Some(_) => {}
            None => self.tell.note(Finding::new(format!(
                "to hold the store to a deadline, add `recovers_within: {proposal}s`; this is from one measurement, without load"
            ))),
        }
        Ok(Some(took))
    }

    /// The status has to show the new leader, and in a later term if the store has terms.
    async fn check_successor(&mut self, old: usize, old_term: u64) -> Result<(), Finding> {
        let (caller, mut backoff) = (&self.session.caller, Backoff::new());
        loop {
            let samples = self.observers.sample().await;
            let leaders = leaders(&samples);
            if let Some(&new) = leaders.iter().find(|node| **node != old) {
                let term = samples[new].as_ref().map_or(0, |sample| sample.term);
                if has_terms(&**self.testbed.cluster().kind()) && term <= old_term {
                    let (new_name, old_name) = (caller.name(new), caller.name(old));
                    let what =
                        format!("{new_name} leads in term {term}, after {old_name} led in term {old_term}");
                    let finding = caller.with_status(Finding::new(what), &[new]).await;
                    return Err(finding.advice("`term` has to be a number that grows with each election; if there is none, leave it out"));
                }
                self.tell.passed(format!("the status shows {} as the new leader", caller.name(new)));
                return Ok(());
            }
            if !backoff.lasts(NOTICED_WITHIN).await {
                let finding = Finding::new("another node takes writes, but the status shows no new leader");
                let finding = caller.with_status(finding, &[self.session.writer]).await;
                self.tell.warning(finding.advice(
                    "correct how the role is taken from the status; if every node takes writes, leave out `status` and `leader`",
                ));
                return Ok(());
            }
        }
    }
}

pub(super) const STAY_WITH_THE_NODE: &str = "connect to the address of `node` alone, and turn off the discovery of other nodes in the client library:\n\
                                             a node that is cut off shows its stale reads only to a client that stays with it";
const BYPASS: &str = "the nodes share data past the proxies: through a port that is not declared, a Unix socket or a common directory";
