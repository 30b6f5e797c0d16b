//! The faults of a run: which were made, whether they took effect, and what each has cost.

use record::{EpisodeRun, FaultWindow, LoadChange, Nanos, Outcome, Recovery, Run, StepRun, format};

use super::badge;
use crate::document::{Cell, Column, Depth, Fact, Row, Section, Table};
use crate::row;
use crate::view::{self, JudgedRun, cost, repeats, tries};

/// What can go wrong, in the words of an operator, with the kinds of faults that try it.
pub const FAULT_FAMILIES: [(&str, &[&str]); 9] = [
    ("crashes", &["kill", "power-loss"]),
    ("power cuts", &["power-loss"]),
    ("pauses", &["pause"]),
    ("partitions", &["partition"]),
    ("slow or broken links", &["latency", "bandwidth", "reset", "slow-close", "limit-data", "slice"]),
    ("disk faults", &["disk"]),
    ("clock faults", &["clock"]),
    ("membership changes", &["membership", "remove", "move"]),
    ("maintenance", &["stop", "rolling-restart", "transfer", "snapshot", "backup-restore"]),
];

/// Minimum number of faults of one kind for a row of their distribution.
const FAULTS_OF_KIND_MIN: usize = 3;

type RecoveryTime = (&'static str, Depth, fn(&Recovery) -> Option<Nanos>);
const RECOVERY_TIMES: [RecoveryTime; 4] = [
    ("new leader", Depth::Full, |recovery| recovery.new_leader),
    ("first write", Depth::Full, |recovery| recovery.first_write),
    ("90 % throughput", Depth::Page, |recovery| recovery.throughput_back),
    ("converged", Depth::Full, |recovery| recovery.converged),
];

const RECOVERY_LEGEND: [&str; 3] = [
    "Times count from the moment when the fault was confirmed. First write: one that also started after that. New leader and \
     throughput are followed only until the next fault. Converged: from the healing until every node had applied what was \
     committed by then.",
    "90 % throughput: until throughput was back at 90 % of its previous level after its last drop. A drop that does not begin at once \
     counts only if it goes below 50 %. Shortfall: how many operations fewer were acknowledged in all drops than at the previous level.",
    "–: it did not happen, or was not measured. Throughput needs a steady load without groups of clients, and convergence a store that \
     reports indexes. No progress is required while the active faults leave no majority that is alive, connected at full speed and \
     reachable by clients.",
];

fn faults(run: &Run) -> &[FaultWindow] {
    run.timeline.as_ref().map_or(&[], |timeline| &timeline.faults)
}

/// The families of faults of which none is among these kinds. Nobody knows what a command of the user does.
pub(crate) fn untried_among(kinds: &[&str]) -> Option<Fact> {
    let untried = FAULT_FAMILIES.iter().filter(|(_, family)| !family.iter().any(|kind| kinds.contains(kind)));
    let untried = Vec::from_iter(untried.map(|(name, _)| *name)).join(", ");
    let text = match kinds {
        [] => "any fault".to_owned(),
        _ if kinds.iter().all(|kind| *kind == "command") => "any fault but your own".to_owned(),
        _ if kinds.contains(&"command") => format!("{untried}, unless your own commands made them"),
        _ => untried.clone(),
    };
    (!untried.is_empty()).then(|| Fact::new("not tried", text))
}

/// What a pass says nothing about.
pub(super) fn untried(run: &Run) -> Option<Fact> {
    run.verdict.as_ref().filter(|verdict| verdict.outcome == Outcome::Pass && run.timeline.is_some())?;
    untried_among(&view::tried_kinds(run))
}

/// How many faults took effect, and the highest cost.
pub(super) fn numbers(judged: &JudgedRun<'_>) -> Vec<Fact> {
    let (run, faults) = (judged.run, faults(judged.run));
    if faults.is_empty() {
        return Vec::new();
    }
    let effective = faults.iter().filter(|fault| view::effective(fault)).count();
    let drawn = run.manifest.as_ref().and_then(view::drawn_by).map(|by| format!(", {by}"));
    let count = Cell::from(format!("{effective} of {}", faults.len()));
    let mut numbers =
        vec![Fact::new("faults", count.aside(format!("took effect{}", drawn.unwrap_or_default())))];
    // A run that was stopped early has no complete costs.
    let is_stopped = run.timeline.as_ref().is_some_and(|timeline| timeline.halt.is_some());
    if is_stopped || run.manifest.as_ref().is_some_and(|manifest| manifest.partial) {
        return numbers;
    }
    let costliest = judged.cost().map(|(fault, cost)| {
        let [without_write, ..] = cost::cells(&cost);
        let lost = cost.lost_writes.map(|lost| format!(", {} lost", format::plural(lost, "write")));
        let highest = if faults.len() > 1 { "the highest, " } else { "" };
        let (lost, by) = (lost.unwrap_or_default(), &fault.label);
        // Other faults may have lost the writes.
        let aside = if faults.len() > 1 && cost.lost_writes > Some(0) {
            format!("without a write (the highest, by {by}){lost} in all")
        } else {
            format!("without a write{lost}; {highest}by {by}")
        };
        Fact::new("cost", Cell::from(without_write).aside(aside))
    });
    // An older record has only the times of recovery.
    let slowest = faults
        .iter()
        .filter(|_| judged.shows_write_gaps())
        .filter_map(|fault| Some((fault.recovery.first_write?, fault)));
    let slowest = slowest.max_by_key(|(time, _)| *time).map(|(time, fault)| {
        Fact::new(
            "recovery",
            Cell::from(format::duration(time))
                .aside(format!("to the first write; the slowest, after {}", fault.label)),
        )
    });
    numbers.extend(costliest.or(slowest));
    numbers
}

pub(super) fn sections(judged: &JudgedRun<'_>) -> [Section; 5] {
    let faults = faults(judged.run);
    // The table of tries says who led. A time to a new leader would miss one beside the old, and count one that gave way again.
    let [_, but_new_leader @ ..] = &RECOVERY_TIMES;
    let times: &[RecoveryTime] = if tries::is_drill(judged.run) { but_new_leader } else { &RECOVERY_TIMES };
    [
        costs(judged),
        recoveries(faults, times),
        evidence(faults),
        distributions(judged, times),
        episodes(judged),
    ]
}

fn costs(judged: &JudgedRun<'_>) -> Section {
    let measures = cost::MEASURES.iter().map(|measure| {
        Column::number(measure.heading).at(if measure.is_main { Depth::Full } else { Depth::Page })
    });
    let rows = (1..).zip(faults(judged.run)).zip(&judged.costs).map(|((number, fault), cost)| {
        Row::from_iter([u64::to_string(&number), fault.label.clone()].into_iter().chain(cost::cells(cost)))
    });
    let table = Table::new([Column::number("#"), Column::text("fault")].into_iter().chain(measures), rows);
    let section = Section::new("costs", "What each fault cost").at(Depth::Full).table(table.styled("faults"));
    section.at(Depth::Page).remarks([cost::LEGEND])
}

fn recoveries(faults: &[FaultWindow], times: &[RecoveryTime]) -> Section {
    let columns = [Column::number("#"), Column::text("fault"), Column::number("from"), Column::number("to")];
    let of_times = times.iter().map(|&(name, depth, _)| Column::number(name).at(depth));
    let last = [Column::number("shortfall").at(Depth::Page), Column::text("effect")];
    let rows = (1..).zip(faults).map(|(number, fault): (u64, _)| {
        let needs_progress = fault.recovery.progress_required != Some(false);
        let label =
            Cell::from(&fault.label).aside(if needs_progress { "" } else { "(no progress required)" });
        let healed = fault.healed.map_or_else(|| "never confirmed".to_owned(), format::timestamp);
        let mut row = row![number.to_string(), label, format::timestamp(fault.injecting), healed];
        row.cells
            .extend(times.iter().map(|(.., time)| Cell::measured(time(&fault.recovery), format::duration)));
        row.cells.extend([Cell::measured(fault.recovery.lost_operations, format::grouped), effect(fault)]);
        row
    });
    let table = Table::new(columns.into_iter().chain(of_times).chain(last), rows).styled("faults");
    let section = Section::new("faults", "Faults and recovery").at(Depth::Full).table(table);
    section.at(Depth::Page).remarks(RECOVERY_LEGEND)
}

fn effect(fault: &FaultWindow) -> Cell {
    match fault.doubt() {
        None => badge(true, "effective").link(Some("#evidence".to_owned())),
        Some(_) if fault.evidence.is_empty() => badge(false, "not measured"),
        Some(why) => badge(false, "no effect shown").aside(format!("({why})")),
    }
}

fn evidence(faults: &[FaultWindow]) -> Section {
    let sign = |one: &record::Evidence| match (one.effective, one.neutral) {
        (true, _) => "+",
        (false, true) => "·",
        (false, false) => "−",
    };
    let rows = (1..).zip(faults).flat_map(|(number, fault): (u64, _)| {
        let groups = repeats::grouped(&fault.evidence, |one| (sign(one), one.what.clone()));
        groups.into_iter().map(move |same| {
            let times = (same.len() > 1).then(|| format!("({})", format::count(same.len(), "time")));
            let what = Cell::from(format!("{} {}", sign(same[0]), same[0].what));
            row![number.to_string(), &fault.label, what.aside(times.unwrap_or_default())]
        })
    });
    let table = Table::new([Column::number("#"), Column::text("fault"), Column::text("evidence")], rows);
    let section =
        Section::new("evidence", "Evidence").folded("what was measured to show that each fault took effect");
    section.at(Depth::Page).table(table.styled("faults"))
}

/// The recovery times of the kinds of faults that were repeated.
fn distributions(judged: &JudgedRun<'_>, times: &[RecoveryTime]) -> Section {
    let has_own_recovery = |number: usize| judged.costs.get(number).is_none_or(|cost| !cost.is_within_outage);
    let own = faults(judged.run).iter().enumerate().filter(|(number, _)| has_own_recovery(*number));
    let mut rows = Vec::new();
    for same in repeats::grouped(own.map(|(_, fault)| fault), |fault| fault.kind.clone()) {
        for &(name, _, time) in times {
            let mut values = Vec::from_iter(same.iter().filter_map(|fault| time(&fault.recovery)));
            values.sort_unstable();
            let count = values.len();
            if count >= FAULTS_OF_KIND_MIN {
                let times =
                    [values[0], values[(count - 1) / 2].midpoint(values[count / 2]), values[count - 1]];
                let names = [same[0].kind.clone(), name.to_owned(), format!("{count} of {}", same.len())];
                rows.push(Row::from_iter(names.into_iter().chain(times.map(format::duration))));
            }
        }
    }
    let numbers = ["measured", "shortest", "median", "longest"].map(Column::number);
    let table = Table::new(["fault", "time to"].map(Column::text).into_iter().chain(numbers), rows);
    Section::new("distributions", "Recovery by kind of fault").at(Depth::Page).table(table)
}

fn episodes(judged: &JudgedRun<'_>) -> Section {
    let (episodes, faults) = (&judged.episodes, faults(judged.run));
    let steps = |steps: &[StepRun]| {
        Vec::from_iter(steps.iter().filter_map(|step| {
            let skipped = if step.is_skipped { " (skipped)" } else { "" };
            Some(format!("#{} {}{skipped}", step.fault + 1, faults.get(step.fault)?.label))
        }))
    };
    let of_run = |(number, run): (u64, &EpisodeRun)| {
        let until = run.ended.map_or_else(|| "the end".to_owned(), format::timestamp);
        let roles = run.roles.iter().map(|(role, nodes)| match &nodes[..] {
            [] => format!("{role}: no node"),
            nodes => format!("{role}: {}", nodes.join(", ")),
        });
        let steps = run.load.iter().map(load_change).chain(steps(&run.steps));
        row![
            number.to_string(),
            &run.name,
            format::timestamp(run.began),
            until,
            Cell::list(roles),
            Cell::list(steps)
        ]
    };
    let background = (!episodes.background.is_empty())
        .then(|| row!["", "background", "", "", "", Cell::list(steps(&episodes.background))]);
    let columns =
        [Column::number("#"), Column::text("episode"), Column::number("from"), Column::number("to")];
    let columns = columns.into_iter().chain(["roles", "steps"].map(Column::text));
    let table = Table::new(columns, background.into_iter().chain((1..).zip(&episodes.runs).map(of_run)));
    let given_up = episodes.waits.iter().filter(|wait| !wait.has_ended).map(|wait| {
        let who =
            if wait.not_serving.is_empty() { "The cluster".to_owned() } else { wait.not_serving.join(", ") };
        let (from, until) = (format::timestamp(wait.from), format::timestamp(wait.until));
        format!("{who} did not serve from {from} to {until}, so no further episode began.")
    });
    let section = Section::new("episodes", "Episodes").at(Depth::Page).table(table.styled("faults"));
    section.notes(given_up).remarks(["Steps have the numbers of the table of faults."])
}

fn load_change(change: &LoadChange) -> String {
    let start = format!("load: {}, from {}", change.label, format::timestamp(change.from));
    let Some(until) = change.until.map(format::timestamp) else {
        return start + " until the run ended";
    };
    let (reads, writes) = (format::plural(change.reads, "read"), format::plural(change.writes, "write"));
    let large = match change.large_values {
        0 => String::new(),
        values => format!(", with {}", format::plural(values.into(), "large value")),
    };
    format!("{start} to {until} ({reads} and {writes} began{large})")
}
