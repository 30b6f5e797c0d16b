//! Tables: checks, faults with their recovery, errors, environment.
//!
//! Missing numbers have an explanation.

use maud::{Html, html};
use record::cost::FaultCost;
use record::{
    Check, CheckStatus, Evidence, FaultWindow, HostInfo, Manifest, Nanos, Recovery, Verdict, format,
};

use super::chart::{
    self,
    Column::{Number, Text},
};
use super::fold;
use super::record_files::RecordFiles;
use crate::view::{self, Traffic, cost, repeats};

const ERROR_ROWS_MAX: usize = 50;
const FAULT_ROWS_MAX: usize = 200;

/// Minimum number of faults of one kind for a row of their distribution.
const FAULTS_OF_KIND_MIN: usize = 3;

/// The result of every check. Those that have passed or were skipped are folded.
pub(super) fn checks(verdict: &Verdict) -> Html {
    let folds = [(CheckStatus::Pass, "passed"), (CheckStatus::Skipped, "skipped")];
    let is_open = |check: &&Check| folds.iter().all(|(status, _)| check.status != *status);
    let open: Vec<&Check> = verdict.checks.iter().filter(is_open).collect();
    html! {
        section id="checks" {
            h2 { "Checks" }
            @if !open.is_empty() { (check_table(&open)) }
            @for (status, word) in folds {
                @let checks = Vec::from_iter(verdict.checks.iter().filter(|check| check.status == status));
                @let title = format!("{} {word}", format::count(checks.len(), "check"));
                @if !checks.is_empty() { (fold::section(&format!("{word}-checks"), &title, "", &check_table(&checks))) }
            }
        }
    }
}

fn check_table(checks: &[&Check]) -> Html {
    let rows = html! {
        @for check in checks {
            tr {
                th scope="row" { (check.name.replace('_', " ")) }
                td { (status(check.status)) }
                td.text {
                    (check.detail)
                    @if check.witness.is_some() { " " a href="#witness" { "Proof above." } }
                }
            }
        }
    };
    chart::table("checks", &[Text("check"), Text("result"), Text("details")], &rows)
}

fn status(status: CheckStatus) -> Html {
    let (class, icon) = match status {
        CheckStatus::Pass => ("good", "✓"),
        CheckStatus::Violation | CheckStatus::Liveness => ("bad", "✗"),
        CheckStatus::Inconclusive => ("warning", "?"),
        CheckStatus::Skipped => ("neutral", "–"),
        CheckStatus::NotPromised => ("allowed", "!"),
    };
    badge(class, icon, format::check_status(status))
}

pub(super) fn badge(class: &str, icon: &str, word: &str) -> Html {
    html! { span.badge.(class) { span aria-hidden="true" { (icon) } " " (word) } }
}

/// What each fault has cost; empty for an older run.
pub(super) fn costs(faults: &[FaultWindow], costs: &[FaultCost], files: RecordFiles) -> Html {
    let measures = cost::MEASURES.iter().map(|measure| Number(measure.heading));
    let columns = Vec::from_iter([Number("#"), Text("fault")].into_iter().chain(measures));
    html! {
        @if !costs.is_empty() {
            section id="costs" {
                h2 { "What each fault cost" }
                (chart::table("faults", &columns, &html! {
                    @for (n, (fault, cost)) in faults.iter().zip(costs).enumerate().take(FAULT_ROWS_MAX) {
                        tr { td.number { (n + 1) } td.text { (fault.label) } @for cell in cost::cells(cost) { td.number { (cell) } } }
                    }
                }))
                (files.omitted(costs.len().saturating_sub(FAULT_ROWS_MAX), "more fault", " in timeline.json"))
                p.muted { (cost::LEGEND) }
            }
        }
    }
}

