//! The client of a store file that is a program: it reads requests and writes answers, as JSON lines.
//!
//! A cluster has two pools of such processes. The pool of the load reaches the nodes through the proxies of the clients. The pool for
//! `status` reaches them directly, so that no fault hides a node from its observer.
//!
//! The program is not trusted. If it ends, hangs or prints anything but a valid answer, its open requests are unknown, it is started
//! again, and a [`ClientBreak`] names it.

mod dispatch;
mod locks;
mod pool;
mod protocol;
mod transactions;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use storefile::model::{Operation, Text};
use storefile::{Placeholders, StoreFile};

use super::step::shown_words;
use super::{answer, programs};
use crate::call::Call;
use crate::outcome::Disposition;
use crate::store::Settings;
use crate::target::{
    BoxFuture, ClientBreak, ClusterView, LockClient, LockOptions, Malformed, NodeStatus, Reply, Target,
    TransactionClient, TransactionOptions, plain_here,
};
use crate::wire::{self, CallError, Cancelled, Carrier, Request, RpcStatus};
use dispatch::{Dispatch, Exchange, Job, PoolConfig};
use pool::{Pool, Spawn};
use protocol::{OPEN_ID, RequestKind};

/// The timeout of operations until a load has named its own.
const USUAL_TIMEOUT: Duration = Duration::from_secs(2);
/// Processes of the load for each node, if a process takes only one request at a time.
const PROCESSES_PER_NODE: usize = 4;

/// The client of a file with `client.command`, with all its settings. It reaches nodes once it has a cluster: see [`Target::for_cluster`].
pub(super) fn client(file: &'static StoreFile, settings: &Settings) -> Arc<dyn Target> {
    Arc::new(Program { file, settings: settings.clone(), pools: None })
}

#[derive(Debug)]
struct Program {
    file: &'static StoreFile,
    settings: Settings,
    pools: Option<Arc<Pools>>,
}

impl Target for Program {
    fn scheme(&self) -> &'static str {
        &self.file.name
    }

    fn for_cluster(&self, cluster: &ClusterView) -> Option<Arc<dyn Target>> {
        let pools = Pools {
            file: self.file,
            settings: self.settings.clone(),
            cluster: cluster.clone(),
            has_status: self.file.operations().contains(&Operation::Status),
            next_id: AtomicU64::new(OPEN_ID + 1),
            running: Mutex::new(Running::new(USUAL_TIMEOUT)),
        };
        Some(Arc::new(Program {
            file: self.file,
            settings: self.settings.clone(),
            pools: Some(Arc::new(pools)),
        }))
    }

    fn start_client(&self, timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let pools = self.pools.as_ref();
            pools.ok_or("the client program has no cluster")?.start(timeout).await
        })
    }

    fn restart_client(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let Some(pools) = &self.pools else {
                return false;
            };
            let timeout = pools.stop();
            pools.start(timeout).await.is_ok()
        })
    }

    fn client_breaks(&self) -> Vec<ClientBreak> {
        let pools = self.pools.iter().flat_map(|pools| pools.started());
        let mut breaks: Vec<ClientBreak> =
            pools.flat_map(|pool| pool.dispatch().breaks(Instant::now())).collect();
        if let Some(pools) = &self.pools {
            breaks.extend_from_slice(&lock(&pools.running).earlier_breaks);
        }
        breaks.sort_by_key(|one| one.from);
        breaks
    }

    fn client_processes(&self) -> Vec<u32> {
        let of_load = |pools: &Arc<Pools>| lock(&pools.running).pools[PoolKind::Load as usize].clone();
        let pool = self.pools.as_ref().and_then(of_load);
        pool.map_or_else(Vec::new, |pool| pool.pids())
    }

    fn client_cpu(&self) -> record::Nanos {
        self.pools.as_ref().map_or(0, |pools| lock(&pools.running).cpu())
    }

    fn carrier(&self, address: &str) -> Option<Arc<dyn Carrier>> {
        Some(Arc::new(ProgramCarrier {
            route: self.pools.as_ref().and_then(|pools| Route::to(pools, address)),
            last: Mutex::default(),
        }))
    }

    fn locks(&self, address: &str, options: &LockOptions) -> Option<Box<dyn LockClient>> {
        let route = Route::to(self.pools.as_ref()?, address)?;
        Some(Box::new(locks::Locks { route, options: options.clone() }))
    }

    fn transactions(
        &self,
        address: &str,
        options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        Some(Box::new(transactions::Transactions {
            route: Route::to(self.pools.as_ref()?, address)?,
            timeout: options.timeout,
        }))
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        answer::decode(call, body)
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        answer::disposition(status)
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        answer::probed(body)
    }
}

