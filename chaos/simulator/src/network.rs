//! The simulated network: connections between machines, and the faults on them.
//!
//! As in the real transport, a node dials every other node, sends requests on that connection, and gets the responses on it. Each
//! connection has an epoch, and messages in transit are lost when it ends. Votes and heartbeats never queue behind log entries.
//! Unlike with TCP, messages may be reordered and duplicated, which the protocol tolerates. A lost message ends its connection, as TCP
//! gives up on one that cannot deliver.

use std::collections::BTreeMap;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::Nanos;

use proxy::{Stream, Symptom, ToxicKind, Traffic};

use super::links::LinkFault;

const MICROSECOND: Nanos = 1_000;
const MILLISECOND: Nanos = 1_000 * MICROSECOND;
/// Time from the loss of a message to the end of its connection.
pub(super) const LOSS_DETECTION_TIME: Nanos = 200_000_000;

/// Index of the direction that carries responses.
const DOWNSTREAM: usize = 1;

/// Properties of the network without faults, drawn for each run.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct NetworkProfile {
    /// Minimum latency between two machines.
    pub(super) delay: Nanos,
    /// Upper bound of the additional random latency.
    pub(super) jitter: Nanos,
    /// Probabilities for each message.
    pub(super) lost: f64,
    pub(super) duplicated: f64,
    pub(super) reordered: f64,
}

impl NetworkProfile {
    /// Each kind of disturbance occurs in a quarter of all runs, at a random rate.
    pub(super) fn draw(rng: &mut ChaCha8Rng) -> NetworkProfile {
        let delay = 50 * MICROSECOND * 2u64.pow(rng.random_range(0..4));
        let mut sometimes = |max: f64| {
            if rng.random_bool(0.25) { max * rng.random::<f64>() } else { 0.0 }
        };
        NetworkProfile {
            delay,
            jitter: delay / 2,
            lost: sometimes(0.001),
            duplicated: sometimes(0.02),
            reordered: sometimes(0.05),
        }
    }
}

/// The fate of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    /// The message arrives at the first time, and its duplicate at the second.
    Arrives(Nanos, Option<Nanos>),
    /// The message is dropped silently.
    Lost,
    /// The message is held until the fault ends.
    Held,
    /// The message ends its connection.
    Cut,
}

/// What one fault does to one direction of a link.
#[derive(Debug, Clone, Copy, PartialEq)]
enum LinkEffect {
    Drop,
    Hold,
    Toxic(ToxicKind),
}

#[derive(Debug, Clone, Default)]
struct Direction {
    effects: Vec<(usize, LinkEffect)>,
    /// Latest arrival of a message, by class. Messages of one class stay in order.
    last_arrival: [Nanos; 2],
    /// When the link has sent everything, by class, if its bandwidth is limited.
    free_at: [Nanos; 2],
    /// Bytes since the connection began.
    bytes: u64,
}

impl Direction {
    /// The fate of everything sent here, if a fault lets nothing through.
    fn blocked(&self) -> Option<Delivery> {
        self.effects.iter().find_map(|(_, effect)| match effect {
            LinkEffect::Drop => Some(Delivery::Lost),
            LinkEffect::Hold => Some(Delivery::Held),
            LinkEffect::Toxic(_) => None,
        })
    }
}

/// The endpoints of a link.
#[derive(Debug, Clone)]
pub(super) struct Link {
    pub(super) name: String,
    /// The dialing node; none for the link of the clients.
    pub(super) from: Option<usize>,
    pub(super) to: usize,
}

/// A link with its state.
#[derive(Debug, Clone)]
pub(super) struct Wire {
    pub(super) link: Link,
    /// Epoch of the current connection, if any.
    pub(super) epoch: Option<u64>,
    /// Epoch of the previous connection and incarnation of the receiver. Its last messages may still arrive there.
    pub(super) previous: Option<(u64, u32)>,
    /// When the dialing side learns that the last connection has ended.
    pub(super) open_until: Nanos,
    directions: [Direction; 2],
    /// Faults that refuse new connections.
    refusing: Vec<usize>,
}

