//! One interface to all implementations.
//!
//! It is an enum, not a trait object: the calls are async, and there is no need for other implementations.

use std::net::SocketAddr;
use std::sync::Arc;

use super::request::ProxyRequest;
use super::{Counters, Embedded, ManualChanges, OnHosts, ProxyError, ProxyInfo, Remote, Toxic};
use crate::agent::Agent;

/// Where the fault proxies run.
#[derive(Debug)]
pub enum FaultProxy {
    /// In this process.
    Embedded(Embedded),
    /// In this process for clients, and beside each node for its connections to others.
    OnHosts(OnHosts),
    /// A running toxiproxy-server.
    Remote(Remote),
}

/// Calls the method of the current implementation, or sends the request of that name to the hosts.
macro_rules! delegate {
    ($self:ident.$method:ident($($argument:expr),*), $request:expr) => {
        match $self {
            Self::Embedded(embedded) => embedded.$method($($argument),*).await,
            Self::OnHosts(hosts) => hosts.call($request).await,
            Self::Remote(remote) => remote.$method($($argument),*).await,
        }
    };
}

impl FaultProxy {
    /// Uses proxies in this process. All their randomness comes from `seed`.
    pub fn embedded(seed: u64) -> Self {
        Self::Embedded(Embedded::new(seed))
    }

    /// Proxies for nodes on several hosts: those of a node's outgoing links run beside it, those of clients
    /// here. There is one agent for each node, in the order of the nodes.
    pub fn on_hosts(seed: u64, agents: Vec<Agent>) -> Self {
        Self::OnHosts(OnHosts::new(seed, agents))
    }

    /// Uses the toxiproxy-server at `url` (`http://host:port` or `host:port`), which must be running.
    pub async fn remote(url: &str) -> Result<Self, ProxyError> {
        Remote::connect(url).await.map(Self::Remote)
    }

    /// Whether `reset_peer` also resets connections that are already open. The Go server closes those with FIN.
    pub(crate) fn resets_open_connections(&self) -> bool {
        matches!(self, Self::Embedded(_) | Self::OnHosts(_))
    }

    /// Whether connections can share a [budget](Toxic::budget) of bandwidth.
    pub(crate) fn has_budgets(&self) -> bool {
        !matches!(self, Self::Remote(_))
    }

    /// The changes through the HTTP API, if the run serves it.
    pub fn manual_changes(&self) -> Option<Arc<ManualChanges>> {
        match self {
            Self::Embedded(embedded) => embedded.manual_changes(),
            Self::OnHosts(_) | Self::Remote(_) => None,
        }
    }

    /// Whether the proxies [count](Self::counters) their traffic.
    pub(crate) fn has_counters(&self) -> bool {
        !matches!(self, Self::Remote(_))
    }

    /// Creates an enabled proxy to `upstream` on a free loopback port and returns its address.
    ///
    /// The port is on the machine where the proxy runs; use [`Self::create_at`] for another address.
    pub async fn create(&self, name: &str, upstream: &str) -> Result<SocketAddr, ProxyError> {
        self.create_at(name, "127.0.0.1:0", upstream).await
    }

    /// Creates an enabled proxy that listens on `listen`; port 0 picks a free port.
    pub async fn create_at(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
    ) -> Result<SocketAddr, ProxyError> {
        delegate!(
            self.create_at(name, listen, upstream),
            ProxyRequest::CreateAt(name.to_owned(), listen.to_owned(), upstream.to_owned())
        )
    }

    /// Opens the listener, or closes it and all connections. A disabled proxy refuses new connections.
    pub async fn set_enabled(&self, proxy: &str, enabled: bool) -> Result<(), ProxyError> {
        delegate!(self.set_enabled(proxy, enabled), ProxyRequest::SetEnabled(proxy.to_owned(), enabled))
    }

    /// Changes the upstream of a proxy, and its listen address if one is given, which needs a fixed port. Closes the
    /// proxy's connections; keeps its toxics and whether it is enabled.
    pub async fn redirect(
        &self,
        proxy: &str,
        listen: Option<&str>,
        upstream: &str,
    ) -> Result<(), ProxyError> {
        delegate!(
            self.redirect(proxy, listen, upstream),
            ProxyRequest::Redirect(proxy.to_owned(), listen.map(str::to_owned), upstream.to_owned())
        )
    }

    /// Adds a toxic after the existing ones, on live connections too.
    pub async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        delegate!(self.add_toxic(proxy, toxic), ProxyRequest::AddToxic(proxy.to_owned(), toxic))
    }

    /// Changes the attributes or toxicity of the toxic with that name. Type and stream cannot change.
    pub async fn update_toxic(&self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        delegate!(self.update_toxic(proxy, toxic), ProxyRequest::UpdateToxic(proxy.to_owned(), toxic.clone()))
    }

    /// Removes a toxic. Bytes it held are delivered at once; connections on which it dropped bytes (`timeout`) are
    /// closed.
    pub async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        delegate!(
            self.remove_toxic(proxy, toxic),
            ProxyRequest::RemoveToxic(proxy.to_owned(), toxic.to_owned())
        )
    }

    /// The current state of one proxy.
    pub async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        delegate!(self.proxy(name), ProxyRequest::Proxy(name.to_owned()))
    }

    /// The current state of all proxies, ordered by name.
    pub async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        delegate!(self.proxies(), ProxyRequest::Proxies)
    }

    /// Removes all toxics from one proxy and enables it.
    pub async fn reset(&self, proxy: &str) -> Result<(), ProxyError> {
        delegate!(self.reset(proxy), ProxyRequest::Reset(proxy.to_owned()))
    }

    /// Removes all toxics from all proxies of the server and enables them.
    pub async fn reset_all(&self) -> Result<(), ProxyError> {
        delegate!(self.reset_all(), ProxyRequest::ResetAll)
    }

    /// Deletes a proxy and closes its connections.
    pub async fn delete(&self, proxy: &str) -> Result<(), ProxyError> {
        delegate!(self.delete(proxy), ProxyRequest::Delete(proxy.to_owned()))
    }

    /// Deletes all proxies. On a remote server, which others may use too, deletes only those created through this
    /// value.
    pub async fn delete_all(&self) -> Result<(), ProxyError> {
        delegate!(self.delete_all(), ProxyRequest::DeleteAll)
    }

    /// The traffic counters of a proxy since it was created; `None` for a remote server, which has none.
    pub async fn counters(&self, proxy: &str) -> Result<Option<Counters>, ProxyError> {
        match self {
            Self::Embedded(embedded) => embedded.counters(proxy).await.map(Some),
            Self::OnHosts(hosts) => hosts.call(ProxyRequest::Counters(proxy.to_owned())).await.map(Some),
            Self::Remote(remote) => remote.proxy(proxy).await.map(|_| None),
        }
    }

    /// How often a proxy has held back the end of a connection; `None` if it does not say.
    pub(crate) async fn late_closes(&self, proxy: &str) -> Option<u64> {
        match self {
            Self::Embedded(embedded) => embedded.late_closes(proxy).await.ok(),
            Self::OnHosts(hosts) => hosts.call(ProxyRequest::LateCloses(proxy.to_owned())).await.ok(),
            Self::Remote(_) => None,
        }
    }

    /// Deletes the proxies created through this value and waits until they are gone. Later calls fail.
    pub async fn shutdown(&self) {
        match self {
            Self::Embedded(embedded) => embedded.shutdown().await,
            Self::OnHosts(hosts) => hosts.shutdown().await,
            Self::Remote(remote) => remote.shutdown().await,
        }
    }
}
