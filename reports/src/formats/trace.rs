//! A run as a trace for Perfetto and other viewers of Chrome's trace events.
//!
//! The trace is for questions that the HTML report does not answer, and can be queried. It has faults, node roles, all
//! operations of all clients, and counters of throughput and latency.
//!
//! The format is Chrome's *Trace Event Format* as JSON: complete events (`X`), counters (`C`) and names (`M`), with times
//! in microseconds. The history is streamed, so a trace can be larger than memory.

use std::collections::HashMap;
use std::io::{self, Write};

use record::statistic::{self, Output};
use record::{Event, EventKind, HistoryReader, Nanos, RecordError, Run, Timeline};
use serde_json::{Value, json};

use super::{FinishedRun, Format, FormatError};
use crate::lanes::{Reported, all_fault_rows, role_segments};
use crate::view::{Header, Traffic};

/// Trace events for Perfetto.
pub(super) struct Trace;

impl Format for Trace {
    fn name(&self) -> &'static str {
        "trace"
    }

    fn about(&self) -> &'static str {
        "Faults, roles and all operations, for Perfetto and other viewers of Chrome's trace events"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        Ok(write(&finished.run, finished.folder.history_reader()?, out)?)
    }
}

/// Process ids, which group the rows of a trace, in display order.
const FAULTS: u64 = 1;
const NODES: u64 = 2;
const LOAD: u64 = 3;
const CLIENTS: u64 = 4;

