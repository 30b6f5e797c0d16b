//! What each fault has cost the clients of the load: time without service, and acknowledged writes.

use std::collections::{HashMap, HashSet};

use record::cost::FaultCost;
use record::hlog::IntervalLog;
use record::statistics::{percentile_rank, supported_rank};
use record::{Event, EventKind, FIRST_AUXILIARY_PROCESS, FaultWindow, Function, Measure, Nanos, Tag, Value};

use super::Period;
use super::idle_gaps::IdleGaps;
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
        let losses = self.losses.unwrap_or_default();
        let acked = if losses.is_empty() { Vec::new() } else { self.acked_writes() };
        let survivors =
            Vec::from_iter(acked.iter().filter(|one| one.is_read_back).map(|one| one.write.acked));
        let blamed = Vec::from_iter(losses.iter().map(|loss| self.blame(loss, &survivors)));
        let undone = undone_writes(&acked, losses, &blamed);
        let cost = |(number, fault): (usize, &FaultWindow)| {
            let next = self.faults.iter().map(|other| other.injecting).filter(|at| *at > fault.injecting);
            let own = Period { from: fault.injecting, until: next.fold(self.end, Nanos::min) };
            let lost = losses.iter().zip(&blamed).filter(|(_, blamed)| **blamed == number);
            // A fault may lose writes that were acknowledged before it.
            let from = lost.clone().map(|(loss, _)| loss.write.started).fold(own.from, Nanos::min);
            let lasted = |write: &AckedWrite| undone.get(write) != Some(&number);
            // While all clients wait for answers to one kind of request, none of the other kind is even sent.
            let silences = all.as_ref().and_then(|all| all.outages(own, |_| true));
            let without_write =
                writes.with(writes.outages(Period { from, ..own }, lasted), silences.as_deref());
            let without_read = reads.with(reads.outages(own, |_| true), silences.as_deref());
            let of_shards = Vec::from_iter(self.shard_outages.iter().map(|outage| outage.within(own)));
            let longest_of_shard = of_shards.iter().map(|outage| outage.length()).max().unwrap_or(0);
            let is_at_return = |outage: &&Period| fault.healing.is_some_and(|at| outage.from >= at);
            let is_unended = without_write.iter().flatten().any(|outage| outage.until == own.until);
            let p99 = self.p99(fault);
            FaultCost {
                planned_fault: String::new(),
                time_without_write: without_write.as_ref().map(|all| total(all).max(longest_of_shard)),
                time_without_write_at_return: without_write
                    .as_ref()
                    .map(|all| total(all.iter().filter(is_at_return))),
                is_lower_bound: is_unended || self.losses.is_none(),
                lost_writes: self.losses.map(|_| lost.count() as u64),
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

    /// The union of the outages of these requests and the times in which no request at all was served.
    fn with(&self, own: Option<Vec<Period>>, silences: Option<&[Period]>) -> Option<Vec<Period>> {
        let silences = silences.unwrap_or_default();
        if self.times.started.is_empty() || silences.is_empty() {
            return own;
        }
        let mut periods = [&own.unwrap_or_default(), silences].concat();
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
    }

    /// The costs of faults in these milliseconds, with a write every `step` milliseconds.
    fn costs(faults: &[Range<u64>], step: usize, fate: impl Fn(u64) -> Fate) -> Vec<FaultCost> {
        let (mut events, mut reads, mut losses) = (Vec::new(), Vec::new(), Vec::new());
        for at in (0..END).step_by(step) {
            let event =
                |kind, f, time| Event::bare(at, kind, f, format!("k{at}"), Value::One("v".into()), time);
            let write = AckedWrite { started: at * MS, acked: (at + 1) * MS };
            let outcome = if fate(at) == Fate::Refused { EventKind::Fail } else { EventKind::Ok };
            events.push(event(EventKind::Invoke, Function::Write, write.started));
            events.push(event(outcome, Function::Write, write.acked));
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
    fn a_slow_load_is_no_outage() {
        assert_eq!(two_numbers(&costs(&FAULTS, 700, |_| Fate::ReadBack)), [(Some(0), Some(0)); 2]);
    }
}
