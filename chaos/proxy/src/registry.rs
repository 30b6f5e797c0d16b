//! The proxies of one server by their names, and all changes to them.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use hosts::sockets::Callers;
use tokio::sync::{Mutex, MutexGuard, mpsc, watch};

use super::connection::{ProxyContext, ToxicSet};
use super::counters::AtomicCounters;
use super::listener::{ProxyListener, reserve_port, resolve};
use super::seed::fnv1a;
use super::stage::InstalledToxic;
use super::{Counters, ProxyError, ProxyInfo, Toxic, ToxicKind};

/// An update of a proxy; `None` keeps the current value.
#[derive(Debug, Default)]
pub struct ProxyChange {
    /// The address to listen on.
    pub listen: Option<String>,
    /// The address to forward to.
    pub upstream: Option<String>,
    /// Whether the proxy accepts connections.
    pub enabled: Option<bool>,
}

/// The proxies, behind one lock that serializes changes. Traffic never takes it.
#[derive(Debug)]
pub struct Registry {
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
        self.entries.get_mut(name).ok_or_else(|| ProxyError::ProxyNotFound { proxy: name.to_owned() })
    }
}

impl Registry {
    /// An empty registry. Its proxies admit these callers, and draw all random numbers from `seed`.
    pub fn new(callers: Callers, seed: u64) -> Self {
        Self { seed, callers, state: Mutex::new(State::default()) }
    }

    /// The traffic counters of a proxy since it was created.
    pub async fn counters(&self, proxy: &str) -> Result<Counters, ProxyError> {
        let mut state = self.state.lock().await;
        Ok(state.entry(proxy)?.counters.snapshot())
    }

    /// How often a proxy has held back the end of one direction of a connection for `slow_close`.
    pub async fn late_closes(&self, proxy: &str) -> Result<u64, ProxyError> {
        let mut state = self.state.lock().await;
        Ok(state.entry(proxy)?.counters.late_closes.load(Relaxed))
    }

    async fn open_state(&self) -> Result<MutexGuard<'_, State>, ProxyError> {
        let state = self.state.lock().await;
        if state.closed { Err(ProxyError::ShutDown) } else { Ok(state) }
    }

    /// Creates a proxy.
    pub async fn create(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
        enabled: bool,
    ) -> Result<ProxyInfo, ProxyError> {
        let mut state = self.open_state().await?;
        if state.entries.contains_key(name) {
            return Err(ProxyError::ProxyExists { proxy: name.to_owned() });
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
    pub async fn create_or_replace(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
        enabled: bool,
    ) -> Result<ProxyInfo, ProxyError> {
        if let Ok(existing) = self.proxy(name).await {
            let same_listen = resolve(listen).await.is_ok_and(|addr| addr.to_string() == existing.listen);
            if same_listen && existing.upstream == upstream {
                return Ok(existing);
            }
            self.delete(name).await?;
        }
        self.create(name, listen, upstream, enabled).await
    }

    /// The current state of one proxy.
    pub async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        Ok(self.open_state().await?.entry(name)?.info())
    }

    /// The current state of all proxies, ordered by name.
    pub async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        Ok(self.open_state().await?.entries.values().map(ProxyEntry::info).collect())
    }

    /// Applies an update. A new listen address or upstream closes the proxy's connections.
    pub async fn change(&self, name: &str, change: ProxyChange) -> Result<ProxyInfo, ProxyError> {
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

    /// Adds a toxic after the existing ones.
    pub async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let budget = toxic.budget.as_ref().map(|name| {
            let mut others = state.entries.values().flat_map(|entry| &entry.toxics);
            let sharing = others.find(|other| other.toxic.budget.as_ref() == Some(name));
            sharing.and_then(|other| other.budget.clone()).unwrap_or_default()
        });
        let entry = state.entry(proxy)?;
        if entry.toxics.iter().any(|installed| installed.toxic.name == toxic.name) {
            return Err(ProxyError::ToxicExists { proxy: proxy.to_owned(), toxic: toxic.name });
        }
        let id = entry.next_id();
        entry.toxics.push(Arc::new(InstalledToxic { toxic, id, revision: id, budget }));
        entry.publish_toxics().await;
        Ok(())
    }

    /// Changes the toxicity and the attributes of a toxic.
    pub async fn update_toxic(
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
        let toxic = Toxic { toxicity, kind, ..old.toxic.clone() };
        entry.toxics[index] =
            Arc::new(InstalledToxic { toxic, id: old.id, revision, budget: old.budget.clone() });
        entry.publish_toxics().await;
        Ok(())
    }

    /// Removes a toxic.
    pub async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(proxy)?;
        let index = entry.toxic_index(toxic)?;
        entry.toxics.remove(index);
        entry.publish_toxics().await;
        Ok(())
    }

    /// Resets one proxy, or all.
    pub async fn reset(&self, only: Option<&str>) -> Result<(), ProxyError> {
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

    /// Deletes a proxy and closes its connections.
    pub async fn delete(&self, name: &str) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        let entry = state.entry(name)?;
        entry.listener.close(entry.listen).await;
        state.entries.remove(name);
        Ok(())
    }

    /// Deletes all proxies.
    pub async fn delete_all(&self) -> Result<(), ProxyError> {
        let mut state = self.open_state().await?;
        state.clear().await;
        Ok(())
    }

    /// Deletes all proxies, and refuses later calls.
    pub async fn close(&self) {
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
        let (changes, _) = watch::channel(Arc::new(ToxicSet { toxics: Vec::new(), in_use }));
        Ok(Self {
            seed: registry.seed,
            callers: registry.callers.clone(),
            name: name.to_owned(),
            listen: addr,
            upstream: upstream.to_owned(),
            listener: ProxyListener::Closed { reserved: Some(socket) },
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
            toxics: self.toxics.iter().map(|installed| installed.toxic.clone()).collect(),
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
        self.listener.open(self.listen, Arc::new(context)).map_err(|source| ProxyError::Listen {
            proxy: self.name.clone(),
            listen: self.listen.to_string(),
            source,
        })
    }

    async fn change_listen_addr(&mut self, listen: &str) -> Result<(), ProxyError> {
        let failed =
            |source| ProxyError::Listen { proxy: self.name.clone(), listen: listen.to_owned(), source };
        if resolve(listen).await.map_err(failed)? == self.listen {
            return Ok(());
        }
        let (socket, addr) = reserve_port(listen).await.map_err(failed)?;
        self.listener.close(self.listen).await;
        self.listener = ProxyListener::Closed { reserved: Some(socket) };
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
            .ok_or_else(|| ProxyError::ToxicNotFound { proxy: self.name.clone(), toxic: toxic.to_owned() })
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Publishes the current toxics and waits until every connection applies them.
    async fn publish_toxics(&mut self) {
        let (in_use, users) = mpsc::channel(1);
        let mut previous_users = std::mem::replace(&mut self.users, users);
        drop(self.changes.send_replace(Arc::new(ToxicSet { toxics: self.toxics.clone(), in_use })));
        // Nothing is ever sent: this returns when the last connection drops the old version.
        let _ = previous_users.recv().await;
    }
}
