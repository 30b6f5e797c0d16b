//! Applies link faults to proxies, and removes them without disturbing other faults on the same link.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use proxy::network::LinkState;
use record::Evidence;
use scenario::testbed::{LinkFault, Symptom, Traffic, directions, neutral_evidence};

use crate::cluster::Cluster;
use crate::proxy::{Counters, FaultProxy, ProxyError, Stream, Toxic, ToxicKind};

/// Bytes spend some microseconds in a toxic that does not delay them.
const DELAY_PROVEN_MIN: Duration = Duration::from_micros(100);

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Change {
    pub(super) link: String,
    pub(super) address: std::net::SocketAddr,
    pub(super) kind: ChangeKind,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum ChangeKind {
    /// Closes the listener and all connections.
    Refuse,
    /// No toxic of another fault on the link has the same name, so that healing leaves those alone.
    Toxic(Toxic),
}

impl Change {
    /// Makes the change. `others` are the changes of other faults in force.
    pub(super) async fn apply<'a>(
        &self,
        proxy: &FaultProxy,
        mut others: impl Iterator<Item = &'a Change>,
    ) -> Result<(), ProxyError> {
        match &self.kind {
            ChangeKind::Refuse if others.any(|other| other == self) => Ok(()),
            ChangeKind::Refuse => proxy.set_enabled(&self.link, false).await,
            ChangeKind::Toxic(toxic) => proxy.add_toxic(&self.link, toxic.clone()).await,
        }
    }

    /// Undoes the change, unless another fault has made the same one. Does nothing if it is not in force.
    pub(super) async fn undo<'a>(
        &self,
        proxy: &FaultProxy,
        mut others: impl Iterator<Item = &'a Change>,
    ) -> Result<(), ProxyError> {
        match &self.kind {
            ChangeKind::Refuse if others.any(|other| other == self) => Ok(()),
            ChangeKind::Refuse => proxy.set_enabled(&self.link, true).await,
            ChangeKind::Toxic(toxic) => {
                let present =
                    proxy.proxy(&self.link).await?.toxics.iter().any(|active| active.name == toxic.name);
                if present { proxy.remove_toxic(&self.link, &toxic.name).await } else { Ok(()) }
            }
        }
    }
}

/// Updates the addresses of changed links after a node has moved.
pub(super) fn update_addresses(changes: &mut [Change], cluster: &Cluster) {
    for change in changes {
        let mut links = cluster.links().iter();
        if let Some(link) = links.find(|link| link.name == change.link) {
            change.address = link.address;
        }
    }
}

/// The changes that apply `fault` to the links of these nodes.
pub(super) fn changes(cluster: &Cluster, number: usize, fault: &LinkFault, nodes: &[usize]) -> Vec<Change> {
    let mut changes = Vec::new();
    // Datagrams have no connection to end, and are never split.
    let needs_stream = matches!(
        fault.toxic,
        Some(
            ToxicKind::ResetPeer { .. }
                | ToxicKind::LimitData { .. }
                | ToxicKind::SlowClose { .. }
                | ToxicKind::Slicer { .. }
        )
    );
    let links = cluster.links().iter();
    for link in links.filter(|link| !(needs_stream && link.carries_datagrams())) {
        let mut add = |kind| {
            changes.push(Change { link: link.name.clone(), address: link.address, kind });
        };
        let streams = directions(link.from, link.to, fault.route, nodes);
        match fault.toxic {
            Some(kind) => {
                for stream in streams {
                    let name = format!("fault{number}_{stream}");
                    let mut toxic = Toxic::new(*stream, kind).named(name);
                    // A link has a proxy for each port of its node.
                    if matches!(kind, ToxicKind::Bandwidth { .. }) && cluster.proxy().has_budgets() {
                        toxic.budget = Some(format!("{} from {:?} to {}", toxic.name, link.from, link.to));
                    }
                    add(ChangeKind::Toxic(toxic));
                }
            }
            // Disabling a proxy affects both directions, so one change is enough.
            None if !streams.is_empty() => add(ChangeKind::Refuse),
            None => {}
        }
    }
    changes
}

/// Gives each toxic Toxiproxy's default name, unless one of the changes `in_force` has it. `toxiproxy_rust` can add no other toxics.
pub(super) fn prefer_default_names(changes: &mut [Change], in_force: &[&Change]) {
    for Change { link, kind, .. } in changes {
        let ChangeKind::Toxic(toxic) = kind else { continue };
        let name = proxy::default_name(toxic.kind.type_name(), toxic.stream);
        let has_name = |other: &ChangeKind| matches!(other, ChangeKind::Toxic(other) if other.name == name);
        if !in_force.iter().any(|other| other.link == *link && has_name(&other.kind)) {
            toxic.name = name;
        }
    }
}

