//! What a workload has to say about itself.

use analysis::timeline::Span;
use record::{Check, CheckName, CheckStatus, LineReader, Nanos, RecordError, RunFolder};
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::{Value, json};
use storefile::StoreFile;
use stores::target::BoxFuture;

use super::checks::Found;
use super::clients::Launch;
use super::{Mistake, Plan, Rehearsal, Rules, Trial};
use crate::syntax::{Location, Problem};

/// What is known of a workload without its settings.
pub struct Info {
    /// Its checks in their order, each with its status if the store fails it.
    pub checks: &'static [(CheckName, CheckStatus)],
    /// The words for an outage of each kind of its requests. The clients never pause the first kind.
    pub(crate) outages: &'static [&'static str],
    /// Whether a store has a client for it.
    pub(crate) is_offered: fn(&StoreFile) -> bool,
    /// Whether a store file says so, so that hunts draw it and the doctor tries it.
    pub is_declared: fn(&StoreFile) -> bool,
    /// The line of a store file that offers it.
    pub declared_at: fn(&StoreFile) -> Option<Location>,
    /// What to do if a store has no client for it.
    pub(crate) if_not_offered: &'static str,
    /// Tries the client without faults. Returns what has worked.
    pub trial: fn(Trial<'_>) -> BoxFuture<'_, Result<String, Mistake>>,
    /// What to do if every trial ends with an error.
    pub if_errors: &'static str,
    /// Why it cannot run with `clock_rate`.
    pub(crate) needs_real_clock: Option<&'static str>,
    /// Which of so many runs of a hunt have it.
    pub(crate) drawn_in: &'static [bool],
    /// The stream of the generator that decides that. A new workload takes one of its own, from 100 on.
    pub(crate) topic: u64,
}

/// The settings of a workload, which are its fields in a scenario.
pub trait Workload: Default + 'static {
    type Operation: Operation;

    const INFO: Info;
    /// The version of its file. It reads all earlier ones too.
    const FORMAT: u32 = 1;

    /// The settings that a hunt draws.
    fn drawn() -> Self {
        Self::default()
    }

    /// Reports the settings that cannot be tested.
    fn lint(&self, plan: &Plan<'_>, problems: &mut Vec<Problem>);

    /// The number of its clients, and the most operations per second that they record together.
    fn load(&self) -> (u32, f64);

    /// Makes each kind of its requests once.
    fn rehearse<'a>(&'a self, rehearsal: Rehearsal<'a>) -> BoxFuture<'a, Result<(), String>>;

    /// Starts its clients.
    fn start(&self, launch: Launch<'_, Self::Operation>);

    /// Checks a history. An anomaly is an error, which says what excuses it by the rollbacks in `rules`.
    fn check(
        &self,
        name: CheckName,
        history: &[Self::Operation],
        rules: Rules<'_>,
    ) -> Result<Check, Box<Found>>;

    /// Why a history is too short for a pass.
    fn too_thin(&self, plan: &Plan<'_>, history: &[Self::Operation]) -> Option<String>;

    /// Whether the load may end with this history.
    fn is_enough(&self, plan: &Plan<'_>, history: &[Self::Operation]) -> bool {
        self.too_thin(plan, history).is_none()
    }

    /// Whether its clients can reach any leader. Otherwise their requests have no deadline.
    fn reaches_any_node(&self, _plan: &Plan<'_>) -> bool {
        true
    }

    /// Whether a check cannot be judged from a folder without all facts, whose file of this workload perhaps `is_cut`.
    fn needs_facts(_name: CheckName, is_cut: bool, _has_skews: bool) -> bool {
        is_cut
    }

    /// The first line of its file.
    fn header(&self, _plan: &Plan<'_>) -> Value {
        json!({ "format": Self::FORMAT })
    }

    /// The number of lines of its file, without the header.
    fn lines(history: &[Self::Operation]) -> usize {
        history.len()
    }

    fn write(
        &self,
        plan: &Plan<'_>,
        history: &[Self::Operation],
        folder: &RunFolder,
        file: &str,
    ) -> Result<(), RecordError> {
        let mut text = format!("{}\n", self.header(plan)).into_bytes();
        for operation in history {
            serde_json::to_writer(&mut text, operation).expect("an operation is plain data");
            text.push(b'\n');
        }
        folder.write_file(file, &text).map(drop)
    }

    /// The operations in a run folder, without a last line that is torn, and whether the file is known to be missing or truncated.
    fn read(folder: &RunFolder, file: &str) -> Result<(Vec<Self::Operation>, bool), RecordError> {
        let (path, mut operations) = (folder.file(file), Vec::new());
        if !path.is_file() {
            return Ok((operations, true));
        }
        for (line, value) in (1..).zip(LineReader::<Value>::open(&path)?) {
            let (value, invalid) = (value?, |source| RecordError::Line { path: path.clone(), line, source });
            if line > 1 {
                operations.push(serde_json::from_value(value).map_err(invalid)?);
            } else if !(1..=Self::FORMAT).any(|format| value["format"] == format) {
                let why = format!(
                    "its `format` is {}, and this version reads up to {}",
                    value["format"],
                    Self::FORMAT
                );
                return Err(invalid(serde_json::Error::custom(why)));
            }
        }
        Ok((operations, false))
    }
}

/// One entry of a history.
pub trait Operation: Clone + Send + Serialize + DeserializeOwned + 'static {
    fn attempt(&self) -> Attempt<'_>;

    /// Makes its outcome unknown.
    fn forget(&mut self);

    /// Ends it if it is still open when the clients are stopped.
    fn cut_off(&mut self, _now: Nanos) {}
}

/// What the three rules know of an operation.
pub struct Attempt<'a> {
    pub span: Span<'a>,
    /// Its kind of request, as a position in [`Info::outages`].
    pub kind: usize,
    /// Whether the store has done its part.
    pub(crate) is_served: bool,
    pub error: Option<&'a str>,
}
