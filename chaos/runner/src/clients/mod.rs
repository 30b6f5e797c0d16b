//! Additional clients, for features that the load does not use.
//!
//! - A *watch* client follows all keys from the first index. It resumes on another node when its stream breaks, and sometimes before.
//! - A *scan* client reads ranges of keys from any node.
//! - A *session* client writes to its own key. It resends every write without a response, and sometimes one that had a response.
//!
//! They connect through the proxies, like all clients, and only record what they see. The
//! [`checker`](checker::check_observations) judges it. Their operations on single keys are part of the history.

mod connected;
mod silences;
mod single;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use engine::auxiliary::{Arguments, AuxiliaryClient, AuxiliaryConfig};
use engine::clock::RunClock;
use engine::groups::ShapeControl;
use record::answers::Answer;
use record::{Event, Observation};
use stores::target::RangeClient;
use tokio::sync::watch as state;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::connected::Connected;
use self::silences::Silences;

pub(crate) use self::connected::Node;
pub(crate) use self::single::single_call;
pub(crate) use engine::auxiliary::session_key;

/// The number of clients of each kind, and their common options.
#[derive(Debug, Clone)]
pub struct ClientsConfig {
    /// The number of watch clients.
    pub watches: u32,
    /// The number of scan clients.
    pub scans: u32,
    /// The number of session clients.
    pub sessions: u32,
    /// The time limit for a request; afterwards, the client tries another node.
    pub timeout: Duration,
    /// The seed for the clients' random choices.
    pub seed: u64,
}

/// Receives what the clients observe.
pub trait EventSink: Send + Sync + 'static {
    /// Records the start or end of an operation, with the current time. Breaks if the client should stop.
    fn event(&self, event: Event) -> ControlFlow<()>;

    /// Records any other observation.
    fn observe(&self, observation: Observation);
}

/// Records the responses that are neither events nor observations.
pub(crate) type AnswerSink = Arc<dyn Fn(Answer) + Send + Sync>;

/// All about the clients of a run, but their nodes.
pub(crate) struct Setup<'a> {
    /// What all their keys begin with.
    pub prefix: &'a str,
    pub config: AuxiliaryConfig,
    /// The client for the node at an address, if the store has a protocol of its own.
    pub ranges: &'a dyn Fn(&str) -> Option<Box<dyn RangeClient>>,
    pub answers: AnswerSink,
    pub shape: ShapeControl,
}

/// The running clients. Dropping this stops them.
pub struct Clients {
    stopping: state::Sender<bool>,
    sessions: JoinSet<Connected>,
    /// The last index that each watch client has received.
    progress: Vec<state::Receiver<u64>>,
    pub(crate) silences: Silences,
    _others: JoinSet<()>,
}

impl Clients {
    /// Starts the clients. `nodes` are names and addresses.
    pub fn start(
        config: &ClientsConfig,
        nodes: &[(String, String)],
        clock: RunClock,
        sink: Arc<dyn EventSink>,
    ) -> Clients {
        Clients::start_below("", config, nodes, clock, sink)
    }

    /// Like `start`, but the clients watch, scan and write only keys that begin with `prefix`.
    pub fn start_below(
        prefix: &str,
        config: &ClientsConfig,
        nodes: &[(String, String)],
        clock: RunClock,
        sink: Arc<dyn EventSink>,
    ) -> Clients {
        let config = AuxiliaryConfig {
            watches: config.watches,
            scans: config.scans,
            sessions: config.sessions,
            timeout: config.timeout,
            seed: config.seed,
            arguments: Arguments::Fixed,
        };
        let setup = Setup {
            prefix,
            config,
            ranges: &|_| None,
            answers: Arc::new(drop::<Answer>),
            shape: ShapeControl::default(),
        };
        Clients::start_with(&setup, nodes, clock, sink)
    }

    pub(crate) fn start_with(
        setup: &Setup<'_>,
        nodes: &[(String, String)],
        clock: RunClock,
        sink: Arc<dyn EventSink>,
    ) -> Clients {
        let (stopping, stop_requested) = state::channel(false);
        let mut clients = Clients {
            stopping,
            sessions: JoinSet::new(),
            progress: Vec::new(),
            silences: Silences::default(),
            _others: JoinSet::new(),
        };
        let node = |(_, address): &(String, String)| {
            Node::new((setup.ranges)(address), address, setup.config.timeout)
        };
        let names: Vec<String> = nodes.iter().map(|(name, _)| name.clone()).collect();
        for client in AuxiliaryClient::all(&setup.config, setup.prefix, &names) {
            let (progress, received) = state::channel(0);
            clients.progress.extend(client.watched_up_to().map(|_| received));
            let mut connected = Connected {
                client: client.shaped_by(&setup.shape),
                nodes: nodes.iter().map(node).collect(),
                answers: Arc::clone(&setup.answers),
                clock,
                sink: Arc::clone(&sink),
                stopping: stop_requested.clone(),
                progress,
                silences: clients.silences.clone(),
            };
            if connected.client.is_session() {
                clients.sessions.spawn(async move {
                    connected.run().await;
                    connected
                });
            } else {
                clients._others.spawn(async move { connected.run().await });
            }
        }
        clients
    }

    /// Lets the sessions complete their current operations until `deadline`, then stops them.
    pub async fn finish_writing(&mut self, deadline: Instant) -> FinishedSessions {
        self.stopping.send_replace(true);
        let mut finished = FinishedSessions(Vec::new());
        while let Ok(Some(Ok(session))) = tokio::time::timeout_at(deadline, self.sessions.join_next()).await {
            finished.0.push(session);
        }
        self.sessions.shutdown().await;
        finished
    }

    /// Waits until every watch client has received everything up to `index`, or until `deadline`.
    pub async fn catch_up(&mut self, index: u64, deadline: Instant) {
        for progress in &mut self.progress {
            let there = progress.wait_for(|progress| *progress >= index);
            if tokio::time::timeout_at(deadline, there).await.is_err() {
                return;
            }
        }
    }
}

/// Sessions that have stopped writing.
pub struct FinishedSessions(Vec<Connected>);

impl FinishedSessions {
    /// Reads the key of each session once more, retrying until `deadline`.
    pub async fn final_reads(&mut self, deadline: Instant) {
        for session in &mut self.0 {
            session.client.begin_final_read();
            let _ = tokio::time::timeout_at(deadline, session.run()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Keeps nothing.
    struct NoRecord;

    impl EventSink for NoRecord {
        fn event(&self, _: Event) -> ControlFlow<()> {
            ControlFlow::Continue(())
        }

        fn observe(&self, _: Observation) {}
    }

    #[tokio::test]
    async fn a_session_without_a_response_ends_at_the_deadline() {
        let silent_node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = silent_node.local_addr().unwrap().to_string();
        let config =
            ClientsConfig { watches: 0, scans: 0, sessions: 1, timeout: Duration::from_secs(600), seed: 1 };
        let sink: Arc<dyn EventSink> = Arc::new(NoRecord);
        let nodes = [("n1".to_owned(), address)];
        let mut clients = Clients::start(&config, &nodes, RunClock::start(), Arc::clone(&sink));
        let _connection = silent_node.accept().await.unwrap();
        assert!(clients.finish_writing(Instant::now()).await.0.is_empty());
        assert_eq!(Arc::strong_count(&sink), 1, "a session may still write");
    }
}
