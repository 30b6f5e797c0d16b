//! Probes that measure the effect of link faults from the outside.
//!
//! The same request is made before the fault and while it is in force; only a difference proves an effect. A probe opens its own
//! connection through the link's proxy. It asks for a status, or for something that is refused, and changes nothing.
//!
//! A port whose protocol is unknown gets neither a request nor a connection. The counters of its proxies have to prove the fault.
//! They also prove the steps of episodes, which cannot wait for a baseline, and may be shorter than a request.
//!
//! Other faults may be in force at the same time. A result that they may have influenced is neutral.

mod probed_link;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use record::Evidence;
use record::format::{count, count_all};
use scenario::testbed::{Symptom, evidence_of, neutral_evidence};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::probed_link::{ProbeKind, ProbeResult, ProbedLink};
use super::links::{Change, ChangeKind, CounterSnapshot, ProbedPeriod};
use crate::cluster::{Cluster, Link};
use crate::proxy::FaultProxy;

/// On a healthy loopback interface, a response takes a few milliseconds.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(400);
/// Maximum time for a probe, unless the fault itself needs more.
const PROBE_TIMEOUT_MAX: Duration = Duration::from_secs(5);
/// Time for the connections of the probes to close.
const CLOSE_DELAY: Duration = Duration::from_millis(20);
/// How long a probe that will get no response leaves the links to the cluster first, at most.
const HEAD_START_MAX: Duration = Duration::from_millis(100);
/// How many links are probed for each fault.
const LINKS_PROBED_MAX: usize = 2;
/// How many links are tried to find those that respond.
const LINKS_TRIED_MAX: usize = 4;
/// The number of requests before the fault. The fastest response is the baseline.
const BASELINE_SAMPLES: u32 = 3;

/// A link that responded before the fault.
pub(super) struct Probe {
    link: ProbedLink,
    kind: ProbeKind,
    /// The response time before the fault.
    baseline: Duration,
}

/// What can be measured while a fault is in force.
pub(super) struct Probes {
    probes: Vec<Probe>,
    /// Whether requests are to prove the fault. Otherwise, only the counters can.
    makes_requests: bool,
    /// The other links, if the fault refuses connections: then a probe does not reach the node.
    refusing: Vec<Refusing>,
    /// The changes whose links are counted during the head start, since no request of a probe can be under way on them.
    quiet: Vec<Change>,
}

impl Probes {
    /// Keeps only one of the refusing links, and one that was in use: refusing what nobody asks for has no effect.
    pub(super) fn keep_used(&mut self, before: &CounterSnapshot) {
        for link in &mut self.refusing {
            link.connections = before.connections(&link.name);
        }
        let busiest = self.refusing.drain(..).max_by_key(|link| link.connections);
        self.refusing.extend(busiest.filter(|link| link.connections > 0));
    }
}

/// A link whose proxy on this machine is to refuse connections.
struct Refusing {
    name: String,
    address: SocketAddr,
    /// How many connections the cluster had opened through the link before the fault.
    connections: u64,
}

impl Refusing {
    async fn check(self) -> Evidence {
        let asked = format!("a new connection through {}", self.name);
        match TcpStream::connect(self.address).await {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                let before = count(self.connections, "connection");
                evidence_of(true, format!("{asked} was refused; it had carried {before} before the fault"))
            }
            Err(error) => neutral_evidence(format!("{asked} failed, which proves nothing: {error}")),
            Ok(_) => evidence_of(false, format!("{asked} was accepted")),
        }
    }
}

/// The running probes of a fault. Dropping this stops them.
#[derive(Default)]
pub(super) struct Proof {
    tasks: JoinSet<ProofResult>,
    is_invalid: Arc<AtomicBool>,
    is_head_start_cancelled: Arc<AtomicBool>,
}

#[derive(Default)]
pub(super) struct ProofResult {
    pub(super) evidence: Vec<Evidence>,
    /// `None` if the probes have sent nothing.
    pub(super) probed: Option<ProbedPeriod>,
}

/// Whether a probe waits for its timeout, which can be half of the fault. The counters cannot tell its bytes from those of the cluster,
/// and a store that waits for acknowledgements sends only at the start of the fault. So that start is counted before the probes begin.
fn has_head_start(symptom: Symptom) -> bool {
    matches!(symptom, Symptom::Dropped | Symptom::Held)
}

