//! CPU time that a run did not get: whether a limit or other processes kept the generator from running, and whether
//! there was background load.
//!
//! Other processes are only blamed if every server of the run was sampled; otherwise they might be the servers.

use record::{LoadVerdict, ProcessRole, ProcessUse, Resources};

use super::{CPU_LIMIT_SHARE, CPU_SHARE_MAX};

/// Maximum share of the machine's cores that background processes may use.
pub const OTHERS_SHARE_MAX: f64 = 0.25;
/// Minimum sampling time in nanoseconds for a meaningful average.
pub(super) const SPAN_MIN: u64 = 1_000_000_000;
/// Cores that other processes must use before they can be the reason why the generator waited for one.
const OTHER_CORES_MIN: f64 = 0.25;

/// Blames the generator instead of the store if it was kept from running. Its own CPU time is then low, and slow
/// responses, full slots and a growing backlog are symptoms of the generator.
///
/// If the run `has_plan`, other processes change only verdicts that blame the store: otherwise the generator was on
/// time. The throughput of a closed loop always depends on the generator.
pub(super) fn with_cpu_shortage(verdict: LoadVerdict, resources: &Resources, has_plan: bool) -> LoadVerdict {
    let was_on_time = match verdict {
        LoadVerdict::Overloaded(_) | LoadVerdict::Unsteady(_) => false,
        LoadVerdict::Valid | LoadVerdict::Noisy(_) => has_plan,
        LoadVerdict::TooThin(_) | LoadVerdict::GeneratorBound(_) => return verdict,
    };
    let starvation = || starvation(resources).filter(|_| !was_on_time);
    match throttling(resources).or_else(starvation) {
        Some(reason) => LoadVerdict::GeneratorBound(reason),
        None => verdict,
    }
}

/// The reason if the generator's container was often stopped because it had used up its CPU limit. If a server was too,
/// they may share the limit, and the server may have used it up.
fn throttling(resources: &Resources) -> Option<String> {
    let share = client(resources)?.cpu_limit_share?;
    let mut processes = resources.processes.iter();
    let server_too = processes.any(|process| {
        process.role == ProcessRole::Server && process.cpu_limit_share > Some(CPU_LIMIT_SHARE)
    });
    (share > CPU_LIMIT_SHARE && !server_too && resources.span >= SPAN_MIN).then(|| {
        format!(
            "the container of the load generator was throttled by its CPU limit in {:.0} % of the periods (limit {:.0} %): \
             raise the CPU limit, or lower the load",
            share * 100.0,
            CPU_LIMIT_SHARE * 100.0
        )
    })
}

fn client(resources: &Resources) -> Option<&ProcessUse> {
    let mut processes = resources.processes.iter();
    processes.find(|process| process.role == ProcessRole::Client)
}

/// The reason if the generator's thread was almost always running or waiting for a core, while other processes were
/// busy. Servers of the run that were sampled do not count: the generator waits for them in any case.
fn starvation(resources: &Resources) -> Option<String> {
    let client = client(resources)?;
    let (used, waited) = (client.busiest_thread?, client.run_queue_share?);
    let others = other_cores(resources).filter(|_| servers_are_sampled(resources))?;
    let starved = resources.span >= SPAN_MIN && used + waited > CPU_SHARE_MAX && others >= OTHER_CORES_MIN;
    starved.then(|| {
        format!(
            "the load generator ran for {:.0} % of the time and waited for a core for {:.0} % (limit {:.0} % together), while \
             other processes used {others:.2} cores: stop them, or give the load generator a dedicated core",
            used * 100.0,
            waited * 100.0,
            CPU_SHARE_MAX * 100.0
        )
    })
}

/// Cores used by processes that are neither the generator nor sampled servers.
fn other_cores(resources: &Resources) -> Option<f64> {
    let machine = &resources.machine;
    // The kernel counts steal time as busy, but no process of this machine used it.
    let busy = (machine.busy_share? - machine.steal_share.unwrap_or(0.0)) * f64::from(machine.cores?);
    let run_cores: f64 = resources.processes.iter().filter_map(|process| process.cores_used).sum();
    Some(busy - run_cores)
}

