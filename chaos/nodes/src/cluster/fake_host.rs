//! Hosts for tests. They are inside of this process, and their agents answer requests as the test says.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hosts::place::HostPipe;
use hosts::place::connection::AGENT_LINE;
use proto::chaos as wire;
use proto::chaos::host_service_server::{HostService, HostServiceServer};
use proto::chaos::{FetchRequest, FilePart, Segment};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::sync::Notify;
use tonic::codegen::tokio_stream::{Stream, StreamExt, once, pending};
use tonic::transport::Server;
use tonic::{Response, Status, Streaming};

use super::{ClusterConfig, Hosts};
use crate::agent::{Gateway, NodeReport, Request, with_version};
use crate::node::NodeResponse;

/// Connects standard input and output to a port, after the line with which an agent begins.
const CONNECT: &str = "printf %s \"$1\"; exec 3<>/dev/tcp/127.0.0.1/$0 4<&0; cat <&4 >&3 & exec cat <&3";

/// Starts a host whose agent answers each request with the result of `answer`.
pub(crate) async fn fake_host<F, A>(name: &str, answer: F) -> HostPipe
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Value> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let exit = Arc::new(Notify::new());
    let service = HostServiceServer::new(FakeHost { answer, exit: Arc::clone(&exit) });
    tokio::spawn(async move {
        let (connection, _) = listener.accept().await.unwrap();
        let connections = once(Ok::<_, io::Error>(connection)).chain(pending());
        Server::builder()
            .add_service(service)
            .serve_with_incoming_shutdown(connections, exit.notified())
            .await
    });
    let mut command = Command::new("bash");
    command.args(["-c", CONNECT, &port, AGENT_LINE]);
    HostPipe { name: name.to_owned(), command, address: None }
}

/// The answer of a host in this network that reaches all others. All its ports are free, and its nodes do nothing.
pub(crate) fn usual_answer(request: &Request, network: &str) -> Value {
    match request {
        Request::OpenGateway { .. } => {
            let gateway = Gateway { address: ([127, 0, 0, 1], 1).into(), network: network.to_owned() };
            serde_json::to_value(gateway).unwrap()
        }
        Request::TryGateways(others) => json!(vec![Ok::<_, String>(Duration::ZERO); others.len()]),
        Request::BusyPorts(_) => json!([]),
        Request::Forward(_) | Request::Lock { .. } | Request::Redirect(_) => Value::Null,
        // All other proxy requests have no result.
        Request::Proxy(request) => request["CreateAt"][1].clone(),
        Request::PrepareNode { .. } => report(NodeResponse::Done),
        // Only for operations whose result is nothing.
        Request::Node { request, .. } => {
            report(serde_json::from_value(json!({ request.name(): null })).unwrap())
        }
        _ => json!(0),
    }
}

fn report(response: NodeResponse) -> Value {
    json!(NodeReport { pid: Some(7), is_paused: false, free_bytes: None, result: Ok(response) })
}

/// An etcd cluster with a node on each of these hosts.
pub(crate) fn etcd_on(hosts: &Arc<Hosts>, folder: &Path) -> ClusterConfig {
    ClusterConfig {
        nodes: hosts.agents().len(),
        folder: folder.to_owned(),
        store: "etcd".parse().unwrap(),
        command: Vec::new(),
        node_arguments: Vec::new(),
        obedient: false,
        watch: Default::default(),
        link_prefix: String::new(),
        settings: BTreeMap::new(),
        hosts: Some(Arc::clone(hosts)),
    }
}

struct FakeHost<F> {
    answer: F,
    exit: Arc<Notify>,
}

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl<F, A> HostService for FakeHost<F>
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Value> + Send + 'static,
{
    type TunnelStream = Answers<Segment>;
    type FetchStream = Answers<FilePart>;

    async fn execute(&self, request: tonic::Request<wire::Order>) -> Result<Response<wire::Result>, Status> {
        let request: Request = serde_json::from_slice(&request.into_inner().json).unwrap();
        if matches!(request, Request::Exit) {
            self.exit.notify_one();
        }
        let answer = (self.answer)(request).await;
        Ok(with_version(wire::Result { json: answer.to_string().into() }))
    }

    async fn tunnel(
        &self,
        _: tonic::Request<Streaming<Segment>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        Err(Status::unimplemented("this host has no ports"))
    }

    async fn fetch(&self, _: tonic::Request<FetchRequest>) -> Result<Response<Self::FetchStream>, Status> {
        Err(Status::unimplemented("this host has no files"))
    }
}
