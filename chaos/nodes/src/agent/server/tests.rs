//! Tests of a whole agent, whose connection is a socket.

use std::collections::BTreeMap;
use std::fs;
use std::future::pending;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use hosts::proc::ProcessStat;
use proto::chaos::host_service_client::HostServiceClient;
use proxy::tunnel;
use scenario::store::Store;
use serde::de::DeserializeOwned;
use serde_json::json;
use storefile::StoreFile;
use stores::target::{Ports, TemporaryFolder};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use super::{consent, run};
use crate::agent::{Gateway, NodeReport, Request};
use crate::node::{ExternalStore, NodeAddresses, NodeConfig, NodeRequest, NodeResponse};
use crate::proxy::for_agent;

type Client = HostServiceClient<Channel>;

/// A node that never responds.
const IDLE: &str = "exec sleep 60";
/// Much less than the time that a node gets to respond.
const SOON: Duration = Duration::from_secs(10);
/// The file with which the owner of a store would allow tests.
const NO_CONSENT: &str = "/no/consent";

/// Runs an agent, gives the test a client and the directory of the agent, and waits until both have ended.
async fn with_agent(test: impl AsyncFnOnce(Client, PathBuf)) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let client = Client::new(Endpoint::from_shared(address).unwrap().connect_lazy());
    let programs = tempfile::tempdir().unwrap();
    let folder = TemporaryFolder::new().unwrap();
    let path = folder.path().to_owned();
    let agent = async {
        let (connection, _) = listener.accept().await.unwrap();
        let command = vec![launcher(programs.path())];
        let consent = consent::Consent::File(NO_CONSENT.into());
        run::serve(connection, folder, command, consent, for_agent, pending()).await.unwrap();
    };
    tokio::join!(agent, test(client, path.clone()));
    assert!(!path.exists());
}

/// Writes a program that starts others like `chaos node-exec --parent 1 -- PROGRAM`.
fn launcher(folder: &Path) -> String {
    let path = folder.join("launcher");
    // Not written by this process: a child that another test starts meanwhile would keep the file open for
    // writing, and then it cannot be executed.
    let script = r#"printf '#!/bin/sh\nshift 4\nexec "$@"\n' > "$0" && chmod +x "$0""#;
    let written = Command::new("sh").args(["-c", script]).arg(&path).status();
    assert!(written.unwrap().success());
    path.display().to_string()
}

async fn execute<T: DeserializeOwned>(client: &mut Client, request: Request) -> T {
    let json = serde_json::to_vec(&request).unwrap().into();
    let answer = client.execute(proto::chaos::Order { json }).await.unwrap();
    serde_json::from_slice(&answer.into_inner().json).unwrap()
}

async fn ask_node(client: &mut Client, request: NodeRequest) -> NodeReport {
    execute(client, Request::Node { node: 0, request }).await
}

/// Starts a node that runs this shell script. Returns its process id.
async fn start_node(client: &mut Client, script: &str) -> i32 {
    let node_spec = NodeAddresses {
        name: "n1".to_owned(),
        ports: Ports::default().take(1).unwrap(),
        proxies: BTreeMap::new(),
    };
    // Without a supervisor, which the launcher of these tests cannot be.
    let node = json!({ "command": ["sh", "-c", script], "single_process": true });
    let text = json!({ "name": "script", "ports": ["api"], "node": node, "client": { "builtin": "raft" } });
    let config = NodeConfig {
        store: Store::File(StoreFile::parse(Path::new("/script.yaml"), &text.to_string()).unwrap()),
        arguments: Vec::new(),
        fault_injection: false,
        watch: Default::default(),
        settings: BTreeMap::new(),
        external: None,
        token: "test".to_owned(),
        nodes: vec![node_spec],
    };
    let config = Box::new(config);
    let prepared: NodeReport = execute(client, Request::PrepareNode { node: 0, config }).await;
    prepared.result.unwrap();
    let started = ask_node(client, NodeRequest::start {}).await;
    started.result.unwrap();
    started.pid.unwrap()
}

