//! What each fault has cost the clients of the load: time without service, and acknowledged writes.
//!
//! A slow answer is no outage: that is a wait in which no request failed, and which is shorter than both 1 s and 0.1 s plus twice the
//! latency around it. With groups of clients, followers refuse writes all the time and operations start at random. So there a wait counts
//! only if the node that ended it had itself left a request unserved, or if it took many times the usual gap between acknowledgements.

mod blame;

use std::collections::{HashMap, HashSet};

use record::cost::FaultCost;
use record::effects::FaultEffect;
use record::hlog::IntervalLog;
use record::outage::{self, End, OUTAGE_MIN, Waits};
use record::statistics::{percentile_rank, supported_rank};
use record::{Event, EventKind, FIRST_AUXILIARY_PROCESS, FaultWindow, Function, Measure, Nanos, Tag, Value};

use super::Period;
use super::idle_gaps::IdleGaps;
use super::invocations::is_unserved;
use super::outages::Outage;
use super::writes::{AckedWrite, Writes};

/// Lost writes that were acknowledged at most this far apart belong to one period.
pub const LOSS_GAP_MAX: Nanos = 500_000_000;
const P99: u32 = 990_000;

/// An acknowledged write that the final reads lack.
pub struct Loss {
    pub process: u64,
    pub write: AckedWrite,
    /// When the first fault began at which the manual of the store allows this loss.
    pub allowed_at: Option<Nanos>,
}

/// What the costs are computed from.
#[derive(Default)]
pub struct Observed<'a> {
    pub faults: &'a [FaultWindow],
    /// The effect of each fault.
    pub effects: &'a [FaultEffect],
    pub events: &'a [Event],
    /// `None` if the run cannot tell which writes were lost.
    pub losses: Option<&'a [Loss]>,
    pub final_reads_from: Option<Nanos>,
    pub shard_outages: &'a [Period],
    pub latencies: Option<(&'a IntervalLog, Measure)>,
    pub has_groups: bool,
    /// The end of the load.
    pub end: Nanos,
}