/// What a fault does to new connections on its links.
pub(super) fn link_state(symptom: Symptom) -> LinkState {
    match symptom {
        Symptom::Refused => LinkState::Refusing,
        Symptom::Dropped | Symptom::Held => LinkState::Cut,
        _ => LinkState::Connected,
    }
}

/// A part of the fault that the proxy does not support. It is neutral evidence; the probes have to prove the fault.
pub(super) fn proxy_limitation(proxy: &FaultProxy, fault: &LinkFault) -> Option<Evidence> {
    let what = "toxiproxy resets connections made from now on; those that were open end without a reset";
    (fault.symptom == Symptom::Reset && !proxy.resets_open_connections())
        .then(|| neutral_evidence(what.to_owned()))
}

/// A note for the whole run if the proxy makes the fault milder than the scenario says.
pub(super) fn proxy_note(proxy: &FaultProxy, fault: &LinkFault) -> Option<String> {
    let note =
        "toxiproxy gives the rate of `bandwidth` to each connection, so a link with several has carried more";
    (matches!(fault.toxic, Some(ToxicKind::Bandwidth { .. })) && !proxy.has_budgets())
        .then(|| note.to_owned())
}

/// The counters of the affected links at one moment; empty if the proxies have none.
#[derive(Debug, Default)]
pub(super) struct CounterSnapshot {
    counters: BTreeMap<String, Counters>,
    late_closes: u64,
}

/// The counters around the requests of the probes, whose bytes are not cluster traffic.
pub(super) struct ProbedPeriod {
    /// `None` if nothing was counted before the probes.
    pub(super) start: Option<CounterSnapshot>,
    pub(super) end: CounterSnapshot,
}

/// Adds the bytes that a link has got between two readings of its counters.
fn add_bytes(traffic: &mut Traffic, from: &Counters, until: &Counters) {
    let done = until.since(from);
    for stream in Stream::BOTH {
        let done = done.stream(stream);
        traffic.dropped_bytes += done.dropped_bytes;
        traffic.forwarded_bytes += done.forwarded_bytes;
        traffic.waited_byte_us += done.waited_byte_us;
        let (now, then) = (until.stream(stream), from.stream(stream));
        traffic.held_bytes += now.held_bytes.min(now.received_bytes().saturating_sub(then.received_bytes()));
    }
}

impl CounterSnapshot {
    pub(super) async fn take(proxy: &FaultProxy, changes: &[Change]) -> CounterSnapshot {
        let mut snapshot = CounterSnapshot::default();
        let mut asked = BTreeMap::new();
        for change in changes {
            asked.entry(&change.link).or_insert(change);
        }
        let mut counting = Vec::new();
        for link in asked.keys() {
            counting.push(proxy.counters(link));
        }
        let counted = join_all(counting).await;
        for (change, counted) in asked.into_values().zip(counted) {
            let Ok(Some(now)) = counted else { continue };
            snapshot.counters.insert(change.link.clone(), now);
            if let ChangeKind::Toxic(Toxic { kind: ToxicKind::SlowClose { .. }, .. }) = change.kind {
                snapshot.late_closes += proxy.late_closes(&change.link).await.unwrap_or(0);
            }
        }
        snapshot
    }

    /// Whether the proxies have no counters.
    fn is_empty(&self) -> bool {
        self.counters.is_empty()
    }

    /// The connections that the proxy of a link had accepted.
    pub(super) fn connections(&self, link: &str) -> u64 {
        self.counters.get(link).map_or(0, |counters| counters.connections_accepted)
    }

