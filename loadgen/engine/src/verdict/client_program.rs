//! Whether a client program was the limit of a load. Its time is in every latency, and would look like that of the store.

use record::{ProcessRole, ProcessUse, Resources};

use super::CPU_SHARE_MAX;
use super::background_load::SPAN_MIN;

/// A program that uses less in all its processes is not the reason why they wait for a core.
const CORES_MIN: f64 = 0.1;
/// A process that uses more runs its threads in parallel. Those of others may take turns, as in Python.
const PARALLEL_CORES: f64 = 1.2;

/// The reason if a process of the client program was almost always running or waiting for a core. The first client of the `resources` is
/// the generator itself.
pub fn busy_client_program(resources: &Resources) -> Option<String> {
    let clients = resources.processes.iter().filter(|one| one.role == ProcessRole::Client);
    let program = clients.skip(1);
    let cores: f64 = program.clone().filter_map(|process| process.cores_used).sum();
    let busiest = program.filter_map(|process| busy_share(process, resources)).reduce(f64::max)?;
    (resources.span >= SPAN_MIN && cores >= CORES_MIN && busiest > CPU_SHARE_MAX).then(|| {
        format!(
            "the client program used {cores:.2} cores, and one of its processes ran or waited for a core {:.0} % of the time \
             (limit {:.0} %): lower the load, or make the program faster",
            busiest.min(1.0) * 100.0,
            CPU_SHARE_MAX * 100.0
        )
    })
}

fn busy_share(process: &ProcessUse, resources: &Resources) -> Option<f64> {
    let used = process.cores_used?;
    if used > PARALLEL_CORES {
        return Some(process.busiest_thread? + process.run_queue_share?);
    }
    Some(used + process.run_queue_delay.unwrap_or(0) as f64 / resources.span as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each process with its cores, those of its busiest thread, and the share of the time in which it waited.
    fn is_busy(program: &[(f64, f64, f64)]) -> bool {
        let generator = (1.0, 1.0, 0.0);
        let processes = [generator].into_iter().chain(program.iter().copied());
        let processes = processes.map(|(cores, thread, waited)| ProcessUse {
            role: ProcessRole::Client,
            cores_used: Some(cores),
            busiest_thread: Some(thread),
            run_queue_share: Some(waited),
            run_queue_delay: Some((waited * SPAN_MIN as f64) as u64),
            ..ProcessUse::default()
        });
        let resources = Resources { span: SPAN_MIN, processes: processes.collect(), ..Resources::default() };
        busy_client_program(&resources).is_some()
    }

    #[test]
    fn a_program_is_the_limit_if_one_of_its_processes_has_no_time_to_spare() {
        assert!(!is_busy(&[]));
        assert!(is_busy(&[(0.95, 0.1, 0.0)]), "threads that take turns");
        assert!(is_busy(&[(0.4, 0.4, 0.5); 4]), "more processes than cores");
        assert!(!is_busy(&[(0.5, 0.5, 0.0); 4]));
        assert!(!is_busy(&[(3.0, 0.4, 0.1)]), "parallel threads");
        assert!(is_busy(&[(3.0, 0.9, 0.0)]));
        assert!(!is_busy(&[(0.05, 0.05, 0.8)]), "others have kept it waiting");
    }
}
