//! The coordinator: sends orders to the agents and collects their results.
//!
//! Agents start together or not at all, and all of them have finished or stopped when the coordinator returns. It never continues with
//! fewer agents than requested.

use std::error::Error as _;
use std::fmt::Display;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use engine::clock::{RunClock, nanos};
use engine::run_data::RunData;
use engine::workload::Workload;
use proto::agent::agent_service_client::AgentServiceClient;
use proto::agent::{ClockRequest, Order, Prepare, Report, Start, Stop, order, report};
use record::{Nanos, with_causes};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status, Streaming};

use super::transfer::PartialResult;
use super::{AGENTS_MAX, ClockOffset, Exchange, SharedRun};

/// Timeout for connecting to an agent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval and timeout of HTTP/2 keep-alive pings.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// Number of clock exchanges; the one with the shortest round trip counts.
const CLOCK_ROUNDS: usize = 32;
/// Time between the order to start and the start, to which the slowest clock exchange is added.
const START_DELAY: Duration = Duration::from_millis(500);
/// Capacity of an agent's order queue, for `prepare`, `start` and `stop`.
const ORDERS_QUEUED_MAX: usize = 4;

/// A run and its agents.
#[derive(Debug, Clone)]
pub struct SharedPlan {
    /// Agent addresses as host:port, or the names of their hosts if they are connected already.
    pub agents: Vec<String>,
    pub run: SharedRun,
    /// Whether agents record individual operations.
    pub history: bool,
}

/// The results of all agents.
#[derive(Debug)]
pub struct Coordinated {
    /// Result and clock offset of each agent, in order; no result if the agent was lost.
    pub agents: Vec<(String, ClockOffset, Option<RunData>)>,
    /// Start of the plan on the run's clock.
    pub begins: Nanos,
    /// The first agent that was lost; the results then do not cover the whole plan.
    pub lost: Option<LostAgent>,
}

/// An agent that failed during the run.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("agent {agent} was lost during the run: {reason}")]
pub struct LostAgent {
    /// The agent's address, or the name of its host.
    pub agent: String,
    /// The error.
    pub reason: String,
}

/// Why a run did not start.
#[derive(Debug, Error)]
pub enum CoordinateError {
    /// The number of agents, a duplicate, or the run is invalid.
    #[error("{0}")]
    Agents(String),
    /// The agent cannot be reached.
    #[error("agent {agent} is unreachable ({reason}); start it with `loadgen agent`, or correct --agents")]
    Unreachable {
        /// The agent's address.
        agent: String,
        reason: String,
    },
    /// The agent rejected the run.
    #[error("agent {agent} rejected the run: {reason}")]
    Refused {
        /// The agent's address, or the name of its host.
        agent: String,
        /// The agent's reason.
        reason: String,
        /// The run itself is invalid, so a retry would not help.
        wrong_order: bool,
    },
    /// The agent could not be started on its host.
    #[error("cannot start an agent on {agent}: {reason}")]
    NotStarted {
        /// The name of the host.
        agent: String,
        /// What went wrong, and what to do.
        reason: String,
    },
    /// The connection to the agent has ended before the run.
    #[error("agent {} was lost before the start: {}", .0.agent, .0.reason)]
    Lost(LostAgent),
    /// Interrupted before the start, or so early that no agent has a result.
    #[error("interrupted before anything was measured")]
    Interrupted,
}

/// A connected agent.
struct Connection {
    agent: String,
    offset: ClockOffset,
    orders: mpsc::Sender<Order>,
}

/// Connects to all agents, and runs the plan on them. `clock` is the run's clock; `stop` ends the plan early. Dropping
/// the future ends the run.
pub async fn coordinate(
    plan: &SharedPlan,
    clock: RunClock,
    stop: impl Future<Output = ()> + Send,
) -> Result<Coordinated, CoordinateError> {
    check(&plan.agents)?;
    tokio::pin!(stop);
    let channels = tokio::select! {
        channels = connect_all(&plan.agents) => channels?,
        () = &mut stop => return Err(CoordinateError::Interrupted),
    };
    coordinate_over(channels, plan, clock, stop).await
}

