//! Link faults, and the probes that show their effect.

use std::time::Duration;

use proxy::{Stream, Symptom, ToxicKind};
use record::{Evidence, Nanos, evidence_of, neutral_evidence};

use super::network::Delivery;
use super::world::World;

/// What a fault does to the links that it affects.
#[derive(Debug, Clone, Copy)]
pub struct LinkFault {
    /// Applied to the traffic; without a toxic, connections are refused.
    pub toxic: Option<ToxicKind>,
    /// The effect that a request should show.
    pub symptom: Symptom,
}

/// The directions in which a fault affects the link from a node (`None` for clients) to another.
pub type Directions<'a> = &'a dyn Fn((Option<usize>, usize)) -> &'static [Stream];

/// Links of a fault that are probed.
const LINKS_PROBED_MAX: usize = 2;

impl World {
    /// Applies a fault to the links of its nodes, and probes some of them.
    pub(super) fn apply_link_fault(
        &mut self,
        number: usize,
        fault: &LinkFault,
        directions: Directions<'_>,
        evidence: &mut Vec<Evidence>,
    ) {
        let mut affected = Vec::new();
        for wire in 0..self.network.wires.len() {
            let link = &self.network.wires[wire].link;
            let streams = directions((link.from, link.to));
            affected.extend(streams.last().map(|stream| (wire, *stream)));
            for stream in streams {
                if self.network.begin_fault(number, wire, *stream, fault) {
                    self.disconnect(wire);
                }
            }
        }
        if affected.is_empty() {
            evidence.push(evidence_of(false, "no link matches; nothing was done".to_owned()));
        }
        // Without a running node at both ends, a link does not respond, whatever the fault does.
        affected.retain(|(wire, _)| self.is_alive(*wire));
        for (wire, stream) in affected.into_iter().take(LINKS_PROBED_MAX) {
            let (shows, what) = self.probe_link(fault.symptom, wire, stream);
            let what = format!("on {}, {what}", self.network.wires[wire].link.name);
            // With several faults on a link, the result may be the effect of another one.
            let is_unsure = !shows && self.network.has_other_fault(wire, number);
            evidence.push(if is_unsure { neutral_evidence(what) } else { evidence_of(shows, what) });
        }
    }

    /// Whether the nodes at both ends of a link are running.
    fn is_alive(&self, wire: usize) -> bool {
        let (from, to) = self.endpoints(wire);
        self.is_up(from) && self.is_up(to)
    }

    /// Sends a probe through a link. Returns whether it shows the fault, and what happened to it. Its bytes do not count as traffic.
    fn probe_link(&self, symptom: Symptom, wire: usize, stream: Stream) -> (bool, String) {
        let now = self.now;
        let send = |stream, bytes: u64| self.network.dry_run(wire, stream, bytes as usize, now, &self.rng);
        let probe = |bytes: u64, expected: fn(Delivery) -> bool| {
            let delivery = send(stream, bytes);
            (
                expected(delivery),
                format!("a probe of {} {}", record::format::plural(bytes, "byte"), outcome(delivery)),
            )
        };
        match symptom {
            Symptom::Dropped => probe(1, |delivery| delivery == Delivery::Lost),
            Symptom::Held => probe(1, |delivery| delivery == Delivery::Held),
            Symptom::Reset => probe(1, |delivery| delivery == Delivery::Cut),
            Symptom::CutOff { bytes } => probe(bytes + 1, |delivery| delivery == Delivery::Cut),
            Symptom::Refused => {
                if self.network.can_connect(wire, Nanos::MAX) {
                    (false, "a new connection was accepted".to_owned())
                } else {
                    (true, "a new connection was refused".to_owned())
                }
            }
            Symptom::ClosesLate(least) => {
                // As with real processes, the node closes the probe's connection.
                let took = Duration::from_nanos(self.network.probe_close(wire, now) - now);
                let what = format!("the end of a probe's connection was delayed by {took:.1?}");
                (took >= least, what)
            }
            Symptom::Delayed { bytes, least, .. } => {
                let request = send(Stream::Upstream, bytes.max(1));
                match (request, send(Stream::Downstream, 1)) {
                    (Delivery::Arrives(request, _), Delivery::Arrives(response, _)) => {
                        let took = Duration::from_nanos((request - now) + (response - now));
                        let what = format!("a request took {took:.1?} (expected at least {least:.1?})");
                        (took >= least, what)
                    }
                    (Delivery::Arrives(..), failed) | (failed, _) => {
                        (false, format!("a request {}", outcome(failed)))
                    }
                }
            }
        }
    }

    /// Removes a fault from all links, releases the messages that it alone has held, and reports its effect on the traffic.
    pub(super) fn heal_links(&mut self, symptom: Symptom, number: usize) -> Evidence {
        let links = self.network.links_of(number);
        let (traffic, lossy, slow) = self.network.end_fault(number);
        self.expedite(&slow);
        lossy.into_iter().for_each(|wire| self.disconnect(wire));
        let (released, still_held): (Vec<_>, Vec<_>) = std::mem::take(&mut self.held_messages)
            .into_iter()
            .partition(|(wire, _)| !self.network.holds_messages(*wire));
        self.held_messages = still_held;
        let at = self.now + self.network.profile.delay;
        for (_, event) in released {
            self.queue.schedule(at, event);
        }
        let evidence = traffic.evidence(symptom, links.len());
        // Real nodes exchange pings on idle connections. Simulated ones do not, so a lack of traffic between running nodes does not
        // disprove a cut.
        let may_be_idle =
            |wire: &usize| self.network.wires[*wire].link.from.is_some() && self.is_alive(*wire);
        let is_unsure = match symptom {
            Symptom::Dropped | Symptom::Held => links.iter().any(may_be_idle),
            // Perhaps no connection ended during the fault. A probe shows whether the end is delayed.
            Symptom::ClosesLate(_) => true,
            _ => false,
        };
        if is_unsure && !evidence.effective { neutral_evidence(evidence.what) } else { evidence }
    }
}

fn outcome(delivery: Delivery) -> &'static str {
    match delivery {
        Delivery::Arrives(..) => "arrived",
        Delivery::Lost => "was lost",
        Delivery::Held => "was held",
        Delivery::Cut => "ended its connection",
    }
}
