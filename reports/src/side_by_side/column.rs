//! The runs of one column, each reduced to the numbers that it stands behind.

use std::fmt;
use std::path::{Path, PathBuf};

use record::cost::FaultCost;
use record::{
    CheckStatus, Label, Load, LoadVerdict, Outcome, Promises, REPORT_FILE, RecordError, Run, RunFolder,
    RunKind, Suite, format,
};

use super::{Bench, BenchColumn};
use crate::compare::trial::{FAILED_SHARE_MAX, all_operations};
use crate::document::{Headline, Tone};
use crate::view::{self, ExplainCommand, JudgedRun, repeats};

/// How deep below a directory its runs may be: a benchmark's sweep has them in `sweep/ROUND/PROBE`.
const DEPTH_MAX: usize = 3;
/// A store has kept up with a rate if it has served this share of it.
const KEPT_UP_SHARE: f64 = 0.95;

/// The runs of one store in one version and with the same settings.
#[derive(Debug)]
pub(crate) struct Column {
    /// Unique among the columns.
    pub(crate) name: String,
    pub(crate) label: Label,
    pub(crate) runs: Vec<Measured>,
    /// What could not be measured, in sentences.
    pub(crate) failures: Vec<String>,
    /// Whether the rows that name a leader or a follower are about other nodes.
    pub(crate) lacks_leader: bool,
}

/// One run.
#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) folder: PathBuf,
    /// The manifest, and the kind and rate of the load.
    pub(crate) conditions: Run,
    /// Set for a run of `chaos`.
    pub(crate) verdict: Option<(Outcome, Headline)>,
    /// The command that its own page has.
    pub(crate) help: Option<ExplainCommand>,
    /// The kinds of its faults that took effect.
    pub(super) tried_kinds: Vec<String>,
    /// Set for a run of `loadgen` that has measured its store.
    pub(super) probe: Option<Probe>,
    /// Without the numbers that the run disowns.
    pub(super) costs: Vec<FaultCost>,
    /// Which numbers are left out, and why.
    pub(super) doubts: Vec<String>,
}

/// The runs of a column that have the same verdict.
pub(crate) struct SameVerdict<'a> {
    pub(crate) outcome: Outcome,
    /// That of the first of them.
    pub(crate) headline: &'a Headline,
    pub(crate) first: &'a Measured,
    pub(crate) count: usize,
    /// The scenario of all of them, unless the runs of the column have no other, or these have passed.
    scenario: Option<&'a str>,
    /// The number of runs in the column that have any verdict.
    pub(crate) judged: usize,
}

impl fmt::Display for SameVerdict<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (word, runs) = (self.headline.word.to_lowercase(), format::count(self.judged, "run"));
        write!(f, "{word} in {} of {runs}", self.count)?;
        self.scenario.map_or(Ok(()), |scenario| write!(f, " ({scenario})"))
    }
}

/// A run at one rate.
#[derive(Debug, Clone, Copy)]
pub(super) struct Probe {
    /// `None` in a closed loop.
    pub(super) offered: Option<f64>,
    pub(super) throughput: f64,
    /// Whether the store has served the load. Otherwise its latencies are those of a growing queue, and are absent here.
    pub(super) has_kept_up: bool,
    pub(super) p50: Option<f64>,
    pub(super) p99: Option<f64>,
}

impl Column {
    pub(super) fn new(name: &str, runs: Vec<Measured>) -> Column {
        // The label of a run of `chaos` also has the settings of failover.
        let has_verdicts = runs.iter().any(|run| run.verdict.is_some());
        let deciding = runs.iter().filter(|run| run.verdict.is_some() == has_verdicts);
        let of_scenarios = repeats::grouped(deciding, |run| run.scenario());
        let labels =
            Vec::from_iter(of_scenarios.iter().filter_map(|same| same.iter().find_map(|run| run.label())));
        let label = labels.first().cloned().map(|mut common| {
            common.settings.retain(|setting| labels.iter().all(|label| label.settings.contains(setting)));
            let have_more = labels.iter().any(|label| label.settings.len() > common.settings.len());
            common.settings.extend(have_more.then(|| "further settings in some scenarios".to_owned()));
            common
        });
        let mut column = Column {
            name: name.to_owned(),
            label: label.unwrap_or_else(|| Label { store: name.to_owned(), settings: Vec::new() }),
            runs,
            failures: Vec::new(),
            lacks_leader: false,
        };
        column.drop_other_stores();
        column
    }

