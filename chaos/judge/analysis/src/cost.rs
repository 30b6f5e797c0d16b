//! What each fault has cost the clients of the load: time without service, and acknowledged writes.

use std::collections::{HashMap, HashSet};

use record::cost::FaultCost;
use record::hlog::IntervalLog;
use record::statistics::{percentile_rank, supported_rank};
use record::{Event, EventKind, FIRST_AUXILIARY_PROCESS, FaultWindow, Function, Measure, Nanos, Tag, Value};

use super::Period;
use super::idle_gaps::IdleGaps;
use super::invocations::is_unserved;
use super::writes::{AckedWrite, Writes};

/// A shorter wait is latency, and no outage.
const OUTAGE_MIN: Nanos = 100_000_000;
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
pub struct Observed<'a> {
    pub faults: &'a [FaultWindow],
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
    /// The cost of each fault, without its description.
    pub fn costs(&self) -> Vec<FaultCost> {
        let (writes, reads) =
            (Requests::of(self, |f| f != Function::Read), Requests::of(self, |f| f == Function::Read));
        // The pools of groups do not wait for each other.
        let all = (!self.has_groups).then(|| Requests::of(self, |_| true));
        // Followers refuse the writes of groups all the time.
        let failed = (!self.has_groups).then(|| FailedWrites::of(self));
        let losses = self.losses.unwrap_or_default();
        let acked = if losses.is_empty() { Vec::new() } else { self.acked_writes() };
        let survivors =
            Vec::from_iter(acked.iter().filter(|one| one.is_read_back).map(|one| one.write.acked));
        let blamed = Vec::from_iter(losses.iter().map(|loss| self.blame(loss, &survivors)));
        let undone = undone_writes(&acked, losses, &blamed);
        let cost = |(number, fault): (usize, &FaultWindow)| {
            let next = self.faults.iter().map(|other| other.injecting).filter(|at| *at > fault.injecting);
            let reach = Period { from: fault.injecting, until: next.fold(Nanos::MAX, Nanos::min) };
            let own = Period { until: reach.until.min(self.end), ..reach };
            let lost = losses.iter().zip(&blamed).filter(|(_, blamed)| **blamed == number);
            // A fault may lose writes that were acknowledged before it.
            let from = lost.clone().map(|(loss, _)| loss.write.started).fold(own.from, Nanos::min);
            let lasted = |write: &AckedWrite| undone.get(write) != Some(&number);
            // While all clients wait for answers to one kind of request, none of the other kind is even sent.
            let silences = all.as_ref().and_then(|all| all.outages(own, |_| true));
            let waits = writes.with(writes.outages(Period { from, ..own }, lasted), silences.as_deref());
            let is_unended = waits.iter().flatten().any(|outage| outage.until == own.until);
            let shares = failed.as_ref().map(|failed| failed.shares(own));
            let with_shares = writes.with(waits.clone(), shares.as_deref());
            // Every fault may cost the few writes that are in flight.
            let adds_outage =
                total(with_shares.iter().flatten()) >= total(waits.iter().flatten()) + OUTAGE_MIN;
            let without_write = if adds_outage { with_shares } else { waits };
            let without_read = reads.with(reads.outages(own, |_| true), silences.as_deref());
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
                lost_writes: self.losses.map(|_| lost.count() as u64),
                failed_writes: without_write.as_ref().and(failed.as_ref()).map(|failed| failed.count(reach)),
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

    /// The number of the fault that a loss counts for. A history does not show when a write has vanished, so that is the first of these:
    /// the fault at which the manual allows the loss; the one in force at the acknowledgement; one that came before any later write
    /// survived, and may have rolled the store back; the last one before the acknowledgement. `survivors` are the times at which the writes
    /// that were read back were acknowledged.
    fn blame(&self, loss: &Loss, survivors: &[Nanos]) -> usize {
        let acked = loss.write.acked;
        let injected = || self.faults.iter().enumerate().filter(|(_, fault)| fault.injected.is_some());
        let last_until = |time: Nanos| {
            let begun = injected().filter(|(_, fault)| fault.injecting <= time);
            begun.max_by_key(|(_, fault)| fault.injecting)
        };
        let in_force = last_until(acked).filter(|(_, fault)| fault.healed.is_none_or(|at| at >= acked));
        let next_survivor =
            survivors.get(survivors.partition_point(|at| *at <= acked)).unwrap_or(&Nanos::MAX);
        let rollbacks = injected().filter(|(_, fault)| (acked..*next_survivor).contains(&fault.injecting));
        let blamed = (loss.allowed_at.and_then(last_until))
            .or(in_force)
            // A pause destroys no state, so it is the least likely of them.
            .or(rollbacks.min_by_key(|(_, fault)| (fault.kind == "pause", fault.injecting)))
            .or(last_until(acked))
            .or(injected().min_by_key(|(_, fault)| fault.injecting));
        blamed.map_or(0, |(number, _)| number)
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
        before(period.until) - before(period.from)
    }

    fn shares(&self, period: Period) -> Vec<Period> {
        let later = self.shares[self.shares.partition_point(|share| share.until <= period.from)..].iter();
        later.take_while(|share| share.from < period.until).map(|share| share.within(period)).collect()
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

/// Some requests of the load, such as its writes.
struct Requests<'a> {
    times: Writes,
    /// Set if the load has groups of clients.
    idle_gaps: Option<IdleGaps<'a>>,
}

impl<'a> Requests<'a> {
    fn of(observed: &Observed<'a>, is_of_kind: fn(Function) -> bool) -> Requests<'a> {
        // Auxiliary clients and probes may ask a node that the load cannot use.
        let is_meant = |event: &Event| event.process < FIRST_AUXILIARY_PROCESS && is_of_kind(event.f);
        let of_load = observed.events.iter().filter(|event| is_meant(event));
        let before_final_reads =
            of_load.filter(|event| observed.final_reads_from.is_none_or(|from| event.time < from));
        Requests {
            times: Writes::of(observed.events, is_meant),
            idle_gaps: observed.has_groups.then(|| IdleGaps::of(before_final_reads, OUTAGE_MIN)),
        }
    }

    /// The union of the outages of these requests and further times without service.
    fn with(&self, own: Option<Vec<Period>>, further: Option<&[Period]>) -> Option<Vec<Period>> {
        let further = further.unwrap_or_default();
        if self.times.started.is_empty() || further.is_empty() {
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

    /// The parts of a period from a pending request to the next acknowledgement that `counts`; `None` if no request was pending in it.
    fn outages(&self, period: Period, counts: impl Fn(&AckedWrite) -> bool) -> Option<Vec<Period>> {
        let times = &self.times;
        times.first_pending_from(period.from).filter(|at| *at < period.until)?;
        let later = &times.acked[times.acked.partition_point(|one| one.acked < period.from)..];
        let served = later.iter().take_while(|one| one.acked < period.until).filter(|one| counts(one));
        let is_outage = |wait: &Period| {
            wait.length() >= OUTAGE_MIN && !self.idle_gaps.as_ref().is_some_and(|gaps| gaps.explains(*wait))
        };
        let (mut outages, mut last) = (Vec::new(), period.from);
        for until in served.map(|one| one.acked).chain([period.until]) {
            outages
                .extend(times.first_pending_from(last).map(|from| Period { from, until }).filter(is_outage));
            last = until;
        }
        Some(outages)
    }
}

fn total<'a>(periods: impl IntoIterator<Item = &'a Period>) -> Nanos {
    periods.into_iter().map(|period| period.length()).sum()
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use record::Recovery;

    use super::*;

    const MS: Nanos = 1_000_000;
    const END: u64 = 20_000;

    /// What a store does with the write that begins in this millisecond.
    #[derive(Clone, Copy, PartialEq)]
    enum Fate {
        ReadBack,
        Overwritten,
        Lost,
        Refused,
        Mismatched,
        TimedOut,
    }

    /// The costs of faults in these milliseconds, with a write every `step` milliseconds.
    fn costs(faults: &[Range<u64>], step: usize, fate: impl Fn(u64) -> Fate) -> Vec<FaultCost> {
        let (mut events, mut reads, mut losses) = (Vec::new(), Vec::new(), Vec::new());
        for at in (0..END).step_by(step) {
            let event =
                |kind, f, time| Event::bare(at, kind, f, format!("k{at}"), Value::One("v".into()), time);
            let write = AckedWrite { started: at * MS, acked: (at + 1) * MS };
            let (outcome, error) = match fate(at) {
                Fate::Refused => (EventKind::Fail, Some("unavailable".into())),
                Fate::Mismatched => (EventKind::Fail, Some(record::MISMATCH.into())),
                Fate::TimedOut => (EventKind::Info, Some("timeout".into())),
                _ => (EventKind::Ok, None),
            };
            events.push(event(EventKind::Invoke, Function::Write, write.started));
            events.push(Event { error, ..event(outcome, Function::Write, write.acked) });
            reads
                .extend((fate(at) == Fate::ReadBack).then(|| event(EventKind::Ok, Function::Read, END * MS)));
            losses.extend((fate(at) == Fate::Lost).then_some(Loss { process: at, write, allowed_at: None }));
        }
        observe(faults, &[events, reads].concat(), &losses, false)
    }

    fn observe(faults: &[Range<u64>], events: &[Event], losses: &[Loss], has_groups: bool) -> Vec<FaultCost> {
        let window = |fault: &Range<u64>| FaultWindow {
            kind: "kill".into(),
            label: "kill n1".into(),
            targets: Vec::new(),
            injecting: fault.start * MS,
            injected: Some(fault.start * MS),
            healing: Some(fault.end * MS),
            healed: Some(fault.end * MS),
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: Recovery::default(),
        };
        let observed = Observed {
            faults: &Vec::from_iter(faults.iter().map(window)),
            events,
            losses: Some(losses),
            final_reads_from: Some(END * MS),
            shard_outages: &[],
            latencies: None,
            has_groups,
            end: END * MS,
        };
        observed.costs()
    }

    /// Milliseconds without a write, and lost writes.
    fn two_numbers(costs: &[FaultCost]) -> Vec<(Option<u64>, Option<u64>)> {
        let numbers = |cost: &FaultCost| (cost.time_without_write.map(|time| time / MS), cost.lost_writes);
        costs.iter().map(numbers).collect()
    }

    const FAULTS: [Range<u64>; 2] = [3000..5000, 12_000..14_000];

    #[test]
    fn every_outage_until_the_next_fault_counts_and_so_does_the_return() {
        let is_down = |at| [3000..4000, 6000..10_000, 19_000..END].iter().any(|down| down.contains(&at));
        let costs = costs(&FAULTS, 10, |at| if is_down(at) { Fate::Refused } else { Fate::ReadBack });
        assert_eq!(two_numbers(&costs), [(Some(5002), Some(0)), (Some(1000), Some(0))]);
        assert_eq!(costs[0].time_without_write_at_return, Some(4001 * MS));
        assert_eq!((costs[0].is_lower_bound, costs[1].is_lower_bound), (false, true));
        assert_eq!(costs[0].time_without_read, None, "nobody has read");
    }

    #[test]
    fn a_write_that_is_lost_later_was_no_service_and_neither_were_the_overwritten_ones_beside_it() {
        let fate = |at| match at {
            3000..=5000 if at % 20 == 0 => Fate::Lost,
            _ if at % 20 == 0 => Fate::ReadBack,
            _ => Fate::Overwritten,
        };
        assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(2011), Some(101)), (Some(0), Some(0))]);
    }

    #[test]
    fn single_losses_among_writes_that_last_are_no_outage() {
        let fate = |at| {
            if (3000..5000).contains(&at) && at % 50 == 0 { Fate::Lost } else { Fate::ReadBack }
        };
        assert_eq!(two_numbers(&costs(&FAULTS, 10, fate))[0], (Some(0), Some(40)));
    }

    #[test]
    fn writes_from_before_a_fault_count_for_the_fault_that_loses_them() {
        let fate = |at| {
            if (11_000..12_000).contains(&at) { Fate::Lost } else { Fate::ReadBack }
        };
        assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(0), Some(0)), (Some(1001), Some(100))]);
    }

    #[test]
    fn with_groups_the_refusals_of_a_follower_are_no_outage_and_those_of_the_next_leader_are() {
        // The follower is asked every 10 ms, and the leader every 200 ms. That refuses the writes at 3 s and 3.2 s.
        let requests = (0..END).step_by(10).map(|at| (at, "n1", false));
        let requests =
            requests.chain((0..END).step_by(200).map(|at| (at + 5, "n2", !(3000..3400).contains(&at))));
        let events = requests.flat_map(|(at, node, is_served)| {
            let event = |kind, time| {
                Event::bare(at, kind, Function::Write, "k".into(), Value::One("v".into()), time * MS)
            };
            let end = Event {
                node: Some(node.into()),
                error: (!is_served).then(|| "not the leader".into()),
                ..event(if is_served { EventKind::Ok } else { EventKind::Fail }, at + 1)
            };
            [event(EventKind::Invoke, at), end]
        });
        let costs = observe(&FAULTS, &Vec::from_iter(events), &[], true);
        assert_eq!(two_numbers(&costs), [(Some(406), Some(0)), (Some(0), Some(0))]);
    }

    #[test]
    fn an_outage_in_which_the_only_client_waits_for_a_read_has_no_write_either() {
        let requests =
            [(Function::Write, 2900, 2901), (Function::Read, 3000, 5000), (Function::Write, 5001, 5002)];
        let events = requests.into_iter().flat_map(|(f, from, until)| {
            let event = |kind, time| Event::bare(0, kind, f, "k".into(), Value::One("v".into()), time * MS);
            [event(EventKind::Invoke, from), event(EventKind::Ok, until)]
        });
        let costs = observe(&FAULTS[..1], &Vec::from_iter(events), &[], false);
        assert_eq!(two_numbers(&costs), [(Some(2000), Some(0))]);
    }

    #[test]
    fn writes_that_are_lost_after_a_return_count_for_that_fault_if_later_ones_have_survived() {
        let fate = |at| {
            if (6000..7000).contains(&at) { Fate::Lost } else { Fate::ReadBack }
        };
        assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(1001), Some(100)), (Some(0), Some(0))]);
    }

    #[test]
    fn writes_that_fail_among_others_cost_their_share_of_the_time() {
        for (fate, period, millis, failed) in [
            (Fate::Refused, 3000..11_000, 4000, 400),
            (Fate::TimedOut, 3000..11_000, 4000, 400),
            (Fate::Mismatched, 3000..11_000, 0, 0),
            (Fate::Refused, 3000..3060, 0, 3),
            (Fate::Refused, 0..3000, 0, 0),
        ] {
            let fate = |at| if period.contains(&at) && at % 20 == 0 { fate } else { Fate::ReadBack };
            let costs = costs(&FAULTS, 10, fate);
            assert_eq!(two_numbers(&costs), [(Some(millis), Some(0)), (Some(0), Some(0))]);
            assert_eq!([costs[0].failed_writes, costs[1].failed_writes], [Some(failed), Some(0)]);
        }
    }

    #[test]
    fn a_refusal_is_no_failed_write_if_its_retry_succeeds() {
        for (second, end, failed) in
            [("vr1-7", EventKind::Ok, 0), ("vr1-7", EventKind::Info, 1), ("v8", EventKind::Info, 2)]
        {
            let attempts = [(4000, "v7", EventKind::Fail), (4002, second, end)];
            let events = attempts.into_iter().flat_map(|(at, value, end)| {
                let event = |kind, at| {
                    Event::bare(0, kind, Function::Write, "k".into(), Value::One(value.into()), at * MS)
                };
                [
                    event(EventKind::Invoke, at),
                    Event { error: (end != EventKind::Ok).then(|| "no".into()), ..event(end, at + 1) },
                ]
            });
            assert_eq!(observe(&FAULTS, &Vec::from_iter(events), &[], false)[0].failed_writes, Some(failed));
        }
    }

    #[test]
    fn a_slow_load_is_no_outage() {
        assert_eq!(two_numbers(&costs(&FAULTS, 700, |_| Fate::ReadBack)), [(Some(0), Some(0)); 2]);
    }
}
