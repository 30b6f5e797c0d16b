//! Finds out whether a store can answer all clients of a scenario in time, by ever larger bursts of writes and of reads.

use std::time::Duration;

use engine::client::{Call, Client};
use scenario::store::Assumption;
use scenario::testbed::Service;
use scenario::{Capacity, Reads, Scenario};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Failure, Run, attempt_timeout, connect, probe_value};

/// A burst counts as slow only if it is that many times in a row: the first may wait for connections or an election.
const TRIES: usize = 3;
/// A store that needs longer for a single operation does not serve.
const LATENCY_MAX: Duration = Duration::from_secs(10);

/// A limit on latencies is a demand at the written load, and an external cluster gets no other load than that.
fn may_fit(run: &Run<'_>) -> bool {
    !(run.scenario.cluster.target.assumes(Assumption::SuitableScenarios)
        || run.scenario.checks.latency.is_some()
        || run.is_external())
}

/// The time of a single write or read, if the store answers them, but never within the timeout of the scenario.
pub(super) async fn excessive_latency(
    run: &Run<'_>,
    service: &Service,
    client: &Client,
    key: &str,
) -> Result<Option<Duration>, Failure> {
    let (scenario, timeout) = (run.scenario, run.scenario.workload.timeout.0);
    if !may_fit(run) || scenario.cluster.target.assumes(Assumption::ShortTimeouts) || timeout >= LATENCY_MAX {
        return Ok(None);
    }
    for _ in 0..TRIES {
        if !round(client, key, 1, timeout).await.has_timed_out(timeout) {
            return Ok(None);
        }
    }
    let patient = reconnect(&scenario.with_timeout(LATENCY_MAX), service).await?;
    let mut times = Vec::new();
    for _ in 0..TRIES {
        let round = round(&patient, key, 1, LATENCY_MAX).await;
        times.extend(round.are_ok.then_some(round.took));
    }
    reconnect(scenario, service).await?;
    // A single slow answer may have waited for an election.
    Ok(times.iter().copied().min().filter(|fastest| times.len() > 1 && *fastest > timeout / 2))
}

/// A client with the timeout of this scenario. A client program is started again if it has another one.
pub(super) async fn reconnect(scenario: &Scenario, service: &Service) -> Result<Client, Failure> {
    let client = connect(scenario, service, Reads::Linearizable)?;
    let started = client.target().start_client(scenario.workload.timeout.0);
    started.await.map_err(Failure::ClientProgram)?;
    Ok(client)
}

/// The capacity of a store that is too slow for the scenario. The keys begin with `prefix`. `latency` is an [`excessive_latency`], for
/// which the run has a longer timeout by now.
pub(super) async fn measure(
    run: &Run<'_>,
    client: &Client,
    prefix: &str,
    latency: Option<Duration>,
) -> Option<Capacity> {
    if !may_fit(run) {
        return None;
    }
    let timeout = attempt_timeout(run.scenario);
    let limit = latency.unwrap_or(timeout) / 2;
    let found =
        search(run.scenario.total_clients(), limit, |size| burst(client, prefix, size, timeout)).await;
    found.or(latency.map(|latency| Capacity { clients: 1, throughput: latency.as_secs_f64().recip() }))
}

/// Doubles the bursts up to `clients`. `None` if they all end within `limit`, or if not even one operation is answered.
async fn search<F: Future<Output = Option<Duration>>>(
    clients: u32,
    limit: Duration,
    burst: impl Fn(u32) -> F,
) -> Option<Capacity> {
    let (mut served, mut allowed, mut size) = (None::<Capacity>, limit, 1);
    loop {
        let mut fastest = Duration::MAX;
        for _ in 0..TRIES {
            fastest = fastest.min(burst(size).await.unwrap_or(Duration::MAX));
            if fastest <= allowed {
                break;
            }
        }
        if size == 1 && fastest > limit && fastest < Duration::MAX {
            // A store with a long latency may still serve many clients at a time.
            allowed = fastest + fastest / 2;
        }
        if fastest > allowed {
            return served;
        }
        served = Some(Capacity { clients: size, throughput: f64::from(size) / fastest.as_secs_f64() });
        if size >= clients {
            return served.filter(|_| allowed > limit);
        }
        size = clients.min(2 * size);
    }
}

/// The time that so many concurrent operations take; `None` if one has timed out.
async fn burst(client: &Client, prefix: &str, size: u32, timeout: Duration) -> Option<Duration> {
    let round = round(client, prefix, size, timeout).await;
    if !round.has_timed_out(timeout) {
        return Some(round.took);
    }
    // The store may still be working on them.
    sleep(timeout).await;
    None
}

/// Concurrent writes, and then as many reads.
struct Round {
    /// The time of the writes or of the reads, whichever is longer.
    took: Duration,
    are_ok: bool,
}

impl Round {
    /// A client program reports its own deadline like any other error, so the time decides.
    fn has_timed_out(&self, timeout: Duration) -> bool {
        !self.are_ok && self.took >= timeout / 2
    }
}

async fn round(client: &Client, prefix: &str, size: u32, timeout: Duration) -> Round {
    let mut round = Round { took: Duration::ZERO, are_ok: true };
    for is_read in [false, true] {
        let (began, mut open) = (Instant::now(), JoinSet::new());
        for number in 0..size {
            let (client, key) = (client.clone(), format!("{prefix}-{number}").into());
            let call = if is_read { Call::Get { key } } else { Call::Put { key, value: probe_value() } };
            open.spawn(async move { client.execute(&call, (began + timeout).into()).await.is_ok() });
        }
        round.are_ok &= open.join_all().await.into_iter().all(|is_ok| is_ok);
        round.took = round.took.max(began.elapsed());
        if round.has_timed_out(timeout) {
            break;
        }
    }
    round
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use super::*;

    /// The result for 40 clients with a timeout of 1 s, if a burst takes these milliseconds.
    async fn found(time: impl Fn(u32) -> u32) -> Option<(u32, u32)> {
        let burst = |writes| {
            ready(
                Some(time(writes)).filter(|time| *time < 1000).map(|time| Duration::from_millis(time.into())),
            )
        };
        let capacity = search(40, Duration::from_millis(500), burst).await?;
        Some((capacity.clients, capacity.throughput.round() as u32))
    }

    #[tokio::test]
    async fn a_slow_store_is_measured() {
        assert_eq!(found(|writes| 50 * writes).await, Some((8, 20)));
        assert_eq!(found(|_| 800).await, Some((40, 50)));
    }

    #[tokio::test]
    async fn a_fast_store_keeps_its_load_after_a_stall_and_a_dead_one_is_not_excused() {
        let bursts = Cell::new(0);
        assert_eq!(
            found(|writes| if bursts.replace(bursts.get() + 1) == 3 { 5000 } else { writes }).await,
            None
        );
        assert_eq!(found(|_| 5000).await, None);
    }
}