    /// A column for each store in a directory. Fails if that has no runs.
    pub(super) fn read(directory: &Path) -> Result<Vec<Column>, RecordError> {
        let mut folders = match Suite::read(directory).ok().flatten() {
            // Its index lacks the runs that were repeated alone.
            Some(suite) => {
                suite.runs.iter().flat_map(|run| runs_in(&directory.join(&run.folder), 0)).collect()
            }
            None => runs_in(directory, DEPTH_MAX),
        };
        if folders.is_empty() {
            folders.push(crate::archive::open_run(directory)?);
        }
        let mut stores: Vec<(Option<String>, Vec<Measured>)> = Vec::new();
        // A run that was not completed may lack the version.
        let (complete, rest): (Vec<_>, Vec<_>) =
            measure(&folders)?.into_iter().partition(Measured::is_complete);
        for run in complete.into_iter().chain(rest) {
            let store = run.label().map(|label| label.store);
            match stores.iter_mut().find(|(known, _)| *known == store || !run.is_complete()) {
                Some((_, runs)) => runs.push(run),
                None => stores.push((store, vec![run])),
            }
        }
        let name = directory.display().to_string();
        Ok(stores.into_iter().map(|(_, runs)| Column::new(&name, runs)).collect())
    }

    pub(super) fn of_bench(
        directory: &Path,
        bench: &Bench,
        column: &BenchColumn,
    ) -> Result<Column, RecordError> {
        let finished = column.finished.keys().map(|step| directory.join(&column.folder).join(step));
        let mut folders = Vec::from_iter(finished.flat_map(|step| runs_in(&step, 1)));
        // A run may have seen an anomaly before it ended with an error or was interrupted, and a later try does not undo that.
        for run in column.runs(directory) {
            let is_new = folders.iter().all(|known| known.path() != run.path());
            folders.extend((is_new && Bench::outcome_of_anomaly(&run).is_some()).then_some(run));
        }
        let mut read =
            Column::new(if folders.is_empty() { &column.target } else { &column.folder }, measure(&folders)?);
        // The rows then have the order of the steps.
        read.runs.sort_by_cached_key(|run| {
            run.conditions.manifest.as_ref().map(|manifest| manifest.started_at.clone())
        });
        for run in &mut read.runs {
            if let Some((name, cost)) =
                run.scenario().and_then(|name| bench.rows.get(name)).zip(run.costs.first_mut())
            {
                cost.planned_fault.clone_from(name);
                // The name of the row stands for the fault, whose target is another one in a store without a leader.
                let manifest = run.conditions.manifest.as_mut();
                if let Some(scenario) = manifest.and_then(|manifest| manifest.configuration.as_object_mut()) {
                    scenario.remove("faults");
                }
            }
        }
        read.lacks_leader = !column.has_leader && !bench.rows.is_empty();
        let failures = repeats::grouped(&column.failures, |(_, why)| *why);
        read.failures.extend(failures.iter().map(|same| {
            let steps = Vec::from_iter(same.iter().map(|(step, _)| step.as_str()));
            format!("not measured ({}): {}", steps.join(", "), same[0].1)
        }));
        Ok(read)
    }

    /// Leaves out the runs whose label is not that of the first run of their scenario: a median over two stores describes neither.
    fn drop_other_stores(&mut self) {
        let key = |run: &Measured| (run.scenario().map(str::to_owned), run.label());
        let keys = Vec::from_iter(self.runs.iter().filter(|run| run.is_complete()).map(key));
        let first_of = |scenario: &Option<String>| keys.iter().find(|(other, _)| other == scenario);
        for run in self.runs.iter_mut().filter(|run| run.is_complete()) {
            if let (scenario, Some(own)) = key(run)
                && let Some((_, Some(first))) =
                    first_of(&scenario).filter(|(_, first)| first.as_ref() != Some(&own))
            {
                (run.probe, run.costs) = (None, Vec::new());
                run.doubts = vec![format!("it has tested {own}, and not {first}")];
            }
        }
    }

