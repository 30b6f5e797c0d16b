//! Proxies for nodes on several hosts.
//!
//! Each proxy runs where its connections begin, which the name of its link says: `n2-n1` is beside node n2,
//! `client-n2` on this machine. So the way to a proxy never crosses the network.

use hosts::sockets::Callers;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::task::JoinSet;

use super::request::{ProxyRequest, handle};
use super::{Embedded, ProxyError};
use crate::agent::{Agent, AgentError, Request};

/// The proxies on this machine, and those on the hosts of the nodes.
///
/// Dropping this value leaves the proxies on other hosts to their agents, which close them when they end.
#[derive(Debug)]
pub struct OnHosts {
    here: Embedded,
    /// The agents, in the order of the nodes.
    agents: Vec<Agent>,
}

impl OnHosts {
    pub(super) fn new(seed: u64, agents: Vec<Agent>) -> Self {
        Self { here: Embedded::admitting(Callers::restricted(), seed), agents }
    }

    /// Sends the request to the host of its proxy, or to all hosts if it is for all proxies.
    pub(super) async fn call<T: DeserializeOwned>(&self, request: ProxyRequest) -> Result<T, ProxyError> {
        let result = self.send(request).await?;
        serde_json::from_value(result).map_err(|error| ProxyError::Invalid {
            what: format!("the result of a request to the proxies cannot be read: {error}"),
        })
    }

    /// Closes the proxies on all hosts. The agents keep running.
    pub(super) async fn shutdown(&self) {
        let ((), elsewhere) = tokio::join!(self.here.shutdown(), self.broadcast(&ProxyRequest::DeleteAll));
        if let Err(error) = elsewhere {
            // An agent that is gone has closed its proxies.
            tracing::debug!("{error}");
        }
    }

    async fn send(&self, request: ProxyRequest) -> Result<Value, ProxyError> {
        request.check()?;
        let Some(proxy) = request.proxy() else {
            let (here, elsewhere) =
                tokio::join!(handle(&self.here, request.clone()), self.broadcast(&request));
            return Ok(joined(here?, elsewhere?));
        };
        match calling_node(proxy).and_then(|node| self.agents.get(node)) {
            Some(agent) => {
                let result = agent.execute(Request::Proxy(request.as_json())).await;
                result.map_err(|error| proxy_error(proxy, error))
            }
            None => handle(&self.here, request).await,
        }
    }

    /// Sends the request to all other hosts at once. If it fails on one, the others still finish.
    async fn broadcast(&self, request: &ProxyRequest) -> Result<Vec<Value>, ProxyError> {
        let calls = self.agents.iter().cloned().map(|agent| {
            let request = Request::Proxy(request.as_json());
            async move { agent.execute::<Value>(request).await }
        });
        let results = calls.collect::<JoinSet<_>>().join_all().await;
        let results: Result<Vec<Value>, AgentError> = results.into_iter().collect();
        results.map_err(ProxyError::Agent)
    }
}

/// Merges the results of all hosts: either nothing, or their proxies, ordered by name.
fn joined(here: Value, elsewhere: Vec<Value>) -> Value {
    let Value::Array(mut proxies) = here else {
        return here;
    };
    proxies.extend(elsewhere.iter().filter_map(Value::as_array).flatten().cloned());
    proxies.sort_by(|one, other| one["name"].as_str().cmp(&other["name"].as_str()));
    Value::Array(proxies)
}

/// The node whose connections to others go through the proxy, counted from 0; `None` for clients.
fn calling_node(proxy: &str) -> Option<usize> {
    let (from, _) = proxy.split_once('-')?;
    let number: usize = from.strip_prefix('n')?.parse().ok()?;
    number.checked_sub(1)
}

fn proxy_error(proxy: &str, error: AgentError) -> ProxyError {
    match error {
        AgentError::Refused { is_missing: true, .. } => ProxyError::ProxyNotFound { proxy: proxy.to_owned() },
        error => ProxyError::Agent(error),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::proxy::{Counters, FaultProxy};

    #[test]
    fn the_name_of_a_link_says_where_its_proxy_is() {
        for (proxy, node) in [
            ("n2-n1", Some(1)),
            ("n1-n3-etcd-peer", Some(0)),
            ("n12-n2", Some(11)),
            ("client-n2", None),
            ("n0-n1", None),
            ("n2", None),
        ] {
            assert_eq!(calling_node(proxy), node, "{proxy}");
        }
    }

    #[test]
    fn a_missing_proxy_is_the_same_error_on_every_host() {
        let refused = |is_missing| AgentError::Refused {
            host: "lab1".to_owned(),
            what: "there is no such proxy".to_owned(),
            is_missing,
        };
        let error = proxy_error("n2-n1", refused(true));
        assert!(matches!(&error, ProxyError::ProxyNotFound { proxy } if proxy == "n2-n1"), "{error}");
        let error = proxy_error("n2-n1", refused(false));
        assert!(matches!(error, ProxyError::Agent(_)), "{error}");
    }

    #[test]
    fn the_proxies_of_all_hosts_are_listed_by_name() {
        let [a, b, c] = ["a", "b", "c"].map(|name| json!({ "name": name }));
        assert_eq!(joined(json!([b]), vec![json!([c]), json!([a])]), json!([a, b, c]));
        assert_eq!(joined(Value::Null, vec![Value::Null]), Value::Null);
    }

    #[tokio::test]
    async fn clients_have_their_proxies_on_this_machine() {
        let (proxies, name) = (FaultProxy::on_hosts(1, Vec::new()), "client-n2");
        let address = proxies.create_at(name, "127.0.0.1:0", "127.0.0.1:0").await.unwrap();
        let FaultProxy::OnHosts(hosts) = &proxies else { unreachable!() };
        let shown = hosts.here.proxy(name).await.unwrap();
        assert_eq!(shown.listen, address.to_string());
        assert_eq!(proxies.proxy(name).await.unwrap(), shown);
        assert_eq!(proxies.proxies().await.unwrap(), [shown]);
        assert_eq!(proxies.counters(name).await.unwrap(), Some(Counters::default()));
        proxies.delete(name).await.unwrap();
        let error = proxies.reset(name).await.unwrap_err();
        assert!(matches!(error, ProxyError::ProxyNotFound { .. }), "{error}");
        proxies.shutdown().await;
        let error = proxies.reset_all().await.unwrap_err();
        assert!(matches!(error, ProxyError::ShutDown), "{error}");
    }
}