/// Why a trace could not be written.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// The output failed.
    #[error("cannot write the trace")]
    Write(#[from] io::Error),
    /// The record is unreadable.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// Writes the trace of a run, with its history if there is one.
pub fn write(run: &Run, history: Option<HistoryReader>, out: impl Write) -> Result<(), TraceError> {
    let mut trace = Events { out, first: true };
    write!(trace.out, "{{\"displayTimeUnit\":\"ms\",\"traceEvents\":[")?;
    for (group, name) in [(FAULTS, "faults"), (NODES, "nodes"), (LOAD, "load"), (CLIENTS, "clients")] {
        trace.name("process_name", group, 0, name)?;
        trace.event(
            &json!({"ph": "M", "pid": group, "name": "process_sort_index", "args": {"sort_index": group}}),
        )?;
    }
    if let Some(timeline) = &run.timeline {
        trace.faults(timeline)?;
        trace.nodes(run, timeline)?;
    }
    trace.load(run)?;
    if let Some(history) = history {
        trace.clients(history)?;
    }
    let other = json!({ "ending": run.ending(), "measured": Header::of(run) });
    writeln!(trace.out, "\n],\"otherData\":{other}}}")?;
    Ok(trace.out.flush()?)
}

struct Events<W> {
    out: W,
    first: bool,
}

impl<W: Write> Events<W> {
    fn event(&mut self, event: &Value) -> io::Result<()> {
        let separator = if std::mem::take(&mut self.first) { "\n" } else { ",\n" };
        write!(self.out, "{separator}{event}")
    }

    /// Thread ids start at one in the file: viewers before September 2025 treat threads 0 and 1 as the same.
    fn name(&mut self, what: &str, group: u64, row: u64, name: &str) -> io::Result<()> {
        self.event(&json!({"ph": "M", "pid": group, "tid": row + 1, "name": what, "args": {"name": name}}))
    }

    /// A complete event, with a duration.
    fn complete(
        &mut self,
        group: u64,
        row: u64,
        name: &str,
        from: Nanos,
        to: Nanos,
        arguments: Value,
    ) -> io::Result<()> {
        self.event(&json!({
            "ph": "X", "pid": group, "tid": row + 1, "name": name, "ts": micros(from),
            "dur": micros(to.saturating_sub(from)), "args": arguments,
        }))
    }

    fn faults(&mut self, timeline: &Timeline) -> io::Result<()> {
        let end = timeline.phases.iter().map(|phase| phase.end).max().unwrap_or(0);
        self.name("thread_name", FAULTS, 0, "phase")?;
        for phase in &timeline.phases {
            self.complete(FAULTS, 0, &phase.name, phase.start, phase.end, json!({}))?;
        }
        let rows = all_fault_rows(&timeline.faults);
        for (index, row) in rows.iter().enumerate() {
            let row_index = index as u64 + 1;
            self.name("thread_name", FAULTS, row_index, row.kind)?;
            for number in &row.faults {
                let fault = &timeline.faults[*number];
                let arguments = json!({
                    "number": number + 1, "targets": fault.targets, "effective": crate::view::effective(fault),
                    "evidence": fault.evidence.iter().map(|evidence| &evidence.what).collect::<Vec<_>>(),
                    "recovery": fault.recovery,
                });
                let until = fault.healed.unwrap_or(end).max(fault.injecting);
                self.complete(FAULTS, row_index, &fault.label, fault.injecting, until, arguments)?;
            }
        }
        Ok(())
    }

    fn nodes(&mut self, run: &Run, timeline: &Timeline) -> io::Result<()> {
        let known = run.manifest.as_ref().map_or(&[][..], |manifest| &manifest.nodes);
        let reported = Reported::of(&timeline.samples, run.verdict.as_ref());
        for (index, (node, segments)) in role_segments(&timeline.samples, known).iter().enumerate() {
            let row_index = index as u64;
            self.name("thread_name", NODES, row_index, node)?;
            for segment in segments {
                let name = reported.describe(segment);
                let role = (reported.has_roles || !segment.is_answer()).then_some(segment.role);
                let arguments =
                    json!({"role": role, "term": reported.term(segment), "incarnation": segment.incarnation});
                self.complete(NODES, row_index, &name, segment.from, segment.to, arguments)?;
            }
        }
        Ok(())
    }

    fn load(&mut self, run: &Run) -> io::Result<()> {
        let traffic = Traffic::of(run);
        for interval in traffic.iter().flat_map(|traffic| traffic.intervals) {
            let seconds = crate::view::seconds(interval.end.saturating_sub(interval.start));
            if seconds <= 0.0 {
                continue;
            }
            let counts = interval.counts;
            let rate = |count: u64| count as f64 / seconds;
            let ended = json!({"ok": rate(counts.ok), "failed": rate(counts.failed), "unknown": rate(counts.unknown)});
            let at = micros(interval.start);
            self.event(
                &json!({"ph": "C", "pid": LOAD, "name": "operations a second", "ts": at, "args": ended}),
            )?;
            let latency = &interval.latency;
            for (statistic, point) in statistic::latencies(Output::Headline) {
                if let Some(value) = latency.at(point) {
                    let name = format!("latency {}, ms", statistic.label);
                    let arguments = json!({"ms": value as f64 / 1e6});
                    self.event(&json!({"ph": "C", "pid": LOAD, "name": name, "ts": at, "args": arguments}))?;
                }
            }
        }
        Ok(())
    }

    fn clients(&mut self, history: HistoryReader) -> Result<(), TraceError> {
        let mut open: HashMap<u64, Event> = HashMap::new();
        let mut end = 0;
        for event in history {
            let event = event?;
            end = event.time;
            if event.kind == EventKind::Invoke {
                open.insert(event.process, event);
            } else if let Some(invoke) = open.remove(&event.process) {
                self.operation(&invoke, Some(&event), event.time)?;
            }
        }
        let mut open: Vec<Event> = open.into_values().collect();
        open.sort_by_key(|invoke| invoke.process);
        for invoke in open {
            self.operation(&invoke, None, end)?;
        }
        Ok(())
    }

    fn operation(&mut self, invoke: &Event, end: Option<&Event>, until: Nanos) -> io::Result<()> {
        let name = format!("{} {}", invoke.f.as_str(), invoke.key);
        let arguments = json!({
            "key": invoke.key, "asked": invoke.value, "outcome": end.map(|end| end.kind),
            "answered": end.map(|end| &end.value), "index": end.and_then(|end| end.index),
            "node": end.and_then(|end| end.node.as_ref()), "term": end.and_then(|end| end.term),
            "error": end.and_then(|end| end.error.as_ref()),
        });
        self.complete(CLIENTS, invoke.process, &name, invoke.time, until, arguments)
    }
}

fn micros(time: Nanos) -> f64 {
    time as f64 / 1e3
}
