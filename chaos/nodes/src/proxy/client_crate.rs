//! Makes calls through `toxiproxy_rust`.
//!
//! The crate blocks, must not be created or dropped in async code, ignores HTTP statuses, has a fixed timeout of 30 s, and panics on some
//! network errors. It cannot redirect a proxy, update a toxic, remove one of several, or add one with a name of its own or of the type
//! `reset_peer`. Nor can it read a toxic with a value beyond 32 bits, or send a token.

use std::any::Any;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc;
use std::time::Duration;

use proxy::default_name;
use toxiproxy_rust::client::Client;
use toxiproxy_rust::proxy::{Proxy, ProxyPack};

use super::remote_call::Call;
use super::{ProxyError, Toxic, ToxicKind};

/// Makes a call, with the result of [`ClientCrate::make`].
type Job = Box<dyn FnOnce(&Client) -> Option<String> + Send>;

pub(super) struct ClientCrate {
    server: SocketAddr,
    timeout: Duration,
    is_usable: bool,
    /// Absent after a panic or a timeout, which leave the lock inside the client poisoned or taken.
    client: Cell<Option<Client>>,
}

impl ClientCrate {
    pub(super) fn new(server: SocketAddr, timeout: Duration, needs_token: bool) -> Self {
        Self { server, timeout, is_usable: !needs_token, client: Cell::new(None) }
    }

    /// Returns the response to a read as JSON, and an empty text for a change, even if the server has refused it. `None` if the crate
    /// cannot make the call, or has failed.
    pub(super) fn make(&self, call: Call<'_>, action: &str) -> Result<Option<String>, ProxyError> {
        let Some(job) = job(call).filter(|_| self.is_usable) else {
            return Ok(None);
        };
        let client = self.client.take().unwrap_or_else(|| Client::new(self.server));
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            scenario::panics::ignore_this_thread();
            // After the timeout, nobody waits for the result.
            let _ = sender.send(catch_unwind(AssertUnwindSafe(|| (job(&client), client))));
        });
        let server = self.server.to_string();
        match receiver.recv_timeout(self.timeout) {
            Ok(Ok((response, client))) => {
                self.client.set(Some(client));
                Ok(response)
            }
            Ok(Err(panic)) => Err(ProxyError::ClientPanicked {
                server,
                action: action.to_owned(),
                why: panic_message(&*panic),
            }),
            Err(_) => {
                Err(ProxyError::Unreachable { server, why: format!("no response within {:?}", self.timeout) })
            }
        }
    }
}

/// How the crate makes a call; `None` if it has no method for it.
fn job(call: Call<'_>) -> Option<Job> {
    Some(match call {
        Call::Version => Box::new(|client| client.version().ok()),
        Call::List => Box::new(|client| {
            let all = client.all().ok()?.into_iter();
            let all: BTreeMap<_, _> = all.map(|(name, proxy)| (name, proxy.proxy_pack)).collect();
            serde_json::to_string(&all).ok()
        }),
        Call::Get(name) => {
            let name = name.to_owned();
            Box::new(move |client| serde_json::to_string(&client.find_proxy(&name).ok()?.proxy_pack).ok())
        }
        Call::Create { name, listen, upstream } => {
            let proxy = ProxyPack::new(name.to_owned(), listen.to_owned(), upstream.to_owned());
            Box::new(|client| {
                // The crate may fail to parse a response although the proxy exists. Reading back decides.
                let _ = client.populate(vec![proxy]);
                Some(String::new())
            })
        }
        Call::SetEnabled(name, true) => change(name, |proxy| proxy.enable().is_ok()),
        Call::SetEnabled(name, false) => change(name, |proxy| proxy.disable().is_ok()),
        Call::Delete(name) => change(name, |proxy| proxy.delete().is_ok()),
        Call::AddToxic(name, toxic) if toxic.name == default_name(toxic.kind.type_name(), toxic.stream) => {
            let toxic = toxic.clone();
            change(name, move |proxy| add_to(proxy, &toxic))
        }
        Call::RemoveToxic(name, toxic) => {
            let toxic = toxic.to_owned();
            change(name, move |proxy| {
                let is_only_one = proxy.proxy_pack.toxics.iter().all(|other| other.name == toxic);
                is_only_one && proxy.delete_all_toxics().is_ok()
            })
        }
        Call::ResetAll => Box::new(|client| client.reset().is_ok().then(String::new)),
        Call::AddToxic(..) | Call::UpdateToxic(..) | Call::Redirect { .. } => return None,
    })
}

/// A change of the proxy with this name. `send` returns whether it has sent the request.
fn change(name: &str, send: impl FnOnce(&Proxy) -> bool + Send + 'static) -> Job {
    let name = name.to_owned();
    Box::new(move |client| send(&client.find_proxy(&name).ok()?).then(String::new))
}

fn add_to(proxy: &Proxy, toxic: &Toxic) -> bool {
    let Toxic { stream, toxicity, kind, .. } = toxic;
    let values: Option<Vec<u32>> =
        kind.attributes().into_iter().map(|(_, value)| u32::try_from(value).ok()).collect();
    let (Some(values), stream, toxicity) = (values, stream.to_string(), *toxicity) else {
        return false;
    };
    match (kind, values.as_slice()) {
        (ToxicKind::Latency { .. }, &[latency, jitter]) => {
            proxy.with_latency(stream, latency, jitter, toxicity)
        }
        (ToxicKind::Bandwidth { .. }, &[rate]) => proxy.with_bandwidth(stream, rate, toxicity),
        (ToxicKind::SlowClose { .. }, &[delay]) => proxy.with_slow_close(stream, delay, toxicity),
        (ToxicKind::Timeout { .. }, &[timeout]) => proxy.with_timeout(stream, timeout, toxicity),
        (ToxicKind::Slicer { .. }, &[average, variation, delay]) => {
            proxy.with_slicer(stream, average, variation, delay, toxicity)
        }
        (ToxicKind::LimitData { .. }, &[bytes]) => proxy.with_limit_data(stream, bytes, toxicity),
        _ => return false,
    };
    true
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "no panic message".to_owned())
}