/// Starts a node that leaves a process behind when it is killed. Returns the ids of both.
async fn start_node_that_leaves_a_process(client: &mut Client, folder: &Path) -> [i32; 2] {
    let script = r#"sleep 60 & echo $! > "$WHITEWATER_NODES/left"; exec sleep 60"#;
    let process = start_node(client, script).await;
    [process, written_pid(&folder.join("left")).await]
}

async fn open_gateway(client: &mut Client) -> Gateway {
    let request = Request::OpenGateway {
        token: "secret".to_owned(),
        address: Some(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        port: None,
        seed: 1,
    };
    execute(client, request).await
}

fn is_running(process: i32) -> bool {
    ProcessStat::of(process).is_some()
}

/// Waits until a node has written a process id into this file.
async fn written_pid(file: &Path) -> i32 {
    loop {
        let text = fs::read_to_string(file).unwrap_or_default();
        match text.strip_suffix('\n') {
            Some(pid) => return pid.parse().unwrap(),
            None => sleep(Duration::from_millis(5)).await,
        }
    }
}

/// A listener, in place of a node.
async fn node() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

/// Both ends of a new connection through the agent.
async fn connect(client: &Client, node: &TcpListener) -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (socket, _) = listener.accept().await.unwrap();
    let port = node.local_addr().unwrap().port();
    tokio::spawn(tunnel::forward(socket, port, client.clone()));
    (caller, node.accept().await.unwrap().0)
}

#[tokio::test]
async fn an_agent_that_exits_leaves_nothing_behind() {
    with_agent(async |mut client, folder| {
        let [process, left] = start_node_that_leaves_a_process(&mut client, &folder).await;
        assert!(is_running(process) && is_running(left));
        let gateway = open_gateway(&mut client).await;
        TcpStream::connect(gateway.address).await.unwrap();
        execute::<()>(&mut client, Request::Exit).await;
        assert!(!is_running(process) && !is_running(left) && !folder.exists());
        assert!(TcpStream::connect(gateway.address).await.is_err());
    })
    .await;
}

#[tokio::test]
async fn processes_that_outlive_their_nodes_are_reported() {
    with_agent(async |mut client, folder| {
        let [process, left] = start_node_that_leaves_a_process(&mut client, &folder).await;
        let ended: Result<Vec<i32>, i32> = execute(&mut client, Request::EndNodes).await;
        assert_eq!(ended, Ok(vec![left]));
        assert!(!is_running(process) && !is_running(left));
    })
    .await;
}

/// A request whose caller has given up may still be handled after the nodes were frozen.
#[tokio::test]
async fn frozen_nodes_never_run_again() {
    with_agent(async |mut client, _| {
        let process = start_node(&mut client, IDLE).await;
        execute::<()>(&mut client, Request::Freeze).await;
        for request in [NodeRequest::copy_data {}, NodeRequest::resume {}] {
            ask_node(&mut client, request).await.result.unwrap_err();
            assert_eq!(ProcessStat::of(process).unwrap().state, 'T');
        }
        ask_node(&mut client, NodeRequest::kill {}).await.result.unwrap();
        let report = ask_node(&mut client, NodeRequest::start {}).await;
        assert_eq!(report.pid, None);
        report.result.unwrap_err();
    })
    .await;
}

#[tokio::test]
async fn the_nodes_end_with_the_connection() {
    let mut process = None;
    with_agent(async |mut client, _| process = Some(start_node(&mut client, IDLE).await)).await;
    assert!(!is_running(process.unwrap()));
}

#[tokio::test]
async fn a_node_that_runs_is_not_started_again() {
    with_agent(async |mut client, _| {
        let process = start_node(&mut client, IDLE).await;
        let report = ask_node(&mut client, NodeRequest::start {}).await;
        assert_eq!(report.pid, Some(process));
        let error = report.result.unwrap_err().on_host("db1").to_string();
        assert!(error.contains("already running"), "{error}");
    })
    .await;
}

