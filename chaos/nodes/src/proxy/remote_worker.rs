//! The blocking half of the remote proxy: makes each call and reads back its effect.
//!
//! `toxiproxy_rust` makes every call that it has a method for. It hides the HTTP status and the server's message, so a call that has
//! failed there is repeated directly, to learn why. A change succeeds only if reading back confirms it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::client_crate::ClientCrate;
use super::remote_call::Call;
use super::{ProxyError, ProxyInfo, Stream, Toxic, ToxicKind};

/// How long to wait for one response.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The variable with the token that a server demands. The server reads the same one.
const TOKEN_VARIABLE: &str = "TOXIPROXY_AUTH_TOKEN";

/// A proxy as the server reports it. Other clients may have added toxics unknown to this program, so they are parsed
/// only when needed.
#[derive(Debug, Deserialize)]
struct ProxyResponse {
    name: String,
    listen: String,
    upstream: String,
    enabled: bool,
    #[serde(default)]
    toxics: Vec<ToxicResponse>,
}

#[derive(Debug, Deserialize)]
struct ToxicResponse {
    name: String,
    #[serde(rename = "type")]
    type_name: String,
    stream: String,
    toxicity: f32,
    #[serde(default)]
    attributes: Map<String, Value>,
}

pub(super) struct Worker {
    server: SocketAddr,
    client: ClientCrate,
    http: ureq::Agent,
    token: Option<String>,
    created: BTreeSet<String>,
    /// The current action, for error messages.
    pub(super) action: String,
}

impl Worker {
    pub(super) fn new(server: SocketAddr) -> Self {
        let token = std::env::var(TOKEN_VARIABLE).ok().filter(|token| !token.is_empty());
        token.iter().for_each(|token| edges::secrets::remember(token));
        Self::with(server, token, CALL_TIMEOUT)
    }

    fn with(server: SocketAddr, token: Option<String>, timeout: Duration) -> Self {
        let http = ureq::Agent::config_builder()
            .proxy(None)
            .http_status_as_error(false)
            .timeout_global(Some(timeout))
            .build()
            .new_agent();
        Self {
            server,
            client: ClientCrate::new(server, timeout, token.is_some()),
            http,
            token,
            created: BTreeSet::new(),
            action: String::new(),
        }
    }

    pub(super) fn version(&mut self) -> Result<(), ProxyError> {
        /// Another HTTP server may listen there and answer 200 to everything.
        #[derive(Deserialize)]
        struct Version {
            #[serde(rename = "version")]
            _number: String,
        }
        self.read::<Version>(Call::Version).map(drop)
    }

    pub(super) fn create(
        &mut self,
        name: &str,
        listen: &str,
        upstream: &str,
    ) -> Result<SocketAddr, ProxyError> {
        if self.find_proxy(name)?.is_some() {
            return Err(ProxyError::ProxyExists { proxy: name.to_owned() });
        }
        // From here on the proxy may exist, whatever the response.
        self.created.insert(name.to_owned());
        let created = self.change(Call::Create { name, listen, upstream }, |worker| {
            worker.find_proxy(name)?.ok_or_else(|| worker.not_in_force("no such proxy".to_owned()))
        });
        if matches!(created, Err(ProxyError::Refused { .. } | ProxyError::NotInForce { .. })) {
            self.created.remove(name);
        }
        let found = created?;
        if !found.enabled || found.upstream != upstream || !found.toxics.is_empty() {
            return Err(self.not_in_force(format!("{found:?}")));
        }
        found.listen.parse().map_err(|error| {
            self.invalid_response(format!("the listen address is `{}`: {error}", found.listen))
        })
    }

    pub(super) fn set_enabled(&mut self, name: &str, enabled: bool) -> Result<(), ProxyError> {
        self.require_proxy(name)?;
        self.change(Call::SetEnabled(name, enabled), |worker| {
            let found = worker.require_proxy(name)?;
            worker.confirm(found.enabled == enabled, || format!("enabled: {}", found.enabled))
        })
    }