/// Probes that send no requests: the cluster's traffic proves the fault, as does a connection attempt if the fault refuses connections.
pub(super) fn without_requests(cluster: &Cluster, symptom: Symptom, changes: &[Change]) -> Probes {
    let is_changed = |link: &&Link| changes.iter().any(|change| change.link == link.name);
    Probes {
        probes: Vec::new(),
        makes_requests: false,
        quiet: Vec::new(),
        refusing: refusing(cluster, symptom, cluster.links().iter().filter(is_changed).collect()),
    }
}

/// The `links` at which a new connection shows the symptom.
fn refusing(cluster: &Cluster, symptom: Symptom, links: Vec<&Link>) -> Vec<Refusing> {
    let links = links.into_iter();
    let links = links.filter(|link| symptom == Symptom::Refused && !cluster.has_distant_proxy(link));
    let refusing = |link: &Link| Refusing { name: link.name.clone(), address: link.address, connections: 0 };
    links.map(refusing).collect()
}

/// Selects links that the fault will affect, and measures their response time. Links in `busy`, which other faults affect, come last.
pub(super) async fn prepare(
    cluster: &Cluster,
    symptom: Symptom,
    changes: &[Change],
    busy: &BTreeSet<String>,
) -> Probes {
    let changed: BTreeSet<&str> = changes.iter().map(|change| change.link.as_str()).collect();
    let links = cluster.links().iter();
    let links = links.filter(|link| changed.contains(&*link.name));
    let (known, unknown): (Vec<&Link>, Vec<&Link>) = links.partition(|link| cluster.protocol(link).is_some());
    let refusing = refusing(cluster, symptom, unknown);
    // Without a running process at both ends, a link does not respond, whatever its proxy does.
    let mut links: Vec<ProbedLink> = known
        .iter()
        .filter_map(|link| ProbedLink::through(link, cluster))
        .filter(ProbedLink::is_alive)
        .collect();
    links.sort_by_key(|link| busy.contains(&link.name));
    links.truncate(LINKS_TRIED_MAX);
    let distance = links.iter().filter_map(|link| link.round_trip).max();
    let tried = Vec::from_iter(links.iter().map(|link| link.name.clone()));
    let mut candidates = JoinSet::new();
    for link in links {
        candidates.spawn(Probe::measure_baseline(link, probe_kind(symptom)));
    }
    let mut probes = Vec::new();
    collect(&mut candidates, &mut probes, LINKS_PROBED_MAX).await;
    let mut quiet = Vec::new();
    if has_head_start(symptom) && cluster.proxy().has_counters() && !probes.is_empty() {
        // A response that is still due would meet the fault, so its link is not quiet.
        let _ = tokio::time::timeout(HEAD_START_MAX, collect(&mut candidates, &mut probes, LINKS_TRIED_MAX))
            .await;
        let has_responded = |link: &String| probes.iter().any(|probe| probe.link.name == *link);
        let is_quiet = |link: &String| !busy.contains(link) && (has_responded(link) || !tried.contains(link));
        quiet.extend(changes.iter().filter(|change| is_quiet(&change.link)).cloned());
        probes.truncate(LINKS_PROBED_MAX);
        wait_for_closes(distance).await;
    }
    Probes { probes, makes_requests: !known.is_empty(), refusing, quiet }
}

/// Waits until there are so many probes, or no candidate is left.
async fn collect(candidates: &mut JoinSet<Option<Probe>>, probes: &mut Vec<Probe>, wanted: usize) {
    while probes.len() < wanted
        && let Some(probe) = candidates.join_next().await
    {
        probes.extend(probe.ok().flatten());
    }
}

/// What the probes send while they close their connections is not cluster traffic. `distance` is the longest round trip to a proxy.
async fn wait_for_closes(distance: Option<Duration>) {
    sleep(CLOSE_DELAY + distance.unwrap_or_default()).await;
}