pub(super) fn servers_are_sampled(resources: &Resources) -> bool {
    let mut processes = resources.processes.iter();
    processes.all(|process| process.role != ProcessRole::Server || process.cores_used.is_some())
}

/// Adds background load to the verdict.
pub(super) fn with_background_load(verdict: LoadVerdict, resources: &Resources) -> LoadVerdict {
    let Some(background_load) = background_load(resources) else {
        return verdict;
    };
    match verdict {
        LoadVerdict::Valid => LoadVerdict::Noisy(format!("{background_load}: measure on a quieter machine")),
        // The store may have been slow because it lacked CPU time.
        LoadVerdict::Overloaded(reason) => LoadVerdict::Overloaded(format!("{reason}; {background_load}")),
        verdict => verdict,
    }
}

fn background_load(resources: &Resources) -> Option<String> {
    let cores = resources.machine.cores?;
    if !servers_are_sampled(resources) || resources.span < SPAN_MIN {
        return None;
    }
    let background_load = other_cores(resources)?;
    (background_load > f64::from(cores) * OTHERS_SHARE_MAX).then(|| {
        format!(
            "processes that are neither the load generator nor its servers used {background_load:.2} of this machine's {} \
             (limit {:.0} %)",
            record::format::count(cores, "core"),
            OTHERS_SHARE_MAX * 100.0
        )
    })
}

#[cfg(test)]
mod tests {
    use record::MachineUse;

    use super::*;

    fn resources(busy: f64, server: Option<f64>) -> Resources {
        let process = |role, cores_used| ProcessUse { role, cores_used, ..ProcessUse::default() };
        Resources {
            span: 5 * SPAN_MIN,
            machine: MachineUse {
                cores: Some(2),
                busy_share: Some(busy),
                steal_share: Some(0.05),
                ..MachineUse::default()
            },
            processes: vec![process(ProcessRole::Client, Some(0.1)), process(ProcessRole::Server, server)],
            ..Resources::default()
        }
    }

    #[test]
    fn background_load_is_reported_if_the_servers_were_sampled() {
        let judged = |busy, server| with_background_load(LoadVerdict::Valid, &resources(busy, server));
        assert!(matches!(
            judged(1.0, Some(0.2)),
            LoadVerdict::Noisy(reason) if reason.contains("used 1.60 of this machine's 2 cores")
        ));
        // 2·0.4 - 0.3 = 0.5, a quarter of two cores.
        assert_eq!(judged(0.449, Some(0.2)), LoadVerdict::Valid);
        assert!(matches!(judged(0.451, Some(0.2)), LoadVerdict::Noisy(_)));
        assert_eq!(judged(1.0, None), LoadVerdict::Valid, "they may be the server");
        assert_eq!(judged(1.0, Some(1.7)), LoadVerdict::Valid, "the server's own work");
    }

    #[test]
    fn background_load_is_reported_for_targets_without_a_process() {
        let mut alone = resources(1.0, None);
        alone.processes.truncate(1);
        assert!(matches!(
            with_background_load(LoadVerdict::Valid, &alone),
            LoadVerdict::Noisy(reason) if reason.contains("used 1.80")
        ));
    }