    pub(super) fn redirect(
        &mut self,
        name: &str,
        listen: Option<&str>,
        upstream: &str,
    ) -> Result<(), ProxyError> {
        let before = self.require_proxy(name)?;
        let listen = listen.unwrap_or(&before.listen);
        self.change(Call::Redirect { name, listen, upstream, enabled: before.enabled }, |worker| {
            let found = worker.require_proxy(name)?;
            let is_there =
                (&*found.listen, &*found.upstream, found.enabled) == (listen, upstream, before.enabled);
            worker.confirm(is_there, || format!("{found:?}"))
        })
    }

    pub(super) fn add_toxic(&mut self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        if self.require_proxy(proxy)?.toxics.iter().any(|existing| existing.name == toxic.name) {
            return Err(ProxyError::ToxicExists { proxy: proxy.to_owned(), toxic: toxic.name.clone() });
        }
        self.change(Call::AddToxic(proxy, toxic), |worker| worker.confirm_toxic(proxy, toxic))
    }

    pub(super) fn update_toxic(&mut self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        let existing = self.require_toxic(proxy, &toxic.name)?;
        let stream: Stream = existing.stream.parse()?;
        if stream != toxic.stream || existing.type_name != toxic.kind.type_name() {
            return Err(ProxyError::Invalid {
                what: format!(
                    "toxic `{}` of proxy `{proxy}` has stream {} and type {}, which cannot change; remove it and add a new one",
                    toxic.name, existing.stream, existing.type_name
                ),
            });
        }
        self.change(Call::UpdateToxic(proxy, toxic), |worker| worker.confirm_toxic(proxy, toxic))
    }

    pub(super) fn remove_toxic(&mut self, proxy: &str, toxic: &str) -> Result<(), ProxyError> {
        self.require_toxic(proxy, toxic)?;
        self.change(Call::RemoveToxic(proxy, toxic), |worker| {
            let left = worker.require_proxy(proxy)?.toxics;
            worker.confirm(left.iter().all(|existing| existing.name != toxic), || format!("{left:?}"))
        })
    }

    pub(super) fn proxy(&mut self, name: &str) -> Result<ProxyInfo, ProxyError> {
        let found = self.require_proxy(name)?;
        let toxics = found.toxics.iter().map(|toxic| self.parse_toxic(toxic));
        Ok(found.info(toxics.collect::<Result<_, _>>()?))
    }

    /// Leaves out toxics of unknown types, which other clients may have added.
    pub(super) fn proxies(&mut self) -> Result<Vec<ProxyInfo>, ProxyError> {
        let known = |found: &ProxyResponse| {
            found.toxics.iter().filter_map(|toxic| self.parse_toxic(toxic).ok()).collect()
        };
        let all_proxies = self.all_proxies()?;
        // Ordered by name, because the map is.
        Ok(all_proxies.values().map(|found| found.info(known(found))).collect())
    }

    pub(super) fn reset(&mut self, name: &str) -> Result<(), ProxyError> {
        for toxic in self.require_proxy(name)?.toxics {
            self.remove_toxic(name, &toxic.name)?;
        }
        self.set_enabled(name, true)?;
        let found = self.require_proxy(name)?;
        self.confirm(found.is_clean(), || format!("{found:?}"))
    }

    pub(super) fn reset_all(&mut self) -> Result<(), ProxyError> {
        self.change(Call::ResetAll, |worker| {
            let found = worker.all_proxies()?;
            worker.confirm(found.values().all(ProxyResponse::is_clean), || format!("{found:?}"))
        })
    }

    pub(super) fn delete(&mut self, name: &str) -> Result<(), ProxyError> {
        self.require_proxy(name)?;
        self.change(Call::Delete(name), |worker| {
            let gone = worker.find_proxy(name)?.is_none();
            worker.confirm(gone, || "the proxy still exists".to_owned())
        })?;
        self.created.remove(name);
        Ok(())
    }

