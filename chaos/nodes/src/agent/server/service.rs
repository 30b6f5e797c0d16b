//! The service of an agent.

use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

use engine::clock::RunClock;
use hosts::sockets::Callers;
use proto::chaos as wire;
use proto::chaos::FetchRequest;
use proxy::tunnel::{AgentCalls, FileParts};
use record::with_causes;
use scenario::stalls::StallMonitor;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;
use tonic::{Response, Status};

use super::consent::Consent;
use super::fetch::read_files;
use super::gateway::{Network, host_addresses};
use super::nodes::Job;
use super::packet_filter::PacketFilter;
use super::run_lock::RunLock;
use crate::agent::upload::uploaded;
use crate::agent::{FoundStore, Request, with_version};
use crate::node::external::check_store;
use crate::node::tracer::{NodeTracer, Tracers};
use crate::node::{Freezer, LogWatch};

/// The fault proxies of a host. The module `proxy` implements this, and is also a client of the agent.
#[tonic::async_trait]
pub trait Proxies: Send + Sync {
    /// Handles what [`Request::Proxy`] holds. The status is `NotFound` if there is no such proxy.
    async fn handle(&self, request: Value) -> Result<Value, Status>;

    /// Closes all proxies and their connections.
    async fn close(&self);
}

/// Creates [`Proxies`] that admit these callers, with a seed for their random choices.
pub(super) type NewProxies = fn(Callers, u64) -> Box<dyn Proxies>;

/// What this host does for the cluster, except for its nodes.
pub(super) struct Host {
    /// The parent of the nodes' directories.
    pub(super) folder: PathBuf,
    pub(super) freezer: Freezer,
    pub(super) tracers: Tracers,
    pub(super) network: Network,
    /// Redirects the connections of an external node through the proxies.
    pub(super) packet_filter: PacketFilter,
    consent: Consent,
    run_lock: RunLock,
    /// The fault proxies, created when the gateway is opened.
    proxies: OnceLock<Box<dyn Proxies>>,
    new_proxies: NewProxies,
    /// Watches the disk with the data of the nodes, if files can be created there.
    stall_monitor: Option<StallMonitor>,
    log_watch: Option<LogWatch>,
    nodes: mpsc::UnboundedSender<Job>,
    exits: mpsc::UnboundedSender<oneshot::Sender<()>>,
}

impl Host {
    /// What concerns the nodes goes to `nodes`. A request to exit goes to `exits`, as a sender for the reply.
    pub(super) fn new(
        folder: PathBuf,
        consent: Consent,
        new_proxies: NewProxies,
        nodes: mpsc::UnboundedSender<Job>,
        exits: mpsc::UnboundedSender<oneshot::Sender<()>>,
    ) -> Host {
        Host {
            stall_monitor: StallMonitor::start(&folder, RunClock::start()),
            log_watch: LogWatch::start(&folder, None),
            folder,
            freezer: Freezer::default(),
            tracers: Tracers::default(),
            network: Network::default(),
            packet_filter: PacketFilter::default(),
            consent,
            run_lock: RunLock::default(),
            proxies: OnceLock::new(),
            new_proxies,
            nodes,
            exits,
        }
    }

    /// Closes the proxies, the gateway and all forwarded ports, and lets the next run begin.
    pub(super) async fn close(&self) {
        if let Some(proxies) = self.proxies.get() {
            proxies.close().await;
        }
        self.network.close().await;
        self.run_lock.release().await;
    }

