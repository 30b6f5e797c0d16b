//! A run on an agent, from the order to prepare to the last message of its result.
//!
//! The agent validates the settings before it contacts the store, and starts only on request. If the coordinator
//! disconnects, the run ends.

use std::sync::Arc;
use std::time::Duration;

use engine::client::Client;
use engine::clock::RunClock;
use engine::history::HistoryLog;
use engine::preload::preload;
use engine::run::{LoadConfig, Share, run, stop_signal};
use engine::run_data::RunData;
use engine::workload::Workload;
use engine::writer::{HistoryTarget, Outputs};
use proto::agent::{Order, Prepare, Ready, Report, order, report};
use record::{Event, Nanos};
use tokio::sync::{OwnedMutexGuard, mpsc, oneshot};
use tonic::{Status, Streaming};

use super::{AGENTS_MAX, SharedRun, transfer};

/// First process number of the preload in the history; the run's process numbers start at zero.
const PRELOAD_PROCESSES: u64 = 1 << 31;

pub(super) struct Session {
    pub(super) clock: RunClock,
    pub(super) orders: Streaming<Order>,
    pub(super) reports: mpsc::Sender<Result<Report, Status>>,
}

/// A run that is ready to start.
struct Prepared {
    load: LoadConfig,
    client: Client,
    clock: RunClock,
    /// Events of the preload.
    history: Vec<Event>,
    keep_history: bool,
}

impl Session {
    /// Executes one run. Dropping `busy` allows the next one.
    pub(super) async fn serve(mut self, busy: OwnedMutexGuard<()>) -> Result<(), Status> {
        let Some(order::Order::Prepare(order)) = self.next().await? else {
            return Err(Status::invalid_argument("the first order must be `prepare`"));
        };
        let prepared = tokio::select! {
            prepared = prepare(&order, self.clock) => prepared?,
            // The next order may come only after this agent has reported that it is ready.
            next = next(&mut self.orders) => return Err(unexpected(next?.as_ref())),
        };
        transfer::send_report(report::Report::Ready(Ready {}), &self.reports).await?;
        let at = match self.next().await? {
            Some(order::Order::Start(start)) => start.at,
            other => return Err(unexpected(other.as_ref())),
        };
        let data = measure(prepared, at, &mut self.orders).await?;
        drop(busy);
        transfer::send(&data, &self.reports).await
    }

    async fn next(&mut self) -> Result<Option<order::Order>, Status> {
        next(&mut self.orders).await
    }
}

async fn next(orders: &mut Streaming<Order>) -> Result<Option<order::Order>, Status> {
    Ok(orders.message().await?.and_then(|order| order.order))
}

fn unexpected(order: Option<&order::Order>) -> Status {
    match order {
        None => Status::cancelled("the coordinator has disconnected"),
        Some(order::Order::Stop(_)) => Status::cancelled("stopped before the start"),
        Some(_) => Status::invalid_argument("unexpected order: the sequence is prepare, start, stop"),
    }
}

async fn prepare(order: &Prepare, clock: RunClock) -> Result<Prepared, Status> {
    check_compatible(order)?;
    let share = Share { index: order.index, of: order.of };
    if order.of == 0 || order.of > AGENTS_MAX as u64 {
        return Err(Status::invalid_argument(format!(
            "invalid number of agents {}: 1 to {AGENTS_MAX} are possible",
            order.of
        )));
    }
    let run: SharedRun = serde_json::from_str(&order.run)
        .map_err(|error| Status::invalid_argument(format!("invalid run: {error}")))?;
    let mut run = run.part(share).map_err(Status::invalid_argument)?;
    let workload = Workload::new(run.load.workload.clone(), run.load.seed);
    let workload = Arc::new(workload.map_err(|error| Status::invalid_argument(error.to_string()))?);
    let clock = with_origin(clock, order.origin)
        .ok_or_else(|| Status::invalid_argument("the origin of the run's clock is out of range"))?;
    let client = run.connect().await.map_err(Status::failed_precondition)?;
    // The first agent runs the preload before any agent is started.
    let mut history = Vec::new();
    if std::mem::take(&mut run.load.preload) && order.index == 0 {
        let log = Arc::new(HistoryLog::new(clock, order.history));
        let written = preload(&client, &workload, &log, PRELOAD_PROCESSES).await;
        written.map_err(|error| Status::failed_precondition(error.to_string()))?;
        history = log.take();
    }
    Ok(Prepared { load: run.load, client, clock, history, keep_history: order.history })
}

