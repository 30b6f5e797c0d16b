//! The entries of the gallery that a command selects, on the stores of this machine.

use std::error::Error;
use std::path::{Path, PathBuf};

use record::{GalleryCell, RunFolder, Suite, Verdict};
use runner::Finished;
use scenario::{Scenario, Store};

use super::{ENTRIES, Entry, GalleryJudgement, GalleryRun};
use crate::controls::Signature;

/// An entry with its parsed scenario and the version of the installed store.
#[derive(Clone)]
pub struct Exhibit {
    pub(crate) entry: &'static Entry,
    pub scenario: Scenario,
    version: Option<String>,
    /// Why the entry cannot run.
    pub obstacle: Option<String>,
}

/// An error message for each of these `names` that the gallery does not have, or not for this store.
pub fn name_errors(store: Option<&Store>, names: &[PathBuf]) -> Vec<String> {
    let entries =
        ENTRIES.iter().filter(|entry| entry.scenario().is_ok_and(|scenario| is_on(store, &scenario)));
    let known: Vec<&str> = entries.map(|entry| entry.included.name).collect();
    let unknown = names.iter().filter(|given| !known.iter().any(|name| given.as_os_str() == *name));
    unknown
        .map(|given| {
            format!(
                "error: `{}` is not among the scenarios of this gallery ({}); run it without --gallery",
                given.display(),
                known.join(", ")
            )
        })
        .collect()
}

/// All entries, or those of a store and with these names.
pub fn select(store: Option<&Store>, names: &[PathBuf]) -> Result<Vec<Exhibit>, Box<dyn Error>> {
    let mut selected = Vec::new();
    for entry in ENTRIES {
        let scenario = entry.scenario()?;
        let is_named = names.is_empty() || names.contains(&entry.included.name.into());
        if is_named && is_on(store, &scenario) {
            let version = scenario.cluster.target.version();
            let obstacle = entry.obstacle(&scenario, version.as_deref());
            selected.push(Exhibit { entry, obstacle, version, scenario });
        }
    }
    match (selected.is_empty(), store) {
        (true, Some(store)) => Err(format!("the gallery has nothing about {store}").into()),
        _ => Ok(selected),
    }
}

fn is_on(store: Option<&Store>, scenario: &Scenario) -> bool {
    store.is_none_or(|store| *store == scenario.cluster.target.value)
}

impl Exhibit {
    pub(crate) fn expects_missed_deadline(&self) -> bool {
        self.entry.expects_missed_deadline(self.version.as_deref())
    }

    pub(crate) fn is_tried_again(&self, tries: u64, last: &Finished) -> bool {
        let seen = Signature::of(last.verdict(), &last.folder.read_anomalies().unwrap_or_default());
        self.entry.is_tried_again(self.version.as_deref(), tries, &seen)
    }

    /// What its runs have shown, of which so many were `planned`. They are among those of the suite in `root`, which has these verdicts.
    pub fn evaluate(
        &self,
        suite: &Suite,
        verdicts: &[Verdict],
        root: &Path,
        planned: u32,
    ) -> (GalleryCell, GalleryJudgement) {
        let runs = suite.runs.iter().zip(verdicts);
        let runs = runs.filter(|(run, _)| run.scenario == self.scenario.name.value);
        let runs = runs.map(|(run, verdict)| GalleryRun {
            verdict,
            anomalies: (RunFolder::open(root.join(&run.folder)))
                .and_then(|folder| folder.read_anomalies())
                .unwrap_or_default(),
            command: &run.command,
            folder: run.folder.display().to_string(),
        });
        let runs: Vec<GalleryRun<'_>> = runs.collect();
        let seen: Vec<Signature> =
            runs.iter().map(|run| Signature::of(run.verdict, &run.anomalies)).collect();
        (
            self.entry.evaluate(&self.scenario, self.version.clone(), &runs),
            self.entry.judge(self.version.as_deref(), &seen, planned),
        )
    }
}
