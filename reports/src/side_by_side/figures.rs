//! The figures of all columns: a curve of each, and a row for each fault.

use record::{ThresholdUnit, format};

use super::{Column, Estimate, Measured, SideBySide};
use crate::view::cost::{MEASURES, WITHOUT_WRITE};
use crate::view::repeats;

/// What all outputs show. Each list with an entry for every column has their order.
pub(crate) struct Figures<'a> {
    pub(crate) columns: &'a [Column],
    pub(crate) speeds: Vec<Speed<'a>>,
    pub(crate) faults: Vec<FaultRow<'a>>,
    /// The number of faults that too few runs have in common for a row.
    pub(super) rowless: usize,
    forced: &'a [String],
}

/// Latency against throughput.
pub(crate) struct Speed<'a> {
    /// By offered rate.
    pub(crate) points: Vec<Point<'a>>,
    /// The highest throughput at any rate. It is a lower bound unless the store has fallen behind at some rate.
    pub(crate) peak: Option<Estimate<'a>>,
    /// The offered rate of each run of `loadgen`, also of those that are left out.
    tried: Vec<f64>,
}

/// The runs at one rate.
pub(crate) struct Point<'a> {
    /// `None` for a closed loop.
    pub(crate) offered: Option<f64>,
    pub(crate) throughput: Estimate<'a>,
    /// In most of the runs. Only then are there latencies.
    pub(crate) has_kept_up: bool,
    pub(crate) p50: Option<Estimate<'a>>,
    pub(crate) p99: Option<Estimate<'a>>,
}

/// One planned fault of one scenario. Unlike faults never share a row.
pub(crate) struct FaultRow<'a> {
    pub(crate) scenario: &'a str,
    pub(crate) fault: &'a str,
    /// For each column, each of the [`MEASURES`].
    pub(crate) cells: Vec<[Option<Estimate<'a>>; MEASURES.len()]>,
}

impl<'a> Figures<'a> {
    pub(crate) fn of(all: &'a SideBySide) -> Figures<'a> {
        let columns = &all.columns[..];
        let runs = Vec::from_iter(columns.iter().flat_map(|column| &column.runs));
        let planned = runs.iter().flat_map(|run| {
            run.costs.iter().map(|cost| (run.scenario().unwrap_or_default(), cost.planned_fault.as_str()))
        });
        let planned = repeats::grouped(planned, |key| *key);
        let rows = planned.iter().filter_map(|same| {
            let (scenario, fault) = same[0];
            // Each run draws its own random faults.
            let of_scenario =
                runs.iter().filter(|run| run.scenario() == Some(scenario) && !run.costs.is_empty());
            let is_repeated = same.len() * 2 > of_scenario.count();
            is_repeated.then(|| FaultRow::new(columns, scenario, fault))
        });
        let mut faults = Vec::from_iter(rows);
        let rowless = planned.len() - faults.len();
        // The notes say why a fault has no figure.
        faults.retain(|row| row.cells.iter().flatten().any(Option::is_some));
        Figures {
            columns,
            rowless,
            speeds: columns.iter().map(Speed::of).collect(),
            faults,
            forced: &all.forced,
        }
    }

    /// What was not measured or is left out, in sentences.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = self.forced.to_vec();
        notes.extend((self.rowless > 0).then(|| {
            format!(
                "no row for {}, since each run has drawn its own; the page of a run has their costs",
                format::count(self.rowless, "fault")
            )
        }));
        for column in self.columns {
            notes.extend(column.lacks_leader.then(|| {
                format!("{}: no leader is known, so the faults of the leader hit the node n1, and that of a follower n2", column.name)
            }));
            notes.extend(column.failures.iter().map(|failure| format!("{}: {failure}", column.name)));
            let doubts = column.runs.iter().flat_map(|run| run.doubts.iter().map(move |doubt| (doubt, run)));
            notes.extend(repeats::grouped(doubts, |(doubt, _)| repeats::pattern(doubt)).iter().map(|same| {
                let ((doubt, first), runs) = (same[0], format::count(same.len(), "run"));
                let folder = first.folder.display();
                format!("{}: figures of {runs} are left out, such as those of {folder}: {doubt}", column.name)
            }));
        }
        notes
    }