impl Observed<'_> {
    /// The outages of the load's writes, each in its whole length.
    pub fn waits(&self) -> Vec<Period> {
        let (writes, all) = self.requests();
        writes.whole_outages(all.as_ref())
    }

    /// The writes, and all requests if they wait for each other. The pools of groups do not.
    fn requests(&self) -> (Requests<'_>, Option<Requests<'_>>) {
        (
            Requests::of(self, |f| f != Function::Read),
            (!self.has_groups).then(|| Requests::of(self, |_| true)),
        )
    }

    /// The time that counts for a fault: until the next one, with the whole of its own outages and nothing of one that it fell into.
    fn reach(&self, number: usize, outages: &[Outage]) -> Period {
        let begins = self.faults[number].injecting;
        let next = self.faults.iter().map(|other| other.injecting).filter(|at| *at > begins);
        let mut reach = Period { from: begins, until: next.fold(Nanos::MAX, Nanos::min) };
        for &Outage { period, cause } in outages {
            // The requests that an outage without an end holds up fail after the load.
            let until = if period.until < self.end { period.until } else { Nanos::MAX };
            if cause == Some(number) {
                reach.until = reach.until.max(until);
            } else if cause.is_none_or(|other| self.faults[other].injecting <= begins) {
                reach.from = reach.from.max(until);
            }
        }
        reach
    }

    /// The cost of each fault, without its description.
    pub fn costs(&self) -> Vec<FaultCost> {
        let ((writes, all), reads) = (self.requests(), Requests::of(self, |f| f == Function::Read));
        let (whole, served) = (writes.whole_outages(all.as_ref()), Writes::from_events(self.events));
        let outages =
            Vec::from_iter(whole.iter().map(|wait| Outage::of(*wait, self.faults, self.effects, &served)));
        // Followers refuse the writes of groups all the time.
        let failed = (!self.has_groups).then(|| FailedWrites::of(self));
        let losses = self.losses.unwrap_or_default();
        let acked = if losses.is_empty() { Vec::new() } else { self.acked_writes() };
        let blamed = Vec::from_iter(self.blames(&acked).iter().map(|blame| blame.fault));
        let undone = undone_writes(&acked, losses, &blamed);
        let cost = |(number, fault): (usize, &FaultWindow)| {
            let reach = self.reach(number, &outages);
            let is_within_outage = reach.from > fault.injecting;
            let own = Period { until: reach.until.min(self.end), ..reach };
            let lost = losses.iter().zip(&blamed).filter(|(_, blamed)| **blamed == number);
            // A fault may lose writes that were acknowledged before it.
            let from = lost
                .clone()
                .filter(|_| !is_within_outage)
                .map(|(loss, _)| loss.write.started)
                .fold(own.from, Nanos::min);
            let lasting = blamed
                .contains(&number)
                .then(|| writes.outages_if(|write| undone.get(write) != Some(&number)));
            let waits = writes.within(lasting.as_ref().unwrap_or(&writes.outages), Period { from, ..own });
            // While all clients wait for answers to one kind of request, none of the other kind is even sent.
            let silences = all.as_ref().and_then(|all| all.within(&all.outages, own));
            let waits = writes.with(waits, silences.as_deref());
            let has_ended = own.until < self.end && whole.iter().any(|wait| wait.until == own.until);
            let is_unended = !has_ended && waits.iter().flatten().any(|outage| outage.until == own.until);
            let shares = failed.as_ref().map(|failed| failed.shares(own));
            let with_shares = writes.with(waits.clone(), shares.as_deref());
            // Every fault may cost the few writes that are in flight.
            let adds_outage =
                total(with_shares.iter().flatten()) >= total(waits.iter().flatten()) + OUTAGE_MIN;
            // An outage of its own had no time to show.
            let is_cut_short =
                is_within_outage || fault.injected.is_some_and(|at| own.until < at + OUTAGE_MIN);
            let is_measured = |outages: &Vec<Period>| !(is_cut_short && outages.is_empty());
            let failed_writes = waits.as_ref().and(failed.as_ref()).map(|failed| failed.count(reach));
            let without_write = if adds_outage { with_shares } else { waits };
            let without_write = without_write.filter(is_measured);
            let without_read =
                reads.with(reads.within(&reads.outages, own), silences.as_deref()).filter(is_measured);
            let of_shards = Vec::from_iter(self.shard_outages.iter().map(|outage| outage.within(own)));
            let longest_of_shard = of_shards.iter().map(|outage| outage.length()).max().unwrap_or(0);
            let is_at_return = |outage: &&Period| fault.healing.is_some_and(|at| outage.from >= at);
            let p99 = self.p99(fault);
            FaultCost {
                planned_fault: String::new(),
                time_without_write: without_write.as_ref().map(|all| total(all).max(longest_of_shard)),
                time_without_write_at_return: without_write
                    .as_ref()
                    .map(|all| total(all.iter().filter(is_at_return))),
                is_lower_bound: is_unended || self.losses.is_none(),
                is_within_outage,
                lost_writes: self.losses.map(|_| lost.count() as u64),
                failed_writes,
                time_without_read: without_read.as_ref().map(total),
                p99: p99.filter(|p99| *p99 < Nanos::MAX),
                is_p99_infinite: p99 == Some(Nanos::MAX),
            }
        };
        let faults = self.faults.iter().enumerate();
        faults
            .map(|fault| if fault.1.injected.is_some() { cost(fault) } else { FaultCost::default() })
            .collect()
    }

    /// All acknowledged writes, in the order of their acknowledgements.
    fn acked_writes(&self) -> Vec<Acked<'_>> {
        let is_final = |event: &&Event| {
            event.f == Function::Read && self.final_reads_from.is_some_and(|from| event.time >= from)
        };
        let read_back: HashSet<(&str, &str)> =
            self.events.iter().filter(is_final).filter_map(content).collect();
        let (mut invoked, mut acked) = (HashMap::new(), Vec::new());
        for event in self.events.iter().filter(|event| event.f != Function::Read) {
            if event.kind == EventKind::Invoke {
                invoked.insert(event.process, event);
            } else if let Some(invoke) =
                invoked.remove(&event.process).filter(|_| event.kind == EventKind::Ok)
            {
                acked.push(Acked {
                    process: event.process,
                    node: event.node.as_deref(),
                    write: AckedWrite { started: invoke.time, acked: event.time },
                    content: content(invoke),
                    is_read_back: content(invoke).is_some_and(|written| read_back.contains(&written)),
                });
            }
        }
        acked.sort_by_key(|one| one.write.acked);
        acked
    }

    /// The p99 of the intervals in which a fault was in force; `Nanos::MAX` if it is that of an operation that did not succeed.
    fn p99(&self, fault: &FaultWindow) -> Option<Nanos> {
        let (log, measure) = self.latencies?;
        let (from, until) = (fault.injecting as i64, fault.healed.unwrap_or(self.end) as i64);
        let (mut succeeded, mut count) = (record::detail::Buckets::default(), 0);
        for entry in
            log.entries.iter().filter(|entry| entry.start < until && entry.start + entry.length > from)
        {
            if let Some(tag) = entry.tag.as_deref().and_then(Tag::parse).filter(|tag| tag.measure == measure)
            {
                let values = record::detail::Buckets::of(&entry.histogram());
                count += values.count();
                if tag.outcome.is_good() {
                    succeeded = succeeded.with(&values);
                }
            }
        }
        if count > 0 && percentile_rank(P99, count) > succeeded.count() {
            return Some(Nanos::MAX);
        }
        succeeded.at_rank(supported_rank(P99, count)?)
    }
}