impl Proof {
    /// Probes the effect of `changes`, which were just made for this `length` of time.
    pub(super) fn begin(
        proxy: Arc<FaultProxy>,
        symptom: Symptom,
        changes: Vec<Change>,
        Probes { probes, makes_requests, refusing, quiet }: Probes,
        length: Duration,
    ) -> Proof {
        let timeout = probe_timeout(symptom, length);
        let mut proof = Proof::default();
        let is_invalid = Arc::clone(&proof.is_invalid);
        let is_cancelled = Arc::clone(&proof.is_head_start_cancelled);
        proof.tasks.spawn(async move {
            let mut evidence = vec![confirm_in_force(&proxy, &changes).await];
            for link in refusing {
                evidence.push(link.check().await);
            }
            if !makes_requests {
                if !proxy.has_counters() {
                    let what = "the protocol of its ports is unknown, and only the built-in proxies count traffic; run without --toxiproxy";
                    evidence.push(evidence_of(false, what.to_owned()));
                }
                return ProofResult { evidence, probed: None };
            }
            if probes.is_empty() {
                let what = "none of its links responded right before it, so there is no baseline";
                evidence.push(neutral_evidence(what.to_owned()));
            }
            let mut start = None;
            if !quiet.is_empty() {
                sleep(HEAD_START_MAX.min(length.saturating_sub(timeout) / 2)).await;
                let counted = CounterSnapshot::take(&proxy, &quiet).await;
                start = (!is_cancelled.load(Ordering::Relaxed)).then_some(counted);
            }
            let distance = probes.iter().filter_map(|probe| probe.link.round_trip).max();
            let probes = probes.into_iter().map(|probe| probe.repeat(symptom, timeout));
            for seen in probes.collect::<JoinSet<_>>().join_all().await {
                evidence.push(if is_invalid.load(Ordering::Relaxed) {
                    neutral_evidence(format!("while another fault started or ended: {}", seen.what))
                } else {
                    seen
                });
            }
            wait_for_closes(distance).await;
            let end = CounterSnapshot::take(&proxy, &changes).await;
            let probed = Some(ProbedPeriod { start, end });
            ProofResult { evidence, probed }
        });
        proof
    }

    /// Makes all results neutral, because another fault starts or ends on the same links.
    pub(super) fn invalidate(&self) {
        self.is_invalid.store(true, Ordering::Relaxed);
    }

    /// Leaves a head start that is still running uncounted, because another fault is about to send requests over the same links.
    pub(super) fn cancel_head_start(&self) {
        self.is_head_start_cancelled.store(true, Ordering::Relaxed);
    }

    /// Waits until all probes have finished.
    pub(super) async fn end(&mut self) -> ProofResult {
        let result = self.tasks.join_next().await;
        result.and_then(Result::ok).unwrap_or_default()
    }
}

impl Probe {
    async fn measure_baseline(link: ProbedLink, kind: ProbeKind) -> Option<Probe> {
        let samples = match kind {
            // The time of a forwarded connect proves nothing, and each sample takes a while.
            ProbeKind::Connect if link.is_forwarded => 1,
            _ => BASELINE_SAMPLES,
        };
        let mut baseline = Duration::MAX;
        for _ in 0..samples {
            match link.ask(kind, RESPONSE_TIMEOUT).await {
                ProbeResult::Success(took) => baseline = baseline.min(took),
                _ => return None,
            }
        }
        Some(Probe { link, kind, baseline })
    }

    async fn repeat(self, symptom: Symptom, timeout: Duration) -> Evidence {
        let limit = match symptom {
            Symptom::Dropped | Symptom::Held | Symptom::Refused => RESPONSE_TIMEOUT.min(timeout),
            _ => timeout,
        };
        let seen = self.link.ask(self.kind, limit).await;
        let evidence = compare_with_baseline(symptom, &self, &seen, limit);
        if self.link.is_alive() {
            evidence
        } else {
            neutral_evidence(format!("while a process at one end was down: {}", evidence.what))
        }
    }
}

/// Bytes in a probe beyond the limit of the link.
const LIMIT_MARGIN_BYTES: usize = 16_384;

