//! Controls a running toxiproxy-server.
//!
//! The HTTP clients block, so they run on a thread of their own, which handles one call at a time.

use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use proxy::check_name;
use tokio::sync::oneshot;

use super::remote_worker::Worker;
use super::{ProxyError, ProxyInfo, Toxic, server_address};

type Job = Box<dyn FnOnce(&mut Worker) + Send>;

/// A client of a toxiproxy-server.
///
/// Dropping it deletes the proxies created through it, in the background; [`Remote::shutdown`] waits for that.
#[derive(Debug)]
pub struct Remote {
    thread: Mutex<Option<Thread>>,
}

#[derive(Debug)]
struct Thread {
    jobs: mpsc::Sender<Job>,
    handle: JoinHandle<()>,
}

impl Remote {
    /// Resolves the server's address and checks that it responds.
    pub async fn connect(url: &str) -> Result<Self, ProxyError> {
        let url_owned = url.to_owned();
        let resolved = tokio::task::spawn_blocking(move || server_address::resolve(&url_owned)).await;
        let server = resolved.map_err(|_| ProxyError::ShutDown)??;
        let (jobs, queue) = mpsc::channel::<Job>();
        let handle = std::thread::Builder::new()
            .name("toxiproxy-client".to_owned())
            .spawn(move || {
                let mut worker = Worker::new(server);
                while let Ok(job) = queue.recv() {
                    job(&mut worker);
                }
                // An error can no longer be reported, and a stopped server has nothing left to delete.
                let _ = worker.delete_created();
            })
            .map_err(|error| ProxyError::Invalid {
                what: format!("cannot start a thread for the toxiproxy client: {error}"),
            })?;
        let remote = Self { thread: Mutex::new(Some(Thread { jobs, handle })) };
        remote.call("report its version", |worker| worker.version()).await?;
        Ok(remote)
    }

    /// Creates an enabled proxy and returns its address.
    pub async fn create_at(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
    ) -> Result<SocketAddr, ProxyError> {
        check_name("proxy", name)?;
        let (name, listen, upstream) = (name.to_owned(), listen.to_owned(), upstream.to_owned());
        self.call(format!("create proxy `{name}`"), move |worker| worker.create(&name, &listen, &upstream))
            .await
    }

    /// Opens or closes the listener; closing also cuts all connections.
    pub async fn set_enabled(&self, proxy: &str, enabled: bool) -> Result<(), ProxyError> {
        let proxy = proxy.to_owned();
        let verb = if enabled { "enable" } else { "disable" };
        self.call(format!("{verb} proxy `{proxy}`"), move |worker| worker.set_enabled(&proxy, enabled)).await
    }

    /// Changes the upstream of a proxy, and its listen address if one is given.
    pub async fn redirect(
        &self,
        proxy: &str,
        listen: Option<&str>,
        upstream: &str,
    ) -> Result<(), ProxyError> {
        let (proxy, listen, upstream) = (proxy.to_owned(), listen.map(str::to_owned), upstream.to_owned());
        self.call(format!("redirect proxy `{proxy}`"), move |worker| {
            worker.redirect(&proxy, listen.as_deref(), &upstream)
        })
        .await
    }

    /// Adds a toxic after the existing ones.
    pub async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        let proxy = proxy.to_owned();
        let action = format!("add toxic `{}` to proxy `{proxy}`", toxic.name);
        self.call(action, move |worker| worker.add_toxic(&proxy, &toxic)).await
    }

    /// Changes the attributes or toxicity of the toxic with that name.
    pub async fn update_toxic(&self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        let (proxy, toxic) = (proxy.to_owned(), toxic.clone());
        let action = format!("update toxic `{}` of proxy `{proxy}`", toxic.name);
        self.call(action, move |worker| worker.update_toxic(&proxy, &toxic)).await
    }

    /// Removes a toxic.
    pub async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        check_name("toxic", toxic)?;
        let (proxy, toxic) = (proxy.to_owned(), toxic.to_owned());
        let action = format!("remove toxic `{toxic}` from proxy `{proxy}`");
        self.call(action, move |worker| worker.remove_toxic(&proxy, &toxic)).await
    }

    /// The current state of one proxy.
    pub async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        let name = name.to_owned();
        self.call(format!("show proxy `{name}`"), move |worker| worker.proxy(&name)).await
    }

    /// The current state of all proxies of the server, ordered by name.
    pub async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        self.call("list its proxies", |worker| worker.proxies()).await
    }

    /// Removes all toxics from one proxy and enables it.
    pub async fn reset(&self, proxy: &str) -> Result<(), ProxyError> {
        let proxy = proxy.to_owned();
        self.call(format!("reset proxy `{proxy}`"), move |worker| worker.reset(&proxy)).await
    }

    /// Removes all toxics from all proxies of the server and enables them.
    pub async fn reset_all(&self) -> Result<(), ProxyError> {
        self.call("reset all proxies", |worker| worker.reset_all()).await
    }

    /// Deletes a proxy and closes its connections.
    pub async fn delete(&self, proxy: &str) -> Result<(), ProxyError> {
        let proxy = proxy.to_owned();
        self.call(format!("delete proxy `{proxy}`"), move |worker| worker.delete(&proxy)).await
    }

    /// Deletes the proxies created through this value.
    pub async fn delete_all(&self) -> Result<(), ProxyError> {
        self.call("delete the proxies created here", |worker| worker.delete_created()).await
    }

    /// Deletes the proxies created through this value and waits for the thread to end.
    pub async fn shutdown(&self) {
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(Thread { jobs, handle }) = thread {
            drop(jobs);
            let _ = tokio::task::spawn_blocking(move || handle.join()).await;
        }
    }

    /// Runs one job on the thread. `action` is a verb phrase for error messages: "refused to …".
    async fn call<T: Send + 'static>(
        &self,
        action: impl Into<String>,
        job: impl FnOnce(&mut Worker) -> Result<T, ProxyError> + Send + 'static,
    ) -> Result<T, ProxyError> {
        let action = action.into();
        let (result_sender, result_receiver) = oneshot::channel();
        let job: Job = Box::new(move |worker| {
            worker.action = action;
            // The caller may have stopped waiting.
            let _ = result_sender.send(job(worker));
        });
        {
            let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner);
            let thread = thread.as_ref().ok_or(ProxyError::ShutDown)?;
            thread.jobs.send(job).map_err(|_| ProxyError::ShutDown)?;
        }
        result_receiver.await.map_err(|_| ProxyError::ShutDown)?
    }
}
