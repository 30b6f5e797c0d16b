//! Proxies for nodes on several hosts.
//!
//! Each proxy runs where its connections begin, which the name of its link says: `n2-n1` is beside node n2,
//! `client-n2` on this machine. So the way to a proxy never crosses the network.

use std::net::SocketAddr;

use serde::de::DeserializeOwned;
use tokio::task::JoinSet;

use super::orders::ProxyOrder;
use super::toxic::check_name;
use super::{Counters, Embedded, ProxyError, ProxyInfo, Toxic, carry_out};
use crate::remote::{Agent, AgentError, Order};
use crate::sockets::Callers;

/// The proxies on this machine, and those on the hosts of the nodes.
///
/// Dropping it leaves those on other hosts to their agents, which close them when they end.
#[derive(Debug)]
pub struct OnHosts {
    here: Embedded,
    /// In the order of the nodes.
    agents: Vec<Agent>,
}

/// The calls of [`FaultProxy`](super::FaultProxy).
impl OnHosts {
    pub(super) fn new(seed: u64, agents: Vec<Agent>) -> Self {
        Self {
            here: Embedded::admitting(Callers::restricted(), seed),
            agents,
        }
    }

    pub(super) async fn create_at(
        &self,
        name: &str,
        listen: &str,
        upstream: &str,
    ) -> Result<SocketAddr, ProxyError> {
        check_name("proxy", name)?;
        let order = ProxyOrder::CreateAt(name.to_owned(), listen.to_owned(), upstream.to_owned());
        self.execute(name, order).await
    }

    pub(super) async fn set_enabled(&self, proxy: &str, enabled: bool) -> Result<(), ProxyError> {
        let order = ProxyOrder::SetEnabled(proxy.to_owned(), enabled);
        self.execute(proxy, order).await
    }

    pub(super) async fn redirect(
        &self,
        proxy: &str,
        listen: Option<&str>,
        upstream: &str,
    ) -> Result<(), ProxyError> {
        let (listen, upstream) = (listen.map(str::to_owned), upstream.to_owned());
        let order = ProxyOrder::Redirect(proxy.to_owned(), listen, upstream);
        self.execute(proxy, order).await
    }

    pub(super) async fn add_toxic(&self, proxy: &str, toxic: Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        let order = ProxyOrder::AddToxic(proxy.to_owned(), toxic);
        self.execute(proxy, order).await
    }

    pub(super) async fn update_toxic(&self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        toxic.check()?;
        let order = ProxyOrder::UpdateToxic(proxy.to_owned(), toxic.clone());
        self.execute(proxy, order).await
    }

    pub(super) async fn remove_toxic(&self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        let order = ProxyOrder::RemoveToxic(proxy.to_owned(), toxic.to_owned());
        self.execute(proxy, order).await
    }

    pub(super) async fn proxy(&self, name: &str) -> Result<ProxyInfo, ProxyError> {
        self.execute(name, ProxyOrder::Proxy(name.to_owned())).await
    }

    pub(super) async fn proxies(&self) -> Result<Vec<ProxyInfo>, ProxyError> {
        let elsewhere = self.execute_elsewhere::<Vec<ProxyInfo>>(ProxyOrder::Proxies);
        let (here, elsewhere) = tokio::join!(self.here.proxies(), elsewhere);
        let mut proxies = here?;
        proxies.extend(elsewhere?.into_iter().flatten());
        proxies.sort_by_cached_key(|proxy| proxy.name.clone());
        Ok(proxies)
    }

    pub(super) async fn reset(&self, proxy: &str) -> Result<(), ProxyError> {
        self.execute(proxy, ProxyOrder::Reset(proxy.to_owned())).await
    }

    pub(super) async fn reset_all(&self) -> Result<(), ProxyError> {
        let elsewhere = self.execute_elsewhere::<()>(ProxyOrder::ResetAll);
        let (here, elsewhere) = tokio::join!(self.here.reset_all(), elsewhere);
        here.and(elsewhere.map(drop))
    }