    /// The traffic since this snapshot as evidence, without the bytes of the `probed` period; `None` if the proxies have no counters.
    /// All closed connections count, because injecting the fault closes them.
    pub(super) async fn difference(
        &self,
        probed: Option<&ProbedPeriod>,
        proxy: &FaultProxy,
        symptom: Symptom,
    ) -> Option<Evidence> {
        let resumed = probed.map_or(self, |probed| &probed.end);
        if resumed.is_empty() {
            return None;
        }
        let mut traffic = Traffic::default();
        for (link, since) in &resumed.counters {
            let after = proxy.counters(link).await.ok()??;
            add_bytes(&mut traffic, since, &after);
            if let Symptom::ClosesLate(_) = symptom {
                traffic.closed_late += proxy.late_closes(link).await?;
            }
            let Some(before) = self.counters.get(link) else {
                continue;
            };
            traffic.connections_cut += after.since(before).connections_cut;
            if let Some(until) = probed.and_then(|probed| probed.start.as_ref()?.counters.get(link)) {
                add_bytes(&mut traffic, before, until);
            }
        }
        traffic.closed_late = traffic.closed_late.saturating_sub(resumed.late_closes);
        let symptom = match symptom {
            Symptom::Delayed { bytes, least, average } => {
                Symptom::Delayed { bytes, least, average: average.max(DELAY_PROVEN_MIN) }
            }
            other => other,
        };
        let mut evidence = traffic.evidence(symptom, resumed.counters.len());
        if !evidence.effective && probed.is_some_and(|probed| probed.start.is_some()) {
            evidence.what += ", before and after the link probes";
        }
        Some(evidence)
    }
}

#[cfg(test)]
mod tests {
    use scenario::syntax::Links;
    use scenario::testbed::CutMode;
    use scenario::testbed::links::Route;
    use tokio::io::AsyncWriteExt;

    use super::*;

    /// The evidence of a cut link that has got so many bytes before the probes, from them, and after them.
    async fn counted(mode: CutMode, symptom: Symptom, sizes: [usize; 3]) -> Evidence {
        let proxy = FaultProxy::embedded(1);
        let node = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let upstream = node.local_addr().unwrap().to_string();
        let changes = [Change {
            link: "n1-n2".to_owned(),
            address: proxy.create("n1-n2", &upstream).await.unwrap(),
            kind: ChangeKind::Toxic(Toxic::new(Stream::Upstream, mode.kind().unwrap())),
        }];
        let mut snapshots = vec![CounterSnapshot::take(&proxy, &changes).await];
        changes[0].apply(&proxy, std::iter::empty()).await.unwrap();
        let mut sender = tokio::net::TcpStream::connect(changes[0].address).await.unwrap();
        let (mut sent, deadline) = (0, testkit::Deadline::start());
        for size in sizes {
            sender.write_all(&vec![0; size]).await.unwrap();
            sent += size as u64;
            loop {
                let counters = proxy.counters("n1-n2").await.unwrap().unwrap();
                if counters.upstream.received_bytes() == sent {
                    break;
                }
                tokio::time::sleep(deadline.pause("the proxy to read", &counters)).await;
            }
            snapshots.push(CounterSnapshot::take(&proxy, &changes).await);
        }
        let [before, start, end, _] = <[_; 4]>::try_from(snapshots).unwrap();
        let probed = ProbedPeriod { start: Some(start), end };
        let evidence = before.difference(Some(&probed), &proxy, symptom).await.unwrap();
        proxy.shutdown().await;
        evidence
    }

    #[tokio::test]
    async fn the_bytes_before_and_after_the_probes_prove_a_cut_and_their_own_do_not() {
        for (mode, symptom) in [(CutMode::Drop, Symptom::Dropped), (CutMode::Jam, Symptom::Held)] {
            for (sizes, bytes) in [([3, 50, 0], 3), ([0, 50, 4], 4), ([3, 50, 4], 7), ([0, 50, 0], 0)] {
                let seen = counted(mode, symptom, sizes).await;
                assert!(seen.what.starts_with(&format!("{bytes} bytes of")), "{sizes:?}: {seen:?}");
                assert_eq!((seen.effective, seen.neutral), (bytes > 0, false), "{sizes:?}: {seen:?}");
            }
        }
    }

    /// Otherwise a fault could count as proven by an effect that it does not have.
    #[tokio::test]
    async fn an_unsupported_effect_proves_nothing() {
        let host = crate::proxy::Embedded::new(1);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let api = host.serve_api(listener).unwrap();
        let remote = FaultProxy::remote(&api.to_string()).await.unwrap();
        let reset = LinkFault {
            route: Route::All(Links::All),
            toxic: Some(ToxicKind::ResetPeer { timeout_ms: 0 }),
            symptom: Symptom::Reset,
        };
        let seen = proxy_limitation(&remote, &reset).unwrap();
        assert!(!seen.effective && seen.neutral, "{seen:?}");
        assert_eq!(proxy_limitation(&FaultProxy::embedded(1), &reset), None);
        remote.shutdown().await;
        host.shutdown().await;
    }
}
