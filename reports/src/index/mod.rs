//! The data of an index page: all runs in a directory, and benchmark results.
//!
//! Unreadable directories are skipped with a note. Symbolic links are not followed, so `latest` counts once.

mod criterion;

use std::fs;
use std::path::{Path, PathBuf};

pub use criterion::{Benchmark, benchmarks};

use record::{
    HUNT_PAGE, Hunt, Label, MANIFEST_FILE, Manifest, MutantScore, Nanos, REPORT_FILE, Run, RunFolder,
    SUITE_FILE, with_causes,
};

use crate::compare::{differing_options, options};
use crate::side_by_side::{BENCH_FILE, RESULTS_PAGE};
use crate::view::{self, JudgedRun, Tone, Traffic, cost};

/// Maximum depth of run folders: suite, scenario, run.
const DEPTH_MAX: usize = 4;
/// Depth of the runs in a hunt, whose page links to them: `shrunk`, the find, `example`.
const HUNT_DEPTH: usize = 3;
/// The files that tell what the [`RESULTS_PAGE`] beside them is about.
const KINDS: [(&str, &str); 4] =
    [(BENCH_FILE, "benchmark"), (SUITE_FILE, "suite"), ("sweep.json", "sweep"), ("search.json", "search")];

/// The content of an index.
#[derive(Debug, Default)]
pub struct Index {
    /// The runs, newest first.
    pub runs: Vec<IndexedRun>,
    /// The pages about several runs, relative to the index and sorted, each with its kind.
    pub(crate) pages: Vec<(PathBuf, &'static str)>,
    /// Benchmarks, by name.
    pub benchmarks: Vec<Benchmark>,
    /// Criterion's own report, relative to the index.
    pub(crate) criterion_report: Option<PathBuf>,
    /// The newest mutation score.
    pub mutants: Option<MutantScore>,
    /// What could not be read and was skipped, one sentence each.
    pub notes: Vec<String>,
}

/// Key numbers of one run.
#[derive(Debug, Clone)]
pub struct IndexedRun {
    /// The run's directory, relative to the index.
    pub folder: PathBuf,
    /// Whether the run's directory has a report.
    pub has_page: bool,
    /// The run's report, relative to the index; absent if it has none.
    pub page: Option<PathBuf>,
    pub manifest: Manifest,
    /// The store and its settings, if the manifest names one.
    pub(crate) label: Option<Label>,
    /// The verdict in a word.
    pub word: String,
    pub(crate) tone: Tone,
    /// Successful operations per second.
    pub ok_rate: Option<f64>,
    /// p99 of all operations; in older records, of the operation with the most traffic.
    pub p99: Option<Nanos>,
    /// The time without a write of the costliest fault, as the run's page shows it.
    pub(crate) without_write: Option<String>,
}

/// A hunt. The runs that it has kept are among the others.
pub(crate) struct IndexedHunt {
    /// The hunt's directory, relative to the index.
    pub(crate) folder: PathBuf,
    /// The hunt's page, relative to the index; absent if it has none.
    pub(crate) page: Option<PathBuf>,
    pub(crate) hunt: Hunt,
}

impl Index {
    /// Reads all runs and hunts in a directory, newest first.
    pub(crate) fn with_hunts(folder: &Path) -> (Index, Vec<IndexedHunt>) {
        let (mut index, mut hunts) = (Index::default(), Vec::new());
        index.collect(folder, folder, DEPTH_MAX, &mut hunts);
        index.pages.sort();
        hunts.sort_by(|a, b| (&b.hunt.started_at, &b.folder).cmp(&(&a.hunt.started_at, &a.folder)));
        index.runs.sort_by(|a, b| {
            let when = |run: &IndexedRun| (run.manifest.started_at.clone(), run.folder.clone());
            when(b).cmp(&when(a))
        });
        (index, hunts)
    }