    /// Continues after a failure, to leave as little as possible behind, unless the server is unreachable. Returns the
    /// first error.
    pub(super) fn delete_created(&mut self) -> Result<(), ProxyError> {
        let mut result = Ok(());
        for name in self.created.clone() {
            let deleted = self.delete(&name);
            if matches!(deleted, Err(ProxyError::Unreachable { .. })) {
                return result.and(deleted);
            }
            result = result.and(match deleted {
                // Already deleted by another client.
                Err(ProxyError::ProxyNotFound { .. }) => {
                    self.created.remove(&name);
                    Ok(())
                }
                other => other,
            });
        }
        result
    }

    fn all_proxies(&self) -> Result<BTreeMap<String, ProxyResponse>, ProxyError> {
        self.read(Call::List)
    }

    fn find_proxy(&self, name: &str) -> Result<Option<ProxyResponse>, ProxyError> {
        match self.read(Call::Get(name)) {
            Ok(proxy) => Ok(Some(proxy)),
            Err(ProxyError::Refused { status: 404, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Makes a call that changes nothing, and parses the response.
    fn read<T: DeserializeOwned>(&self, call: Call<'_>) -> Result<T, ProxyError> {
        if let Some(body) = self.client.make(call, &self.action)?
            && let Ok(response) = serde_json::from_str(&body)
        {
            return Ok(response);
        }
        let body = self.http(call)?;
        serde_json::from_str(&body).map_err(|error| self.invalid_response(format!("{error}: {body}")))
    }

    /// Makes a change, and returns what `read_back` finds.
    fn change<T>(
        &self,
        call: Call<'_>,
        read_back: impl Fn(&Self) -> Result<T, ProxyError>,
    ) -> Result<T, ProxyError> {
        if self.client.make(call, &self.action)?.is_some() {
            match read_back(self) {
                Err(ProxyError::NotInForce { .. }) => {}
                result => return result,
            }
        }
        self.http(call)?;
        read_back(self)
    }

    fn require_proxy(&self, name: &str) -> Result<ProxyResponse, ProxyError> {
        self.find_proxy(name)?.ok_or_else(|| ProxyError::ProxyNotFound { proxy: name.to_owned() })
    }

    fn require_toxic(&self, proxy: &str, toxic: &str) -> Result<ToxicResponse, ProxyError> {
        let mut toxics = self.require_proxy(proxy)?.toxics.into_iter();
        let found = toxics.find(|existing| existing.name == toxic);
        found.ok_or_else(|| ProxyError::ToxicNotFound { proxy: proxy.to_owned(), toxic: toxic.to_owned() })
    }

    fn parse_toxic(&self, response: &ToxicResponse) -> Result<Toxic, ProxyError> {
        let mut kind = ToxicKind::with_zero_attributes(&response.type_name)
            .ok_or_else(|| ProxyError::UnknownToxicType { given: response.type_name.clone() })?;
        for (name, attribute) in kind.attributes_mut() {
            let Some(value) = response.attributes.get(name) else {
                continue;
            };
            let number = value.as_u64();
            *attribute = number.ok_or_else(|| {
                self.invalid_response(format!("toxic `{}` has {name} {value}", response.name))
            })?;
        }
        Ok(Toxic {
            name: response.name.clone(),
            stream: response.stream.parse()?,
            toxicity: response.toxicity,
            kind,
            budget: None,
        })
    }

    fn confirm_toxic(&self, proxy: &str, toxic: &Toxic) -> Result<(), ProxyError> {
        let response = self.require_toxic(proxy, &toxic.name);
        if matches!(response, Err(ProxyError::ToxicNotFound { .. })) {
            return Err(self.not_in_force("no such toxic".to_owned()));
        }
        let found = self.parse_toxic(&response?)?;
        self.confirm(found == *toxic, || format!("{found:?}"))
    }

    fn confirm(&self, is_in_force: bool, found: impl FnOnce() -> String) -> Result<(), ProxyError> {
        if is_in_force { Ok(()) } else { Err(self.not_in_force(found())) }
    }

    fn not_in_force(&self, found: String) -> ProxyError {
        ProxyError::NotInForce { server: self.server.to_string(), action: self.action.clone(), found }
    }

    fn invalid_response(&self, what: String) -> ProxyError {
        ProxyError::Garbled { server: self.server.to_string(), action: self.action.clone(), what }
    }

    fn http(&self, call: Call<'_>) -> Result<String, ProxyError> {
        let (method, path, body) = call.request();
        let unreachable = |error: ureq::Error| ProxyError::Unreachable {
            server: self.server.to_string(),
            why: error.to_string(),
        };
        let url = format!("http://{}/{path}", self.server);
        let sent = match (method, body) {
            ("POST", Some(body)) => self.authorized(self.http.post(&url)).send_json(body),
            ("POST", None) => self.authorized(self.http.post(&url)).send_empty(),
            ("DELETE", _) => self.authorized(self.http.delete(&url)).call(),
            _ => self.authorized(self.http.get(&url)).call(),
        };
        let mut response = sent.map_err(unreachable)?;
        let text = response.body_mut().read_to_string().map_err(unreachable)?;
        let status = response.status();
        if status.is_success() {
            return Ok(text);
        }
        let mut body = error_message(&text);
        if status == ureq::http::StatusCode::UNAUTHORIZED {
            body += &format!("; set {TOKEN_VARIABLE} to the token of the server");
        }
        Err(ProxyError::Refused {
            server: self.server.to_string(),
            action: self.action.clone(),
            status: status.as_u16(),
            body,
        })
    }

    fn authorized<B>(&self, request: ureq::RequestBuilder<B>) -> ureq::RequestBuilder<B> {
        match &self.token {
            Some(token) => request.header("Authorization", format!("Bearer {token}")),
            None => request,
        }
    }
}

impl ProxyResponse {
    fn info(&self, toxics: Vec<Toxic>) -> ProxyInfo {
        ProxyInfo {
            name: self.name.clone(),
            listen: self.listen.clone(),
            upstream: self.upstream.clone(),
            enabled: self.enabled,
            toxics,
        }
    }

    /// Whether the proxy is enabled and has no toxics.
    fn is_clean(&self) -> bool {
        self.enabled && self.toxics.is_empty()
    }
}

/// The error message from a JSON response, or the whole response.
fn error_message(body: &str) -> String {
    let error = serde_json::from_str::<Value>(body).ok();
    let message = error.as_ref().and_then(|error| error.get("error")?.as_str());
    message.unwrap_or(body.trim()).to_owned()
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_token_is_sent_and_a_missing_one_is_named() {
        use axum::http::{HeaderMap, StatusCode};
        let answer = async |headers: HeaderMap| match headers.get("authorization") {
            Some(sent) if sent == "Bearer right" => (StatusCode::OK, r#"{"version":"2.13.0"}"#),
            _ => (StatusCode::UNAUTHORIZED, r#"{"error":"unauthorized"}"#),
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = listener.local_addr().unwrap();
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        let asked = tokio::task::spawn_blocking(move || {
            let version =
                |token: Option<&str>| Worker::with(server, token.map(str::to_owned), CALL_TIMEOUT).version();
            version(Some("right")).unwrap();
            for token in [None, Some("wrong")] {
                let error = version(token).unwrap_err().to_string();
                assert!(error.contains(TOKEN_VARIABLE), "{error}");
            }
        });
        asked.await.unwrap();
    }

    /// Otherwise, the end of a run would wait for every proxy anew.
    #[test]
    fn a_server_that_does_not_respond_is_asked_only_once_to_delete_proxies() {
        // The system accepts connections, but nothing reads from them.
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut worker = Worker::with(server.local_addr().unwrap(), None, Duration::from_millis(100));
        worker.created = BTreeSet::from(["n1-n2", "n2-n1"].map(str::to_owned));
        let deleted = worker.delete_created();
        assert!(matches!(deleted, Err(ProxyError::Unreachable { .. })), "{deleted:?}");
        server.set_nonblocking(true).unwrap();
        assert!(server.accept().is_ok());
        assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    }
}