    pub(crate) fn promises(&self) -> Option<Promises> {
        self.runs.iter().find_map(|run| Promises::of(run.conditions.manifest.as_ref()?))
    }

    /// The verdicts of the runs of `chaos`, the gravest first.
    pub(crate) fn verdicts(&self) -> Vec<SameVerdict<'_>> {
        let judged = Vec::from_iter(self.runs.iter().filter_map(|run| Some((run.verdict.as_ref()?, run))));
        let groups = repeats::grouped(&judged, |((_, headline), _)| headline.word);
        let mut verdicts = Vec::from_iter(groups.iter().map(|same| {
            let ((outcome, headline), first) = *same[0];
            let is_alike = |run: &Measured| run.scenario() == first.scenario();
            let tells_apart =
                same.iter().all(|(_, run)| is_alike(run)) && !judged.iter().all(|(_, run)| is_alike(run));
            SameVerdict {
                scenario: first.scenario().filter(|_| tells_apart && headline.tone != Tone::Good),
                outcome: *outcome,
                headline,
                first,
                count: same.len(),
                judged: judged.len(),
            }
        }));
        let order = [Tone::Bad, Tone::Allowed, Tone::Warning, Tone::Neutral, Tone::Good];
        verdicts.sort_by_key(|same| order.iter().position(|tone| *tone == same.headline.tone));
        verdicts
    }
}

/// The run folders in a directory, in the order of their names.
pub(super) fn runs_in(directory: &Path, depth: usize) -> Vec<RunFolder> {
    if let Ok(run) = RunFolder::open(directory) {
        return vec![run];
    }
    let entries = directory.read_dir().ok().filter(|_| depth > 0).into_iter().flatten().flatten();
    // A link, such as `latest`, leads to one of the others.
    let below = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let mut below = Vec::from_iter(below.map(|entry| entry.path()));
    below.sort();
    below.iter().flat_map(|path| runs_in(path, depth - 1)).collect()
}

fn measure(folders: &[RunFolder]) -> Result<Vec<Measured>, RecordError> {
    folders.iter().map(|folder| Ok(Measured::of(folder, &Run::read(folder)?))).collect()
}

impl Measured {
    pub(super) fn of(folder: &RunFolder, run: &Run) -> Measured {
        Measured::new(
            folder.origin(),
            &JudgedRun::new(run, folder.read_anomalies().unwrap_or_default())
                .with_costs(folder.read_costs().unwrap_or_default()),
        )
    }

    pub(super) fn new(folder: &Path, judged: &JudgedRun<'_>) -> Measured {
        let run = judged.run;
        let load = run.load.as_ref().map(|load| Load { kind: load.kind, rate: load.rate, ..Load::default() });
        let mut measured = Measured {
            folder: folder.to_owned(),
            conditions: Run { manifest: run.manifest.clone(), load, ..Run::default() },
            verdict: run.verdict.as_ref().map(|verdict| (verdict.outcome, view::headline(run))),
            help: judged.explain_command(judged.leading_finding().0.as_ref()),
            tried_kinds: view::tried_kinds(run).into_iter().map(str::to_owned).collect(),
            probe: None,
            costs: Vec::new(),
            doubts: Vec::new(),
        };
        match (&run.load, measured.scenario()) {
            _ if !measured.is_complete() => measured.doubts.push("it was not completed".to_owned()),
            (_, Some(_)) => measured.take_costs(judged),
            (Some(load), None) => match Probe::of(load) {
                Ok(probe) => measured.probe = Some(probe),
                Err(doubt) => measured.doubts.push(doubt),
            },
            (None, None) => measured.doubts.push("it has no load.json".to_owned()),
        }
        measured
    }

