//! The document of a sweep or a search, from what `loadgen` has recorded in `sweep.json` or `search.json`.

mod capacity;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use record::statistic::{self, Output};
use record::{EndingKind, ErrorCounts, Percentiles, REPORT_FILE, RecordError, format};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

pub use self::capacity::{Capacity, Unknown};
use crate::document::{Cell, Column, Depth, Document, Fact, Headline, Place, Row, Section, Table, Tone};
use crate::side_by_side::{Figures, SideBySide};

/// A knee lies between two other points.
const KNEE_POINTS_MIN: usize = 3;

/// The result of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeVerdict {
    /// The store sustained the rate and met the objectives.
    Passed,
    /// The store did not sustain the rate, or missed an objective.
    Failed,
    /// Undecided: the limit of an objective lies within its confidence interval, and nothing else failed.
    Marginal,
    /// Inconclusive: there were too few operations for an objective, and nothing else failed.
    TooThin,
    /// Inconclusive: the generator was the limit.
    GeneratorBound,
}

impl ProbeVerdict {
    /// Without an objective, a probe only shows whether the store kept up.
    pub fn name(self, without_objective: bool) -> &'static str {
        match self {
            ProbeVerdict::Passed if without_objective => "kept up",
            ProbeVerdict::Failed if without_objective => "did not keep up",
            ProbeVerdict::Passed => "passed",
            ProbeVerdict::Failed => "failed",
            ProbeVerdict::Marginal => "undecided",
            ProbeVerdict::TooThin => "too thin",
            ProbeVerdict::GeneratorBound => "generator-bound",
        }
    }
}

/// The result of a sweep or a search.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Probes {
    seed: u64,
    store: Option<String>,
    slo: Vec<String>,
    order: Option<String>,
    max_probes: Option<u64>,
    errors: BTreeMap<String, u64>,
    /// What has ended the command before it had a result.
    error: Option<String>,
    /// Set if no operation has succeeded.
    failure: Option<String>,
    sweep: Option<Found>,
    search: Found,
}

/// A sweep has points and a knee, a search a capacity.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Found {
    probes: Vec<Probe>,
    points: Vec<Point>,
    knee: Option<f64>,
    interrupted: bool,
    capacity: Option<Capacity>,
    sustained: Option<Probe>,
    notes: Vec<String>,
}

/// One probe, or all at one rate.
#[derive(Debug, Deserialize)]
struct Point {
    rate: f64,
    achieved_rate: f64,
    p99: Option<f64>,
    verdict: ProbeVerdict,
    reasons: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Probe {
    #[serde(flatten)]
    point: Point,
    purpose: String,
    latency: Percentiles,
    objectives: Vec<IgnoredAny>,
    folder: Option<PathBuf>,
}

impl Probes {
    /// `None` if the directory is neither a sweep nor a search.
    pub(crate) fn read(directory: &Path) -> Result<Option<Probes>, RecordError> {
        let read = |file: &str| record::read_document::<Probes>(&directory.join(file)).transpose();
        read("sweep.json").or_else(|| read("search.json")).transpose()
    }

    /// With its directory and the runs in that, the page also has the curve, and leads to each probe.
    pub fn document(&self, recorded: Option<(&Path, &SideBySide)>, place: Place<'_>) -> Document {
        let (name, found) = self.sweep.as_ref().map_or(("search", &self.search), |sweep| ("sweep", sweep));
        let mut document = Document::new(name, self.headline(found));
        document.store = self.store.clone().or_else(|| Some(recorded?.1.labels().join("; ")));
        let mut errors = ErrorCounts::default();
        errors.extend(&self.errors);
        document.statements = errors.lines();
        // The directory may have been moved.
        let link = |probe: &Probe| {
            place.link(&recorded?.0.join(probe.folder.as_ref()?.file_name()?).join(REPORT_FILE))
        };
        let points = found.points.iter().map(|point| {
            let probes = Vec::from_iter(found.probes.iter().filter(|probe| probe.point.rate == point.rate));
            let aside = if found.knee == Some(point.rate) { "<- knee" } else { "" };
            row(point, &probes, probes.first().copied().and_then(link), aside)
        });
        let single =
            |probe: &Probe| row(&probe.point, &[probe], link(probe), &format!("({})", probe.purpose));
        let sustained = found.sustained.as_ref().map(|probe| {
            Fact::new("sustained (90 %)", format::rate(probe.point.rate)).with_table(table([single(probe)]))
        });
        let facts = sustained.into_iter().chain([Fact::new(name, self.effort(found))]);
        let mut section = Section::default().table(table(points)).facts(facts).notes(found.notes.clone());
        if let Some((_, runs)) = recorded {
            section = section.drawing(crate::html::throughput_curves(&Figures::of(runs), place));
            let mut probes = runs.columns.iter().flat_map(|column| &column.runs);
            let manifest = probes.find_map(|run| run.conditions.manifest.as_ref());
            document.next.extend(
                manifest.map(|one| Fact::code("rerun", format::command(&one.command)).at(Depth::Page)),
            );
        }
        document.add(section);
        let all = table(found.probes.iter().map(single));
        document.add(Section::new("probes", "Probes, in their order").at(Depth::Page).table(all));
        document
    }