impl Wire {
    /// The faults that affect this link; some of them several times.
    fn faults(&self) -> impl Iterator<Item = usize> {
        let effects = self.directions.iter().flat_map(|direction| &direction.effects);
        effects.map(|(fault, _)| *fault).chain(self.refusing.iter().copied())
    }
}

/// All links of a cluster.
#[derive(Debug, Clone)]
pub(super) struct Network {
    pub(super) wires: Vec<Wire>,
    pub(super) profile: NetworkProfile,
    /// What each fault has done to the traffic so far.
    traffic: BTreeMap<usize, Traffic>,
    next_epoch: u64,
}

impl Network {
    pub(super) fn new(profile: NetworkProfile) -> Network {
        Network { wires: Vec::new(), profile, traffic: BTreeMap::new(), next_epoch: 1 }
    }

    /// Links the next machine with all others and with the clients.
    pub(super) fn add_node(&mut self, node: usize) {
        let others = self.wires.iter().filter(|wire| wire.link.from.is_none());
        let others: Vec<usize> = others.map(|wire| wire.link.to).collect();
        let pairs = others.into_iter().flat_map(|other| [(Some(node), other), (Some(other), node)]);
        for (from, to) in pairs.chain([(None, node)]).collect::<Vec<_>>() {
            let name = match from {
                Some(from) => format!("n{}-n{}", from + 1, to + 1),
                None => format!("clients-n{}", to + 1),
            };
            self.wires.push(Wire {
                link: Link { name, from, to },
                epoch: None,
                previous: None,
                open_until: 0,
                directions: Default::default(),
                refusing: Vec::new(),
            });
        }
    }

    /// The link on which `from`, or the clients if none, reach `to`.
    pub(super) fn find(&self, from: Option<usize>, to: usize) -> usize {
        // Machine `n` has added two links for each earlier machine and one for the clients, after the `n²` links of the earlier machines.
        match from {
            Some(from) if from > to => from * from + 2 * to,
            Some(from) if from < to => to * to + 2 * from + 1,
            Some(_) => panic!("no machine has a link to itself"),
            None => to * to + 2 * to,
        }
    }

    /// Whether the link accepts connections.
    pub(super) fn is_open(&self, wire: usize) -> bool {
        self.wires[wire].refusing.is_empty()
    }

    /// Whether a new connection would succeed.
    pub(super) fn can_connect(&self, wire: usize, now: Nanos) -> bool {
        let open = self.is_open(wire) && self.wires[wire].open_until <= now;
        let mut directions = self.wires[wire].directions.iter();
        open && directions.all(|direction| direction.blocked().is_none())
    }

    /// The links that a fault affects.
    pub(super) fn links_of(&self, fault: usize) -> Vec<usize> {
        let is_affected = |wire: &usize| self.wires[*wire].faults().any(|other| other == fault);
        (0..self.wires.len()).filter(is_affected).collect()
    }

    /// Whether any other fault affects this link.
    pub(super) fn has_other_fault(&self, wire: usize, fault: usize) -> bool {
        self.wires[wire].faults().any(|other| other != fault)
    }

    /// Opens a connection and returns its epoch.
    pub(super) fn connect(&mut self, wire: usize) -> u64 {
        let epoch = self.next_epoch;
        self.next_epoch += 1;
        let wire = &mut self.wires[wire];
        wire.epoch = Some(epoch);
        for direction in &mut wire.directions {
            direction.bytes = 0;
        }
        epoch
    }

