//! Merges the results of several agents.
//!
//! Counts are added up. Latencies are computed from merged histograms, by the same code as for a single run;
//! percentiles are never averaged. Some data is not available for several agents: the generators' own backoff within a
//! gap, gaps without writes of less than 100 ms (only an upper bound is known), and gaps beyond the number that each
//! agent keeps.
//!
//! Confidence intervals are conservative. The agents measure the same store at the same time, so their values are treated as duplicates:
//! the effective sample size is the smallest of any agent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use record::hlog::{self, IntervalLog};
use record::percentiles::Latencies;
use record::{Counts, EndpointLoad, Event, Interval, Load, Nanos, Percentiles, TermLoad};

use crate::recorder::ess_ratios::EssRatios;
use crate::run_data::{Diagnostics, RunData};
use crate::{GAP_MIN, GAPS_MAX, LatencyTotals, set_verdict};

/// Offset between the process numbers of consecutive agents in a merged history.
pub const PROCESSES_PER_AGENT: u64 = 1 << 32;

impl RunData {
    /// Merges the results of the named agents, whose intervals have the length `interval`. `None` without agents.
    ///
    /// Timestamps of the history are off by up to the clock errors.
    pub fn of(
        mut parts: Vec<(String, RunData)>,
        interval: Nanos,
        lateness_limit: Duration,
    ) -> Option<RunData> {
        let latency_totals = latency_totals(&parts)?;
        let (_, first) = parts.first()?;
        let (workload, begins) = (Arc::clone(&first.workload), first.plan_start);
        let mut load = sums(&parts);
        let summary = latency_totals.summary();
        load.operations = summary.operations;
        load.total = Some(summary.total);
        load.lag = load.lag.is_some().then(|| latency_totals.lag());
        load.intervals = intervals(&parts, interval.max(1));
        let mut warmup = Counts::default();
        parts.iter().for_each(|(_, part)| warmup += part.warmup);
        let verdict = |(agent, part): &(String, RunData)| (agent.clone(), part.load.verdict.clone());
        let verdicts = parts.iter().map(verdict).collect();
        let latencies = latencies(&mut parts);
        let ended = parts.iter().map(|(_, part)| part.last_operation_end).max()?;
        let merged = RunData {
            lateness: load.lag.as_ref().map(|lag| lag.pacer.clone()),
            load,
            latencies,
            manifest: None,
            resources: None,
            workload,
            latency: latency_totals.headline(),
            warmup,
            queued: parts.iter().map(|(_, part)| part.queued).sum(),
            write_silences: common_silences(&parts),
            plan_start: begins,
            last_operation_end: ended,
            stopped: parts.iter().any(|(_, part)| part.stopped),
            aborted: parts
                .iter()
                .find_map(|(agent, part)| Some(format!("agent {agent}: {}", part.aborted.as_ref()?))),
            next_process: parts.len() as u64 * PROCESSES_PER_AGENT,
            latency_totals,
            diagnostics: Diagnostics {
                lateness_limit,
                // Each agent has applied these rules itself.
                waits_are_expected: true,
                parts: verdicts,
                ..Diagnostics::default()
            },
            history: history(parts),
        };
        Some(set_verdict(merged))
    }
}

fn history(parts: Vec<(String, RunData)>) -> Vec<Event> {
    let mut all = Vec::new();
    for (number, (_, part)) in parts.into_iter().enumerate() {
        let first = number as u64 * PROCESSES_PER_AGENT;
        all.extend(part.history.into_iter().map(|event| Event { process: first + event.process, ..event }));
    }
    // The sort is stable, so events of one agent keep their order.
    all.sort_by_key(|event| event.time);
    all
}

fn latency_totals(parts: &[(String, RunData)]) -> Option<LatencyTotals> {
    let (_, first) = parts.first()?;
    let ess_ratios = parts.iter().map(|(_, part)| part.latency_totals.ess_ratios());
    let ess_ratios = EssRatios::of_duplicates(ess_ratios)?;
    let mut sum = LatencyTotals::rebuild(&first.load, ess_ratios.total, &[]).ok()?;
    // The counts of the first part are already included, its latencies are not.
    sum.absorb(&first.latency_totals, &Load::default());
    for (_, part) in &parts[1..] {
        sum.absorb(&part.latency_totals, &part.load);
    }
    sum.set_ess_ratios(ess_ratios);
    Some(sum)
}

