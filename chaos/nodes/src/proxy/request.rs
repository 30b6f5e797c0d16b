//! Requests to the proxies of one machine. Requests and results cross the network as JSON.

use proxy::check_name;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Embedded, ProxyError, Toxic};

/// The calls of [`FaultProxy`](crate::proxy::FaultProxy) by name, each with its arguments in the same order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum ProxyRequest {
    CreateAt(String, String, String),
    SetEnabled(String, bool),
    Redirect(String, Option<String>, String),
    AddToxic(String, Toxic),
    UpdateToxic(String, Toxic),
    RemoveToxic(String, String),
    Proxy(String),
    Proxies,
    Reset(String),
    ResetAll,
    Delete(String),
    DeleteAll,
    Counters(String),
    LateCloses(String),
}

impl ProxyRequest {
    /// The proxy that the request is for; `None` if it is for all proxies.
    pub(super) fn proxy(&self) -> Option<&str> {
        match self {
            Self::CreateAt(proxy, ..)
            | Self::SetEnabled(proxy, _)
            | Self::Redirect(proxy, ..)
            | Self::AddToxic(proxy, _)
            | Self::UpdateToxic(proxy, _)
            | Self::RemoveToxic(proxy, _)
            | Self::Proxy(proxy)
            | Self::Reset(proxy)
            | Self::Delete(proxy)
            | Self::Counters(proxy)
            | Self::LateCloses(proxy) => Some(proxy),
            Self::Proxies | Self::ResetAll | Self::DeleteAll => None,
        }
    }

    /// Rejects invalid arguments before they are sent, so that the error is the same on every host.
    pub(super) fn check(&self) -> Result<(), ProxyError> {
        match self {
            Self::CreateAt(name, ..) => check_name("proxy", name),
            Self::AddToxic(_, toxic) | Self::UpdateToxic(_, toxic) => toxic.check(),
            _ => Ok(()),
        }
    }

    /// The request as it is sent to an agent.
    pub(super) fn as_json(&self) -> Value {
        serde_json::to_value(self).expect("a request can be written as JSON")
    }
}

/// Makes the call that the request names, and returns its result as JSON.
pub(super) async fn handle(proxies: &Embedded, request: ProxyRequest) -> Result<Value, ProxyError> {
    match request {
        ProxyRequest::CreateAt(name, listen, upstream) => {
            json(proxies.create_at(&name, &listen, &upstream).await)
        }
        ProxyRequest::SetEnabled(proxy, enabled) => json(proxies.set_enabled(&proxy, enabled).await),
        ProxyRequest::Redirect(proxy, listen, upstream) => {
            json(proxies.redirect(&proxy, listen.as_deref(), &upstream).await)
        }
        ProxyRequest::AddToxic(proxy, toxic) => json(proxies.add_toxic(&proxy, toxic).await),
        ProxyRequest::UpdateToxic(proxy, toxic) => json(proxies.update_toxic(&proxy, &toxic).await),
        ProxyRequest::RemoveToxic(proxy, toxic) => json(proxies.remove_toxic(&proxy, &toxic).await),
        ProxyRequest::Proxy(proxy) => json(proxies.proxy(&proxy).await),
        ProxyRequest::Proxies => json(proxies.proxies().await),
        ProxyRequest::Reset(proxy) => json(proxies.reset(&proxy).await),
        ProxyRequest::ResetAll => json(proxies.reset_all().await),
        ProxyRequest::Delete(proxy) => json(proxies.delete(&proxy).await),
        ProxyRequest::DeleteAll => json(proxies.delete_all().await),
        ProxyRequest::Counters(proxy) => json(proxies.counters(&proxy).await),
        ProxyRequest::LateCloses(proxy) => json(proxies.late_closes(&proxy).await),
    }
}