    #[test]
    fn a_starved_generator_is_the_limit() {
        let judged = |used, waited, busy, verdict: &LoadVerdict, is_closed: bool| {
            let mut resources = resources(busy, Some(0.2));
            resources.processes[0].busiest_thread = Some(used);
            resources.processes[0].run_queue_share = Some(waited);
            with_cpu_shortage(verdict.clone(), &resources, !is_closed)
        };
        let overloaded = LoadVerdict::Overloaded("full".into());
        assert!(matches!(
            judged(0.1, 0.75, 1.0, &overloaded, false),
            LoadVerdict::GeneratorBound(reason)
                if reason.contains("waited for a core for 75 %") && reason.contains("used 1.60 cores")
        ));
        // The generator had time to spare, or waited for the servers only: 2·0.3 - 0.3 = 0.3 and 2·0.2 - 0.3 = 0.1 cores, without the steal
        // time.
        assert_eq!(judged(0.1, 0.65, 1.0, &overloaded, false), overloaded);
        assert!(matches!(judged(0.1, 0.75, 0.35, &overloaded, false), LoadVerdict::GeneratorBound(_)));
        assert_eq!(judged(0.1, 0.75, 0.25, &overloaded, false), overloaded);
        // An open loop was on time, a closed one has no plan.
        let valid = LoadVerdict::Valid;
        assert_eq!(judged(0.4, 0.59, 1.0, &valid, false), valid);
        assert!(matches!(judged(0.4, 0.59, 1.0, &valid, true), LoadVerdict::GeneratorBound(_)));
        let thin = LoadVerdict::TooThin("few".into());
        assert_eq!(judged(0.4, 0.59, 1.0, &thin, true), thin);
    }

    #[test]
    fn a_server_that_was_not_sampled_is_no_other_process() {
        let overloaded = LoadVerdict::Overloaded("full".into());
        let judged = |server| {
            let mut resources = resources(1.0, server);
            resources.processes[0].busiest_thread = Some(0.1);
            resources.processes[0].run_queue_share = Some(0.8);
            with_cpu_shortage(overloaded.clone(), &resources, true)
        };
        assert!(matches!(judged(Some(0.2)), LoadVerdict::GeneratorBound(_)));
        assert_eq!(judged(None), overloaded);
    }

    #[test]
    fn a_throttled_generator_is_the_limit_in_every_loop() {
        let judged = |share, verdict: &LoadVerdict, has_plan| {
            let mut resources = resources(0.3, Some(0.2));
            resources.processes[0].cpu_limit_share = Some(share);
            with_cpu_shortage(verdict.clone(), &resources, has_plan)
        };
        let overloaded = LoadVerdict::Overloaded("full".into());
        for has_plan in [false, true] {
            for verdict in [&LoadVerdict::Valid, &overloaded] {
                assert_eq!(judged(CPU_LIMIT_SHARE, verdict, has_plan), *verdict);
                assert!(matches!(
                    judged(0.98, verdict, has_plan),
                    LoadVerdict::GeneratorBound(reason) if reason.contains("in 98 % of the periods (limit 25 %)")
                ));
            }
        }
        let thin = LoadVerdict::TooThin("few".into());
        assert_eq!(judged(0.98, &thin, false), thin);
    }

    #[test]
    fn a_limit_shared_with_a_server_or_a_short_load_does_not_blame_the_generator() {
        let overloaded = LoadVerdict::Overloaded("full".into());
        let judged = |server_share, span| {
            let mut resources = resources(0.3, Some(0.2));
            resources.span = span;
            resources.processes[0].cpu_limit_share = Some(0.9);
            resources.processes[1].cpu_limit_share = server_share;
            with_cpu_shortage(overloaded.clone(), &resources, true)
        };
        assert!(matches!(judged(None, SPAN_MIN), LoadVerdict::GeneratorBound(_)));
        assert_eq!(judged(Some(0.9), SPAN_MIN), overloaded);
        assert_eq!(judged(None, SPAN_MIN - 1), overloaded);
    }

    #[test]
    fn worse_verdicts_are_kept() {
        let busy = resources(1.0, Some(0.2));
        let bound = LoadVerdict::GeneratorBound("late".into());
        assert_eq!(with_background_load(bound.clone(), &busy), bound);
        assert!(matches!(
            with_background_load(LoadVerdict::Overloaded("full".into()), &busy),
            LoadVerdict::Overloaded(reason) if reason.starts_with("full; processes")
        ));
    }
}