/// The kind of probe that shows the effect of a fault.
fn probe_kind(symptom: Symptom) -> ProbeKind {
    match symptom {
        Symptom::Delayed { bytes, .. } => ProbeKind::Request(bytes as usize),
        Symptom::CutOff { bytes } => ProbeKind::Request(bytes as usize + LIMIT_MARGIN_BYTES),
        Symptom::Reset | Symptom::ClosesLate(_) => ProbeKind::Garbage,
        // The kernel accepts connections, so this works even if the machine is too busy for the node to respond in time.
        Symptom::Refused => ProbeKind::Connect,
        Symptom::Dropped | Symptom::Held => ProbeKind::Request(0),
    }
}

/// The maximum time for a probe: half of the fault, up to [`PROBE_TIMEOUT_MAX`]. If the fault is a longer delay, the probe gets the time
/// it needs, as long as the fault is in force.
fn probe_timeout(symptom: Symptom, length: Duration) -> Duration {
    (length / 2)
        .min(PROBE_TIMEOUT_MAX)
        .max(symptom.least().unwrap_or_default() + RESPONSE_TIMEOUT / 4)
        .min(length * 9 / 10)
}

/// Whether a request was slowed down by a fault that makes it take at least the time `least`. It has to be
/// slower than before, too.
fn is_slowed_down(took: Duration, least: Duration, probe: &Probe) -> bool {
    let is_slower = match probe.link.round_trip {
        None => took > probe.baseline,
        // The round trip to a distant host may take as long by itself. Half of the delay is enough, because one request
        // may be faster than the fastest one before the fault.
        Some(_) => took >= probe.baseline + least / 2,
    };
    took >= least && is_slower
}

/// Whether the result differs from the baseline in the way that the fault should cause.
fn compare_with_baseline(symptom: Symptom, probe: &Probe, seen: &ProbeResult, limit: Duration) -> Evidence {
    let link = &probe.link.name;
    let asked = match probe.kind {
        ProbeKind::Request(0) => format!("a request through {link}"),
        ProbeKind::Request(bytes) => format!("a request of {} through {link}", count(bytes, "byte")),
        ProbeKind::Garbage => format!("the end of a connection through {link}"),
        ProbeKind::Connect => format!("a new connection through {link}"),
    };
    let baseline = format!("{:.1?} before the fault", probe.baseline);
    match (symptom, seen) {
        (Symptom::Refused, ProbeResult::Failure(why)) => {
            evidence_of(true, format!("{asked} failed: {why}; it took {baseline}"))
        }
        (Symptom::Dropped | Symptom::Held, ProbeResult::Timeout) => {
            evidence_of(true, format!("{asked} got no response in {limit:.1?}; it took {baseline}"))
        }
        (Symptom::Reset, ProbeResult::Reset(took)) => {
            evidence_of(true, format!("a connection through {link} was reset after {took:.1?}"))
        }
        (Symptom::CutOff { .. }, ProbeResult::Failure(_)) => {
            evidence_of(true, format!("{asked} was cut off; it took {baseline}"))
        }
        (Symptom::Delayed { least, .. } | Symptom::ClosesLate(least), ProbeResult::Success(took)) => {
            let what = format!("{asked} took {took:.1?}, and {baseline}; expected at least {least:.1?}");
            match is_slowed_down(*took, least, probe) {
                true => evidence_of(true, what),
                // The request was as slow before, because the host is distant or busy, so this proves nothing.
                false if *took >= least => neutral_evidence(what),
                false => evidence_of(false, what),
            }
        }
        // Only conclusive if the probe waited at least as long as the expected delay.
        (Symptom::Delayed { least, .. } | Symptom::ClosesLate(least), ProbeResult::Timeout)
            if is_slowed_down(limit, least, probe) =>
        {
            evidence_of(true, format!("{asked} took more than {limit:.1?}, and {baseline}"))
        }
        (_, ProbeResult::Success(took)) => {
            evidence_of(false, format!("{asked} took {took:.1?}, and {baseline}"))
        }
        (_, ProbeResult::Timeout) => neutral_evidence(format!("{asked} timed out after {limit:.1?}")),
        (_, ProbeResult::Reset(_)) => neutral_evidence(format!("{asked} was reset, which proves nothing")),
        (_, ProbeResult::Failure(why)) => {
            neutral_evidence(format!("{asked} failed, which proves nothing: {why}"))
        }
    }
}