/// Refuses the order of an incompatible coordinator, for which the order would describe a different plan.
fn check_compatible(order: &Prepare) -> Result<(), Status> {
    let own = env!("CARGO_PKG_VERSION");
    if order.version != own {
        return Err(Status::failed_precondition(format!(
            "this agent has version {own}, but the coordinator has {}: use the same version",
            order.version
        )));
    }
    if order.run.is_empty() {
        return Err(Status::invalid_argument(
            "`prepare` has no `run`: agents no longer execute `arguments`, `seed` and `name`; \
             use `loadgen coordinate` of the agent's version",
        ));
    }
    Ok(())
}

/// A clock whose origin is at `origin` on `clock`.
fn with_origin(clock: RunClock, origin: i64) -> Option<RunClock> {
    let away = Duration::from_nanos(origin.unsigned_abs());
    let zero = if origin < 0 { clock.origin().checked_sub(away) } else { clock.origin().checked_add(away) };
    zero.map(RunClock::at)
}

async fn measure(prepared: Prepared, at: Nanos, orders: &mut Streaming<Order>) -> Result<RunData, Status> {
    let Prepared { mut load, client, clock, mut history, keep_history } = prepared;
    load.begin_at = Some(at);
    let outputs = Outputs {
        history: if keep_history { HistoryTarget::Memory } else { HistoryTarget::Discard },
        ..Outputs::in_memory()
    };
    let (stop_sender, stop) = oneshot::channel();
    let mut data = tokio::select! {
        data = run(load, client, clock, outputs, |_| {}, stop_signal(stop)) => {
            data.map_err(|error| Status::aborted(error.to_string()))?
        }
        () = watch(orders, stop_sender) => return Err(Status::cancelled("the coordinator has disconnected")),
    };
    history.append(&mut data.history);
    data.history = history;
    Ok(data)
}

/// Forwards the order to stop. Returns when the coordinator has disconnected.
async fn watch(orders: &mut Streaming<Order>, stop_sender: oneshot::Sender<()>) {
    let mut stop_sender = Some(stop_sender);
    while let Ok(Some(order)) = orders.message().await {
        if let (Some(order::Order::Stop(_)), Some(sender)) = (order.order, stop_sender.take()) {
            // The receiver is gone if the run has just ended.
            let _ = sender.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use proto::agent::agent_service_client::AgentServiceClient;
    use tokio::net::TcpListener;
    use tokio_stream::{StreamExt, once, pending};
    use tonic::Code;

    use super::*;

    /// `Prepare` with the fields that 6301846 had for the run.
    #[derive(Clone, PartialEq, Message)]
    struct CommandLine {
        #[prost(string, tag = "1")]
        version: String,
        #[prost(string, repeated, tag = "2")]
        arguments: Vec<String>,
        #[prost(uint64, tag = "3")]
        seed: u64,
        #[prost(string, tag = "4")]
        name: String,
        #[prost(uint64, tag = "6")]
        of: u64,
    }

    /// What an agent answers if a coordinator of this version sends it a command line.
    async fn refusal(version: &str) -> Status {
        let sent = CommandLine {
            version: version.into(),
            arguments: vec!["--target=null://".into()],
            seed: 7,
            name: "run".into(),
            of: 1,
        };
        let prepare = Prepare::decode(sent.encode_to_vec().as_slice()).unwrap();
        let order = Some(order::Order::Prepare(prepare));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let agent = tokio::spawn(crate::agents::serve(listener, RunClock::start()));
        let mut client = AgentServiceClient::connect(address).await.unwrap();
        let reports = client.run(once(Order { order }).chain(pending())).await;
        let refusal = reports.unwrap().into_inner().message().await.unwrap_err();
        agent.abort();
        refusal
    }

    #[tokio::test]
    async fn an_agent_names_both_versions_if_they_differ() {
        let refusal = refusal("0.1.0").await;
        let own = env!("CARGO_PKG_VERSION");
        assert_eq!(refusal.code(), Code::FailedPrecondition);
        assert_eq!(
            refusal.message(),
            format!("this agent has version {own}, but the coordinator has 0.1.0: use the same version")
        );
    }

    #[tokio::test]
    async fn an_agent_says_why_it_refuses_a_command_line() {
        let refusal = refusal(env!("CARGO_PKG_VERSION")).await;
        assert_eq!(refusal.code(), Code::InvalidArgument);
        let reason = "no longer execute `arguments`, `seed` and `name`";
        assert!(refusal.message().contains(reason), "{refusal}");
    }
}