/// Like [`coordinate`], over connections that exist already: one to each agent of the plan, in the same order. The connections end with the
/// run.
pub async fn coordinate_over(
    channels: Vec<Channel>,
    plan: &SharedPlan,
    clock: RunClock,
    stop: impl Future<Output = ()> + Send,
) -> Result<Coordinated, CoordinateError> {
    check(&plan.agents)?;
    if channels.len() != plan.agents.len() {
        return Err(CoordinateError::Agents(format!(
            "{} connections given for {} agents; each needs one",
            channels.len(),
            plan.agents.len()
        )));
    }
    let invalid = |error: &dyn Display| CoordinateError::Agents(error.to_string());
    let (config, seed) = (plan.run.load.workload.clone(), plan.run.load.seed);
    let workload = Arc::new(Workload::new(config, seed).map_err(|error| invalid(&error))?);
    let run = serde_json::to_string(&plan.run).map_err(|error| invalid(&error))?;
    tokio::pin!(stop);
    let (connections, streams) = tokio::select! {
        ready = prepare(channels, plan, &run, clock) => ready?,
        () = &mut stop => return Err(CoordinateError::Interrupted),
    };
    let slowest = connections.iter().map(|connection| connection.offset.error * 2).max().unwrap_or(0);
    let soon = clock.now() + nanos(START_DELAY) + slowest;
    // The interval log has millisecond resolution.
    let begins = soon.next_multiple_of(1_000_000);
    send_order(&connections, &order::Order::Start(Start { at: begins })).await;

    let mut parts = JoinSet::new();
    for (number, mut stream) in streams.into_iter().enumerate() {
        let workload = Arc::clone(&workload);
        parts.spawn(async move { (number, collect(&mut stream, &workload, begins).await) });
    }
    let (results, lost) = collect_all(parts, &connections, stop).await?;
    let agents = connections.into_iter().zip(results);
    Ok(Coordinated {
        agents: agents.map(|(connection, result)| (connection.agent, connection.offset, result)).collect(),
        begins,
        lost,
    })
}

/// Collects the results. If an agent is lost, or `stop` completes, all agents are told to stop.
async fn collect_all(
    mut parts: JoinSet<(usize, Result<RunData, String>)>,
    connections: &[Connection],
    mut stop: Pin<&mut (impl Future<Output = ()> + Send)>,
) -> Result<(Vec<Option<RunData>>, Option<LostAgent>), CoordinateError> {
    let mut results: Vec<Option<RunData>> = connections.iter().map(|_| None).collect();
    let mut lost = None;
    let mut stopped = false;
    loop {
        let joined = tokio::select! {
            joined = parts.join_next() => joined,
            () = &mut stop, if !stopped => {
                stopped = true;
                send_order(connections, &order::Order::Stop(Stop {})).await;
                continue;
            }
        };
        match joined {
            None if stopped && results.iter().all(Option::is_none) => {
                return Err(CoordinateError::Interrupted);
            }
            None => return Ok((results, lost)),
            Some(Ok((number, Ok(result)))) => results[number] = Some(result),
            Some(Ok((number, Err(reason)))) => {
                let agent = connections[number].agent.clone();
                lost.get_or_insert(LostAgent { agent, reason });
                // The other parts alone are not the plan.
                send_order(connections, &order::Order::Stop(Stop {})).await;
            }
            Some(Err(error)) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => continue,
            },
        }
    }
}

fn check(agents: &[String]) -> Result<(), CoordinateError> {
    let invalid = |text: String| Err(CoordinateError::Agents(text));
    if agents.is_empty() || agents.len() > AGENTS_MAX {
        return invalid(format!("{} agents given; a run needs 1 to {AGENTS_MAX}", agents.len()));
    }
    for (number, agent) in agents.iter().enumerate() {
        if agents[..number].contains(agent) {
            return invalid(format!("duplicate agent {agent}"));
        }
    }
    Ok(())
}

