//! Measures `T`, the time that a store needs until it takes writes again after the loss of its leader.

use std::pin::pin;
use std::time::Duration;

use engine::client::Client;
use judge::fault::Process;
use nodes::processes::Processes;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::Role;
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::Capability;
use scenario::syntax::Span;
use scenario::testbed::{Injection, Service, Testbed};
use scenario::{Reads, Scenario};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::connections::node_client;
use super::{Failure, ProbeWrite, Run, RunEvent, attempt_timeout, wait_until_ready};

/// `T` is the median of so many failovers.
pub const FAILOVERS: usize = 3;
/// A first failover that takes this long is not repeated, since the timeouts of the store decide it.
pub const SLOW_FAILOVER: Duration = Duration::from_secs(4);
/// Shorter times say more about this machine than about the store.
const FAILOVER_TIME_MIN: Duration = Duration::from_millis(100);
/// The most that a failover may take, unless the store file allows more.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(90);
/// For how long the nodes are asked which of them leads.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum time between write attempts. The interval grows to a tenth of the elapsed time.
const ATTEMPT_INTERVAL_MIN: Duration = Duration::from_millis(10);

/// Whether the cluster keeps serving if one node fails.
fn fails_over(scenario: &Scenario) -> bool {
    scenario.cluster.nodes.value > 2 && scenario.tolerance().fails_over
}

/// Whether the kind of this node has more nodes than the store needs.
fn can_spare(scenario: &Scenario, node: usize) -> bool {
    let mut own = scenario.kinds().iter().filter(|kind| kind.members().contains(&node));
    own.all(|kind| kind.quorum() < kind.members().len())
}

/// An error if the measurement would do more to an external cluster than its scenario.
pub(in crate::run) fn check_measurable(run: &Run<'_>) -> Result<(), Failure> {
    let scenario = run.scenario;
    let why = if !run.is_external() || !scenario.lacks_failover_time() {
        return Ok(());
    } else if !fails_over(scenario) {
        "this external cluster would not serve without one of its members"
    } else if !scenario.has_fault(|effects| effects.process != Process::Runs) {
        "that suspends the leader, but the scenario leaves the processes of the external cluster alone"
    } else {
        return Ok(());
    };
    Err(Failure::FailoverTime(why.to_owned()))
}

/// Makes the leader fail a few times, and leaves a cluster that serves.
pub(super) async fn measure(
    run: &Run<'_>,
    testbed: &mut Processes,
    client: &Client,
    keys: &super::Keys,
) -> Result<Duration, Failure> {
    let (scenario, key) = (run.scenario, keys.probe());
    let mut writer = Writer::new(scenario, &testbed.service(), keys)?;
    let tell = |what| (run.on_event)(RunEvent::Host { what });
    tell(format!("measuring the failover time T: the leader fails up to {FAILOVERS} times"));
    let has_roles = scenario.cluster.target.offers(Capability::Leader);
    let (mut times, mut is_sure) = (Vec::new(), true);
    let settle_time = scenario.tolerance().settle_time.unwrap_or_default();
    for _ in 0..FAILOVERS {
        sleep(settle_time).await;
        let reported = if has_roles { reported_leader(testbed).await } else { None };
        is_sure &= reported.is_some();
        let leader = match reported {
            Some(leader) => leader,
            None => writer.first_to_write(None).await.ok_or(Failure::NotReady(writer.limit))?,
        };
        let took =
            fail(testbed, leader, &mut writer, fails_over(scenario) && can_spare(scenario, leader)).await;
        if let Err(error) = &took
            && run.is_external()
        {
            testbed.errors().abort_after("the failover time could not be measured", error);
            return Err(Failure::Aborted);
        }
        if !testbed.staying_down().is_empty() {
            // The run goes on to its verdict about that crash.
            times.push(took?.unwrap_or(FAILOVER_TIME_MIN));
            break;
        }
        let (name, limit) = (testbed.name(leader), writer.limit);
        let silent = || {
            Failure::FailoverTime(format!(
                "no write succeeded within {} after {name} had failed",
                Span(limit)
            ))
        };
        times.push(took?.ok_or_else(silent)?);
        let unsettled = |limit| {
            Failure::FailoverTime(format!(
                "the cluster was not whole again within {} after {name} had failed",
                Span(limit)
            ))
        };
        wait_until_ready(scenario, testbed, client, key, limit).await.map_err(unsettled)?;
        writer.finish().await;
        if is_sure && times[0] >= SLOW_FAILOVER {
            break;
        }
    }
    // The first episode waits by itself.
    if !scenario.faults.is_empty() {
        sleep(settle_time).await;
    }
    let failover_time = typical(&times, is_sure);
    let times = Vec::from_iter(times.iter().map(|time| format!("{} ms", time.as_millis())));
    tell(format!("T is {}; writes succeeded again after {}", Span(failover_time), times.join(", ")));
    Ok(failover_time)
}

/// The median, or the maximum unless every failed node was known to lead. In whole milliseconds, and at least `FAILOVER_TIME_MIN`.
fn typical(times: &[Duration], are_of_leaders: bool) -> Duration {
    let mut times = times.to_vec();
    times.sort_unstable();
    let time = times[if are_of_leaders { times.len() / 2 } else { times.len() - 1 }];
    Duration::from_millis(time.as_millis() as u64).max(FAILOVER_TIME_MIN)
}