/// One of the two pools.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PoolKind {
    Load,
    Status,
}

/// The processes for one cluster. Each pool starts when it is needed first.
#[derive(Debug)]
struct Pools {
    file: &'static StoreFile,
    settings: Settings,
    cluster: ClusterView,
    has_status: bool,
    next_id: AtomicU64,
    running: Mutex<Running>,
}

#[derive(Debug)]
struct Running {
    timeout: Duration,
    /// The pools, indexed by [`PoolKind`].
    pools: [Option<Arc<Pool>>; 2],
    /// The breaks of the pools that were stopped.
    earlier_breaks: Vec<ClientBreak>,
    /// The CPU time of the pools of the load that were stopped.
    earlier_cpu: record::Nanos,
}

impl Running {
    fn new(timeout: Duration) -> Running {
        let pools = [None, None];
        Running { timeout, pools, earlier_breaks: Vec::new(), earlier_cpu: 0 }
    }

    fn cpu(&self) -> record::Nanos {
        self.earlier_cpu + self.pools[PoolKind::Load as usize].as_ref().map_or(0, |pool| pool.cpu())
    }
}

impl Pools {
    /// Waits until all processes have answered `open`. Processes that were given another timeout are replaced.
    async fn start(&self, timeout: Duration) -> Result<(), String> {
        {
            let mut running = lock(&self.running);
            if running.timeout != timeout {
                *running = Running::new(timeout);
            }
        }
        // One pool after the other, because the first start may compile the program.
        for kind in [PoolKind::Load].into_iter().chain(self.has_status.then_some(PoolKind::Status)) {
            let opened = self.pool(kind).opened().await;
            opened.map_err(|what| self.not_started(&what))?;
        }
        Ok(())
    }

    /// Ends all processes. Returns the timeout that they were told.
    fn stop(&self) -> Duration {
        let mut running = lock(&self.running);
        running.earlier_cpu = running.cpu();
        for pool in std::mem::take(&mut running.pools).into_iter().flatten() {
            let breaks = pool.dispatch().breaks(Instant::now());
            running.earlier_breaks.extend(breaks);
        }
        running.timeout
    }

    fn not_started(&self, what: &str) -> String {
        let mut text = format!(
            "{what}\n  command ({}): {}",
            self.cite(),
            record::format::command(&self.words_by(shown_words))
        );
        if let Some(install) = &self.file.install {
            text += &format!("\n  if something is missing: {install}");
        }
        text
    }

    fn cite(&self) -> String {
        let command = self.file.client.command.as_ref();
        self.file.cite(command.and_then(|command| command.location()))
    }

    fn words(&self) -> Vec<String> {
        self.words_by(Placeholders::words_with)
    }

    /// The command, whose placeholders `fill` replaces.
    fn words_by(&self, fill: fn(&Placeholders, usize, &[Text], &[String]) -> Vec<String>) -> Vec<String> {
        let command = self.file.client.command.as_ref();
        let placeholders = Placeholders {
            here: plain_here(self.file, self.cluster.folder.as_deref()),
            ..Placeholders::without_nodes(self.file, &self.settings)
        };
        let mut words = command.map_or_else(Vec::new, |command| fill(&placeholders, 0, command, &[]));
        if let Some(name) = words.first_mut()
            && let Some(path) = programs::find(&self.cluster.installed, &placeholders, 0, name)
        {
            *name = path;
        }
        words
    }

    fn started(&self) -> Vec<Arc<Pool>> {
        lock(&self.running).pools.iter().flatten().cloned().collect()
    }

    fn pool(&self, kind: PoolKind) -> Arc<Pool> {
        let mut running = lock(&self.running);
        let timeout = running.timeout;
        let pool = running.pools[kind as usize].get_or_insert_with(|| Arc::new(self.new_pool(kind, timeout)));
        Arc::clone(pool)
    }