    fn headline(&self, found: &Found) -> Headline {
        if let Some(error) = &self.error {
            return Headline::new(Tone::Warning, EndingKind::Error.word(), error);
        }
        let has_failed =
            |probe: &Probe| probe.point.achieved_rate == 0.0 && probe.point.verdict == ProbeVerdict::Failed;
        let all_failed = !found.probes.is_empty() && found.probes.iter().all(has_failed);
        if let Some(failure) = self.failure.as_deref().or(all_failed.then_some("no operation has succeeded"))
        {
            return Headline::new(Tone::Bad, EndingKind::Failures.word(), failure);
        }
        if let Some(capacity) = &found.capacity {
            let tone = match capacity {
                Capacity::AtLeast { because: Unknown::Interrupted, .. } | Capacity::Unknown { .. } => {
                    Tone::Warning
                }
                Capacity::Below { .. } => Tone::Bad,
                Capacity::Exactly { .. } | Capacity::Between { .. } | Capacity::AtLeast { .. } => Tone::Good,
            };
            let reason = format!("{} within {}", capacity::capacity(capacity), self.slo.join(", "));
            return Headline::new(tone, "Capacity", reason);
        }
        let points = found.points.iter();
        let usable = points
            .filter(|point| point.p99.is_some() && point.verdict != ProbeVerdict::GeneratorBound)
            .count();
        let reason = match found.knee {
            Some(rate) => format!("the knee of the latency curve is at {}", format::rate(rate)),
            None if found.interrupted => "no knee found before the interruption".into(),
            None if usable < KNEE_POINTS_MIN => format!(
                "no knee can be found: that needs {KNEE_POINTS_MIN} rates with a p99 that the load generator has not limited, and this sweep has {usable}"
            ),
            None => "no knee within these rates".into(),
        };
        Headline::new(Tone::Neutral, if found.interrupted { "Interrupted" } else { "Measured" }, reason)
    }

    /// The number of probes by purpose, and the seed.
    fn effort(&self, found: &Found) -> String {
        let count = |purpose: &str| found.probes.iter().filter(|probe| probe.purpose == purpose).count();
        let (checks, last) = (count("recovery"), count("sustained"));
        let parts = [
            Some(format::count(found.probes.len() - checks - last, "probe")),
            self.order.as_ref().map(|order| format!(" in {order} order")),
            self.max_probes.map(|most| format!(" (of at most {most})")),
            (checks > 0).then(|| format!(", {}", format::count(checks, "recovery check"))),
            (last > 0).then(|| ", and one at 90 % of the result".to_owned()),
            Some(format!(", seed {}", self.seed)),
        ];
        parts.into_iter().flatten().collect()
    }
}

fn table(rows: impl IntoIterator<Item = Row>) -> Table {
    let percentiles = statistic::percentiles_in(Output::Terminal).map(|(statistic, _)| statistic.label);
    let numbers = ["rate", "achieved"].into_iter().chain(percentiles).map(Column::number);
    Table::new(numbers.chain([Column::text("verdict")]), rows)
}

/// Each latency is the median of the probes, unless one of them lacks it.
fn row(point: &Point, probes: &[&Probe], link: Option<String>, aside: &str) -> Row {
    let [rate, achieved] = [point.rate, point.achieved_rate].map(|rate| Cell::from(format!("{rate:.1}")));
    let latencies = statistic::percentiles_in(Output::Terminal).map(|(_, at)| {
        let all: Option<Vec<f64>> = probes.iter().map(|probe| Some(probe.latency.at(at)? as f64)).collect();
        let median = all.and_then(|all| record::statistics::median(&all));
        Cell::measured(median, |nanos| format::duration(nanos.round() as u64))
    });
    let name = point.verdict.name(probes.iter().all(|probe| probe.objectives.is_empty()));
    let reason = point.reasons.first().map_or_else(String::new, |reason| format!(": {reason}"));
    let verdict = Cell::from(format!("{name}{reason}")).aside(aside);
    Row::from_iter([rate.link(link), achieved].into_iter().chain(latencies).chain([verdict]))
}