/// Every fault, with its measured effect and the recovery from it.
pub(super) fn faults(faults: &[FaultWindow], files: RecordFiles) -> Html {
    let cell = |time: Option<Nanos>| chart::or_dash(time, format::duration);
    html! {
        section id="faults" {
            h2 { "Faults and recovery" }
            (chart::table("faults", &[
                Number("#"), Text("fault"), Text("window"), Text("effect"), Number("new leader"),
                Number("first write"), Number("longest write gap"), Number("90 % throughput"),
                Number("shortfall"), Number("converged"),
            ], &html! {
                @for (n, fault) in faults.iter().enumerate().take(FAULT_ROWS_MAX) {
                    tr {
                        td.number { (n + 1) }
                        td.text {
                            (fault.label)
                            @if fault.recovery.progress_required == Some(false) { div.muted { "no progress required" } }
                        }
                        td.nowrap {
                            (format::timestamp(fault.injecting)) " "
                            @match fault.healed {
                                Some(healed) => {
                                    "to " (format::timestamp(healed))
                                    " " span.muted { "(" (format::duration(healed.saturating_sub(fault.injecting))) ")" }
                                }
                                None => div.muted { "never confirmed healed" }
                            }
                        }
                        td { a href=(format!("#evidence-{}", n + 1)) title="Show the evidence" { (effect(fault)) } }
                        td.number { (cell(fault.recovery.new_leader)) }
                        td.number { (cell(fault.recovery.first_write)) }
                        td.number { (cell(fault.recovery.longest_write_gap)) }
                        td.number { (cell(fault.recovery.throughput_back)) }
                        td.number { (chart::or_dash(fault.recovery.lost_operations, format::grouped)) }
                        td.number { (cell(fault.recovery.converged)) }
                    }
                }
            }))
            (files.omitted(faults.len().saturating_sub(FAULT_ROWS_MAX), "more fault", " in timeline.json"))
            p.muted {
                "Times count from the moment when the fault was confirmed. First write: one that also started after that. \
                 New leader, write gap and throughput are followed only until the next fault. \
                 Converged: from the healing until every node had applied what was committed by then."
            }
            p.muted {
                "90 % throughput: until throughput was back at 90 % of its previous level after its last drop. A drop that does not \
                 begin at once counts only if it goes below 50 %. Shortfall: how many operations fewer were acknowledged \
                 in all drops than at the previous level."
            }
            p.muted {
                "–: it did not happen, or was not measured. Throughput needs a steady load without groups of clients, and \
                 convergence a store that reports indexes. No progress is required while the active faults leave no majority \
                 that is alive, connected at full speed and reachable by clients."
            }
            (evidence(faults))
            (distributions(faults))
        }
    }
}

fn effect(fault: &FaultWindow) -> Html {
    if fault.evidence.is_empty() {
        badge("warning", "?", "not measured")
    } else if view::effective(fault) {
        badge("good", "✓", "effective")
    } else {
        badge("warning", "?", "no effect shown")
    }
}

/// What was measured of each fault, folded.
fn evidence(faults: &[FaultWindow]) -> Html {
    let content = html! {
        @for (n, fault) in faults.iter().enumerate().take(FAULT_ROWS_MAX) {
            h3 id=(format!("evidence-{}", n + 1)) { "#" (n + 1) " " (fault.label) " " (effect(fault)) }
            @if !fault.targets.is_empty() { p.muted { "Targets: " (fault.targets.join(", ")) } }
            ul.evidence {
                @for same in repeats::grouped(&fault.evidence, |one| (sign(one), one.what.clone())) {
                    li {
                        span.sign aria-hidden="true" { (sign(same[0])) } " " (same[0].what)
                        @if same.len() > 1 { " " span.repeats { "(" (format::count(same.len(), "time")) ")" } }
                    }
                }
            }
        }
    };
    fold::section("evidence", "Evidence", "what was measured to show that each fault took effect", &content)
}

fn sign(evidence: &Evidence) -> &'static str {
    match (evidence.effective, evidence.neutral) {
        (true, _) => "+",
        (false, true) => "·",
        (false, false) => "−",
    }
}

/// Distribution of recovery times for repeated kinds of fault.
fn distributions(faults: &[FaultWindow]) -> Html {
    let mut kinds: Vec<&str> = faults.iter().map(|f| f.kind.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    type Time = (&'static str, fn(&Recovery) -> Option<Nanos>);
    let times: [Time; 5] = [
        ("new leader", |r| r.new_leader),
        ("first write", |r| r.first_write),
        ("longest write gap", |r| r.longest_write_gap),
        ("90 % throughput", |r| r.throughput_back),
        ("converged", |r| r.converged),
    ];
    let mut rows = Vec::new();
    for kind in kinds {
        for (name, time) in times {
            let of_kind = faults.iter().filter(|f| f.kind == kind);
            let total = of_kind.clone().count();
            let mut values: Vec<Nanos> = of_kind.filter_map(|f| time(&f.recovery)).collect();
            if values.len() >= FAULTS_OF_KIND_MIN {
                values.sort_unstable();
                rows.push((kind, name, total, values));
            }
        }
    }
    html! {
        @if !rows.is_empty() {
            h3 { "Recovery by kind of fault" }
            (chart::table("data", &[
                Text("fault"), Text("time to"), Number("measured"), Number("shortest"), Number("median"), Number("longest"),
            ], &html! {
                @for (kind, name, total, values) in &rows {
                    tr {
                        td.text { (kind) } td.text { (name) }
                        td.number { (values.len()) " of " (total) }
                        td.number { (format::duration(values[0])) }
                        td.number { (format::duration(values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]))) }
                        td.number { (format::duration(values[values.len() - 1])) }
                    }
                }
            }))
        }
    }
}

