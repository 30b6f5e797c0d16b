//! Faults that somebody makes by hand. A drill takes them from what the cluster shows, and the user ends it. Other runs learn of them from
//! the API of their proxies.

use std::time::Duration;

use analysis::Period;
use judge::RunRecord;
use nodes::processes::Processes;
use nodes::proxy::ManualFault;
use record::nanos::to_nanos;
use record::{FaultWindow, Nanos, Recovery};
use scenario::fault::{Fault, PlannedFault};
use scenario::monitor::Disturbance;
use scenario::syntax::{Span, Target};
use scenario::testbed::{Testbed, evidence_of};
use tokio::sync::watch;

use super::{Driver, Run, RunEvent};

/// In such a drill, an interrupt only ends the load, and the final reads follow. Returns what turns true then.
pub(super) fn take_stop(run: &mut Run<'_>) -> watch::Receiver<bool> {
    let (_, never) = watch::channel(false);
    if !run.scenario.is_manual_drill() {
        return never;
    }
    let what = format!(
        "make your faults once the load runs; Ctrl-C ends it before its {}, and has it judged",
        run.scenario.duration.value
    );
    (run.on_event)(RunEvent::Host { what });
    std::mem::replace(&mut run.interrupt, never)
}

impl Driver<'_> {
    /// Adds a fault to the record for each disturbance of the load.
    pub(super) fn record_faults_by_hand(&self, testbed: &mut Processes, record: &mut RunRecord) {
        if !self.run.scenario.is_manual_drill() {
            return;
        }
        let timeout = to_nanos(self.run.scenario.workload.timeout.0);
        for Disturbance { period, signs } in self.monitor.signs().disturbances() {
            // An operation fails up to a timeout after the fault.
            let from = period.from.saturating_sub(timeout).max(record.load.started);
            let is_over = period.until + timeout < record.load.ended;
            self.add_manual_fault(record, from, period, is_over, signs);
        }
        if record.windows.is_empty() {
            let note =
                "no fault was seen: the leader stayed, every node kept answering, and no operation failed";
            testbed.errors().notes.push(note.to_owned());
        }
    }

    /// Adds the faults that were made through `--proxy-api`.
    pub(super) fn record_changes_of_proxies(&self, faults: Vec<ManualFault>, record: &mut RunRecord) {
        for ManualFault { from, until, changes } in faults {
            let period = Period {
                from: self.clock.nanos_of(from),
                until: until.map_or_else(|| self.clock.now(), |until| self.clock.nanos_of(until)),
            };
            self.add_manual_fault(record, period.from, period, until.is_some(), changes);
        }
    }

    /// Adds a fault that has shown these `signs` in a `period`, and may have begun as early as `from`.
    fn add_manual_fault(
        &self,
        record: &mut RunRecord,
        from: Nanos,
        period: Period,
        is_over: bool,
        signs: Vec<String>,
    ) {
        let kind = Fault::by_hand();
        record.evidence_counts.push(signs.len());
        record.windows.push(FaultWindow {
            kind: kind.name().to_owned(),
            label: format!(
                "{} at {}",
                kind.describe(""),
                Span(Duration::from_secs(Duration::from_nanos(period.from).as_secs()))
            ),
            targets: self.service.names(),
            injecting: from,
            injected: Some(from),
            healing: is_over.then_some(period.until),
            healed: is_over.then_some(period.until),
            lacks_heal: true,
            evidence: signs.into_iter().map(|sign| evidence_of(true, sign)).collect(),
            recovery: Recovery::default(),
        });
        let planned = PlannedFault {
            at: Duration::from_nanos(from),
            length: Duration::from_nanos(period.until - from),
            when: None,
            until: None,
            kind,
            target: Target::All,
            of: None,
            fault: record.plan.len(),
            repetition: 0,
        };
        record.plan.push(planned.recorded());
    }
}
