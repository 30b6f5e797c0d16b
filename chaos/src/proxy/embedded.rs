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

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError};

use hosts::sockets::Callers;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, MutexGuard, mpsc, watch};

use super::api::ApiTask;
use super::connection::{ProxyContext, ToxicSet};
use super::counters::AtomicCounters;
use super::listener::{ProxyListener, reserve_port, resolve};
use super::seed::fnv1a;
use super::stage::InstalledToxic;
use super::toxic::check_name;
use super::{Counters, ProxyError, ProxyInfo, Toxic, ToxicKind};

/// A fault proxy server in this process. Connections run on the tokio runtime on which their proxy was created.
#[derive(Debug)]
pub struct Embedded {
    registry: Arc<Registry>,
    apis: std::sync::Mutex<Vec<ApiTask>>,
}

impl Embedded {
    /// A server without proxies. All randomness (toxicity, jitter, slicing) comes from `seed`.
    pub fn new(seed: u64) -> Self {
        Self::admitting(Callers::default(), seed)
    }

    /// The same, with proxies that only these callers may use.
    pub(crate) fn admitting(callers: Callers, seed: u64) -> Self {
        let registry = Registry {
            seed,
            callers,
            state: Mutex::new(State::default()),
        };
        Self {
            registry: Arc::new(registry),
            apis: std::sync::Mutex::default(),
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
        self.registry
            .create(name, listen, upstream, true)
            .await?
            .listen
            .parse()
            .map_err(|error| ProxyError::Invalid {
                what: format!("proxy `{name}` has an invalid address: {error}"),
            })
    }

    /// Opens or closes the listener; closing also cuts all connections.
    pub async fn set_enabled(&self, proxy: &str, enabled: bool) -> Result<(), ProxyError> {
        let change = ProxyChange {
            enabled: Some(enabled),
            ..ProxyChange::default()
        };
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
        self.registry
            .update_toxic(proxy, &toxic.name, toxic.toxicity, toxic.kind)
            .await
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
        let mut state = self.registry.state.lock().await;
        Ok(state.entry(proxy)?.counters.snapshot())
    }

    /// Serves Toxiproxy's HTTP API on `listener` until shutdown or drop, so that `toxiproxy-cli` and other clients can
    /// inspect and change these proxies.
    pub fn serve_api(&self, listener: TcpListener) -> std::io::Result<SocketAddr> {
        let addr = listener.local_addr()?;
        let task = ApiTask::start(listener, Arc::clone(&self.registry));
        self.apis
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(task);
        Ok(addr)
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

/// An update of a proxy; `None` keeps the current value.
#[derive(Debug, Default)]
pub(super) struct ProxyChange {
    pub(super) listen: Option<String>,
    pub(super) upstream: Option<String>,
    pub(super) enabled: Option<bool>,
}

/// The proxies, behind one lock that serializes changes. Traffic never takes it.
#[derive(Debug)]
pub(super) struct Registry {
    seed: u64,
    callers: Callers,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    entries: BTreeMap<String, ProxyEntry>,
    closed: bool,
}

impl State {
    fn entry(&mut self, name: &str) -> Result<&mut ProxyEntry, ProxyError> {
        if self.closed {
            return Err(ProxyError::ShutDown);
        }
        self.entries
            .get_mut(name)
            .ok_or_else(|| ProxyError::ProxyNotFound {
                proxy: name.to_owned(),
            })
    }
}

impl Registry {
    async fn open_state(&self) -> Result<MutexGuard<'_, State>, ProxyError> {
        let state = self.state.lock().await;
        if state.closed {
            Err(ProxyError::ShutDown)
        } else {
            Ok(state)
        }
    }

    pub(super) async fn create(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
        enabled: bool,
    ) -> Result<ProxyInfo, ProxyError> {
        let mut state = self.open_state().await?;
        if state.entries.contains_key(name) {
            return Err(ProxyError::ProxyExists {
                proxy: name.to_owned(),
            });
        }
        let mut entry = ProxyEntry::new(self, name, listen, upstream).await?;
        if enabled {
            entry.open()?;
        }
        let info = entry.info();
        state.entries.insert(name.to_owned(), entry);
        Ok(info)
    }

    /// Like `create`, but replaces a proxy of that name. An identical one is kept, with its toxics.
    pub(super) async fn create_or_replace(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
        enabled: bool,
    ) -> Result<ProxyInfo, ProxyError> {
        if let Ok(existing) = self.proxy(name).await {
            let same_listen = resolve(listen)
                .await
                .is_ok_and(|addr| addr.to_string() == existing.listen);
            if same_listen && existing.upstream == upstream {
                return Ok(existing);
            }
            self.delete(name).await?;
        }
        self.create(name, listen, upstream, enabled).await
    }

    pub(super) async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        Ok(self.open_state().await?.entry(name)?.info())
    }

    pub(super) async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        Ok(self
            .open_state()
            .await?
            .entries
            .values()
            .map(ProxyEntry::info)
            .collect())
    }