/// Whether a change is in force according to the proxy; `None` if the proxy does not respond.
async fn in_force(proxy: &FaultProxy, change: &Change) -> Option<bool> {
    let info = proxy.proxy(&change.link).await.ok()?;
    Some(match &change.kind {
        ChangeKind::Refuse => !info.enabled,
        ChangeKind::Toxic(toxic) => info.toxics.iter().any(|active| active.name == toxic.name),
    })
}

/// Whether all changes of a fault are undone, except those in `kept`, which other faults have made as well.
pub(super) async fn healed(proxy: &FaultProxy, changes: &[Change], kept: &[Change]) -> Evidence {
    let mut left = Vec::new();
    for change in changes.iter().filter(|change| !kept.contains(change)) {
        if in_force(proxy, change).await != Some(false) {
            left.push(change.link.as_str());
        }
    }
    match left[..] {
        [] => neutral_evidence(format!(
            "confirmed by the proxies: {} undone",
            count_all(changes.len(), "change")
        )),
        _ => evidence_of(false, format!("not healed on {}", left.join(", "))),
    }
}

/// Whether all changes are in force according to the proxies.
async fn confirm_in_force(proxy: &FaultProxy, changes: &[Change]) -> Evidence {
    let mut missing = Vec::new();
    for change in changes {
        if in_force(proxy, change).await != Some(true) {
            missing.push(change.link.as_str());
        }
    }
    match missing[..] {
        [] => {
            neutral_evidence(format!("confirmed by the proxies: {} in force", count(changes.len(), "change")))
        }
        _ => evidence_of(false, format!("not in force on {}", missing.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use scenario::store::Protocol;

    use super::*;

    /// A probe of a link on which a request took `baseline_ms` milliseconds before the fault.
    fn probe(baseline_ms: u64, round_trip: Option<Duration>) -> Probe {
        Probe {
            link: ProbedLink {
                name: "n1-n2".to_owned(),
                address: ([127, 0, 0, 1], 0).into(),
                protocol: Protocol::KeyValue,
                security: stores::wire::Security::default(),
                round_trip,
                is_forwarded: round_trip.is_some(),
                endpoints: Vec::new(),
            },
            kind: ProbeKind::Request(0),
            baseline: Duration::from_millis(baseline_ms),
        }
    }

    /// A round trip that is delayed by this time.
    fn delayed(least: Duration) -> Symptom {
        Symptom::Delayed { bytes: 0, least, average: least / 2 }
    }

    #[test]
    fn a_request_that_was_as_slow_before_shows_no_delay() {
        let symptom = delayed(Duration::from_millis(40));
        let seen = |round_trip_ms: Option<u64>, baseline_ms, took_ms| {
            let probe = probe(baseline_ms, round_trip_ms.map(Duration::from_millis));
            let seen = ProbeResult::Success(Duration::from_millis(took_ms));
            let seen = compare_with_baseline(symptom, &probe, &seen, PROBE_TIMEOUT_MAX);
            (seen.effective, seen.neutral)
        };
        for round_trip_ms in [None, Some(50)] {
            assert_eq!(seen(round_trip_ms, 1, 41), (true, false));
            assert_eq!(seen(round_trip_ms, 1, 20), (false, false), "it was not delayed");
            assert_eq!(seen(round_trip_ms, 100, 100), (false, true), "it was as slow");
        }
        assert_eq!(seen(None, 100, 105), (true, false));
        assert_eq!(seen(Some(50), 100, 105), (false, true), "the way may differ as much");
        assert_eq!(seen(Some(50), 100, 139), (true, false), "the baseline was a little slow");
    }

    #[test]
    fn silence_shows_a_delay_only_if_it_lasts_longer() {
        let (symptom, probe) = (delayed(Duration::from_secs(2)), probe(1, None));
        let silence_during = |fault: Duration| {
            let limit = probe_timeout(symptom, fault);
            compare_with_baseline(symptom, &probe, &ProbeResult::Timeout, limit)
        };
        let short = silence_during(Duration::from_millis(1500));
        assert!(short.neutral && !short.effective, "{short:?}");
        assert!(silence_during(Duration::from_secs(5)).effective);
    }
}
