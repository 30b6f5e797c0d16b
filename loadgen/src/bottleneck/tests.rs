//! Every rule, on both sides of its limit.

use record::{
    BottleneckKind, Counts, FsyncUse, Lag, MachineUse, Operation, Percentiles, ProcessRole, ProcessUse,
};

use super::*;

const MS: Nanos = 1_000_000;
const S: Nanos = 1_000_000_000;

fn process(name: &str, role: ProcessRole) -> ProcessUse {
    ProcessUse {
        name: name.into(),
        role,
        cpu: Some(S),
        cores_used: Some(0.1),
        busiest_thread: Some(0.1),
        run_queue_share: Some(0.01),
        major_faults: Some(0),
        fsync: (role == ProcessRole::Server).then(|| fsync(MS, 1000)),
        ..ProcessUse::default()
    }
}

fn fsync(mean: Nanos, count: u64) -> FsyncUse {
    FsyncUse { count, total: mean * count, mean: Some(mean), ..FsyncUse::default() }
}

/// Ten seconds with an idle client and three idle servers.
fn idle() -> Resources {
    Resources {
        span: 10 * S,
        samples_taken: 11,
        processes: vec![
            process("loadgen", ProcessRole::Client),
            process("node1", ProcessRole::Server),
            process("node2", ProcessRole::Server),
            process("node3", ProcessRole::Server),
        ],
        machine: MachineUse {
            cores: Some(2),
            busy_share: Some(0.3),
            steal_share: Some(0.0),
            memory_bytes: Some(1000),
            memory_available_min_bytes: Some(600),
            ..MachineUse::default()
        },
        ..Resources::default()
    }
}

/// An open loop that met its plan.
fn plan_met() -> Evidence {
    Evidence {
        rate: Some(1000.0),
        ok_per_second: 995.0,
        write_p50: Some(4 * MS),
        service_p50: Some(3 * MS),
        lateness_p99: Some(MS / 10),
        lateness_limit: engine::verdict::LATENESS_LIMIT,
        client_cores: Some(1),
        round_trip: Some(MS / 10),
        waited: Some(Waited { planned: 10_000, waited: 0 }),
    }
}

/// Changes the idle run and checks the result.
fn check(change: impl FnOnce(&mut Resources, &mut Evidence), kind: BottleneckKind, sentence: &str) {
    let (mut resources, mut evidence) = (idle(), plan_met());
    change(&mut resources, &mut evidence);
    let result = bottleneck(&resources, &evidence);
    assert_eq!((result.kind, result.sentence.as_str()), (kind, sentence));
    assert_eq!(result, bottleneck(&resources, &evidence));
}

const NO_BOTTLENECK: &str = "none: the store met the planned rate, and no resource was near its limit";

/// Asserts that no rule applies after a change.
fn check_no_bottleneck(change: impl FnOnce(&mut Resources, &mut Evidence)) {
    check(change, BottleneckKind::None, NO_BOTTLENECK);
}

#[test]
fn a_run_that_met_its_plan_has_no_bottleneck() {
    check_no_bottleneck(|_, _| {});
    check_no_bottleneck(|_, evidence| evidence.ok_per_second = 950.0);
    check(
        |_, evidence| (evidence.rate, evidence.waited) = (None, None),
        BottleneckKind::None,
        "none: no resource was near its limit; more clients may raise the throughput",
    );
}

#[test]
fn too_little_was_sampled() {
    let result = bottleneck(&Resources::default(), &Evidence::default());
    assert_eq!(
        (result.kind, result.sentence.as_str()),
        (BottleneckKind::Unknown, "unknown: nothing was sampled")
    );
    check(
        |resources, _| resources.span = S - MS,
        BottleneckKind::Unknown,
        "unknown: only 999 ms were sampled",
    );
    check_no_bottleneck(|resources, _| {
        resources.span = S;
        // A thousand fsyncs of 1 ms would fill that second.
        resources
            .processes
            .iter_mut()
            .for_each(|process| process.fsync = process.fsync.take().map(|_| fsync(MS, 800)));
    });
}