#[tokio::test]
async fn a_node_that_has_ended_is_not_waited_for() {
    with_agent(async |mut client, _| {
        start_node(&mut client, "echo the port is in use; exit 5").await;
        // `chaos` asks this all the time.
        let deadline = testkit::Deadline::start();
        while ask_node(&mut client, NodeRequest::poll_exit {}).await.result.is_ok() {
            sleep(deadline.pause("the node to exit", &"it runs")).await;
        }
        let report = timeout(SOON, ask_node(&mut client, NodeRequest::ready {})).await.unwrap();
        let error = report.result.unwrap_err().on_host("db1");
        assert!(!error.is_crash(), "exit code 5 blames the host");
        assert!(error.to_string().contains("exit code 5") && error.to_string().contains("in use"), "{error}");
    })
    .await;
}

#[tokio::test]
async fn a_request_that_only_waits_ends_with_its_caller() {
    with_agent(async |mut client, _| {
        let process = start_node(&mut client, IDLE).await;
        let ready = ask_node(&mut client, NodeRequest::ready {});
        timeout(Duration::from_millis(100), ready).await.unwrap_err();
        let killed = timeout(SOON, ask_node(&mut client, NodeRequest::kill {})).await.unwrap();
        assert!(matches!(killed.result, Ok(NodeResponse::kill(pid)) if pid == process), "{killed:?}");
    })
    .await;
}

#[tokio::test]
async fn an_external_store_is_not_looked_for_without_consent() {
    with_agent(async |mut client, _| {
        let request = Request::FindStore(ExternalStore {
            ports: vec![1],
            installation: scenario::store::Store::Raft.info().installation(),
            takes_probes: true,
            restart: None,
            is_out_of_reach: false,
        });
        let json = serde_json::to_vec(&request).unwrap().into();
        let refusal = client.execute(proto::chaos::Order { json }).await.unwrap_err();
        assert_eq!(refusal.code(), Code::FailedPrecondition);
        assert!(refusal.message().contains(NO_CONSENT), "{refusal}");
    })
    .await;
}

#[tokio::test]
async fn errors_tell_whether_a_proxy_is_missing() {
    with_agent(async |mut client, _| {
        open_gateway(&mut client).await;
        let mut code = async |json: String| {
            let request = proto::chaos::Order { json: json.into() };
            client.execute(request).await.unwrap_err().code()
        };
        let missing = Request::Proxy(json!({ "Proxy": "n1-n2" }));
        let missing = serde_json::to_string(&missing).unwrap();
        assert_eq!(code(missing).await, Code::NotFound);
        assert_eq!(code("\"Dance\"".to_owned()).await, Code::InvalidArgument);
    })
    .await;
}

#[tokio::test]
async fn a_half_closed_connection_stays_open() {
    with_agent(async |client, _| {
        let node = node().await;
        let (mut caller, mut callee) = connect(&client, &node).await;
        let request: Vec<u8> = (0..3_000_000).map(|number| number as u8).collect();
        let (mut received, mut answer) = (Vec::new(), String::new());
        let ask = async {
            caller.write_all(&request).await.unwrap();
            caller.shutdown().await.unwrap();
            caller.read_to_string(&mut answer).await.unwrap();
        };
        let reply = async {
            callee.read_to_end(&mut received).await.unwrap();
            callee.write_all(b"all of it").await.unwrap();
            drop(callee);
        };
        tokio::join!(ask, reply);
        assert!(received == request && answer == "all of it");
    })
    .await;
}

#[tokio::test]
async fn a_reset_reaches_the_other_end() {
    with_agent(async |client, _| {
        let node = node().await;
        for is_reset_by_caller in [true, false] {
            let (caller, callee) = connect(&client, &node).await;
            let (gone, mut left) = if is_reset_by_caller { (caller, callee) } else { (callee, caller) };
            gone.set_zero_linger().unwrap();
            drop(gone);
            let error = left.read(&mut [0]).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        }
    })
    .await;
}

#[tokio::test]
async fn a_caller_that_does_not_wait_for_the_answer_is_noticed() {
    with_agent(async |client, _| {
        let node = node().await;
        let (mut caller, mut callee) = connect(&client, &node).await;
        caller.shutdown().await.unwrap();
        assert_eq!(callee.read(&mut [0]).await.unwrap(), 0);
        drop(caller);
        while callee.write_all(&[0; 1000]).await.is_ok() {}
    })
    .await;
}