    async fn handle(&self, request: Request) -> Result<Value, Status> {
        self.consent.check(&request).map_err(|error| refusal(&error))?;
        match request {
            Request::OpenGateway { token, address, port, seed } => {
                self.proxies.get_or_init(|| (self.new_proxies)(self.network.callers.clone(), seed));
                let opened = self.network.open_gateway(token, address, port).await;
                opened.map(json).map_err(|error| refusal(&error))
            }
            Request::TryGateways(gateways) => Ok(json(self.network.try_gateways(gateways).await)),
            Request::ReadClock => Ok(json(nanoseconds_since_1970())),
            Request::BusyPorts(mut ports) => {
                ports.retain(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_err());
                Ok(json(ports))
            }
            Request::Forward(forwards) => {
                let forwarded = self.network.forward(forwards).await;
                forwarded.map(json).map_err(|error| refusal(&error))
            }
            Request::Lock { ports, holder } => {
                // Not for nodes that an agent starts: they may run as another user, and listen on the loopback interface themselves.
                self.network.callers.restrict();
                let locked = self.run_lock.acquire(&ports, &holder).await;
                locked.map(json).map_err(|error| refusal(&error))
            }
            Request::FindStore(store) => {
                let listening = check_store(&store).map_err(|error| refusal(&error))?;
                let host = host_addresses();
                Ok(json(FoundStore { listening, host }))
            }
            Request::Redirect(redirects) => {
                let redirected = self.packet_filter.redirect(redirects).await;
                redirected.map(json).map_err(|error| refusal(&error))
            }
            Request::Upload(piece) => piece.write(&self.folder).map(json).map_err(|error| refusal(&error)),
            Request::ReadVersion(store, settings) => {
                let store = uploaded(&store, &self.folder).map_err(|error| refusal(&error))?;
                let executable = std::env::current_exe().map_err(|error| refusal(&error))?;
                let version = spawn_blocking(move || store.declared_version(executable, &settings)).await;
                version.map(json).map_err(|error| refusal(&error))
            }
            Request::PrepareNode { node, mut config } => {
                config.store = uploaded(&config.store, &self.folder).map_err(|error| refusal(&error))?;
                self.run_job(|reply| Job::Prepare(node, config, reply)).await
            }
            Request::Node { node, request } => self.run_job(|reply| Job::Handle(node, request, reply)).await,
            Request::Tracer { node, request } => {
                let tracer = self.tracers.lock().get(&node).cloned();
                let tracer = tracer.ok_or_else(|| Status::failed_precondition("this node has no tracer"))?;
                tracer.ask(request).await.map(json).map_err(|error| refusal(&error))
            }
            Request::Freeze => {
                self.freezer.hold();
                Ok(Value::Null)
            }
            Request::EndNodes => {
                // An external node must reach the others without the proxies, which end soon.
                self.packet_filter.close().await;
                self.run_job(Job::EndAll).await
            }
            Request::ReadStalls => {
                let stalls = self.stall_monitor.as_ref().map(StallMonitor::past_stalls);
                Ok(json(stalls.unwrap_or_default()))
            }
            Request::ReadLogTimes => Ok(json(self.log_watch.as_ref().map(LogWatch::read))),
            Request::Exit => {
                let (reply, has_ended) = oneshot::channel();
                let sent = self.exits.send(reply);
                sent.map_err(|_| exiting())?;
                has_ended.await.map(json).map_err(|_| exiting())
            }
            Request::Proxy(request) => {
                let proxies = self.proxies.get().ok_or_else(|| {
                    Status::failed_precondition("this host has no proxies before its gateway is open")
                })?;
                proxies.handle(request).await
            }
        }
    }

    /// Queues a job for the nodes, and waits for its result.
    async fn run_job<T: Serialize>(
        &self,
        job: impl FnOnce(oneshot::Sender<T>) -> Job,
    ) -> Result<Value, Status> {
        let (reply, result) = oneshot::channel();
        self.nodes.send(job(reply)).map_err(|_| exiting())?;
        result.await.map(json).map_err(|_| exiting())
    }
}

#[tonic::async_trait]
impl AgentCalls for Host {
    async fn execute(&self, request: wire::Order) -> Result<Response<wire::Result>, Status> {
        let request = serde_json::from_slice(&request.json);
        let request = request.map_err(|error| unreadable(&error))?;
        let result = self.handle(request).await?;
        Ok(with_version(wire::Result { json: result.to_string().into() }))
    }

    fn fetch(&self, request: FetchRequest) -> FileParts {
        read_files(self.folder.clone(), request.logs_only)
    }
}

fn json(result: impl Serialize) -> Value {
    serde_json::to_value(result).expect("numbers and texts can be written as JSON")
}

fn unreadable(error: &serde_json::Error) -> Status {
    Status::invalid_argument(format!("the agent cannot read this request: {error}"))
}

fn refusal(error: &dyn std::error::Error) -> Status {
    Status::failed_precondition(with_causes(error))
}

fn exiting() -> Status {
    Status::unavailable("the agent is exiting")
}

fn nanoseconds_since_1970() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_nanos() as u64
}