    /// Sends a message of the given size and class, and returns its fate.
    pub(super) fn send(
        &mut self,
        wire: usize,
        stream: Stream,
        bytes: usize,
        class: usize,
        now: Nanos,
        rng: &mut ChaCha8Rng,
    ) -> Delivery {
        let profile = self.profile;
        let wire = &mut self.wires[wire];
        let direction = &mut wire.directions[usize::from(stream == Stream::Downstream)];
        direction.bytes += bytes as u64;
        if let Some(delivery) = direction.blocked() {
            for (fault, effect) in &direction.effects {
                let traffic = self.traffic.entry(*fault).or_default();
                match effect {
                    LinkEffect::Drop => traffic.dropped_bytes += bytes as u64,
                    LinkEffect::Hold => traffic.held_bytes += bytes as u64,
                    LinkEffect::Toxic(_) => {}
                }
            }
            return delivery;
        }
        let (mut sent, mut latency) = (now, 0);
        for (fault, effect) in &direction.effects {
            let LinkEffect::Toxic(toxic) = effect else {
                continue;
            };
            let traffic = self.traffic.entry(*fault).or_default();
            let mut delayed = 0;
            match delay(*toxic, bytes, direction.bytes, rng) {
                Delay::None => {}
                Delay::Cut => {
                    traffic.connections_cut += 1;
                    return Delivery::Cut;
                }
                Delay::Latency(time) => {
                    latency += time;
                    delayed = time;
                }
                Delay::Transmission(time) => {
                    sent = sent.max(direction.free_at[class]) + time;
                    direction.free_at[class] = sent;
                    delayed = sent - now;
                }
            }
            traffic.forwarded_bytes += bytes as u64;
            traffic.waited_byte_us += bytes as u64 * (delayed / MICROSECOND);
        }
        if profile.lost > 0.0 && rng.random_bool(profile.lost) {
            return Delivery::Cut;
        }
        let jitter = match profile.jitter {
            0 => 0,
            jitter => rng.random_range(0..jitter),
        };
        let arrives = sent + latency + profile.delay + jitter;
        let duplicate = (profile.duplicated > 0.0 && rng.random_bool(profile.duplicated))
            .then(|| arrives + rng.random_range(0..10 * profile.delay));
        if profile.reordered > 0.0 && rng.random_bool(profile.reordered) {
            return Delivery::Arrives(arrives + 4 * profile.delay, duplicate);
        }
        let last = &mut direction.last_arrival[class];
        *last = arrives.max(*last);
        Delivery::Arrives(*last, duplicate)
    }

    /// Ends a connection. Returns when the dialing side learns of it, which faults may delay.
    pub(super) fn close(&mut self, wire: usize, now: Nanos) -> Nanos {
        let mut learns_at = now + self.profile.delay;
        for (fault, effect) in &self.wires[wire].directions[DOWNSTREAM].effects {
            if let LinkEffect::Toxic(ToxicKind::SlowClose { delay_ms }) = effect {
                learns_at += delay_ms * MILLISECOND;
                self.traffic.entry(*fault).or_default().closed_late += 1;
            }
        }
        learns_at
    }

    /// When the dialing side of a probe's connection learns of its end. Changes nothing and counts nowhere.
    pub(super) fn probe_close(&self, wire: usize, now: Nanos) -> Nanos {
        self.clone().close(wire, now)
    }

    /// The fate of a message on a new connection, without random disturbances. Changes nothing and counts nowhere.
    pub(super) fn dry_run(
        &self,
        wire: usize,
        stream: Stream,
        bytes: usize,
        now: Nanos,
        rng: &ChaCha8Rng,
    ) -> Delivery {
        let mut network = self.clone();
        network.profile = NetworkProfile { lost: 0.0, duplicated: 0.0, reordered: 0.0, ..self.profile };
        network.connect(wire);
        network.send(wire, stream, bytes, 0, now, &mut rng.clone())
    }

    /// Applies a fault to one direction of a link. Returns whether this ends its connection.
    pub(super) fn begin_fault(
        &mut self,
        fault: usize,
        wire: usize,
        stream: Stream,
        does: &LinkFault,
    ) -> bool {
        let traffic = self.traffic.entry(fault).or_default();
        let wire = &mut self.wires[wire];
        let effect = match (does.symptom, does.toxic) {
            (Symptom::Refused, _) | (_, None) => {
                if !wire.refusing.contains(&fault) {
                    wire.refusing.push(fault);
                }
                traffic.connections_cut += u64::from(wire.epoch.is_some());
                return true;
            }
            (Symptom::Dropped, _) => LinkEffect::Drop,
            (Symptom::Held, _) => LinkEffect::Hold,
            (_, Some(toxic)) => LinkEffect::Toxic(toxic),
        };
        wire.directions[usize::from(stream == Stream::Downstream)].effects.push((fault, effect));
        false
    }

