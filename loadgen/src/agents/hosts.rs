//! Agents that the coordinator starts itself, each with a command whose standard input and output are the connection to the agent.

use std::time::Duration;

use engine::clock::RunClock;
use hosts::place::HostPipe;
use hosts::place::connection::{HostProcess, NoAgent, START_TIMEOUT, connect};
use proto::agent::ClockRequest;
use proto::agent::agent_service_client::AgentServiceClient;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::coordinator::{CoordinateError, Coordinated, LostAgent, SharedPlan, coordinate_over};

/// Time for all agents to exit after their connections have ended.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Agents for one run, each on a host of its own. Dropping this kills the local processes that carry their connections, which also ends the
/// agents.
#[derive(Debug)]
pub struct HostAgents {
    hosts: Vec<Host>,
    channels: Vec<Channel>,
}

#[derive(Debug)]
struct Host {
    name: String,
    process: HostProcess,
}

impl HostAgents {
    /// Starts an agent on each host and connects to it. If one of them fails, or `stop` completes before all are connected, the others end
    /// as well.
    pub async fn start(
        pipes: Vec<HostPipe>,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<HostAgents, CoordinateError> {
        let mut hosts = Vec::new();
        let connected = tokio::select! {
            connected = connect_all(pipes, &mut hosts) => connected,
            () = stop => Err(CoordinateError::Interrupted),
        };
        match connected {
            Ok(channels) => Ok(HostAgents { hosts, channels }),
            Err(error) => {
                wait_for_exits(&hosts).await;
                Err(error)
            }
        }
    }

    /// The names of the hosts, for [`SharedPlan::agents`].
    pub fn names(&self) -> Vec<String> {
        self.hosts.iter().map(|host| host.name.clone()).collect()
    }

    /// Runs a plan for these agents like [`coordinate`](super::coordinate), and then ends them. If one was lost, the
    /// reason includes the standard error of its process.
    pub async fn coordinate(
        self,
        plan: &SharedPlan,
        clock: RunClock,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<Coordinated, CoordinateError> {
        let mut result = coordinate_over(self.channels, plan, clock, stop).await;
        wait_for_exits(&self.hosts).await;
        let lost = match &mut result {
            Ok(coordinated) => coordinated.lost.as_mut(),
            Err(CoordinateError::Lost(lost)) => Some(lost),
            Err(_) => None,
        };
        if let Some(LostAgent { agent, reason }) = lost
            && let Some(host) = self.hosts.iter().find(|host| host.name == *agent)
        {
            *reason = host.explain(reason).await;
        }
        result
    }
}

/// Starts all processes at once, because a login can take long, and adds them to `hosts`. Returns their connections in
/// the same order.
async fn connect_all(pipes: Vec<HostPipe>, hosts: &mut Vec<Host>) -> Result<Vec<Channel>, CoordinateError> {
    let mut connecting = JoinSet::new();
    for (number, HostPipe { name, command, .. }) in pipes.into_iter().enumerate() {
        let (process, streams) = HostProcess::start(command)
            .map_err(|error| not_started(&name, format!("{error}; check that this program is installed")))?;
        hosts.push(Host { name, process });
        connecting.spawn(async move {
            let connected = match connect(streams).await {
                Ok(channel) => greet(channel).await,
                Err(problem) => Err(problem),
            };
            (number, connected)
        });
    }
    let mut channels = Vec::new();
    while let Some(connected) = connecting.join_next().await {
        let (number, connected) =
            connected.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
        match connected {
            Ok(channel) => channels.push((number, channel)),
            Err(problem) => return Err(hosts[number].without_agent(problem).await),
        }
    }
    channels.sort_by_key(|(number, _)| *number);
    Ok(channels.into_iter().map(|(_, channel)| channel).collect())
}

/// Makes the first call, which establishes the connection. An agent exits if it receives nothing for long, and logins to other hosts may
/// still be in progress.
async fn greet(channel: Channel) -> Result<Channel, NoAgent> {
    let answer = AgentServiceClient::new(channel.clone()).clock(ClockRequest {}).await;
    answer.map(|_| channel).map_err(|_| NoAgent::Ended)
}

/// Waits for all agents to exit after their connections have ended. Kills the processes that take too long.
async fn wait_for_exits(hosts: &[Host]) {
    let deadline = Instant::now() + EXIT_TIMEOUT;
    for host in hosts {
        let left = deadline.saturating_duration_since(Instant::now());
        host.process.end_within(left).await;
    }
}

impl Host {
    /// The error if there is no agent.
    async fn without_agent(&self, problem: NoAgent) -> CoordinateError {
        let reason = match problem {
            NoAgent::Printed(text) => {
                format!(
                    "{text:?} came instead of its answer; a login there must neither wait for input nor print without end"
                )
            }
            NoAgent::Ended => self.explain("the connection has ended").await,
            NoAgent::Silent => self.explain(&format!("no answer within {START_TIMEOUT:?}")).await,
        };
        not_started(&self.name, reason)
    }

    /// Extends a connection problem with the standard error of the process that carries the connection.
    async fn explain(&self, problem: &str) -> String {
        match self.process.last_lines().await {
            stderr if stderr.is_empty() => format!("{problem}; check that the host is up"),
            stderr => format!("{problem}: {stderr}"),
        }
    }
}

fn not_started(host: &str, reason: String) -> CoordinateError {
    CoordinateError::NotStarted { agent: host.to_owned(), reason }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::process::Command;

    use super::*;

    fn host(name: &str, script: &str) -> HostPipe {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        HostPipe { name: name.to_owned(), command, address: None }
    }

    #[tokio::test]
    async fn a_host_without_an_agent_is_named_with_the_reason() {
        for (script, reason) in [
            ("echo no route >&2; exit 255", "the connection has ended: no route"),
            ("exit 1", "the connection has ended; check that the host is up"),
            ("exec yes", "\"y | y | y\" came instead of its answer; "),
        ] {
            // The first host waits for a connection, and ends with its standard input.
            let hosts = vec![host("db1", "exec cat"), host("db2", script)];
            let error = HostAgents::start(hosts, pending()).await.unwrap_err().to_string();
            let expected = format!("cannot start an agent on db2: {reason}");
            assert!(error.starts_with(&expected), "{error}");
        }
    }
}