    /// Applies an update. A new listen address or upstream closes the proxy's connections.
    pub(super) async fn change(&self, name: &str, change: ProxyChange) -> Result<ProxyInfo, ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(name)?;
        let enabled = change.enabled.unwrap_or(entry.listener.is_open());
        if let Some(listen) = change.listen {
            entry.change_listen_addr(&listen).await?;
        }
        if let Some(upstream) = change.upstream.filter(|upstream| *upstream != entry.upstream) {
            entry.listener.close(entry.listen).await;
            entry.upstream = upstream;
        }
        if enabled {
            entry.open()?;
        } else {
            entry.listener.close(entry.listen).await;
        }
        Ok(entry.info())
    }

    pub(super) async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(proxy)?;
        if entry
            .toxics
            .iter()
            .any(|installed| installed.toxic.name == toxic.name)
        {
            return Err(ProxyError::ToxicExists {
                proxy: proxy.to_owned(),
                toxic: toxic.name,
            });
        }
        let id = entry.next_id();
        entry.toxics.push(Arc::new(InstalledToxic {
            toxic,
            id,
            revision: id,
        }));
        entry.publish_toxics().await;
        Ok(())
    }

    pub(super) async fn update_toxic(
        &self,
        proxy: &str,
        toxic: &str,
        toxicity: f32,
        kind: ToxicKind,
    ) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(proxy)?;
        let index = entry.toxic_index(toxic)?;
        let old = Arc::clone(&entry.toxics[index]);
        if old.toxic.kind.type_name() != kind.type_name() {
            return Err(ProxyError::Invalid {
                what: format!(
                    "toxic `{toxic}` of proxy `{proxy}` is of type {} and cannot become {}; remove it and add a new one",
                    old.toxic.kind.type_name(),
                    kind.type_name()
                ),
            });
        }
        let revision = entry.next_id();
        let toxic = Toxic {
            toxicity,
            kind,
            ..old.toxic.clone()
        };
        entry.toxics[index] = Arc::new(InstalledToxic {
            toxic,
            id: old.id,
            revision,
        });
        entry.publish_toxics().await;
        Ok(())
    }

    pub(super) async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(proxy)?;
        let index = entry.toxic_index(toxic)?;
        entry.toxics.remove(index);
        entry.publish_toxics().await;
        Ok(())
    }

    /// Resets one proxy, or all.
    pub(super) async fn reset(&self, only: Option<&str>) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        if let Some(name) = only {
            return state.entry(name)?.reset().await;
        }
        // If one proxy cannot reopen, still reset the others.
        let mut result = Ok(());
        for entry in state.entries.values_mut() {
            result = result.and(entry.reset().await);
        }
        result
    }

    pub(super) async fn delete(&self, name: &str) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(name)?;
        entry.listener.close(entry.listen).await;
        state.entries.remove(name);
        Ok(())
    }

    async fn delete_all(&self) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        state.clear().await;
        Ok(())
    }

    async fn close(&self) {
        let mut state = self.state.lock().await;
        state.closed = true;
        state.clear().await;
    }
}