/// Adds up the counters.
fn sums(parts: &[(String, RunData)]) -> Load {
    let loads: Vec<&Load> = parts.iter().map(|(_, part)| &part.load).collect();
    let mut sum = Load {
        kind: loads[0].kind,
        rate: loads[0].rate,
        ok_in_time: Some(0),
        lag: loads[0].lag.clone(),
        phases: loads[0].phases.clone(),
        client_cpu: loads.iter().map(|load| load.client_cpu).sum(),
        endpoints: endpoints(&loads),
        terms: terms(&loads),
        write_gaps: write_gaps(parts),
        ..Load::default()
    };
    for load in loads {
        sum.planned += load.planned;
        sum.counts += load.counts;
        sum.ok_in_time = sum.ok_in_time.zip(load.ok_in_time).map(|(sum, more)| sum + more);
        sum.redirects += load.redirects;
        sum.retries += load.retries;
        sum.attempts += load.attempts;
        sum.integrity_errors += load.integrity_errors;
        for (mine, theirs) in sum.phases.iter_mut().zip(&load.phases) {
            mine.end = mine.end.max(theirs.end);
        }
    }
    if let [(_, only)] = parts {
        sum.write_gaps.clone_from(&only.load.write_gaps);
        sum.longest_write_gap = only.load.longest_write_gap;
        sum.own_backoff_in_gap = only.load.own_backoff_in_gap;
    } else if has_all_gaps(parts) {
        let longest = sum.write_gaps.iter().max_by_key(|(_, length)| *length);
        sum.longest_write_gap = longest.map(|(begin, length)| (*length, *begin));
    }
    if sum.longest_write_gap.is_none() {
        sum.write_gap_at_most = gap_at_most(parts);
    }
    sum
}

fn endpoints(loads: &[&Load]) -> Vec<EndpointLoad> {
    let mut sum: Vec<EndpointLoad> = Vec::new();
    for endpoint in loads.iter().flat_map(|load| &load.endpoints) {
        let Some(known) = sum.iter_mut().find(|known| known.endpoint == endpoint.endpoint) else {
            sum.push(endpoint.clone());
            continue;
        };
        known.node = known.node.take().or_else(|| endpoint.node.clone());
        known.attempts += endpoint.attempts;
        known.ok += endpoint.ok;
        known.redirects += endpoint.redirects;
        known.retries += endpoint.retries;
        known.redirected_away += endpoint.redirected_away;
    }
    sum
}

fn terms(loads: &[&Load]) -> Vec<TermLoad> {
    let mut sum = BTreeMap::<u64, TermLoad>::new();
    for term in loads.iter().flat_map(|load| &load.terms) {
        let known = sum.entry(term.term).or_insert_with(|| TermLoad {
            ok: 0,
            redirected: 0,
            retried: 0,
            ..term.clone()
        });
        known.ok += term.ok;
        known.redirected += term.redirected;
        known.retried += term.retried;
        known.first = known.first.min(term.first);
        known.last = known.last.max(term.last);
    }
    sum.into_values().collect()
}

/// The periods in which no agent had a write acknowledged.
fn common_silences(parts: &[(String, RunData)]) -> Vec<(Nanos, Nanos)> {
    let silences = parts.iter().map(|(_, part)| part.write_silences.clone());
    silences.reduce(|common, more| common_gaps(&common, &more)).unwrap_or_default()
}

/// The periods in which a write of any agent was due, and no agent had one acknowledged.
fn write_gaps(parts: &[(String, RunData)]) -> Vec<(Nanos, Nanos)> {
    let silences = common_silences(parts);
    let gaps = parts.iter().flat_map(|(_, part)| common_gaps(&silences, &part.load.write_gaps));
    let mut gaps: Vec<(Nanos, Nanos)> = gaps.collect();
    gaps.sort_unstable();
    gaps.dedup_by(|next, last| {
        let overlaps = next.0 < last.0 + last.1;
        if overlaps {
            last.1 = last.1.max(next.0 + next.1 - last.0);
        }
        overlaps
    });
    gaps
}

/// Whether no agent had more gaps than it keeps.
fn has_all_gaps(parts: &[(String, RunData)]) -> bool {
    parts.iter().all(|(_, part)| part.load.write_gaps.len().max(part.write_silences.len()) < GAPS_MAX)
}