/// An acknowledged write of the history.
struct Acked<'a> {
    process: u64,
    node: Option<&'a str>,
    write: AckedWrite,
    content: Option<(&'a str, &'a str)>,
    is_read_back: bool,
}

/// The writes that did not last, each with the number of its fault. Beside the lost ones, these are the writes that their node has
/// acknowledged between two of them, and that were overwritten before a final read could miss them.
fn undone_writes(acked: &[Acked<'_>], losses: &[Loss], blamed: &[usize]) -> HashMap<AckedWrite, usize> {
    let lost = losses.iter().map(|loss| (loss.process, loss.write.acked));
    let lost: HashMap<(u64, Nanos), usize> = lost.zip(blamed.iter().copied()).collect();
    let mut undone = HashMap::new();
    // By node: its last lost write, and the writes after it. A write that was read back ends the series.
    let mut series: HashMap<Option<&str>, Vec<AckedWrite>> = HashMap::new();
    for one in acked {
        let series = series.entry(one.node).or_default();
        if one.is_read_back
            || series.first().is_some_and(|last_lost| one.write.acked - last_lost.acked > LOSS_GAP_MAX)
        {
            series.clear();
        }
        if let Some(fault) = lost.get(&(one.process, one.write.acked)) {
            let between = series.drain(..).skip(1);
            undone.extend(between.chain([one.write]).map(|write| (write, *fault)));
            series.push(one.write);
        } else if !series.is_empty() {
            series.push(one.write);
        }
    }
    undone
}

/// The key of an event, and the value that it has read or is to write.
fn content(event: &Event) -> Option<(&str, &str)> {
    match &event.value {
        Value::One(value) | Value::Pair(_, Some(value)) => Some((&event.key, value)),
        _ => None,
    }
}

/// The writes of the load that have ended with an error or a timeout. A refusal that the client has overcome by a retry is latency.
struct FailedWrites {
    /// In order.
    ends: Vec<Nanos>,
    /// From the start of each to that of the next write, in order. If half of the writes fail, these cover half of the time.
    shares: Vec<Period>,
}

impl FailedWrites {
    fn of(observed: &Observed<'_>) -> FailedWrites {
        let is_write = |event: &&Event| event.process < FIRST_AUXILIARY_PROCESS && event.f != Function::Read;
        // The start of each write, and the end of its last attempt if that has failed; and the last write of each process.
        let (mut writes, mut last) = (Vec::<(Nanos, Option<&Event>)>::new(), HashMap::new());
        for event in observed.events.iter().filter(is_write) {
            let write = last.get(&event.process).and_then(|index| writes.get_mut::<usize>(*index));
            match (event.kind, write) {
                (EventKind::Invoke, Some((_, failed))) if failed.is_some_and(|end| retries(event, end)) => {
                    *failed = None
                }
                (EventKind::Invoke, _) => {
                    last.insert(event.process, writes.len());
                    writes.push((event.time, None));
                }
                (_, Some((_, failed))) if is_unserved(event) => *failed = Some(event),
                _ => {}
            }
        }
        writes.retain(|(from, _)| *from < observed.end);
        writes.sort_by_key(|(from, _)| *from);
        let nexts = writes.iter().skip(1).map(|(from, _)| *from).chain([observed.end]);
        let failed = writes
            .iter()
            .zip(nexts)
            .filter_map(|(&(from, end), until)| Some((end?.time, Period { from, until })));
        let (mut ends, shares): (Vec<_>, _) = failed.unzip();
        ends.sort_unstable();
        FailedWrites { ends, shares }
    }

    fn count(&self, period: Period) -> u64 {
        let before = |time| self.ends.partition_point(|end| *end < time) as u64;
        before(period.until).saturating_sub(before(period.from))
    }

    fn shares(&self, period: Period) -> Vec<Period> {
        let later = self.shares[self.shares.partition_point(|share| share.until <= period.from)..].iter();
        let parts = later.take_while(|share| share.from < period.until).map(|share| share.within(period));
        parts.filter(|part| part.length() > 0).collect()
    }
}

/// Whether an invocation repeats the write that was `refused`. It then has a value such as `vr1-171` in the place of `v171`, or none.
fn retries(invocation: &Event, refused: &Event) -> bool {
    let is_renewed = |(_, name): (&str, &str)| {
        let head = name.rsplit_once('-').map(|(head, _)| head.trim_end_matches(|c: char| c.is_ascii_digit()));
        head.is_some_and(|head| head.ends_with('r'))
    };
    (invocation.f, &invocation.key) == (refused.f, &refused.key) && content(invocation).is_none_or(is_renewed)
}

/// The start or the end of a request.
struct Step {
    time: Nanos,
    /// For an end: when the request began, and how it has ended.
    end: Option<(Nanos, End)>,
    /// Whether any request is pending after this step.
    is_pending: bool,
}

/// Some requests of the load, such as its writes.
struct Requests<'a> {
    /// In order.
    steps: Vec<Step>,
    /// The end of the load.
    end: Nanos,
    /// If every acknowledgement counts.
    outages: Vec<Period>,
    /// Set if the load has groups of clients.
    idle_gaps: Option<IdleGaps<'a>>,
}