impl State {
    async fn clear(&mut self) {
        for entry in self.entries.values_mut() {
            entry.listener.close(entry.listen).await;
        }
        self.entries.clear();
    }
}

/// One proxy.
#[derive(Debug)]
struct ProxyEntry {
    seed: u64,
    callers: Callers,
    name: String,
    listen: SocketAddr,
    upstream: String,
    listener: ProxyListener,
    toxics: Vec<Arc<InstalledToxic>>,
    changes: watch::Sender<Arc<ToxicSet>>,
    /// Closes when no connection uses the current toxics any more, which can happen only after they were replaced.
    users: mpsc::Receiver<Infallible>,
    counters: Arc<AtomicCounters>,
    last_id: u64,
}

impl ProxyEntry {
    async fn new(registry: &Registry, name: &str, listen: &str, upstream: &str) -> Result<Self, ProxyError> {
        let (socket, addr) = reserve_port(listen).await.map_err(|source| ProxyError::Listen {
            proxy: name.to_owned(),
            listen: listen.to_owned(),
            source,
        })?;
        let (in_use, users) = mpsc::channel(1);
        let (changes, _) = watch::channel(Arc::new(ToxicSet {
            toxics: Vec::new(),
            in_use,
        }));
        Ok(Self {
            seed: registry.seed,
            callers: registry.callers.clone(),
            name: name.to_owned(),
            listen: addr,
            upstream: upstream.to_owned(),
            listener: ProxyListener::Closed {
                reserved: Some(socket),
            },
            toxics: Vec::new(),
            changes,
            users,
            counters: Arc::default(),
            last_id: 0,
        })
    }

    fn info(&self) -> ProxyInfo {
        ProxyInfo {
            name: self.name.clone(),
            listen: self.listen.to_string(),
            upstream: self.upstream.clone(),
            enabled: self.listener.is_open(),
            toxics: self
                .toxics
                .iter()
                .map(|installed| installed.toxic.clone())
                .collect(),
        }
    }

    fn open(&mut self) -> Result<(), ProxyError> {
        let context = ProxyContext {
            seed: self.seed,
            proxy: fnv1a(self.name.bytes()),
            upstream: self.upstream.clone(),
            callers: self.callers.clone(),
            counters: Arc::clone(&self.counters),
            toxics: self.changes.subscribe(),
        };
        self.listener
            .open(self.listen, Arc::new(context))
            .map_err(|source| ProxyError::Listen {
                proxy: self.name.clone(),
                listen: self.listen.to_string(),
                source,
            })
    }

    async fn change_listen_addr(&mut self, listen: &str) -> Result<(), ProxyError> {
        let failed = |source| ProxyError::Listen {
            proxy: self.name.clone(),
            listen: listen.to_owned(),
            source,
        };
        if resolve(listen).await.map_err(failed)? == self.listen {
            return Ok(());
        }
        let (socket, addr) = reserve_port(listen).await.map_err(failed)?;
        self.listener.close(self.listen).await;
        self.listener = ProxyListener::Closed {
            reserved: Some(socket),
        };
        self.listen = addr;
        Ok(())
    }

    async fn reset(&mut self) -> Result<(), ProxyError> {
        if !self.toxics.is_empty() {
            self.toxics.clear();
            self.publish_toxics().await;
        }
        self.open()
    }

    fn toxic_index(&self, toxic: &str) -> Result<usize, ProxyError> {
        self.toxics
            .iter()
            .position(|installed| installed.toxic.name == toxic)
            .ok_or_else(|| ProxyError::ToxicNotFound {
                proxy: self.name.clone(),
                toxic: toxic.to_owned(),
            })
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Publishes the current toxics and waits until every connection applies them.
    async fn publish_toxics(&mut self) {
        let (in_use, users) = mpsc::channel(1);
        let mut previous_users = std::mem::replace(&mut self.users, users);
        drop(self.changes.send_replace(Arc::new(ToxicSet {
            toxics: self.toxics.clone(),
            in_use,
        })));
        // Nothing is ever sent: this returns when the last connection drops the old version.
        let _ = previous_users.recv().await;
    }
}