#[test]
fn steal_time() {
    check_no_bottleneck(|resources, _| resources.machine.steal_share = Some(STEAL_SHARE));
    check(
        |resources, _| resources.machine.steal_share = Some(0.071),
        BottleneckKind::Steal,
        "steal: steal time was 7 % of the machine's CPU time",
    );
}

#[test]
fn container_cpu_limit() {
    check_no_bottleneck(|resources, _| resources.processes[2].cpu_limit_share = Some(CPU_LIMIT_SHARE));
    check(
        |resources, _| resources.processes[2].cpu_limit_share = Some(0.6),
        BottleneckKind::Cpu,
        "cpu: the container of node2 was throttled by its CPU limit in 60 % of the periods",
    );
    check(
        |resources, _| resources.processes[0].cpu_limit_share = Some(0.3),
        BottleneckKind::Client,
        "client: the container of loadgen was throttled by its CPU limit in 30 % of the periods",
    );
}

#[test]
fn the_whole_machine() {
    check_no_bottleneck(|resources, _| resources.machine.busy_share = Some(MACHINE_BUSY_SHARE));
    check(
        |resources, _| {
            resources.machine.busy_share = Some(0.97);
            resources.processes[0].cores_used = Some(0.7);
            (1..4).for_each(|index| resources.processes[index].cores_used = Some(0.4));
        },
        BottleneckKind::Cpu,
        "cpu: the 2 cores of this machine were 97 % busy: the client 0.70, the servers 1.20",
    );
    check(
        |resources, _| {
            resources.machine.busy_share = Some(1.0);
            resources.machine.steal_share = Some(0.04);
        },
        BottleneckKind::Cpu,
        "cpu: the 2 cores of this machine were 100 % busy: the client 0.10, the servers 0.30, other processes \
         1.52",
    );
    check(
        |resources, _| {
            resources.machine.busy_share = Some(0.97);
            resources.machine.cores = Some(1);
            resources.processes.clear();
        },
        BottleneckKind::Cpu,
        "cpu: the one core of this machine was 97 % busy: other processes 0.97",
    );
}

#[test]
fn the_client() {
    check_no_bottleneck(|_, evidence| evidence.lateness_p99 = Some(MS));
    check(
        |_, evidence| evidence.lateness_p99 = Some(2 * MS),
        BottleneckKind::Client,
        "client: 1 % of the arrivals were scheduled more than 2.0 ms late",
    );
    // A tenth of the median service time is accepted, too.
    check_no_bottleneck(|_, evidence| {
        (evidence.lateness_p99, evidence.service_p50) = (Some(2 * MS), Some(20 * MS));
    });
    check_no_bottleneck(|resources, _| resources.processes[0].cores_used = Some(CPU_SHARE_MAX));
    check(
        |resources, _| resources.processes[0].cores_used = Some(0.85),
        BottleneckKind::Client,
        "client: the load generator used 85 % of its core",
    );
    check(
        |resources, evidence| {
            evidence.client_cores = Some(4);
            resources.processes[0].cores_used = Some(3.6);
        },
        BottleneckKind::Client,
        "client: the load generator used 90 % of its 4 cores",
    );
    check(
        |resources, evidence| {
            evidence.client_cores = Some(4);
            resources.processes[0].busiest_thread = Some(0.94);
        },
        BottleneckKind::Client,
        "client: one thread of the load generator used 94 % of a core",
    );
    // The process does other work too.
    check_no_bottleneck(|resources, evidence| {
        evidence.client_cores = None;
        resources.processes[0].cores_used = Some(1.9);
        resources.processes[0].busiest_thread = Some(0.99);
    });
}

#[test]
fn the_cores_of_a_server() {
    check_no_bottleneck(|resources, _| resources.processes[2].busiest_thread = Some(THREAD_SHARE));
    check(
        |resources, _| {
            resources.processes[1].busiest_thread = Some(0.91);
            resources.processes[2].busiest_thread = Some(0.98);
        },
        BottleneckKind::Cpu,
        "cpu: one thread of node2 used 98 % of a core",
    );
    check_no_bottleneck(|resources, _| resources.processes[3].run_queue_share = Some(RUN_QUEUE_SHARE));
    check(
        |resources, _| resources.processes[3].run_queue_share = Some(0.35),
        BottleneckKind::Cpu,
        "cpu: a thread of node3 waited 35 % of the time for a core",
    );
}

