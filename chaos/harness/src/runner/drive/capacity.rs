//! Finds out whether a store can answer all clients of a scenario in time, by ever larger bursts of writes.

use std::time::Duration;

use loadgen::Client;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Run, attempt_timeout, probe_value};
use crate::scenario::Capacity;
use crate::store::Assumption;

/// A burst counts as slow only if it is that many times in a row: the first may wait for connections or an election.
const TRIES: usize = 3;

/// The capacity of a store that is too slow for the scenario. The keys begin with `prefix`.
pub(super) async fn measure(run: &Run<'_>, client: &Client, prefix: &str) -> Option<Capacity> {
    let scenario = run.scenario;
    // A limit on latencies is a demand at the written load, and an external cluster gets no other load than that.
    if scenario.cluster.target.assumes(Assumption::SuitableScenarios)
        || scenario.checks.latency.is_some()
        || run.is_external()
    {
        return None;
    }
    let timeout = attempt_timeout(scenario);
    search(scenario.total_clients(), timeout / 2, |writes| {
        burst(client, prefix, writes, timeout)
    })
    .await
}

/// Doubles the bursts up to `clients`. `None` if they all end within `limit`, or if not even one write is answered.
async fn search<F: Future<Output = Option<Duration>>>(
    clients: u32,
    limit: Duration,
    burst: impl Fn(u32) -> F,
) -> Option<Capacity> {
    let (mut served, mut allowed, mut writes) = (None::<Capacity>, limit, 1);
    loop {
        let mut fastest = Duration::MAX;
        for _ in 0..TRIES {
            fastest = fastest.min(burst(writes).await.unwrap_or(Duration::MAX));
            if fastest <= allowed {
                break;
            }
        }
        if writes == 1 && fastest > limit && fastest < Duration::MAX {
            // A store with a long latency may still serve many clients at a time.
            allowed = fastest + fastest / 2;
        }
        if fastest > allowed {
            return served;
        }
        served = Some(Capacity {
            clients: writes,
            throughput: f64::from(writes) / fastest.as_secs_f64(),
        });
        if writes >= clients {
            return served.filter(|_| allowed > limit);
        }
        writes = clients.min(2 * writes);
    }
}

/// The time until so many concurrent writes have ended; `None` if one has timed out.
async fn burst(client: &Client, prefix: &str, writes: u32, timeout: Duration) -> Option<Duration> {
    let (began, mut open) = (Instant::now(), JoinSet::new());
    for number in 0..writes {
        let (client, key) = (client.clone(), format!("{prefix}-{number}"));
        open.spawn(async move {
            client
                .put(&key, &probe_value(), (began + timeout).into())
                .await
                .is_ok()
        });
    }
    let are_ok = open.join_all().await.into_iter().all(|is_ok| is_ok);
    let took = began.elapsed();
    if are_ok || took < timeout / 2 {
        return Some(took);
    }
    // The store may still be working on them.
    sleep(timeout).await;
    None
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
                Some(time(writes))
                    .filter(|time| *time < 1000)
                    .map(|time| Duration::from_millis(time.into())),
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
            found(|writes| if bursts.replace(bursts.get() + 1) == 3 {
                5000
            } else {
                writes
            })
            .await,
            None
        );
        assert_eq!(found(|_| 5000).await, None);
    }
}
