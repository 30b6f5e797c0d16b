//! Detects stalls of the other hosts with nodes, and of the connections to them.

use std::time::Duration;

use engine::clock::RunClock;
use judge::facts::Stall;
use record::Nanos;
use scenario::stalls::{INTERVAL, PastStall, SharedProgress};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::agent::{Agent, Request};
use crate::cluster::Hosts;

/// Pings the other hosts periodically, until it is dropped.
pub(crate) struct HostMonitor {
    clock: RunClock,
    hosts: Vec<(Agent, SharedProgress)>,
    _tasks: JoinSet<()>,
}

impl HostMonitor {
    pub(crate) fn start(hosts: &Hosts, clock: RunClock) -> HostMonitor {
        let mut tasks = JoinSet::new();
        let watched = hosts.agents().iter().zip(hosts.timings());
        let watched = watched.map(|(agent, timing)| {
            let progress = SharedProgress::new(clock, INTERVAL + timing.round_trip);
            tasks.spawn(watch_host(agent.clone(), progress.clone()));
            (agent.clone(), progress)
        });
        HostMonitor { clock, hosts: watched.collect(), _tasks: tasks }
    }

    /// All stalls so far of the hosts and of the connections to them, including those that still last.
    pub(crate) async fn stalls(&self) -> Vec<Stall> {
        let mut stalls = Vec::new();
        for (agent, progress) in &self.hosts {
            stalls.extend(progress.stalls());
            stalls.extend(self.noticed_by(agent).await);
        }
        stalls
    }

    /// The stalls that an agent has noticed on its host, for example because the disk did not respond.
    async fn noticed_by(&self, agent: &Agent) -> Vec<Stall> {
        let asked_at = self.clock.now();
        let stalls = agent.execute::<Vec<PastStall>>(Request::ReadStalls).await;
        let answered_at = asked_at.midpoint(self.clock.now());
        let time = |ago: Duration| answered_at.saturating_sub(ago.as_nanos() as Nanos);
        // If the connection is lost, the nodes there report the loss.
        let stalls = stalls
            .unwrap_or_default()
            .into_iter()
            .map(|stall| Stall { from: time(stall.began), to: time(stall.ended) });
        stalls.collect()
    }
}

async fn watch_host(agent: Agent, progress: SharedProgress) {
    loop {
        sleep(INTERVAL).await;
        // This request waits for no other. If the connection is lost, it fails at once, and the nodes there
        // report the loss.
        let _ = agent.execute::<u64>(Request::ReadClock).await;
        if let Some(Stall { from, to }) = progress.note() {
            let late = Duration::from_nanos(to - from);
            tracing::warn!("{} or the connection to it stalled for {late:.1?}", agent.host());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use scenario::stalls::STALL_MIN;

    use super::*;
    use crate::cluster::fake_host::{fake_host, usual_answer};

    const MS: Nanos = 1_000_000;

    /// The host's agent does not reply to `ReadClock`, and reports that its disk was stalled for a millisecond.
    #[tokio::test]
    async fn stalls_of_a_host_and_of_its_disk_count() {
        let is_silent = Arc::new(AtomicBool::new(false));
        let silence = Arc::clone(&is_silent);
        let host = fake_host("db1", move |request| {
            let is_silent = silence.load(Ordering::Relaxed);
            async move {
                match request {
                    Request::ReadClock if is_silent => std::future::pending().await,
                    Request::ReadStalls => serde_json::json!([PastStall {
                        began: Duration::from_millis(2),
                        ended: Duration::from_millis(1),
                    }]),
                    request => usual_answer(&request, "a"),
                }
            }
        });
        let hosts = Hosts::open(vec![host.await], None, 1).await.unwrap();
        is_silent.store(true, Ordering::Relaxed);
        let monitor = HostMonitor::start(&hosts, RunClock::start());
        sleep(INTERVAL + hosts.timings()[0].round_trip + STALL_MIN).await;
        let lengths: Vec<Nanos> = monitor.stalls().await.iter().map(|stall| stall.to - stall.from).collect();
        let [of_host, of_disk] = lengths[..] else { panic!("{lengths:?}") };
        assert!(of_host >= STALL_MIN.as_nanos() as Nanos && of_disk == MS, "{lengths:?}");
    }
}