    fn collect(&mut self, root: &Path, folder: &Path, mut depth: usize, hunts: &mut Vec<IndexedHunt>) {
        let relative = folder.strip_prefix(root).unwrap_or(folder);
        let has = |file: &str| folder.join(file).is_file();
        let kind = KINDS.into_iter().find(|(file, _)| has(file)).map_or("results", |(_, kind)| kind);
        for (page, kind) in [(RESULTS_PAGE, kind), ("comparison.html", "comparison")] {
            self.pages.extend(has(page).then(|| (relative.join(page), kind)));
        }
        if has(MANIFEST_FILE) {
            match IndexedRun::read(root, folder) {
                Ok(run) => self.runs.push(run),
                Err(why) => self.notes.push(format!("{} was skipped: {why}", folder.display())),
            }
            return;
        }
        match Hunt::read(folder) {
            Ok(Some(hunt)) => {
                hunts.push(IndexedHunt {
                    folder: relative.to_owned(),
                    page: has(HUNT_PAGE).then(|| relative.join(HUNT_PAGE)),
                    hunt,
                });
                depth = depth.max(HUNT_DEPTH);
            }
            Ok(None) => {}
            Err(error) => self.notes.push(format!("skipped: {}", with_causes(&error))),
        }
        match MutantScore::read(folder) {
            Ok(Some(score)) => self.add_mutants(score),
            Ok(None) => {}
            Err(error) => self.notes.push(format!("skipped: {}", with_causes(&error))),
        }
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) => {
                return self.notes.push(format!("{} was skipped: {error}", folder.display()));
            }
        };
        let folders = entries.flatten().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        for entry in folders.filter(|_| depth > 0) {
            self.collect(root, &entry.path(), depth - 1, hunts);
        }
    }

    fn add_mutants(&mut self, score: MutantScore) {
        let newer = |known: &MutantScore| known.started_at < score.started_at;
        if self.mutants.as_ref().is_none_or(newer) {
            self.mutants = Some(score);
        }
    }
}

impl IndexedRun {
    fn read(root: &Path, folder: &Path) -> Result<IndexedRun, String> {
        let record = RunFolder::open(folder).map_err(|error| with_causes(&error))?;
        let run = Run::read(&record).map_err(|error| with_causes(&error))?;
        let headline = view::headline(&run);
        let traffic = Traffic::of(&run);
        let without_write = JudgedRun::of(&run)
            .with_costs(record.read_costs().unwrap_or_default())
            .costliest_fault()
            .map(|(_, costliest)| cost::cells(costliest)[cost::WITHOUT_WRITE].clone());
        let folder = folder.strip_prefix(root).unwrap_or(folder);
        let has_page = record.file(REPORT_FILE).is_file();
        Ok(IndexedRun {
            folder: folder.to_owned(),
            has_page,
            page: has_page.then(|| folder.join(REPORT_FILE)),
            word: headline.word.to_owned(),
            tone: headline.tone,
            ok_rate: traffic.as_ref().and_then(Traffic::ok_rate),
            p99: traffic.as_ref().and_then(|traffic| traffic.main_latency()?.1.p99),
            without_write,
            label: run.manifest.as_ref().and_then(Label::of),
            manifest: run.manifest.ok_or("its manifest is damaged")?,
        })
    }

    /// Whether both runs have the same conditions according to their manifests. Only then does a trend line connect them.
    pub(crate) fn continues(&self, before: &IndexedRun) -> bool {
        let conditions = |run: &IndexedRun| {
            let (manifest, machine) = (&run.manifest, run.manifest.machine.clone());
            let target = manifest.configuration.get("target").cloned();
            let hosts = machine.hosts.into_iter().map(|host| (host.os, host.cores));
            let hosts: Vec<(Option<String>, Option<u32>)> = hosts.collect();
            let environment = (machine.cpu, machine.os, machine.cores, manifest.nodes.len());
            (environment, hosts, target)
        };
        let options_of = |run: &IndexedRun| options(&run.manifest.configuration);
        conditions(self) == conditions(before)
            && differing_options(&options_of(self), &options_of(before)).is_empty()
    }
}