/// Prepares all agents, so that they only wait for the start.
async fn prepare(
    channels: Vec<Channel>,
    plan: &SharedPlan,
    run: &str,
    clock: RunClock,
) -> Result<(Vec<Connection>, Vec<Streaming<Report>>), CoordinateError> {
    let mut connections = Vec::new();
    let mut waiting = JoinSet::new();
    for (index, (agent, channel)) in plan.agents.iter().zip(channels).enumerate() {
        let mut client = AgentServiceClient::new(channel);
        let offset = offset(&mut client, agent, clock).await?;
        let (orders, stream) = mpsc::channel(ORDERS_QUEUED_MAX);
        let prepare = order::Order::Prepare(Prepare {
            version: env!("CARGO_PKG_VERSION").into(),
            run: run.to_owned(),
            index: index as u64,
            of: plan.agents.len() as u64,
            origin: offset.offset,
            history: plan.history,
            ..Prepare::default()
        });
        let connection = Connection { agent: agent.clone(), offset, orders };
        send_order(std::slice::from_ref(&connection), &prepare).await;
        let response = client.run(ReceiverStream::new(stream)).await;
        let mut reports = response.map_err(|status| rejected(agent, &status))?.into_inner();
        connections.push(connection);
        let agent = agent.clone();
        waiting.spawn(async move {
            match reports.message().await {
                Ok(Some(Report { report: Some(report::Report::Ready(_)) })) => Ok((index, reports)),
                Ok(_) => Err(rejected(&agent, &Status::unknown("it disconnected before it was ready"))),
                Err(status) => Err(rejected(&agent, &status)),
            }
        });
    }
    let mut streams = Vec::new();
    while let Some(ready) = waiting.join_next().await {
        match ready {
            Ok(ready) => streams.push(ready?),
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => continue,
            },
        }
    }
    streams.sort_by_key(|(index, _)| *index);
    Ok((connections, streams.into_iter().map(|(_, stream)| stream).collect()))
}

async fn connect_all(agents: &[String]) -> Result<Vec<Channel>, CoordinateError> {
    let mut channels = Vec::new();
    for agent in agents {
        channels.push(connect(agent).await?);
    }
    Ok(channels)
}

async fn connect(agent: &str) -> Result<Channel, CoordinateError> {
    let unreachable = |error: tonic::transport::Error| CoordinateError::Unreachable {
        agent: agent.to_owned(),
        reason: with_causes(&error),
    };
    let endpoint = Endpoint::from_shared(format!("http://{agent}")).map_err(unreachable)?;
    endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE)
        .keep_alive_while_idle(true)
        .tcp_nodelay(true)
        .connect()
        .await
        .map_err(unreachable)
}

/// Measures the clock offset with several exchanges.
async fn offset(
    client: &mut AgentServiceClient<Channel>,
    agent: &str,
    clock: RunClock,
) -> Result<ClockOffset, CoordinateError> {
    let mut exchanges = Vec::with_capacity(CLOCK_ROUNDS);
    for _ in 0..CLOCK_ROUNDS {
        let asked = clock.now();
        let answer = client.clock(ClockRequest {}).await;
        let answered = clock.now();
        let answer = answer.map_err(|status| rejected(agent, &status))?.into_inner();
        exchanges.push(Exchange { asked, received: answer.received, sent: answer.sent, answered });
    }
    Ok(ClockOffset::estimate(&exchanges).expect("CLOCK_ROUNDS is at least one"))
}

/// The error for a call that has failed.
fn rejected(agent: &str, status: &Status) -> CoordinateError {
    let (agent, reason) = (agent.to_owned(), status.message().to_owned());
    // Only errors that arise on this side have a source.
    if status.source().is_some() || matches!(status.code(), Code::Unavailable | Code::Unknown) {
        return CoordinateError::Lost(LostAgent { agent, reason });
    }
    CoordinateError::Refused { agent, reason, wrong_order: status.code() == Code::InvalidArgument }
}

/// Sends an order to all agents. Errors show up when their reports end.
async fn send_order(connections: &[Connection], order: &order::Order) {
    for connection in connections {
        let order = Order { order: Some(order.clone()) };
        let _ = connection.orders.send(order).await;
    }
}

/// Collects the result of one agent.
async fn collect(
    stream: &mut Streaming<Report>,
    workload: &Arc<Workload>,
    begins: Nanos,
) -> Result<RunData, String> {
    let mut partial = PartialResult::default();
    loop {
        let report = stream.message().await.map_err(|status| {
            let message = status.message();
            format!("{:?}: {message}", status.code())
        })?;
        match report.and_then(|report| report.report) {
            Some(report::Report::Chunk(chunk)) => partial.chunk(&chunk)?,
            Some(report::Report::Series(series)) => partial.series(series)?,
            Some(report::Report::Finished(finished)) => return partial.finish(&finished, workload, begins),
            Some(report::Report::Ready(_)) => return Err("it reported twice that it is ready".into()),
            None => return Err("it disconnected before its result was complete".into()),
        }
    }
}
