//! Records when the nodes printed their lines, wherever they ran.

use engine::clock::RunClock;
use nodes::agent::Request;
use nodes::cluster::Hosts;
use nodes::node::{LogWatch, WatchedLogs};
use record::{LogTimes, RunFolder};

/// Writes `log-times.json`. If times are missing, the page says so, and the verdict stays.
pub(super) async fn write(
    folder: &RunFolder,
    clock: RunClock,
    here: Option<&LogWatch>,
    hosts: Option<&Hosts>,
) {
    let mut times = LogTimes::default();
    if let Some(watch) = here {
        times.nodes = watch.read().on_run_clock(clock.now());
    }
    for (agent, timing) in hosts.into_iter().flat_map(|hosts| hosts.agents().iter().zip(hosts.timings())) {
        // The request is small, but its response may take long.
        let read_at = clock.now() + timing.round_trip.as_nanos() as u64 / 2;
        if let Ok(Some(watched)) = agent.execute::<Option<WatchedLogs>>(Request::ReadLogTimes).await {
            times.nodes.extend(watched.on_run_clock(read_at));
        }
    }
    if !times.nodes.is_empty()
        && let Err(error) = times.write(folder)
    {
        tracing::warn!("{}", record::with_causes(&error));
    }
}