fn json<T: Serialize>(result: Result<T, ProxyError>) -> Result<Value, ProxyError> {
    result.map(|result| serde_json::to_value(result).expect("names and numbers can be written as JSON"))
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::net::SocketAddr;

    use serde::de::DeserializeOwned;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::proxy::{ProxyInfo, Stream, Toxic, ToxicKind};

    const ANY_PORT: &str = "127.0.0.1:0";
    const LINK: &str = "n1-n2";
    const OTHER_LINK: &str = "n1-n3";

    /// Two servers with the same proxies: one gets requests, the other direct calls.
    struct Twins {
        requested: Embedded,
        direct: Embedded,
        upstream: TcpListener,
    }

    impl Twins {
        async fn new() -> Twins {
            let twins = Twins {
                requested: Embedded::new(1),
                direct: Embedded::new(1),
                upstream: TcpListener::bind(ANY_PORT).await.unwrap(),
            };
            let upstream = twins.upstream.local_addr().unwrap().to_string();
            for name in [LINK, OTHER_LINK] {
                let request = ProxyRequest::CreateAt(name.to_owned(), ANY_PORT.to_owned(), upstream.clone());
                let address: SocketAddr = execute(&twins.requested, request).await;
                assert_eq!(twins.address(name).await, address.to_string());
                twins.direct.create_at(name, ANY_PORT, &upstream).await.unwrap();
            }
            assert_eq!(state(&twins.requested).await, state(&twins.direct).await);
            twins
        }

        /// The address of a proxy that gets requests.
        async fn address(&self, proxy: &str) -> String {
            self.requested.proxy(proxy).await.unwrap().listen
        }

        /// Expects that the request has the same result and the same effect as the call.
        async fn expect_same<T: DeserializeOwned + PartialEq + Debug>(
            &self,
            request: ProxyRequest,
            call: impl Future<Output = Result<T, ProxyError>>,
        ) {
            let what = format!("{request:?}");
            let result: T = execute(&self.requested, request).await;
            assert_eq!(result, call.await.unwrap(), "{what}");
            assert_eq!(state(&self.requested).await, state(&self.direct).await, "{what}");
        }

        /// Adds a toxic to a proxy and disables it.
        async fn disturb(&self, proxy: &str, toxic: &Toxic) {
            let request = ProxyRequest::AddToxic(proxy.to_owned(), toxic.clone());
            let call = self.direct.add_toxic(proxy, toxic.clone());
            self.expect_same(request, call).await;
            let request = ProxyRequest::SetEnabled(proxy.to_owned(), false);
            self.expect_same(request, self.direct.set_enabled(proxy, false)).await;
        }
    }

    /// Handles a request that arrives as text, and reads the result from text.
    async fn execute<T: DeserializeOwned>(proxies: &Embedded, request: ProxyRequest) -> T {
        let sent = serde_json::to_string(&request).unwrap();
        let result = handle(proxies, serde_json::from_str(&sent).unwrap()).await;
        serde_json::from_str(&result.unwrap().to_string()).unwrap()
    }

    /// All proxies, without their ports, which differ between servers.
    async fn state(proxies: &Embedded) -> Vec<ProxyInfo> {
        let mut state = proxies.proxies().await.unwrap();
        state.iter_mut().for_each(|proxy| proxy.listen.clear());
        state
    }

    fn latency() -> Toxic {
        let kind = ToxicKind::Latency { latency_ms: 5, jitter_ms: 1 };
        Toxic::new(Stream::Upstream, kind).with_toxicity(0.3)
    }

    #[tokio::test]
    async fn toxics_are_added_changed_and_removed_as_by_direct_calls() {
        let twins = Twins::new().await;
        twins.disturb(LINK, &latency()).await;
        let stronger = latency().with_toxicity(0.7);
        let request = ProxyRequest::UpdateToxic(LINK.to_owned(), stronger.clone());
        let call = twins.direct.update_toxic(LINK, &stronger);
        twins.expect_same(request, call).await;
        let request = ProxyRequest::RemoveToxic(LINK.to_owned(), stronger.name.clone());
        let call = twins.direct.remove_toxic(LINK, &stronger.name);
        twins.expect_same(request, call).await;
    }

    #[tokio::test]
    async fn proxies_move_as_by_direct_calls() {
        let twins = Twins::new().await;
        let before = twins.address(LINK).await;
        let upstream = format!("localhost:{}", twins.upstream.local_addr().unwrap().port());
        for listen in [None, Some(ANY_PORT)] {
            let request =
                ProxyRequest::Redirect(LINK.to_owned(), listen.map(str::to_owned), upstream.clone());
            let call = twins.direct.redirect(LINK, listen, &upstream);
            twins.expect_same(request, call).await;
            assert_eq!(twins.address(LINK).await != before, listen.is_some());
        }
    }

    #[tokio::test]
    async fn proxies_report_as_to_direct_calls() {
        let twins = Twins::new().await;
        let _client = TcpStream::connect(twins.address(LINK).await).await.unwrap();
        let _server = twins.upstream.accept().await.unwrap();
        // This closes the connection, so the counters do not change any more.
        twins.disturb(LINK, &latency()).await;
        let requested = &twins.requested;
        assert_eq!(requested.counters(LINK).await.unwrap().connections_cut, 1);
        let request = ProxyRequest::Counters(LINK.to_owned());
        twins.expect_same(request, requested.counters(LINK)).await;
        let request = ProxyRequest::Proxy(LINK.to_owned());
        twins.expect_same(request, requested.proxy(LINK)).await;
        twins.expect_same(ProxyRequest::Proxies, requested.proxies()).await;
    }

    #[tokio::test]
    async fn one_or_all_proxies_are_reset_and_deleted_as_by_direct_calls() {
        let twins = Twins::new().await;
        for proxy in [LINK, OTHER_LINK] {
            twins.disturb(proxy, &latency()).await;
        }
        let (direct, link) = (&twins.direct, LINK.to_owned());
        let request = ProxyRequest::Reset(link.clone());
        twins.expect_same(request, direct.reset(LINK)).await;
        twins.expect_same(ProxyRequest::ResetAll, direct.reset_all()).await;
        let request = ProxyRequest::Delete(link);
        twins.expect_same(request, direct.delete(LINK)).await;
        let request = ProxyRequest::DeleteAll;
        twins.expect_same(request, direct.delete_all()).await;
    }
}