#[test]
fn memory() {
    check_no_bottleneck(|resources, _| resources.machine.memory_available_min_bytes = Some(50));
    check(
        |resources, _| resources.machine.memory_available_min_bytes = Some(30),
        BottleneckKind::Memory,
        "memory: available memory fell to 3 % of this machine's memory",
    );
    check_no_bottleneck(|resources, _| resources.processes[1].major_faults = Some(1000));
    check(
        |resources, _| resources.processes[1].major_faults = Some(2500),
        BottleneckKind::Memory,
        "memory: node1 had 250 major page faults per second",
    );
}

#[test]
fn the_disk_of_the_majority() {
    let set = |means: [Nanos; 3]| {
        move |resources: &mut Resources, evidence: &mut Evidence| {
            evidence.write_p50 = Some(3_900_000);
            for (process, mean) in resources.processes[1..].iter_mut().zip(means) {
                process.fsync = Some(fsync(mean, 100));
            }
        }
    };
    check(
        set([4_500_000, 3_100_000, 900_000]),
        BottleneckKind::Disk,
        "disk: an fsync takes 3.1 ms of the 3.9 ms of a write",
    );
    // A single slow or fast disk does not decide.
    check_no_bottleneck(set([1_949_999, 1_000_000, 9_000_000]));
    check(
        set([1_950_000, 1_000_000, 9_000_000]),
        BottleneckKind::Disk,
        "disk: an fsync takes 1.9 ms of the 3.9 ms of a write",
    );
    check(set([5 * MS, 5 * MS, 5 * MS]), BottleneckKind::Disk, "disk: an fsync takes 5.0 ms, a write 3.9 ms");
    // The rule needs writes.
    check_no_bottleneck(|resources, evidence| {
        set([5 * MS, 5 * MS, 5 * MS])(resources, evidence);
        evidence.write_p50 = None;
    });
    // Nine fsyncs are too few.
    check_no_bottleneck(|resources, evidence| {
        set([5 * MS, 5 * MS, 5 * MS])(resources, evidence);
        resources.processes[1..].iter_mut().for_each(|process| process.fsync = Some(fsync(5 * MS, 9)));
    });
}

#[test]
fn a_disk_that_is_never_idle() {
    let set = |count: u64| {
        move |resources: &mut Resources, evidence: &mut Evidence| {
            evidence.write_p50 = Some(20 * MS);
            resources.processes[1..].iter_mut().for_each(|process| process.fsync = Some(fsync(MS, count)));
        }
    };
    check_no_bottleneck(set(9000));
    check(set(9400), BottleneckKind::Disk, "disk: the servers spent 94 % of the time in fsync");
}

#[test]
fn one_server_with_fsync_times_is_enough() {
    check(
        |resources, _| {
            resources.processes[1].fsync = Some(fsync(3 * MS, 100));
            resources.processes[2].fsync = None;
            resources.processes[3].fsync = None;
        },
        BottleneckKind::Disk,
        "disk: an fsync takes 3.0 ms of the 4.0 ms of a write",
    );
}

#[test]
fn the_network() {
    check_no_bottleneck(|_, evidence| evidence.round_trip = Some(1_499_999));
    check(
        |_, evidence| evidence.round_trip = Some(1_500_000),
        BottleneckKind::Network,
        "network: a round trip takes 1.5 ms of the 3.0 ms of an operation",
    );
}

#[test]
fn a_queue_inside_the_store() {
    check(
        |_, evidence| evidence.ok_per_second = 900.0,
        BottleneckKind::Queue,
        "queue: the store completed 900 of 1000 planned operations per second, although no CPU, disk, memory \
         or network was near its limit",
    );
    let waited = |waited| Some(Waited { planned: 10_000, waited });
    check_no_bottleneck(|_, evidence| evidence.waited = waited(100));
    check(
        |_, evidence| evidence.waited = waited(1200),
        BottleneckKind::Queue,
        "queue: 12 % of the arrivals waited for a free slot, although no CPU, disk, memory or network was near its limit",
    );
}