impl<'a> Requests<'a> {
    fn of(observed: &Observed<'a>, is_of_kind: fn(Function) -> bool) -> Requests<'a> {
        // Auxiliary clients and probes may ask a node that the load cannot use.
        let is_meant = |event: &&Event| event.process < FIRST_AUXILIARY_PROCESS && is_of_kind(event.f);
        let mut events: Vec<&'a Event> = observed.events.iter().filter(is_meant).collect();
        events.sort_by_key(|event| event.time);
        let (mut open, mut steps) = (HashMap::<u64, Nanos>::new(), Vec::<Step>::new());
        for event in &events {
            let end = match event.kind {
                EventKind::Invoke => None,
                EventKind::Ok => Some(End::Acknowledged),
                EventKind::Fail if !is_unserved(event) => Some(End::Declined),
                _ => Some(End::Failed),
            };
            let began = open.remove(&event.process);
            if end.is_none() {
                open.insert(event.process, event.time);
            }
            if end.is_none() || began.is_some() {
                steps.push(Step { time: event.time, end: began.zip(end), is_pending: !open.is_empty() });
            }
        }
        let idle_gaps = observed.has_groups.then(|| {
            let latencies = steps.iter().filter_map(|step| match step.end {
                Some((began, End::Acknowledged)) => Some(step.time - began),
                _ => None,
            });
            let mut latencies = Vec::from_iter(latencies);
            latencies.sort_unstable();
            let slow = outage::limit(latencies.get(latencies.len() / 2).copied().unwrap_or(0));
            let is_of_load = |event: &&Event| observed.final_reads_from.is_none_or(|from| event.time < from);
            IdleGaps::of(events.iter().copied().filter(is_of_load), slow)
        });
        let mut requests = Requests { steps, end: observed.end, outages: Vec::new(), idle_gaps };
        requests.outages = requests.outages_if(|_| true);
        requests
    }

    /// The union of the outages of these requests and further times without service.
    fn with(&self, own: Option<Vec<Period>>, further: Option<&[Period]>) -> Option<Vec<Period>> {
        let further = further.unwrap_or_default();
        if self.steps.is_empty() || further.is_empty() {
            return own;
        }
        let mut periods = [&own.unwrap_or_default(), further].concat();
        periods.sort_by_key(|period| period.from);
        periods.dedup_by(|next, last| {
            let overlaps = next.from < last.until;
            if overlaps {
                last.until = last.until.max(next.until);
            }
            overlaps
        });
        Some(periods)
    }

    /// The outages of these requests, with the times in which none of `all` was served.
    fn whole_outages(&self, all: Option<&Requests<'_>>) -> Vec<Period> {
        let silences = all.and_then(|all| all.within(&all.outages, Period::ALWAYS));
        self.with(self.within(&self.outages, Period::ALWAYS), silences.as_deref()).unwrap_or_default()
    }

    /// The outages of the whole load, if an acknowledgement is a failure unless it `counts`.
    fn outages_if(&self, counts: impl Fn(&AckedWrite) -> bool) -> Vec<Period> {
        let mut waits = Waits::since(0, false, usize::MAX);
        for step in &self.steps {
            match step.end {
                None => waits.sent(step.time),
                Some((started, end)) => {
                    let is_undone =
                        end == End::Acknowledged && !counts(&AckedWrite { started, acked: step.time });
                    waits.ended(started, started, step.time, if is_undone { End::Failed } else { end });
                }
            }
        }
        let listed = waits.finish(self.end).listed;
        listed.into_iter().map(|(from, length)| Period { from, until: from + length }).collect()
    }

    /// The parts of these outages that lie in a period; `None` if no request was pending in it.
    fn within(&self, outages: &[Period], period: Period) -> Option<Vec<Period>> {
        let (earlier, later) =
            self.steps.split_at(self.steps.partition_point(|step| step.time <= period.from));
        let was_pending = earlier.last().is_some_and(|step| step.is_pending)
            || later.first().is_some_and(|step| step.time < period.until);
        let is_outage = |wait: &Period| {
            wait.length() >= OUTAGE_MIN && !self.idle_gaps.as_ref().is_some_and(|gaps| gaps.explains(*wait))
        };
        let parts = outages.iter().map(|outage| outage.within(period)).filter(is_outage);
        (was_pending && period.length() > 0).then(|| parts.collect())
    }
}

fn total<'a>(periods: impl IntoIterator<Item = &'a Period>) -> Nanos {
    periods.into_iter().map(|period| period.length()).sum()
}

#[cfg(test)]
mod tests;
