//! An external store for tests: this program again, in a process of its own that answers probes like etcd.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use axum::Router;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use scenario::store::Store;
use stores::target::Ports;
use testkit::{Deadline, Program};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::ExternalNode;
use super::listener::Listener;
use crate::node::{ExternalStore, NodeAddresses, NodeConfig};

/// The store exits after this time, in case nobody kills it.
const LIFETIME: Duration = Duration::from_secs(5 * 60);

/// The process of the store.
#[tokio::main(flavor = "current_thread")]
async fn listen(ports: &[&str]) {
    let mut servers = JoinSet::new();
    for port in ports {
        let listener = TcpListener::bind(format!("127.0.0.1:{port}")).await.unwrap();
        let answer_everything = Router::new().fallback(|| async {});
        servers.spawn(async move { axum::serve(listener, answer_everything).await });
    }
    let _ = timeout(LIFETIME, servers.join_next()).await;
}

/// A running fake store. Dropping it kills whatever listens on its ports by then.
pub(crate) struct FakeStore {
    pub(crate) ports: Vec<u16>,
    process: Child,
    /// The shell command that starts the store.
    command: String,
    _claims: Ports,
}

impl FakeStore {
    /// Starts the store, and waits until it listens. A test calls this first: see [`Program::new`].
    pub(crate) async fn start() -> FakeStore {
        let program = Program::new(listen);
        let mut claims = Ports::default();
        let ports = claims.take(2).unwrap();
        let command = program.exec(&format!("{} {}", ports[0], ports[1]));
        let process = start(&command, &ports).await;
        FakeStore { ports, process, command, _claims: claims }
    }

    pub(crate) fn pid(&self) -> i32 {
        self.process.id() as i32
    }

    /// Kills the store, as an unexpected crash.
    pub(crate) fn crash(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Starts the store again after its end, as a supervisor does.
    pub(crate) async fn come_back(&mut self) {
        self.process.wait().unwrap();
        self.process = start(&self.command, &self.ports).await;
    }

    /// The owner's restart command.
    pub(crate) fn restart(&self) -> String {
        self.command.clone()
    }

    /// The store as a node with the name `n1`.
    pub(crate) async fn as_node(&self, restart: Option<String>) -> ExternalNode {
        self.prepare(restart, false).await
    }

    /// Like `as_node`, but as if the store's process were in another container.
    pub(crate) async fn as_node_out_of_reach(&self) -> ExternalNode {
        self.prepare(None, true).await
    }

    async fn prepare(&self, restart: Option<String>, is_out_of_reach: bool) -> ExternalNode {
        let config = self.config(restart, is_out_of_reach);
        let store = config.external.clone().unwrap();
        ExternalNode::prepare(store, &config, 0).await.unwrap()
    }

    /// The configuration that an agent gets for the store.
    pub(crate) fn config(&self, restart: Option<String>, is_out_of_reach: bool) -> NodeConfig {
        let imitated: Store = "etcd".parse().unwrap();
        let store = ExternalStore {
            ports: self.ports.clone(),
            installation: imitated.info().installation(),
            takes_probes: true,
            restart,
            is_out_of_reach,
        };
        let node_spec =
            NodeAddresses { name: "n1".to_owned(), ports: Vec::new(), proxies: Default::default() };
        NodeConfig {
            store: imitated,
            arguments: Vec::new(),
            fault_injection: false,
            watch: Default::default(),
            settings: Default::default(),
            external: Some(store),
            token: String::new(),
            nodes: vec![node_spec],
        }
    }
}

impl Drop for FakeStore {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        // A restarted store is no child of this process.
        if let Ok(listener) = Listener::find(&self.ports) {
            let _ = kill(Pid::from_raw(listener.pid), Signal::SIGKILL);
        }
    }
}

async fn start(command: &str, ports: &[u16]) -> Child {
    let mut process =
        Command::new("sh").args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap();
    let deadline = Deadline::start();
    for port in ports {
        while let Err(error) = TcpStream::connect(("127.0.0.1", *port)).await {
            assert!(process.try_wait().unwrap().is_none(), "it has ended");
            sleep(deadline.pause("the store to listen", &error)).await;
        }
    }
    process
}