#[test]
fn missing_data_makes_the_result_unknown() {
    check(
        |resources, evidence| {
            evidence.ok_per_second = 500.0;
            resources.processes[2].cpu = None;
            resources.processes[1].fsync = None;
            resources.processes[2].fsync = None;
        },
        BottleneckKind::Unknown,
        "unknown: no CPU time of node2; no fsync times of node1, node2",
    );
    check(
        |resources, evidence| {
            (evidence.rate, evidence.round_trip, evidence.write_p50) = (None, None, None);
            resources.machine.busy_share = None;
            resources.processes.truncate(1);
        },
        BottleneckKind::Unknown,
        "unknown: no server was sampled; no CPU utilization of this machine; no round-trip time",
    );
    // The store met the plan all the same.
    check(
        |_, evidence| evidence.round_trip = None,
        BottleneckKind::None,
        "none: the store met the planned rate (data is missing: no round-trip time)",
    );
}

#[test]
fn causes_take_precedence_over_their_effects() {
    let all = |resources: &mut Resources, evidence: &mut Evidence| {
        resources.machine.steal_share = Some(0.5);
        resources.machine.busy_share = Some(1.0);
        resources.machine.memory_available_min_bytes = Some(1);
        resources.processes[0].cores_used = Some(1.0);
        resources.processes[1].busiest_thread = Some(1.0);
        resources.processes[1..].iter_mut().for_each(|process| process.fsync = Some(fsync(4 * MS, 100)));
        evidence.round_trip = Some(3 * MS);
        evidence.ok_per_second = 1.0;
    };
    let (mut resources, mut evidence) = (idle(), plan_met());
    all(&mut resources, &mut evidence);
    let mut order = Vec::new();
    for step in 0..8 {
        order.push(bottleneck(&resources, &evidence).kind);
        match step {
            0 => resources.machine.steal_share = Some(0.0),
            1 => resources.machine.busy_share = Some(0.5),
            2 => resources.processes[0].cores_used = Some(0.1),
            3 => resources.processes[1].busiest_thread = Some(0.1),
            4 => resources.machine.memory_available_min_bytes = Some(600),
            5 => resources.processes[1..].iter_mut().for_each(|process| process.fsync = Some(fsync(MS, 100))),
            _ => evidence.round_trip = Some(1),
        }
    }
    use BottleneckKind::*;
    assert_eq!(order, [Steal, Cpu, Client, Cpu, Memory, Disk, Network, Queue]);
}

#[test]
fn evidence_is_extracted_from_the_record_of_a_load() {
    let median = |p50| Some(Percentiles { p50: Some(p50), p99: Some(p50 * 10), ..Percentiles::default() });
    let operation = |ok, p50| OperationLoad {
        counts: Counts { ok, ..Counts::default() },
        service: median(p50),
        ..OperationLoad::default()
    };
    let load = Load {
        rate: Some(500.0),
        counts: Counts { ok: 1000, failed: 50, ..Counts::default() },
        operations: [
            (Operation::Get, operation(900, MS)),
            (Operation::Put, operation(90, 4 * MS)),
            (Operation::Cas, operation(10, 9 * MS)),
        ]
        .into(),
        total: Some(operation(1000, 2 * MS)),
        lag: Some(Lag {
            total: Percentiles::default(),
            pacer: median(50_000).unwrap_or_default(),
            queue: Percentiles::default(),
        }),
        ..Load::default()
    };
    let expected = Evidence {
        rate: Some(500.0),
        ok_per_second: 500.0,
        write_p50: Some(4 * MS),
        service_p50: Some(2 * MS),
        lateness_p99: Some(500_000),
        ..Evidence::default()
    };
    assert_eq!(Evidence::of_load(&load, Duration::from_secs(2)), expected);
    assert_eq!(Evidence::of_load(&Load::default(), Duration::ZERO), Evidence::default());
}