    /// The name of a row: with its scenario, if the fault alone is not unique or there are many.
    pub(crate) fn name_of(&self, row: &FaultRow<'_>) -> String {
        let shares_scenario = |other: &&FaultRow<'_>| other.scenario == row.scenario;
        let (siblings, twins) = (
            self.faults.iter().filter(shares_scenario).count(),
            self.faults.iter().filter(|other| other.fault == row.fault).count(),
        );
        if siblings == self.faults.len() || (siblings, twins) == (1, 1) {
            row.fault.to_owned()
        } else {
            format!("{}: {}", row.scenario, row.fault)
        }
    }
}

impl<'a> FaultRow<'a> {
    fn new(columns: &'a [Column], scenario: &'a str, fault: &'a str) -> FaultRow<'a> {
        let cells = columns.iter().map(|column| {
            let runs = column.runs.iter().filter(|run| run.scenario() == Some(scenario));
            let costs =
                Vec::from_iter(runs.filter_map(|run| {
                    Some((run.costs.iter().find(|cost| cost.planned_fault == fault)?, run))
                }));
            std::array::from_fn(|number| {
                let measure = &MEASURES[number];
                let values = costs.iter().filter_map(|(cost, run)| Some(((measure.of)(cost)?, *run)));
                Some(Estimate {
                    is_lower_bound: number == WITHOUT_WRITE
                        && costs.iter().any(|(cost, _)| cost.is_lower_bound),
                    ..Estimate::of(values, measure.unit)?
                })
            })
        });
        FaultRow { scenario, fault, cells: cells.collect() }
    }
}

impl<'a> Speed<'a> {
    /// Whether no rate between two points was tried. A line between others would show latencies that their runs do not.
    pub(crate) fn are_neighbours(&self, lower: &Point<'_>, higher: &Point<'_>) -> bool {
        let (from, until) = (lower.offered, higher.offered.unwrap_or(f64::INFINITY));
        !self.tried.iter().any(|rate| from < Some(*rate) && *rate < until)
    }

    fn of(column: &'a Column) -> Speed<'a> {
        let mut probes = Vec::from_iter(column.runs.iter().filter_map(|run| Some((run.probe?, run))));
        let rate = |(probe, _): &(super::column::Probe, &Measured)| probe.offered.unwrap_or(f64::INFINITY);
        probes.sort_by(|one, other| rate(one).total_cmp(&rate(other)));
        let points = probes.chunk_by(|one, other| rate(one) == rate(other)).filter_map(|same| {
            let has_kept_up = same.iter().filter(|(probe, _)| probe.has_kept_up).count() * 2 > same.len();
            let estimate = |value: fn(&super::column::Probe) -> Option<f64>, unit| {
                Estimate::of(same.iter().filter_map(|(probe, run)| Some((value(probe)?, *run))), unit)
            };
            let latency = |value| estimate(value, ThresholdUnit::Nanoseconds).filter(|_| has_kept_up);
            Some(Point {
                offered: same[0].0.offered,
                throughput: estimate(|probe| Some(probe.throughput), ThresholdUnit::PerSecond)?,
                has_kept_up,
                p50: latency(|probe| probe.p50),
                p99: latency(|probe| probe.p99),
            })
        });
        let points = Vec::from_iter(points);
        let is_saturated = points.last().is_some_and(|last| !last.has_kept_up || last.offered.is_none());
        // Repeated sweeps may have ended at different rates, so each has a peak of its own.
        let sweeps = repeats::grouped(&probes, |(_, run)| run.folder.parent());
        let peaks = sweeps.iter().filter_map(|sweep| {
            let throughputs = sweep.iter().map(|(probe, run)| (probe.throughput, *run));
            throughputs.max_by(|one, other| one.0.total_cmp(&other.0))
        });
        let peak = if sweeps.len() > 1 && points.len() > 1 {
            Estimate::of(peaks, ThresholdUnit::PerSecond)
        } else {
            points
                .iter()
                .map(|point| point.throughput)
                .max_by(|one, other| one.median.total_cmp(&other.median))
        };
        let loads = column.runs.iter().filter(|run| run.scenario().is_none());
        Speed {
            tried: loads.filter_map(|run| run.conditions.load.as_ref()?.rate).collect(),
            peak: peak.map(|peak| Estimate { is_lower_bound: !is_saturated, ..peak }),
            points,
        }
    }
}

/// The offered rate of a point.
pub(crate) fn offered(rate: Option<f64>) -> String {
    rate.map_or_else(|| "closed loop".to_owned(), format::rate)
}