    /// A lost write is proved by the history, so no doubt about the run takes it away.
    fn take_costs(&mut self, judged: &JudgedRun<'_>) {
        let run = judged.run;
        let faults = run.timeline.as_ref().map_or(&[][..], |timeline| &timeline.faults);
        if judged.costs.len() < faults.len() {
            self.doubts
                .push("it has no costs of faults, which releases before 1.0.0 did not record".to_owned());
        }
        let outcome = run.verdict.as_ref().map_or(Outcome::Error, |verdict| verdict.outcome);
        let is_stopped = run.timeline.as_ref().is_some_and(|timeline| timeline.halt.is_some());
        let is_bound =
            run.load.as_ref().is_some_and(|load| matches!(load.verdict, LoadVerdict::GeneratorBound(_)));
        // The outcome of a violation hides that of this check.
        let mut checks = run.verdict.iter().flat_map(|verdict| &verdict.checks);
        let lacks_traffic =
            checks.any(|check| check.name == "traffic" && check.status == CheckStatus::Inconclusive);
        for (fault, cost) in faults.iter().zip(&judged.costs) {
            let doubt = match fault.doubt() {
                _ if is_stopped => Some("a violation has stopped it early".to_owned()),
                Some(why) => Some(format!("a fault has not shown its effect: {why}")),
                None if outcome == Outcome::Error => Some("it has ended with an error".to_owned()),
                // An outage that does not end leaves a run without enough traffic, and must not vanish from the table for that.
                None if cost.is_lower_bound => None,
                None if outcome == Outcome::Inconclusive => Some("it is inconclusive".to_owned()),
                None => lacks_traffic.then(|| "it had too little traffic".to_owned()),
            };
            self.costs.push(match doubt {
                Some(_) => FaultCost {
                    planned_fault: cost.planned_fault.clone(),
                    lost_writes: cost.lost_writes.filter(|lost| *lost > 0),
                    ..FaultCost::default()
                },
                None if is_bound => FaultCost { p99: None, is_p99_infinite: false, ..cost.clone() },
                None => cost.clone(),
            });
            let limit =
                is_bound.then(|| "the load generator was the limit, which concerns only the p99".to_owned());
            self.doubts.extend(doubt.or(limit).filter(|doubt| !self.doubts.contains(doubt)));
        }
    }

    /// The name of the scenario; `None` for a run of `loadgen`.
    pub(crate) fn scenario(&self) -> Option<&str> {
        let manifest = self.conditions.manifest.as_ref()?;
        (manifest.kind == RunKind::Chaos).then_some(&manifest.name)
    }

    pub(super) fn is_complete(&self) -> bool {
        self.conditions.manifest.as_ref().is_some_and(|manifest| !manifest.partial)
    }

    /// Whether no write of the load is overwritten, so that the final reads miss every one that is lost.
    pub(super) fn has_only_fresh_keys(&self) -> bool {
        let manifest = self.conditions.manifest.as_ref();
        manifest.is_some_and(|manifest| manifest.configuration["workload"]["fresh_keys"] == "100%")
    }

    fn label(&self) -> Option<Label> {
        Label::of(self.conditions.manifest.as_ref()?)
    }

    pub(crate) fn page(&self) -> PathBuf {
        self.folder.join(REPORT_FILE)
    }
}

impl Probe {
    /// Returns why the load says nothing about the store.
    fn of(load: &Load) -> Result<Probe, String> {
        let is_steady = match &load.verdict {
            _ if load.integrity_errors > 0 => return Err("the store has returned damaged values".to_owned()),
            LoadVerdict::GeneratorBound(_) => return Err("the load generator was the limit".to_owned()),
            LoadVerdict::TooThin(why) => return Err(why.clone()),
            LoadVerdict::Overloaded(_) | LoadVerdict::Unsteady(_) => false,
            LoadVerdict::Valid | LoadVerdict::Noisy(_) => true,
        };
        let throughput = load.ok_per_second().ok_or("it has no length")?;
        let (all, failed) = (load.counts.total() as f64, (load.counts.total() - load.counts.ok) as f64);
        let in_time = load.ok_in_time.unwrap_or(load.counts.ok) as f64;
        let has_kept_up = is_steady && failed <= all * FAILED_SHARE_MAX && in_time >= all * KEPT_UP_SHARE;
        let total = all_operations(load).filter(|_| has_kept_up);
        let latencies = total.and_then(|total| total.response.as_ref().or(total.service.as_ref()));
        Ok(Probe {
            offered: load.rate,
            throughput,
            has_kept_up,
            p50: latencies.and_then(|all| Some(all.p50? as f64)),
            p99: latencies.and_then(|all| Some(all.p99? as f64)),
        })
    }
}
