//! The individual rules; see the parent module for their order and limits.

use engine::clock::nanos;
use engine::verdict::{busy_client_program, lateness_allowed};
use record::{Bottleneck, BottleneckKind, FsyncUse, Nanos, ProcessRole, ProcessUse, Resources};

use super::{
    CPU_LIMIT_SHARE, CPU_SHARE_MAX, Evidence, FSYNC_BUSY_SHARE, FSYNC_SHARE, FSYNCS_MIN, MACHINE_BUSY_SHARE,
    MAJOR_FAULTS_PER_SECOND, MEMORY_LEFT_SHARE, PLAN_MET_SHARE, ROUND_TRIP_SHARE, RUN_QUEUE_SHARE, SPAN_MIN,
    STEAL_SHARE, THREAD_SHARE, WAITED_SHARE_MAX,
};

/// Cores used by other processes are shown from this number on: below it, they are within the error of tick-based accounting.
const OTHER_CORES_MIN: f64 = 0.05;

type Rule = fn(&Resources, &Evidence) -> Option<Bottleneck>;

/// All rules in order.
pub(super) const ORDER: [Rule; 17] = [
    too_short,
    steal,
    client_program,
    machine_cpu,
    cpu_limit,
    client_late,
    client_cpu,
    client_thread,
    server_thread,
    run_queue,
    memory_left,
    page_faults,
    fsync_of_write,
    fsync_busy,
    network,
    queue,
    no_bottleneck,
];

fn found(kind: BottleneckKind, sentence: impl Into<String>) -> Option<Bottleneck> {
    Some(Bottleneck { kind, sentence: sentence.into() })
}

fn too_short(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    if resources.span >= nanos(SPAN_MIN) {
        return None;
    }
    let sampled = match resources.samples_taken {
        0 | 1 => "nothing was sampled".to_owned(),
        _ => format!("only {} were sampled", time(resources.span)),
    };
    found(BottleneckKind::Unknown, format!("unknown: {sampled}"))
}

fn steal(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let share = resources.machine.steal_share.filter(|share| *share > STEAL_SHARE)?;
    let text = format!("steal: steal time was {} of the machine's CPU time", percent(share));
    found(BottleneckKind::Steal, text)
}

fn client_program(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    found(BottleneckKind::Client, format!("client: {}", busy_client_program(resources)?))
}

fn machine_cpu(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let busy = resources.machine.busy_share.filter(|share| *share > MACHINE_BUSY_SHARE)?;
    let cores = resources.machine.cores?;
    let mut text = match cores {
        1 => format!("cpu: the one core of this machine was {} busy", percent(busy)),
        _ => format!("cpu: the {cores} cores of this machine were {} busy", percent(busy)),
    };
    let used = |role| of_role(resources, role).filter_map(|process| process.cores_used).reduce(|a, b| a + b);
    let (client, servers) = (used(ProcessRole::Client), used(ProcessRole::Server));
    // The kernel counts steal time as busy, but no process of this machine used it.
    let used_share = busy - resources.machine.steal_share.unwrap_or(0.0);
    let other_cores = used_share * f64::from(cores) - client.unwrap_or(0.0) - servers.unwrap_or(0.0);
    // This includes processes of the run that were not sampled.
    let other_cores = (other_cores >= OTHER_CORES_MIN).then_some(other_cores);
    let parts = [("the client", client), ("the servers", servers), ("other processes", other_cores)];
    let parts: Vec<String> =
        parts.into_iter().filter_map(|(who, cores)| Some(format!("{who} {:.2}", cores?))).collect();
    if !parts.is_empty() {
        text += &format!(": {}", parts.join(", "));
    }
    found(BottleneckKind::Cpu, text)
}

fn cpu_limit(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let of = |role| maximum(resources, role, |process| process.cpu_limit_share);
    let over = |(_, share): &(&str, f64)| *share > CPU_LIMIT_SHARE;
    let (kind, (name, share)) = match of(ProcessRole::Client).filter(over) {
        Some(client) => (BottleneckKind::Client, client),
        None => (BottleneckKind::Cpu, of(ProcessRole::Server).filter(over)?),
    };
    let what = if kind == BottleneckKind::Client { "client" } else { "cpu" };
    let text = format!(
        "{what}: the container of {name} was throttled by its CPU limit in {} of the periods",
        percent(share)
    );
    found(kind, text)
}