    fn new_pool(&self, kind: PoolKind, timeout: Duration) -> Pool {
        let cluster = &self.cluster;
        let (name, processes_per_node, prefix) = match kind {
            PoolKind::Load => ("load", PROCESSES_PER_NODE, cluster.prefix.as_slice()),
            PoolKind::Status => ("status", 1, cluster.direct_prefix.as_slice()),
        };
        let mut nodes = cluster.nodes.clone();
        for node in &mut nodes {
            if !prefix.is_empty() {
                node.addresses.clone_from(&node.own_addresses);
            } else if kind == PoolKind::Load {
                node.addresses[0].clone_from(&node.endpoint);
            }
        }
        let ports: Vec<&str> = self.file.port_list().iter().map(|port| port.name).collect();
        let spawn = Spawn {
            installed: cluster.installed.clone(),
            words: [prefix, &self.words()].concat(),
            open: protocol::open(&nodes, &ports, &self.settings, timeout),
            logs: cluster.folder.as_ref().map(|folder| folder.join("clients")),
            name,
            directory: self.file.here(),
        };
        let config = PoolConfig { nodes: nodes.len(), processes_per_node, timeout, cite: self.cite() };
        Pool::start(spawn, Dispatch::new(config))
    }
}

/// The node at an address.
#[derive(Debug)]
struct Route {
    pools: Arc<Pools>,
    node: usize,
    /// Whether the load uses this address. Without proxies, it is also the real address.
    is_endpoint: bool,
    is_real: bool,
}

impl Route {
    fn to(pools: &Arc<Pools>, address: &str) -> Option<Route> {
        let nodes = pools.cluster.nodes.iter().enumerate();
        let mut routes = nodes.map(|(node, view)| Route {
            pools: Arc::clone(pools),
            node,
            is_endpoint: view.endpoint == address,
            is_real: view.addresses.iter().any(|real| real == address),
        });
        routes.find(|route| route.is_endpoint || route.is_real)
    }

    /// Sends a request to a process of the load, with its `id` and `node` added.
    async fn send(
        &self,
        request_kind: RequestKind,
        mut request: serde_json::Value,
        timeout: Duration,
    ) -> Result<wire::Answer, CallError> {
        let (pools, node, now) = (&self.pools, self.node, Instant::now());
        let id = pools.next_id.fetch_add(1, Ordering::Relaxed);
        request["id"] = id.into();
        request["node"] = pools.cluster.nodes[node].name.as_str().into();
        let (reply, result) = tokio::sync::oneshot::channel();
        let job = Job {
            id,
            node,
            request_kind,
            exchange: Arc::new(Exchange::new(request.to_string())),
            reply: Some(wire::Reply::One(reply)),
            expires: now + timeout / 2,
        };
        pools.pool(PoolKind::Load).dispatch().submit(job, now);
        result.await.unwrap_or_else(|_| Err(CallError::lost("the client program was stopped")))
    }
}

/// The equivalent of a connection to one node, for a client program.
#[derive(Debug)]
struct ProgramCarrier {
    route: Option<Route>,
    last: Mutex<Option<Arc<Exchange>>>,
}

impl Carrier for ProgramCarrier {
    fn start(&self, request: Request, timeout: Duration, reply: wire::Reply) -> u64 {
        let now = Instant::now();
        let refuse = |reply: wire::Reply, reason: &str| {
            reply.send(Err(CallError::not_sent(reason)), now);
            OPEN_ID
        };
        let Some(route) = &self.route else {
            return refuse(reply, "the client program knows no node at this address");
        };
        let (pools, node) = (&route.pools, route.node);
        let id = pools.next_id.fetch_add(1, Ordering::Relaxed);
        let name = &pools.cluster.nodes[node].name;
        let Some((request_kind, line)) = protocol::request(id, name, &request, pools.has_status) else {
            return refuse(reply, "a client program has no such operation");
        };
        let is_direct = !route.is_endpoint || (route.is_real && request_kind == RequestKind::Status);
        let exchange = Arc::new(Exchange::new(line));
        *lock(&self.last) = Some(Arc::clone(&exchange));
        let job = Job {
            id,
            node,
            request_kind,
            exchange,
            reply: Some(reply),
            // With less time left, the request would probably end as unknown.
            expires: now + timeout / 2,
        };
        let pool = pools.pool(if is_direct { PoolKind::Status } else { PoolKind::Load });
        pool.dispatch().submit(job, now);
        id
    }

    fn cancel(&self, number: u64) -> Cancelled {
        let pools = self.route.iter().flat_map(|route| route.pools.started());
        let mut results = pools.map(|pool| pool.dispatch().cancel(number));
        let found = results.find(|result| *result != Cancelled::AlreadyDone);
        found.unwrap_or(Cancelled::AlreadyDone)
    }

    fn last_exchange(&self) -> Option<(String, Option<String>)> {
        let last = lock(&self.last).clone()?;
        Some((last.request.clone(), last.response.get().cloned()))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
