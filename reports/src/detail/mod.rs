//! The large files of a run, reduced to a size that fits in a page.
//!
//! `latency.hlog` becomes histograms per time slice ([`Slices`]), from which the page computes percentiles of any part of
//! the run; `history.jsonl` becomes single operations ([`Operations`]), a sample if there are too many.
//!
//! Both can be built in memory ([`Detail::of`], [`OperationCollector`]) or read from a directory.
//!
//! Omitted operations are counted, and successful ones are omitted first. A damaged or missing file leaves out its part
//! of the page, with a note. The packed data depends only on the record.

mod witness_context;

pub use record::detail::{
    Buckets, Drawn, OPERATIONS_MAX, OperationCollector, Operations, SLICES_MAX, Series, Slices,
};
pub(crate) use witness_context::{NEIGHBOURS_MAX, seen, written};
pub use witness_context::{Operation, WitnessContext};

use record::hlog::{HlogProblem, IntervalLog};
use record::{Event, HISTORY_FILE, LATENCY_FILE, LoopKind, Run, RunFolder};

/// Page content that comes from the large files.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Detail {
    /// Latencies per time slice.
    pub latencies: Option<Slices>,
    /// Operations, or a sample of them.
    pub operations: Option<Operations>,
    /// Context of each witness of the verdict, in the same order.
    pub surroundings: Vec<WitnessContext>,
    /// Problems with the files, one sentence each.
    pub notes: Vec<String>,
}

impl Detail {
    /// Builds the detail from latencies in memory. The main latency is the response time, or the service time in a closed loop.
    pub fn of(latencies: &IntervalLog, closed: bool, operations: Option<Operations>) -> Detail {
        Detail { latencies: Slices::of(latencies, closed), operations, ..Detail::default() }
    }

    /// Like [`Detail::read`], from the latencies and the whole history in memory.
    pub fn of_history(run: &Run, latencies: Option<&IntervalLog>, events: &[Event]) -> Detail {
        let mut operations = OperationCollector::default();
        let mut contexts = witness_context::Collector::of(run.verdict.as_ref());
        for event in events {
            contexts.event(event);
            operations.event(event);
        }
        Detail {
            latencies: latencies.and_then(|log| Slices::of(log, is_closed(run))),
            operations: operations.finish(),
            surroundings: contexts.finish(),
            notes: Vec::new(),
        }
    }

    /// Reads the large files of a run.
    pub fn read(folder: &RunFolder, run: &Run) -> Detail {
        let mut detail = Detail::default();
        detail.read_latencies(folder, run);
        detail.read_operations(folder, run);
        detail
    }

    /// Reads only the latencies, for a comparison.
    pub fn latencies(folder: &RunFolder, run: &Run) -> Detail {
        let mut detail = Detail::default();
        detail.read_latencies(folder, run);
        detail
    }

    fn read_latencies(&mut self, folder: &RunFolder, run: &Run) {
        match IntervalLog::open(&folder.file(LATENCY_FILE)) {
            Ok(log) => self.latencies = Slices::of(&log, is_closed(run)),
            Err(error) if is_absent(&error.problem) => {}
            Err(error) => self.notes.push(format!(
                "{LATENCY_FILE} is unreadable, so percentiles of parts of the run are missing: {}",
                record::with_causes(&error)
            )),
        }
    }

    fn read_operations(&mut self, folder: &RunFolder, run: &Run) {
        let reader = match folder.history_reader() {
            Ok(Some(reader)) => reader,
            Ok(None) => return,
            Err(error) => return self.notes.push(record::with_causes(&error)),
        };
        let mut operations = OperationCollector::default();
        let mut contexts = witness_context::Collector::of(run.verdict.as_ref());
        let mut truncated = false;
        for event in reader {
            match event {
                Ok(event) => {
                    contexts.event(&event);
                    operations.event(&event);
                }
                Err(error) => {
                    truncated = true;
                    self.notes.push(format!(
                        "{HISTORY_FILE} is unreadable from some point on, so later operations are missing and this page cannot \
                         check proofs: {}",
                        record::with_causes(&error)
                    ));
                    break;
                }
            }
        }
        self.operations = operations.finish();
        self.surroundings = contexts.finish();
        if truncated {
            self.operations.iter_mut().for_each(|operations| operations.cut = true);
            // The writers of an observed value may be in the part that was not read.
            self.surroundings.iter_mut().for_each(|context| context.writers = None);
        }
    }
}

fn is_closed(run: &Run) -> bool {
    run.load.as_ref().is_none_or(|load| load.kind == LoopKind::Closed)
}

fn is_absent(problem: &HlogProblem) -> bool {
    matches!(problem, HlogProblem::Io(error) if error.kind() == std::io::ErrorKind::NotFound)
}