/// Each error once, with the operations that had it; `None` if there were none.
pub(super) fn errors(traffic: &Traffic<'_>, files: RecordFiles) -> Option<Html> {
    let mut rows: Vec<(u64, &str, &str)> = Vec::new();
    for (f, operation) in traffic.operations {
        rows.extend(operation.errors.iter().map(|(text, n)| (*n, f.as_str(), text.as_str())));
    }
    if rows.is_empty() {
        return None;
    }
    rows.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| (a.1, a.2).cmp(&(b.1, b.2))));
    let mut rows = repeats::grouped(rows, |(_, _, text)| *text);
    let total = |same: &[(u64, &str, &str)]| same.iter().map(|(n, ..)| *n).fold(0, u64::saturating_add);
    rows.sort_by_key(|same| std::cmp::Reverse(total(same)));
    Some(html! {
        section id="errors" {
            h2 { "Errors" }
            (chart::table("data", &[Number("times"), Text("operations"), Text("error")], &html! {
                @for same in rows.iter().take(ERROR_ROWS_MAX) {
                    @let operations = Vec::from_iter(same.iter().map(|(n, f, _)| format!("{}\u{a0}{f}", format::grouped(*n))));
                    tr { td.number { (format::grouped(total(same))) } td.text { (operations.join(", ")) } td.text { (same[0].2) } }
                }
            }))
            (files.omitted(rows.len().saturating_sub(ERROR_ROWS_MAX), "rarer error", " in load.json"))
        }
    })
}

/// The command to repeat the run, and its environment.
pub(super) fn environment(manifest: &Manifest) -> Html {
    let m = &manifest.machine;
    let fsync = m.fsync_p50.map(|p50| {
        let p99 = m.fsync_p99.map(|p99| format!(", p99 {}", format::duration(p99))).unwrap_or_default();
        format!(
            "median {}{p99}, measured before the run on the disk of local nodes, or else of this record",
            format::duration(p50)
        )
    });
    let rows: Vec<(&str, String)> = [
        ("store", manifest.store_with_lacks()),
        ("small limits", view::small_limits(manifest)),
        ("episodes", view::drawn_by(manifest)),
        ("seed", Some(manifest.seed.to_string())),
        ("started", Some(manifest.started_at.clone())),
        ("duration", Some(manifest.duration).filter(|duration| *duration > 0).map(format::duration)),
        ("commit", manifest.commit.clone()),
        ("tool version", Some(manifest.tool_version.clone())),
        ("binary SHA-256", manifest.binary_sha256.clone()),
        (
            "machine",
            (!m.hosts.is_empty()).then(|| "made the load; the nodes ran on the hosts below".to_owned()),
        ),
        ("processor", m.cpu.clone()),
        ("cores", m.cores.map(|n| n.to_string())),
        ("memory", m.memory_bytes.map(format::bytes)),
        ("kernel", m.os.clone()),
        ("load average before", m.load_average.map(|l| format!("{l:.2}"))),
        ("fdatasync of 4 KiB", fsync),
        ("nodes", Some(nodes(manifest)).filter(|text| !text.is_empty())),
        ("hosts", (!m.hosts.is_empty()).then(|| m.hosts.iter().map(host).collect::<Vec<_>>().join("; "))),
    ]
    .into_iter()
    .filter_map(|(name, value)| value.map(|value| (name, value)))
    .collect();
    html! {
        section id="environment" {
            h2 { "Reproduce" }
            @if !manifest.command.is_empty() { pre.command { code { (format::command(&manifest.command)) } } }
            dl.facts { @for (name, value) in &rows { dt { (name) } dd { (value) } } }
            @if !manifest.configuration.is_null() {
                details { summary { "Resolved configuration" }
                    pre { code { (serde_json::to_string_pretty(&manifest.configuration).unwrap_or_default()) } }
                }
            }
        }
    }
}

fn nodes(manifest: &Manifest) -> String {
    let named = manifest
        .nodes
        .iter()
        .map(|n| if n.id == n.endpoint { n.id.clone() } else { format!("{} at {}", n.id, n.endpoint) });
    named.collect::<Vec<_>>().join(", ")
}

/// `db2: 8 cores, Linux 6.1.0, 420 µs away, its clock 12 ms ahead`.
fn host(host: &HostInfo) -> String {
    let offset = host.clock_offset_ms;
    let clock = match offset {
        0 => "its clock in step".to_owned(),
        1.. => format!("its clock {offset} ms ahead"),
        _ => format!("its clock {} ms behind", offset.unsigned_abs()),
    };
    let away = format!("{} away", format::duration(host.round_trip));
    let cores = host.cores.map(|cores| format::count(cores, "core"));
    let facts = [cores, host.os.clone(), Some(away), Some(clock)];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    format!("{}: {}", host.name, facts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_described_by_what_is_known() {
        let known = HostInfo {
            name: "db2".into(),
            round_trip: 420_000,
            clock_offset_ms: 12,
            os: Some("Linux 6.1.0".into()),
            cores: Some(8),
        };
        let expected = "db2: 8 cores, Linux 6.1.0, 420 µs away, its clock 12 ms ahead";
        assert_eq!(host(&known), expected);
        let unknown = HostInfo { clock_offset_ms: -3, os: None, cores: None, ..known };
        assert_eq!(host(&unknown), "db2: 420 µs away, its clock 3 ms behind");
    }
}
