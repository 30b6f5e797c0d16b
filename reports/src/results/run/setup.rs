//! Where a run was made, and what its processes have used.

use record::{HostInfo, Manifest, Nanos, ProcessRole, Resources, Run, format};

use crate::document::{Cell, Column, Depth, Fact, Section, Table};
use crate::{row, view};

pub(super) fn sections(run: &Run) -> Vec<Section> {
    let mut sections = Vec::new();
    if let Some(resources) = &run.resources {
        let bottleneck = resources.bottleneck.as_ref().filter(|_| run.verdict.is_none());
        let bottleneck = bottleneck.map(|found| Fact::new("bottleneck", &found.sentence));
        sections.extend([Section::new("bottleneck", "").facts(bottleneck), usage(resources)]);
    }
    sections.extend(run.manifest.iter().flat_map(environment));
    sections
}

/// Processes that were not sampled throughout have no totals.
fn usage(resources: &Resources) -> Section {
    let per_operation = |us: f64| format::duration((us * 1e3) as Nanos);
    let cores = |cores: f64| format!("{cores:.2}");
    let is_sampled = resources.processes.iter().any(|process| process.cpu.is_some());
    let rows = resources.processes.iter().filter(|_| is_sampled).map(|process| {
        row![
            &process.name,
            Cell::measured(process.cpu_us_per_ok, per_operation),
            Cell::measured(process.cores_used, cores),
            Cell::measured(process.busiest_thread, cores),
            Cell::measured(process.rss_max_bytes, format::bytes),
            Cell::measured(process.write_bytes, format::bytes),
            Cell::measured(process.fsync.as_ref(), |fsync| format::grouped(fsync.count)),
            Cell::measured(process.fsync.as_ref().and_then(|fsync| fsync.mean), format::duration),
        ]
    });
    let numbers = [
        "CPU per operation",
        "cores",
        "busiest thread",
        "memory",
        "written to disk",
        "fsyncs",
        "fsync, mean",
    ];
    let table = Table::new([Column::text("process")].into_iter().chain(numbers.map(Column::number)), rows);
    let servers = resources.cpu_us_per_ok(ProcessRole::Server);
    let together =
        servers.map(|us| format!("CPU per operation of the servers together: {}", per_operation(us)));
    Section::new("machine", "Resource usage")
        .at(Depth::Full)
        .table(table)
        .remarks(together)
        .remarks(&resources.notes)
}

fn environment(manifest: &Manifest) -> [Section; 2] {
    let machine = &manifest.machine;
    let fsync = machine.fsync_p50.map(|p50| {
        let p99 = machine.fsync_p99.map(|p99| format!(", p99 {}", format::duration(p99))).unwrap_or_default();
        let median = format::duration(p50);
        format!(
            "median {median}{p99}, measured before the run on the disk of local nodes, or else of this record"
        )
    });
    let nodes = manifest.nodes.iter().map(|node| {
        if node.id == node.endpoint { node.id.clone() } else { format!("{} at {}", node.id, node.endpoint) }
    });
    let facts = |depth: Depth, facts: Vec<(&'static str, Option<String>)>| {
        let known = facts
            .into_iter()
            .filter_map(|(label, text)| Some((label, text.filter(|text| !text.is_empty())?)));
        known.map(move |(label, text)| Fact::new(label, text).at(depth))
    };
    let of_test =
        vec![("left out", Some(manifest.lacks().join("; "))), ("small limits", view::small_limits(manifest))];
    let of_machine = vec![
        ("commit", manifest.commit.clone()),
        ("tool version", Some(manifest.tool_version.clone())),
        ("binary SHA-256", manifest.binary_sha256.clone()),
        (
            "machine",
            machine.hosts.first().map(|_| "made the load; the nodes ran on the hosts below".to_owned()),
        ),
        ("processor", machine.cpu.clone()),
        ("cores", machine.cores.map(|cores| cores.to_string())),
        ("memory", machine.memory_bytes.map(format::bytes)),
        ("kernel", machine.os.clone()),
        ("load average before", machine.load_average.map(|average| format!("{average:.2}"))),
        ("fdatasync of 4 KiB", fsync),
        ("nodes", Some(Vec::from_iter(nodes).join(", "))),
        ("hosts", Some(Vec::from_iter(machine.hosts.iter().map(host)).join("; "))),
    ];
    let set_up = Section::new("environment", "Set-up").facts(facts(Depth::Page, of_machine));
    [
        Section::new("limits", "").facts(facts(Depth::Brief, of_test)),
        set_up.drawing(crate::html::configuration(&manifest.configuration)),
    ]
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
    let facts =
        [host.cores.map(|cores| format::count(cores, "core")), host.os.clone(), Some(away), Some(clock)];
    format!("{}: {}", host.name, Vec::from_iter(facts.into_iter().flatten()).join(", "))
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
