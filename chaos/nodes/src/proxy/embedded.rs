//! The embedded proxy: all of Toxiproxy's faults, in this process and seeded.
//!
//! When a call that changes something returns, the change is in force on every live connection. The same seed gives the
//! same random numbers. Dropping the proxy closes every listener, connection and task; [`Embedded::shutdown`] also
//! waits for that. Bytes are never reordered, and lost only where a toxic drops them.
//!
//! It differs from the Go server on purpose in these points:
//!
//! * `latency` delays an end of stream like data, and `timeout` hides it, because a cut or jammed link must not reveal
//!   that the other side has died.
//! * `timeout` closes a connection after its time even if data keeps arriving.
//! * `reset_peer` also resets connections that are already open.
//! * A half-closed connection still gets its response.
//! * A disabled proxy keeps its port.
//! * Without a host, a proxy listens on IPv4.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, PoisonError};

use hosts::sockets::Callers;
use proxy::{ProxyChange, Registry, check_name};
use tokio::net::TcpListener;

use super::api::ApiTask;
use super::{Counters, ManualChanges, ProxyError, ProxyInfo, Toxic};

/// A fault proxy server in this process. Connections run on the tokio runtime on which their proxy was created.
#[derive(Debug)]
pub struct Embedded {
    registry: Arc<Registry>,
    apis: std::sync::Mutex<Vec<ApiTask>>,
    manual_changes: OnceLock<Arc<ManualChanges>>,
}

impl Embedded {
    /// A server without proxies. All randomness (toxicity, jitter, slicing) comes from `seed`.
    pub fn new(seed: u64) -> Self {
        Self::admitting(Callers::default(), seed)
    }

    /// Like `new`, but only `callers` may use the proxies.
    pub(crate) fn admitting(callers: Callers, seed: u64) -> Self {
        Self {
            registry: Arc::new(Registry::new(callers, seed)),
            apis: std::sync::Mutex::default(),
            manual_changes: OnceLock::new(),
        }
    }

    /// Creates an enabled proxy and returns its address; port 0 in `listen` picks a free port.
    pub async fn create_at(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
    ) -> Result<SocketAddr, ProxyError> {
        check_name("proxy", name)?;
        self.registry.create(name, listen, upstream, true).await?.listen.parse().map_err(|error| {
            ProxyError::Invalid { what: format!("proxy `{name}` has an invalid address: {error}") }
        })
    }

    /// Opens or closes the listener; closing also cuts all connections.
    pub async fn set_enabled(&self, proxy: &str, enabled: bool) -> Result<(), ProxyError> {
        let change = ProxyChange { enabled: Some(enabled), ..ProxyChange::default() };
        self.registry.change(proxy, change).await.map(drop)
    }

    /// Changes the upstream of a proxy, and its listen address if one is given.
    pub async fn redirect(
        &self,
        proxy: &str,
        listen: Option<&str>,
        upstream: &str,
    ) -> Result<(), ProxyError> {
        let change = ProxyChange {
            listen: listen.map(str::to_owned),
            upstream: Some(upstream.to_owned()),
            enabled: None,
        };
        self.registry.change(proxy, change).await.map(drop)
    }

    /// Adds a toxic after the existing ones, on live connections too.
    pub async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        self.registry.add_toxic(proxy, toxic).await
    }

    /// Changes the attributes or toxicity of the toxic with that name. Type and stream cannot change.
    pub async fn update_toxic(&self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        self.registry.update_toxic(proxy, &toxic.name, toxic.toxicity, toxic.kind).await
    }

    /// Removes a toxic; bytes it held are delivered at once.
    pub async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        self.registry.remove_toxic(proxy, toxic).await
    }

    /// The current state of one proxy.
    pub async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        self.registry.proxy(name).await
    }

    /// The current state of all proxies, ordered by name.
    pub async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        self.registry.proxies().await
    }

    /// Removes all toxics from one proxy and enables it.
    pub async fn reset(&self, proxy: &str) -> Result<(), ProxyError> {
        self.registry.reset(Some(proxy)).await
    }

    /// Removes all toxics from all proxies and enables them.
    pub async fn reset_all(&self) -> Result<(), ProxyError> {
        self.registry.reset(None).await
    }

    /// Deletes a proxy and closes its connections.
    pub async fn delete(&self, proxy: &str) -> Result<(), ProxyError> {
        self.registry.delete(proxy).await
    }

    /// Deletes all proxies and closes their connections.
    pub async fn delete_all(&self) -> Result<(), ProxyError> {
        self.registry.delete_all().await
    }

    /// The traffic counters of a proxy since it was created.
    pub async fn counters(&self, proxy: &str) -> Result<Counters, ProxyError> {
        self.registry.counters(proxy).await
    }

    /// How often a proxy has held back the end of a connection.
    pub(crate) async fn late_closes(&self, proxy: &str) -> Result<u64, ProxyError> {
        self.registry.late_closes(proxy).await
    }

    /// Serves Toxiproxy's HTTP API on `listener` until shutdown or drop, so that `toxiproxy-cli` and other clients can
    /// inspect and change these proxies.
    pub fn serve_api(&self, listener: TcpListener) -> std::io::Result<SocketAddr> {
        let addr = listener.local_addr()?;
        let task = ApiTask::start(listener, Arc::clone(&self.registry), self.manual_changes());
        self.apis.lock().unwrap_or_else(PoisonError::into_inner).push(task);
        Ok(addr)
    }

    /// Like [`Self::serve_api`], for the proxies of a run, whose record has to have all changes.
    pub fn serve_api_of_run(&self, listener: TcpListener) -> std::io::Result<SocketAddr> {
        let new = || Arc::new(ManualChanges::new(Arc::clone(&self.registry)));
        self.manual_changes.get_or_init(new);
        self.serve_api(listener)
    }

    pub(super) fn manual_changes(&self) -> Option<Arc<ManualChanges>> {
        self.manual_changes.get().cloned()
    }

    /// Closes every listener, connection and task, and waits for them. Later calls return [`ProxyError::ShutDown`].
    pub async fn shutdown(&self) {
        let apis = std::mem::take(&mut *self.apis.lock().unwrap_or_else(PoisonError::into_inner));
        for api in apis {
            api.stop().await;
        }
        self.registry.close().await;
    }
}