fn client_late(_: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    let limit = lateness_allowed(evidence.lateness_limit, evidence.service_p50);
    let late = evidence.lateness_p99.filter(|late| *late > limit)?;
    let text = format!("client: 1 % of the arrivals were scheduled more than {} late", time(late));
    found(BottleneckKind::Client, text)
}

fn client_cpu(resources: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    let cores = f64::from(evidence.client_cores.filter(|cores| *cores > 0)?);
    // A client program comes after the generator, and has cores of its own.
    let share = of_role(resources, ProcessRole::Client).next()?.cores_used? / cores;
    (share > CPU_SHARE_MAX).then_some(())?;
    let its_cores = if cores == 1.0 { "core".to_owned() } else { format!("{cores} cores") };
    let text = format!("client: the load generator used {} of its {its_cores}", percent(share));
    found(BottleneckKind::Client, text)
}

fn client_thread(resources: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    // If the process does other work too, its threads do not show the load of the generator.
    evidence.client_cores?;
    let busiest = maximum(resources, ProcessRole::Client, |process| process.busiest_thread)?;
    (busiest.1 > THREAD_SHARE).then_some(())?;
    let text = format!("client: one thread of the load generator used {} of a core", percent(busiest.1));
    found(BottleneckKind::Client, text)
}

fn server_thread(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let (name, share) = maximum(resources, ProcessRole::Server, |process| process.busiest_thread)?;
    (share > THREAD_SHARE).then_some(())?;
    let text = format!("cpu: one thread of {name} used {} of a core", percent(share));
    found(BottleneckKind::Cpu, text)
}

fn run_queue(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let (name, share) = maximum(resources, ProcessRole::Server, |process| process.run_queue_share)?;
    (share > RUN_QUEUE_SHARE).then_some(())?;
    let text = format!("cpu: a thread of {name} waited {} of the time for a core", percent(share));
    found(BottleneckKind::Cpu, text)
}

fn memory_left(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let all = resources.machine.memory_bytes.filter(|bytes| *bytes > 0)?;
    let left = resources.machine.memory_available_min_bytes? as f64 / all as f64;
    (left < MEMORY_LEFT_SHARE).then_some(())?;
    let text = format!("memory: available memory fell to {} of this machine's memory", percent(left));
    found(BottleneckKind::Memory, text)
}

fn page_faults(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let seconds = resources.span as f64 / 1e9;
    let (name, rate) =
        maximum(resources, ProcessRole::Server, |process| Some(process.major_faults? as f64 / seconds))?;
    (rate > MAJOR_FAULTS_PER_SECOND).then_some(())?;
    let text = format!("memory: {name} had {rate:.0} major page faults per second");
    found(BottleneckKind::Memory, text)
}

fn fsync_of_write(resources: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    let write = evidence.write_p50.filter(|write| *write > 0)?;
    let fsync = of_majority(resources, |fsync| fsync.mean)?;
    (fsync as f64 >= write as f64 * FSYNC_SHARE).then_some(())?;
    let text = if fsync <= write {
        format!("disk: an fsync takes {} of the {} of a write", time(fsync), time(write))
    } else {
        // The mean may exceed the median, and a write may share an fsync that is already running.
        format!("disk: an fsync takes {}, a write {}", time(fsync), time(write))
    };
    found(BottleneckKind::Disk, text)
}

fn fsync_busy(resources: &Resources, _: &Evidence) -> Option<Bottleneck> {
    let busy = of_majority(resources, |fsync| Some(fsync.total))?;
    let share = busy as f64 / resources.span as f64;
    (share > FSYNC_BUSY_SHARE).then_some(())?;
    let text = format!("disk: the servers spent {} of the time in fsync", percent(share.min(1.0)));
    found(BottleneckKind::Disk, text)
}

fn network(_: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    let (trip, operation) = (evidence.round_trip?, evidence.service_p50.filter(|time| *time > 0)?);
    (trip as f64 >= operation as f64 * ROUND_TRIP_SHARE).then_some(())?;
    let text = format!(
        "network: a round trip takes {} of the {} of an operation",
        time(trip.min(operation)),
        time(operation)
    );
    found(BottleneckKind::Network, text)
}

fn queue(resources: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    missing_data(resources, evidence).is_empty().then_some(())?;
    let what = missed_plan(evidence)?;
    let text = format!("queue: {what}, although no CPU, disk, memory or network was near its limit");
    found(BottleneckKind::Queue, text)
}