    pub(super) async fn delete(&self, proxy: &str) -> Result<(), ProxyError> {
        self.execute(proxy, ProxyOrder::Delete(proxy.to_owned())).await
    }

    pub(super) async fn delete_all(&self) -> Result<(), ProxyError> {
        let elsewhere = self.execute_elsewhere::<()>(ProxyOrder::DeleteAll);
        let (here, elsewhere) = tokio::join!(self.here.delete_all(), elsewhere);
        here.and(elsewhere.map(drop))
    }

    pub(super) async fn counters(&self, proxy: &str) -> Result<Counters, ProxyError> {
        self.execute(proxy, ProxyOrder::Counters(proxy.to_owned())).await
    }

    /// The agents keep running.
    pub(super) async fn shutdown(&self) {
        let elsewhere = self.execute_elsewhere::<()>(ProxyOrder::DeleteAll);
        let ((), elsewhere) = tokio::join!(self.here.shutdown(), elsewhere);
        if let Err(error) = elsewhere {
            // An agent that is gone has closed its proxies.
            tracing::debug!("{error}");
        }
    }

    /// Carries out an order for one proxy on the host where it is.
    async fn execute<T: DeserializeOwned>(&self, proxy: &str, order: ProxyOrder) -> Result<T, ProxyError> {
        match calling_node(proxy).and_then(|node| self.agents.get(node)) {
            Some(agent) => {
                let result = agent.execute(Order::Proxy(order.as_json())).await;
                result.map_err(|error| proxy_error(proxy, error))
            }
            None => {
                let result = carry_out(&self.here, order).await?;
                Ok(serde_json::from_value(result).expect("each order has one type of result"))
            }
        }
    }

    /// Carries out an order on all other hosts at once. If it fails on one, the others still finish.
    async fn execute_elsewhere<T>(&self, order: ProxyOrder) -> Result<Vec<T>, ProxyError>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let calls = self.agents.iter().cloned().map(|agent| {
            let order = Order::Proxy(order.as_json());
            async move { agent.execute::<T>(order).await }
        });
        let results = calls.collect::<JoinSet<_>>().join_all().await;
        let results: Result<Vec<T>, AgentError> = results.into_iter().collect();
        results.map_err(ProxyError::Agent)
    }
}

/// The node whose connections to others go through the proxy, counted from 0; `None` for clients.
fn calling_node(proxy: &str) -> Option<usize> {
    let (from, _) = proxy.split_once('-')?;
    let number: usize = from.strip_prefix('n')?.parse().ok()?;
    number.checked_sub(1)
}

fn proxy_error(proxy: &str, error: AgentError) -> ProxyError {
    match error {
        AgentError::Refused { is_missing: true, .. } => ProxyError::ProxyNotFound {
            proxy: proxy.to_owned(),
        },
        error => ProxyError::Agent(error),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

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
        assert!(
            matches!(&error, ProxyError::ProxyNotFound { proxy } if proxy == "n2-n1"),
            "{error}"
        );
        let error = proxy_error("n2-n1", refused(false));
        assert!(matches!(error, ProxyError::Agent(_)), "{error}");
    }

    #[tokio::test]
    async fn clients_have_their_proxies_on_this_machine() {
        let (proxies, name) = (OnHosts::new(1, Vec::new()), "client-n2");
        let address = proxies
            .create_at(name, "127.0.0.1:0", "127.0.0.1:0")
            .await
            .unwrap();
        let shown = proxies.here.proxy(name).await.unwrap();
        assert_eq!(shown.listen, address.to_string());
        assert_eq!(proxies.proxy(name).await.unwrap(), shown);
        assert_eq!(proxies.proxies().await.unwrap(), [shown]);
        assert_eq!(proxies.counters(name).await.unwrap(), Counters::default());
        proxies.delete(name).await.unwrap();
        let error = proxies.reset(name).await.unwrap_err();
        assert!(matches!(error, ProxyError::ProxyNotFound { .. }), "{error}");
        proxies.shutdown().await;
        let error = proxies.reset_all().await.unwrap_err();
        assert!(matches!(error, ProxyError::ShutDown), "{error}");
    }
}