/// Upper bound of the gaps of all agents together, if the longest is not listed. Unknown if an agent wrote nothing.
fn gap_at_most(parts: &[(String, RunData)]) -> Option<Nanos> {
    let mut at_most: Nanos = 0;
    for (_, part) in parts {
        let (longest, _) = part.load.longest_write_gap?;
        at_most = at_most.max(longest);
    }
    Some(if has_all_gaps(parts) { at_most.min(GAP_MIN - 1) } else { at_most })
}

/// The overlaps of two sorted lists of gaps, if they are long enough to be listed.
fn common_gaps(left: &[(Nanos, Nanos)], right: &[(Nanos, Nanos)]) -> Vec<(Nanos, Nanos)> {
    let (mut l, mut r, mut common) = (0, 0, Vec::new());
    while let (Some((left_from, left_length)), Some((right_from, right_length))) = (left.get(l), right.get(r))
    {
        let (left_to, right_to) = (left_from + left_length, right_from + right_length);
        let (from, to) = (*left_from.max(right_from), left_to.min(right_to));
        if to >= from + GAP_MIN {
            common.push((from, to - from));
        }
        if left_to <= right_to {
            l += 1;
        } else {
            r += 1;
        }
    }
    common
}

/// Merges intervals that start at the same time. Latencies come from the histograms of the log, but extremes and mean
/// from the intervals, which are exact.
fn intervals(parts: &[(String, RunData)], length: Nanos) -> Vec<Interval> {
    let starts = parts.iter().filter_map(|(_, part)| Some(part.load.intervals.first()?.start));
    let Some(base) = starts.min() else {
        return Vec::new();
    };
    let index_of = |start: Nanos| (start.saturating_sub(base) + length / 2) / length;
    let mut slices = BTreeMap::<Nanos, (Interval, Latencies)>::new();
    for (_, part) in parts {
        let mut histograms = BTreeMap::new();
        for entry in part.latencies.tagged(None) {
            let start = u64::try_from(entry.start).unwrap_or(0);
            histograms.insert(index_of(start), entry);
        }
        for slice in &part.load.intervals {
            let at = index_of(slice.start);
            let (sum, latencies) = slices.entry(at).or_insert_with(|| {
                let empty = Interval {
                    planned: 0,
                    counts: Counts::default(),
                    latency: Percentiles::default(),
                    ..slice.clone()
                };
                (empty, Latencies::default())
            });
            sum.end = sum.end.max(slice.end);
            sum.planned += slice.planned;
            sum.counts += slice.counts;
            let values = histograms.get(&at).and_then(|entry| exact(entry.histogram(), &slice.latency));
            if let Some(values) = values {
                latencies.absorb(&values);
            }
        }
    }
    let begins: Vec<Nanos> = slices.values().map(|(slice, _)| slice.start).collect();
    let following = begins.into_iter().skip(1).map(Some).chain([None]);
    slices
        .into_values()
        .zip(following)
        .map(|((slice, latencies), next)| Interval {
            // The last interval of one agent may include a short remainder that is a separate interval of another.
            end: next.unwrap_or(slice.end),
            latency: latencies.percentiles(),
            ..slice
        })
        .collect()
}

/// Combines a histogram with the exact extremes and mean of its interval. A sum beyond 2^51 ns (26 days) is rounded.
fn exact(histogram: hdrhistogram::Histogram<u64>, known: &Percentiles) -> Option<Latencies> {
    let sum = known.mean? * known.count as f64;
    Latencies::from_parts(histogram, known.min?, known.max?, sum.round() as u128)
}

/// Merges histograms with the same start and tag. The last intervals of the agents differ in length, but belong
/// together.
fn latencies(parts: &mut [(String, RunData)]) -> IntervalLog {
    let mut longest = BTreeMap::<i64, i64>::new();
    for entry in parts.iter().flat_map(|(_, part)| &part.latencies.entries) {
        let length = longest.entry(entry.start).or_default();
        *length = entry.length.max(*length);
    }
    let logs: Vec<IntervalLog> = parts
        .iter_mut()
        .map(|(_, part)| {
            let empty = IntervalLog::empty(std::time::UNIX_EPOCH);
            let mut log = std::mem::replace(&mut part.latencies, empty);
            for entry in &mut log.entries {
                entry.length = longest.get(&entry.start).copied().unwrap_or(entry.length);
            }
            log
        })
        .collect();
    hlog::merge(&logs)
}

#[cfg(test)]
mod tests;