fn no_bottleneck(resources: &Resources, evidence: &Evidence) -> Option<Bottleneck> {
    if missed_plan(evidence).is_some() {
        return None;
    }
    let unknown_causes = missing_data(resources, evidence);
    let open_loop = evidence.rate.is_some();
    let text = match (open_loop, unknown_causes.is_empty()) {
        (true, true) => "none: the store met the planned rate, and no resource was near its limit".into(),
        // The store met the plan, whatever data is missing.
        (true, false) => {
            format!("none: the store met the planned rate (data is missing: {})", unknown_causes.join("; "))
        }
        (false, true) => "none: no resource was near its limit; more clients may raise the throughput".into(),
        (false, false) => return None,
    };
    found(BottleneckKind::None, text)
}

/// The result if no rule applies.
pub(super) fn unknown(resources: &Resources, evidence: &Evidence) -> Bottleneck {
    let sentence = format!("unknown: {}", missing_data(resources, evidence).join("; "));
    Bottleneck { kind: BottleneckKind::Unknown, sentence }
}

/// How the store missed the plan, if it did.
fn missed_plan(evidence: &Evidence) -> Option<String> {
    let rate = evidence.rate?;
    if evidence.ok_per_second < rate * PLAN_MET_SHARE {
        return Some(format!(
            "the store completed {:.0} of {rate:.0} planned operations per second",
            evidence.ok_per_second
        ));
    }
    let waited = evidence.waited.filter(|waited| waited.planned > 0)?;
    let share = waited.waited as f64 / waited.planned as f64;
    (share > WAITED_SHARE_MAX).then(|| format!("{} of the arrivals waited for a free slot", percent(share)))
}

/// The data that is missing to rule out every cause.
fn missing_data(resources: &Resources, evidence: &Evidence) -> Vec<String> {
    let mut missing_data = Vec::new();
    let servers: Vec<&ProcessUse> = of_role(resources, ProcessRole::Server).collect();
    let names = |of: &dyn Fn(&ProcessUse) -> bool| -> Option<String> {
        let names: Vec<&str> =
            servers.iter().filter(|server| of(server)).map(|server| server.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    if servers.is_empty() {
        missing_data.push("no server was sampled".into());
    }
    if let Some(names) = names(&|server| server.cpu.is_none()) {
        missing_data.push(format!("no CPU time of {names}"));
    }
    // Without writes, a server need not have called fsync.
    if let (Some(names), true) = (names(&|server| server.fsync.is_none()), evidence.write_p50.is_some()) {
        missing_data.push(format!("no fsync times of {names}"));
    }
    if resources.machine.busy_share.is_none() {
        missing_data.push("no CPU utilization of this machine".into());
    }
    if evidence.round_trip.is_none() {
        missing_data.push("no round-trip time".into());
    }
    missing_data
}

fn of_role(resources: &Resources, role: ProcessRole) -> impl Iterator<Item = &ProcessUse> {
    resources.processes.iter().filter(move |process| process.role == role)
}

/// The process with the largest value, among those of a role.
fn maximum(
    resources: &Resources,
    role: ProcessRole,
    number: impl Fn(&ProcessUse) -> Option<f64>,
) -> Option<(&str, f64)> {
    of_role(resources, role)
        .filter_map(|process| Some((process.name.as_str(), number(process)?)))
        .reduce(|a, b| if b.1 > a.1 { b } else { a })
}

/// The value of the slowest server in the fastest majority; of the fastest server if some report none.
fn of_majority(resources: &Resources, number: fn(&FsyncUse) -> Option<Nanos>) -> Option<Nanos> {
    let servers = of_role(resources, ProcessRole::Server).count();
    let mut reported: Vec<Nanos> = of_role(resources, ProcessRole::Server)
        .filter_map(|server| server.fsync.as_ref())
        .filter(|fsync| fsync.count >= FSYNCS_MIN)
        .filter_map(number)
        .collect();
    reported.sort_unstable();
    let index = if reported.len() == servers { servers / 2 } else { 0 };
    reported.get(index).copied()
}

fn percent(share: f64) -> String {
    format!("{:.0} %", share * 100.0)
}

/// Formats with two significant digits, or without decimals from 10 on.
fn time(nanos: Nanos) -> String {
    let (unit, name) = match nanos {
        0..1_000 => (1.0, "ns"),
        1_000..1_000_000 => (1e3, "µs"),
        1_000_000..1_000_000_000 => (1e6, "ms"),
        _ => (1e9, "s"),
    };
    let value = nanos as f64 / unit;
    let decimals = usize::from(value < 9.95 && unit > 1.0);
    format!("{value:.decimals$} {name}")
}