/// The node that says that it leads, in the latest term.
async fn reported_leader(testbed: &mut Processes) -> Option<usize> {
    let (mut observers, limit) = (testbed.cluster().observers(), testbed.cluster().sample_timeout());
    let deadline = Instant::now() + LEADER_TIMEOUT;
    loop {
        let mut leader = None;
        for (node, observer) in observers.iter_mut().enumerate() {
            if let Ok(Some(sample)) = timeout(limit, observer.sample()).await
                && sample.role == Role::Leader
            {
                leader = leader.max(Some((sample.term, node)));
            }
        }
        if leader.is_some() || Instant::now() > deadline {
            return leader.map(|(_, node)| node);
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// Lets a node fail and come back. Returns the time until the next write, if there was one.
///
/// The node is suspended first, and killed after the failover, so that it falls silent like a crashed machine. Closed connections would
/// alert its peers at once, whereas a partition or a pause has to outlast their timeouts.
async fn fail(
    testbed: &mut Processes,
    node: usize,
    writer: &mut Writer,
    fails_over: bool,
) -> scenario::testbed::Result<Option<Duration>> {
    let (nodes, mut rng) = ([node], ChaCha8Rng::seed_from_u64(0));
    let injection = &mut Injection::new(0, &nodes, Duration::ZERO, &mut rng);
    if !fails_over {
        let began = Instant::now();
        let is_back = kill_and_restart(testbed, injection).await?;
        return Ok(if is_back { writer.serves(None).await.map(|at| at - began) } else { None });
    }
    testbed.pause(injection).await?;
    let began = Instant::now();
    let took = writer.serves(Some(node)).await.map(|at| at - began);
    if testbed.cluster().is_external() {
        testbed.resume(injection).await?;
        testbed.cluster().wait_until_joined(&nodes).await?;
    } else {
        kill_and_restart(testbed, injection).await?;
    }
    Ok(took)
}

/// Returns whether the node is back. One that has served, and exits when it starts again, has crashed.
async fn kill_and_restart(
    testbed: &mut Processes,
    injection: &mut Injection<'_>,
) -> scenario::testbed::Result<bool> {
    testbed.kill(injection).await?;
    match testbed.restart(injection).await {
        Err(error) if error.is_crash() && !error.is_late_start() => {
            testbed.errors().add(&error, "");
            let note = "a node has crashed before the load, when it was killed and restarted to measure the failover time";
            testbed.errors().notes.push(note.to_owned());
            Ok(false)
        }
        restarted => restarted.map(|()| true),
    }
}

/// Writes to all nodes, without waiting for earlier writes: those may hang until their timeout.
struct Writer {
    /// A client for each node.
    clients: Vec<Client>,
    key: String,
    attempt_timeout: Duration,
    limit: Duration,
    /// The writes in flight. Each returns the index of its node if it succeeds.
    attempts: JoinSet<Option<usize>>,
    shards: Option<super::ShardProbes>,
}

impl Writer {
    fn new(scenario: &Scenario, service: &Service, keys: &super::Keys) -> Result<Writer, Failure> {
        let connect =
            |node| node_client(scenario, service, node, service.target.clone(), Reads::Linearizable);
        let in_file = scenario.cluster.target.file().and_then(|file| file.recovery_time());
        Ok(Writer {
            clients: service.nodes.iter().map(connect).collect::<Result<_, _>>()?,
            key: keys.probe().to_owned(),
            attempt_timeout: attempt_timeout(scenario),
            limit: in_file.unwrap_or_default().max(FAILOVER_TIMEOUT),
            attempts: JoinSet::new(),
            shards: super::ShardProbes::of(scenario, service, keys)?,
        })
    }

    /// Waits until a new write is acknowledged, by each shard. Returns when that was; `None` after the limit.
    async fn serves(&mut self, except: Option<usize>) -> Option<Instant> {
        match &self.shards {
            Some(shards) => shards.write_all(self.limit).await.ok(),
            None => self.first_to_write(except).await.map(|_| Instant::now()),
        }
    }

    /// The first node to acknowledge a new write; `None` after the limit.
    async fn first_to_write(&mut self, except: Option<usize>) -> Option<usize> {
        self.finish().await;
        let began = Instant::now();
        while began.elapsed() < self.limit {
            for node in (0..self.clients.len()).filter(|node| Some(*node) != except) {
                let (client, key) = (self.clients[node].clone(), self.key.clone());
                let limit = self.attempt_timeout;
                self.attempts.spawn(async move {
                    let written = ProbeWrite::new(&client, &key, limit).attempt().await;
                    written.is_ok().then_some(node)
                });
            }
            let mut next = pin!(sleep((began.elapsed() / 10).max(ATTEMPT_INTERVAL_MIN)));
            loop {
                tokio::select! {
                    () = &mut next => break,
                    Some(ended) = self.attempts.join_next() => {
                        if let Ok(Some(node)) = ended {
                            return Some(node);
                        }
                    }
                }
            }
        }
        None
    }

    /// Waits for the writes that are still open.
    async fn finish(&mut self) {
        while self.attempts.join_next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_failover_does_not_count_and_none_is_below_the_floor() {
        let of = |micros: [u64; 3]| typical(&micros.map(Duration::from_micros), true);
        assert_eq!(of([9_000_000, 180_000, 240_700]), Duration::from_millis(240));
        assert_eq!(of([3_000, 500_000, 2_000]), FAILOVER_TIME_MIN);
        let times = [10, 900, 20].map(Duration::from_millis);
        assert_eq!(typical(&times, false), times[1], "only one of them has hit the leader");
    }
}