    /// Removes a fault from all links. Returns its effect on the traffic, the links that have dropped messages, and those that were slow.
    /// The lossy links lose their connections, since both sides notice the gap. On the slow links, messages in transit arrive at once.
    pub(super) fn end_fault(&mut self, fault: usize) -> (Traffic, Vec<usize>, Vec<usize>) {
        let (mut lossy, mut slow) = (Vec::new(), Vec::new());
        for (number, wire) in self.wires.iter_mut().enumerate() {
            wire.refusing.retain(|other| *other != fault);
            let dropped = |direction: &Direction| direction.effects.contains(&(fault, LinkEffect::Drop));
            if wire.directions.iter().any(dropped) {
                lossy.push(number);
            }
            for direction in &mut wire.directions {
                let is_slowed = |(other, effect): &(usize, LinkEffect)| {
                    *other == fault && matches!(effect, LinkEffect::Toxic(_))
                };
                if direction.effects.iter().any(is_slowed) {
                    (direction.last_arrival, direction.free_at) = ([0; 2], [0; 2]);
                    slow.push(number);
                }
                direction.effects.retain(|(other, _)| *other != fault);
            }
        }
        (self.traffic.remove(&fault).unwrap_or_default(), lossy, slow)
    }

    /// Whether a fault still holds messages on a link.
    pub(super) fn holds_messages(&self, wire: usize) -> bool {
        let directions = &self.wires[wire].directions;
        directions
            .iter()
            .any(|direction| direction.effects.iter().any(|(_, effect)| *effect == LinkEffect::Hold))
    }
}

enum Delay {
    None,
    /// Additional latency of this message.
    Latency(Nanos),
    /// Time to send the message, which delays those after it as well.
    Transmission(Nanos),
    /// The connection ends.
    Cut,
}

/// The effect of a toxic on a message, as in the real proxies. `sent` counts the bytes of its connection, with this message.
fn delay(toxic: ToxicKind, bytes: usize, sent: u64, rng: &mut ChaCha8Rng) -> Delay {
    match toxic {
        ToxicKind::Latency { latency_ms, jitter_ms } => {
            let (delay, jitter) = (latency_ms * MILLISECOND, jitter_ms * MILLISECOND);
            Delay::Latency(delay - jitter + rng.random_range(0..=2 * jitter))
        }
        ToxicKind::Bandwidth { rate_kb_per_s } => {
            Delay::Transmission(bytes as u64 * MILLISECOND / rate_kb_per_s.max(1))
        }
        ToxicKind::Slicer { average_size_bytes, delay_us, .. } => {
            Delay::Transmission(bytes as u64 / average_size_bytes.max(1) * delay_us * MICROSECOND)
        }
        ToxicKind::LimitData { bytes: limit } if sent <= limit => Delay::None,
        ToxicKind::ResetPeer { .. } | ToxicKind::LimitData { .. } | ToxicKind::Timeout { .. } => Delay::Cut,
        // Delays only the end of connections.
        ToxicKind::SlowClose { .. } => Delay::None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn slow_close_delays_the_end_of_connections_and_counts_all_but_probes() {
        let profile =
            NetworkProfile { delay: MILLISECOND, jitter: 0, lost: 0.0, duplicated: 0.0, reordered: 0.0 };
        let mut network = Network::new(profile);
        network.add_node(0);
        network.add_node(1);
        let wire = network.find(Some(0), 1);
        let slow_close = LinkFault {
            toxic: Some(ToxicKind::SlowClose { delay_ms: 500 }),
            symptom: Symptom::ClosesLate(Duration::from_millis(500)),
        };
        for stream in Stream::BOTH {
            network.begin_fault(7, wire, stream, &slow_close);
        }
        assert_eq!(network.probe_close(wire, 0), 501 * MILLISECOND);
        assert_eq!(network.close(wire, 0), 501 * MILLISECOND);
        assert_eq!(network.end_fault(7).0.closed_late, 1);
        assert_eq!(network.close(wire, 0), MILLISECOND);
    }
}
