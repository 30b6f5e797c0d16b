//! The data of an index page: all runs in a directory, and benchmark results.
//!
//! Unreadable directories are skipped with a note. Symbolic links are not followed, so `latest` counts once.

mod above;
mod criterion;
pub mod mutants;

use std::io::Read;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub use self::above::link_back;
pub(crate) use self::above::{TO_INDEX, above, navigation};
pub use self::criterion::{Benchmark, benchmarks};

use record::{
    GALLERY_FILE, GALLERY_PAGE, HUNT_FILE, HUNT_PAGE, Hunt, Label, MANIFEST_FILE, Manifest, MutantScore,
    Nanos, REPORT_FILE, Run, RunFolder, RunKind, SUITE_FILE, with_causes,
};

use crate::compare::{demand, differing_options, options};
use crate::document::Tone;
use crate::side_by_side::{BENCH_FILE, RESULTS_PAGE};
use crate::view::{self, JudgedRun, Traffic, cost};

/// The page of an index, and every page of a site: hosts show it for the URL of its directory.
pub(crate) const INDEX_PAGE: &str = "index.html";
/// The default name of the page of a comparison.
pub(crate) const COMPARISON_PAGE: &str = "comparison.html";
/// The kind of a page that compares runs, as the index names it.
const COMPARISON: &str = "Comparison";
/// How the documents of comparisons name their kind: that of two sides, and that of columns.
pub(crate) const OF_TWO_SIDES: &str = "comparison";
pub(crate) const OF_COLUMNS: &str = "measured by Whitewater, as the clients saw it";
/// The header of a page follows its style sheet, within so many bytes of its start.
const HEAD_BYTES: u64 = 64 * 1024;
/// Maximum depth of run folders: suite, scenario, run.
const DEPTH_MAX: usize = 4;
/// Depth of the runs in a hunt, whose page links to them: `shrunk`, the find, `example`.
const HUNT_DEPTH: usize = 3;
/// What consists of runs: its name, the record that tells it, and its page.
pub(crate) const WHOLES: [(&str, &str, &str); 7] = [
    ("Benchmark", BENCH_FILE, RESULTS_PAGE),
    ("Gallery", GALLERY_FILE, GALLERY_PAGE),
    ("Gate", crate::GATE_FILE, RESULTS_PAGE),
    ("Hunt", HUNT_FILE, HUNT_PAGE),
    ("Search", "search.json", RESULTS_PAGE),
    ("Suite", SUITE_FILE, RESULTS_PAGE),
    ("Sweep", "sweep.json", RESULTS_PAGE),
];

/// The name and the page of each of the [`WHOLES`] that has its page in a directory.
fn wholes_in(directory: &Path) -> impl Iterator<Item = (&'static str, &'static str)> {
    let has = move |file: &str| directory.join(file).is_file();
    WHOLES
        .into_iter()
        .filter(move |(_, record, page)| has(record) && has(page))
        .map(|(name, _, page)| (name, page))
}

/// The beginning of a page; empty if that is no file, or cannot be read.
fn head_of(page: &Path) -> String {
    let mut head = Vec::new();
    let is_read = page.is_file()
        && fs::File::open(page).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head)).is_ok();
    if is_read { String::from_utf8_lossy(&head).into_owned() } else { String::new() }
}

/// The pages of comparisons in a directory. Their names are the user's choice, so their headers tell them.
fn comparisons_in(directory: &Path) -> Vec<PathBuf> {
    let is_comparison = |page: &PathBuf| {
        let head = head_of(page);
        let kind = head.split_once("<header><p class=\"kind\">").map_or("", |(_, kind)| kind);
        kind.starts_with(OF_TWO_SIDES) || kind.starts_with(OF_COLUMNS)
    };
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()))
        .map(|entry| entry.path())
        .filter(|page| page.extension().is_some_and(|extension| extension == "html" || extension == "htm"))
        .filter(|page| wholes_in(directory).all(|(_, whole)| !page.ends_with(whole)))
        .filter(|page| page.ends_with(COMPARISON_PAGE) || is_comparison(page))
        .collect()
}

/// The directories in one, without symbolic links.
fn folders_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory)?.flatten();
    Ok(entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect())
}

