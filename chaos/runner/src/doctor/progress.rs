//! What an examination reports while it goes on.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::finding::{Finding, Row};

/// After this time, the user is told what is being waited for.
const SLOW: Duration = Duration::from_secs(5);

/// The steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    File = 1,
    Nodes,
    Operations,
    Leader,
    Links,
    Processes,
    Errors,
}

impl Step {
    pub fn title(self) -> &'static str {
        match self {
            Step::File => "the file",
            Step::Nodes => "the start of the nodes",
            Step::Operations => "one client, at each node",
            Step::Leader => "the leader",
            Step::Links => "the links between the nodes",
            Step::Processes => "pause, kill and restart",
            Step::Errors => "errors during a fault",
        }
    }
}

/// A progress event of an examination.
#[derive(Debug)]
pub enum Event {
    Begins(Step),
    Passed(String),
    /// The store or this machine lacks something.
    Skipped(String),
    /// Neutral information, such as what is being waited for.
    Note(Finding),
    /// A finding that may be intended, so the examination goes on.
    Warning(Finding),
    /// A command, or a request with its response.
    Exchange(Finding),
}

/// The sink for progress events. Clones share it.
#[derive(Clone)]
pub struct ProgressSink(Arc<dyn Fn(Event) + Send + Sync>);

impl ProgressSink {
    pub fn new(on_event: impl Fn(Event) + Send + Sync + 'static) -> ProgressSink {
        ProgressSink(Arc::new(on_event))
    }

    pub(super) fn begins(&self, step: Step) {
        (self.0)(Event::Begins(step));
    }

    pub(super) fn passed(&self, what: impl Into<String>) {
        (self.0)(Event::Passed(what.into()));
    }

    pub(super) fn skipped(&self, what: impl Into<String>) {
        (self.0)(Event::Skipped(what.into()));
    }

    pub(super) fn note(&self, finding: Finding) {
        (self.0)(Event::Note(finding));
    }

    pub(super) fn warning(&self, finding: Finding) {
        (self.0)(Event::Warning(finding));
    }

    /// Awaits `work`. If it takes long, reports these notes meanwhile.
    pub(super) async fn if_slow<T>(
        &self,
        notes: impl FnOnce() -> Vec<Finding>,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = pin!(work);
        if let Ok(done) = timeout(SLOW, &mut work).await {
            return done;
        }
        notes().into_iter().for_each(|note| self.note(note));
        work.await
    }

    /// Reports an exchange. The first row says what was asked.
    pub(super) fn exchange(&self, rows: Vec<Row>) {
        let mut rows = rows.into_iter();
        let (what, arguments) = rows.next().unwrap_or_default();
        let rows = rows.map(|(label, text)| (label.trim_start().to_owned(), text));
        (self.0)(Event::Exchange(Finding::new(format!("{what}: {arguments}")).rows(rows)));
    }
}