/// The content of an index.
#[derive(Debug, Default)]
pub struct Index {
    /// The runs, newest first.
    pub runs: Vec<IndexedRun>,
    /// The pages about several runs, relative to the index and sorted.
    pub(crate) pages: Vec<IndexedPage>,
    /// Benchmarks, by name.
    pub benchmarks: Vec<Benchmark>,
    /// Criterion's own report, relative to the index.
    pub(crate) criterion_report: Option<PathBuf>,
    /// The newest mutation score.
    pub mutants: Option<MutantScore>,
    /// What could not be read and was skipped, one sentence each.
    pub notes: Vec<String>,
}

/// What the header and the banner of a page say. One writer makes them for results of all kinds.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndexedPage {
    pub(crate) path: PathBuf,
    pub(crate) kind: &'static str,
    /// The store, or else the title, which then names the stores.
    pub(crate) subject: String,
    /// The result in a word, and the class of its tone. Empty if the page has none.
    pub(crate) word: String,
    pub(crate) class: String,
}

impl IndexedPage {
    fn read(root: &Path, path: PathBuf, kind: &'static str) -> IndexedPage {
        let head = head_of(&root.join(&path));
        let after = |start: &str| {
            let text = head.split_once(start)?.1.split(['<', '"']).next()?.trim_end();
            let entities = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&amp;", "&")];
            Some(entities.iter().fold(text.to_owned(), |text, (entity, plain)| text.replace(entity, plain)))
        };
        IndexedPage {
            path,
            kind,
            subject: after("<span class=\"store\">on ").or_else(|| after("<h1>")).unwrap_or_default(),
            word: after("<h2 class=\"word\">").unwrap_or_default(),
            class: after("<section class=\"banner ").unwrap_or_default(),
        }
    }
}

/// Key numbers of one run.
#[derive(Debug, Clone)]
pub struct IndexedRun {
    /// The run's directory, relative to the index.
    pub folder: PathBuf,
    /// The run's report, relative to the index; absent if it has none.
    pub page: Option<PathBuf>,
    pub manifest: Manifest,
    /// The store and its settings, if the manifest names one.
    pub(crate) label: Option<Label>,
    /// The stages or the rate, and the mix; empty for a scenario, whose name stands for them.
    pub(crate) demand: String,
    /// The verdict in a word.
    pub word: String,
    pub(crate) tone: Tone,
    /// Successful operations per second.
    pub ok_rate: Option<f64>,
    /// p99 of all operations; in older records, of the operation with the most traffic.
    pub p99: Option<Nanos>,
    /// The longest time without a write and the lost writes of all faults, as the run's page shows them.
    pub(crate) cost: Option<[String; 2]>,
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
        let pages = wholes_in(folder).filter(|(_, page)| *page != HUNT_PAGE);
        let pages = pages.map(|(kind, page)| (relative.join(page), kind));
        let comparisons = comparisons_in(folder).into_iter();
        let comparisons = comparisons.filter_map(|page| Some((relative.join(page.file_name()?), COMPARISON)));
        self.pages.extend(pages.chain(comparisons).map(|(page, kind)| IndexedPage::read(root, page, kind)));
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
        match folders_in(folder) {
            Ok(folders) if depth > 0 => {
                folders.iter().for_each(|one| self.collect(root, one, depth - 1, hunts))
            }
            Ok(_) => {}
            Err(error) => self.notes.push(format!("{} was skipped: {error}", folder.display())),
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
        let cost = JudgedRun::of(&run)
            .with_costs(record.read_costs().unwrap_or_default())
            .cost()
            .map(|(_, of_run)| cost::cells(&of_run))
            .map(|cells| [cost::WITHOUT_WRITE, cost::LOST_WRITES].map(|measure| cells[measure].clone()));
        let folder = folder.strip_prefix(root).unwrap_or(folder);
        let of_load = run.manifest.as_ref().filter(|manifest| matches!(manifest.kind, RunKind::Load));
        Ok(IndexedRun {
            demand: of_load
                .map(|manifest| demand(&manifest.configuration, run.load.as_ref()))
                .unwrap_or_default(),
            folder: folder.to_owned(),
            page: record.file(REPORT_FILE).is_file().then(|| folder.join(REPORT_FILE)),
            word: headline.word.to_owned(),
            tone: headline.tone,
            ok_rate: traffic.as_ref().and_then(Traffic::ok_rate),
            p99: traffic.as_ref().and_then(|traffic| traffic.main_latency()?.1.p99),
            cost,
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
