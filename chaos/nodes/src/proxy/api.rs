//! Toxiproxy's HTTP API over the embedded proxies.
//!
//! Status codes, defaults and error bodies match a Toxiproxy 2.12.0 server, including JSON errors sent as plain text,
//! so existing clients work unchanged. There are four differences: the version names Whitewater, the empty `Logger`
//! object is left out, negative numbers are rejected, and the type `noop`, which does nothing, is unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderName, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use proxy::{ProxyChange, Registry, default_name};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::{ManualChanges, ProxyError, ProxyInfo, Stream, Toxic, ToxicKind};

/// The API version implemented here, and the implementation.
const VERSION_BODY: &str = r#"{"version": "2.12.0+whitewater"}"#;

/// How long shutdown waits for clients with open requests.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// A running API server; dropping it stops it.
#[derive(Debug)]
pub(super) struct ApiTask {
    stop: oneshot::Sender<()>,
    task: JoinSet<()>,
}

impl ApiTask {
    pub(super) fn start(
        listener: TcpListener,
        registry: Arc<Registry>,
        changes: Option<Arc<ManualChanges>>,
    ) -> Self {
        let router = match changes {
            Some(changes) => router(registry).layer(from_fn_with_state(changes, note_changes)),
            None => router(registry),
        };
        let (stop, shutdown) = oneshot::channel::<()>();
        let mut task = JoinSet::new();
        task.spawn(async move {
            // Only a graceful shutdown waits for the tasks of the connections.
            let served = axum::serve(listener, router)
                .with_graceful_shutdown(async move {
                    let _ = shutdown.await;
                })
                .await;
            if let Err(error) = served {
                tracing::warn!(%error, "the proxy's HTTP API stopped");
            }
        });
        Self { stop, task }
    }

    pub(super) async fn stop(mut self) {
        drop(self.stop);
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, self.task.join_next()).await.is_err() {
            tracing::warn!("the proxy's HTTP API shut down with a request still open");
        }
    }
}

fn router(registry: Arc<Registry>) -> Router {
    Router::new()
        .route("/version", get(version))
        .route("/reset", post(reset))
        .route("/populate", post(populate))
        .route("/proxies", get(proxy_list).post(proxy_create))
        .route(
            "/proxies/{proxy}",
            get(proxy_show).post(proxy_update).patch(proxy_update).delete(proxy_delete),
        )
        .route("/proxies/{proxy}/toxics", get(toxic_list).post(toxic_create))
        .route(
            "/proxies/{proxy}/toxics/{toxic}",
            get(toxic_show).post(toxic_update).patch(toxic_update).delete(toxic_delete),
        )
        .fallback(|| async { plain_text(StatusCode::NOT_FOUND, "404 page not found\n".to_owned()) })
        .layer(from_fn(reject_browsers))
        .with_state(registry)
}

/// Rejects browsers, as Toxiproxy does, so that a web page cannot reconfigure a proxy on the reader's machine.
async fn reject_browsers(request: Request, next: Next) -> Response {
    let agent = request.headers().get(header::USER_AGENT);
    if agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/")) {
        return plain_text(StatusCode::FORBIDDEN, "User agent not allowed\n".to_owned());
    }
    next.run(request).await
}

async fn note_changes(State(changes): State<Arc<ManualChanges>>, request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    // A client that hangs up must not cancel the note of what it has changed.
    let noted = tokio::spawn(async move { changes.note(next.run(request)).await }).await;
    noted.ok().flatten().unwrap_or_else(|| {
        let message = "the proxies of a run take changes only during its load".to_owned();
        ApiError { status: StatusCode::CONFLICT, message }.into_response()
    })
}

type ApiResult = Result<Response, ApiError>;
type RegistryState = State<Arc<Registry>>;

async fn version() -> Response {
    ([(header::CONTENT_TYPE, "application/json;charset=utf-8")], VERSION_BODY).into_response()
}

async fn reset(State(registry): RegistryState) -> ApiResult {
    registry.reset(None).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn proxy_list(State(registry): RegistryState) -> ApiResult {
    let proxies = registry.proxies().await?;
    let by_name: BTreeMap<_, _> =
        proxies.iter().map(|info| (info.name.clone(), ProxyBody::of(info))).collect();
    json(StatusCode::OK, &by_name)
}

async fn proxy_create(State(registry): RegistryState, body: Bytes) -> ApiResult {
    let input: ProxyInput = parse(&body)?;
    if input.name.is_empty() {
        return Err(ApiError::missing("name"));
    }
    let upstream = input.upstream.filter(|text| !text.is_empty()).ok_or(ApiError::missing("upstream"))?;
    let listen = input.listen.unwrap_or_default();
    let info = registry.create(&input.name, &listen, &upstream, input.enabled.unwrap_or(true)).await?;
    json(StatusCode::CREATED, &ProxyBody::of(&info))
}

async fn proxy_show(State(registry): RegistryState, Path(name): Path<String>) -> ApiResult {
    json(StatusCode::OK, &ProxyBody::of(&registry.proxy(&name).await?))
}

async fn proxy_update(State(registry): RegistryState, Path(name): Path<String>, body: Bytes) -> ApiResult {
    registry.proxy(&name).await?;
    let ProxyInput { listen, upstream, enabled, .. } = parse(&body)?;
    let info = registry.change(&name, ProxyChange { listen, upstream, enabled }).await?;
    json(StatusCode::OK, &ProxyBody::of(&info))
}

async fn proxy_delete(State(registry): RegistryState, Path(name): Path<String>) -> ApiResult {
    registry.delete(&name).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Validates all inputs before it creates the first proxy. Then it stops at the first failure and returns the proxies
/// created so far.
async fn populate(State(registry): RegistryState, body: Bytes) -> ApiResult {
    let inputs = match parse_populate(&body) {
        Ok(inputs) => inputs,
        Err(ApiError { status, message }) => {
            let rejected =
                PopulateBody { error: Some(message), status: Some(status.as_u16()), proxies: None };
            return json(status, &rejected);
        }
    };
    let mut proxies = Vec::new();
    let mut response = PopulateBody::default();
    let mut status = StatusCode::CREATED;
    for input in inputs {
        let (listen, upstream) = (input.listen.unwrap_or_default(), input.upstream.unwrap_or_default());
        let enabled = input.enabled.unwrap_or(true);
        match registry.create_or_replace(&input.name, &listen, &upstream, enabled).await {
            Ok(info) => proxies.push(ProxyBody::of(&info)),
            Err(error) => {
                let ApiError { status: failed_status, message } = ApiError::from(error);
                status = failed_status;
                (response.error, response.status) = (Some(message), Some(failed_status.as_u16()));
                break;
            }
        }
    }
    response.proxies = Some(proxies);
    json(status, &response)
}

/// Parses the proxies to create; each must have a name and an upstream.
fn parse_populate(body: &[u8]) -> Result<Vec<ProxyInput>, ApiError> {
    let inputs: Vec<ProxyInput> = parse(body)?;
    for (at, input) in inputs.iter().enumerate() {
        let missing = |field: &str| ApiError::missing(&format!("{field} at proxy {}", at + 1));
        if input.name.is_empty() {
            return Err(missing("name"));
        }
        if input.upstream.as_ref().is_none_or(String::is_empty) {
            return Err(missing("upstream"));
        }
    }
    Ok(inputs)
}

async fn toxic_list(State(registry): RegistryState, Path(proxy): Path<String>) -> ApiResult {
    let shown = ProxyBody::of(&registry.proxy(&proxy).await?);
    json(StatusCode::OK, &shown.toxics)
}

async fn toxic_show(
    State(registry): RegistryState,
    Path((proxy, toxic)): Path<(String, String)>,
) -> ApiResult {
    json(StatusCode::OK, &ToxicBody::of(&find(&registry, &proxy, &toxic).await?))
}

async fn toxic_create(State(registry): RegistryState, Path(proxy): Path<String>, body: Bytes) -> ApiResult {
    registry.proxy(&proxy).await?;
    let input: ToxicInput = parse(&body)?;
    let stream: Stream = input.stream.as_deref().unwrap_or(Stream::Downstream.as_str()).parse()?;
    let type_name = input.type_name.unwrap_or_default();
    let mut kind = ToxicKind::with_zero_attributes(&type_name)
        .ok_or(ProxyError::UnknownToxicType { given: type_name })?;
    set_attributes(&mut kind, input.attributes)?;
    let name =
        input.name.filter(|name| !name.is_empty()).unwrap_or_else(|| default_name(kind.type_name(), stream));
    let toxic = Toxic { name, stream, toxicity: input.toxicity.unwrap_or(1.0), kind, budget: None };
    registry.add_toxic(&proxy, toxic.clone()).await?;
    json(StatusCode::OK, &ToxicBody::of(&toxic))
}

/// Attributes missing from the request keep their values.
async fn toxic_update(
    State(registry): RegistryState,
    Path((proxy, toxic)): Path<(String, String)>,
    body: Bytes,
) -> ApiResult {
    let mut existing = find(&registry, &proxy, &toxic).await?;
    let input: ToxicInput = parse(&body)?;
    set_attributes(&mut existing.kind, input.attributes)?;
    existing.toxicity = input.toxicity.unwrap_or(existing.toxicity);
    registry.update_toxic(&proxy, &toxic, existing.toxicity, existing.kind).await?;
    json(StatusCode::OK, &ToxicBody::of(&existing))
}

async fn toxic_delete(
    State(registry): RegistryState,
    Path((proxy, toxic)): Path<(String, String)>,
) -> ApiResult {
    registry.remove_toxic(&proxy, &toxic).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn find(registry: &Registry, proxy: &str, toxic: &str) -> Result<Toxic, ProxyError> {
    let info = registry.proxy(proxy).await?;
    let found = info.toxics.into_iter().find(|existing| existing.name == toxic);
    found.ok_or_else(|| ProxyError::ToxicNotFound { proxy: proxy.to_owned(), toxic: toxic.to_owned() })
}

/// Ignores unknown attributes, as Toxiproxy does: newer clients may send attributes that older servers do not know.
fn set_attributes(kind: &mut ToxicKind, values: Option<BTreeMap<String, Value>>) -> Result<(), ApiError> {
    let values = values.unwrap_or_default();
    for (name, attribute) in kind.attributes_mut() {
        if let Some(value) = values.get(name).filter(|value| !value.is_null()) {
            *attribute = value.as_u64().ok_or_else(|| {
                ApiError::invalid_body(format!(
                    "attribute {name} must be a non-negative integer, not {value}"
                ))
            })?;
        }
    }
    Ok(())
}

#[derive(Debug, Deserialize)]
struct ProxyInput {
    #[serde(default, deserialize_with = "null_as_empty")]
    name: String,
    listen: Option<String>,
    upstream: Option<String>,
    enabled: Option<bool>,
}

#[derive(Debug, Deserialize)]
struct ToxicInput {
    name: Option<String>,
    #[serde(rename = "type")]
    type_name: Option<String>,
    stream: Option<String>,
    toxicity: Option<f32>,
    attributes: Option<BTreeMap<String, Value>>,
}

#[derive(Debug, Serialize)]
struct ProxyBody {
    name: String,
    listen: String,
    upstream: String,
    enabled: bool,
    toxics: Vec<ToxicBody>,
}

impl ProxyBody {
    fn of(info: &ProxyInfo) -> Self {
        let of = |stream| info.toxics.iter().filter(move |toxic| toxic.stream == stream);
        // Grouped by direction, in the order the Go server returns them.
        let toxics = of(Stream::Upstream).chain(of(Stream::Downstream));
        Self {
            name: info.name.clone(),
            listen: info.listen.clone(),
            upstream: info.upstream.clone(),
            enabled: info.enabled,
            toxics: toxics.map(ToxicBody::of).collect(),
        }
    }
}

#[derive(Debug, Serialize)]
struct ToxicBody {
    attributes: BTreeMap<&'static str, u64>,
    name: String,
    #[serde(rename = "type")]
    type_name: &'static str,
    stream: &'static str,
    #[serde(serialize_with = "serialize_go_number")]
    toxicity: f32,
}

impl ToxicBody {
    fn of(toxic: &Toxic) -> Self {
        Self {
            attributes: toxic.kind.attributes().into_iter().collect(),
            name: toxic.name.clone(),
            type_name: toxic.kind.type_name(),
            stream: toxic.stream.as_str(),
            toxicity: toxic.toxicity,
        }
    }
}

#[derive(Debug, Default, Serialize)]
struct PopulateBody {
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    proxies: Option<Vec<ProxyBody>>,
}

/// Writes whole numbers as Go does: `1`, not `1.0`.
fn serialize_go_number<S: Serializer>(value: &f32, serializer: S) -> Result<S::Ok, S::Error> {
    if value.fract() == 0.0 {
        serializer.serialize_i64(*value as i64)
    } else {
        serializer.serialize_f32(*value)
    }
}

/// Parses JSON as leniently as Go: keys in any case, `null` for absent, and nothing after the first value is read.
fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    let bad = |error: serde_json::Error| ApiError::invalid_body(error.to_string());
    let first = Value::deserialize(&mut serde_json::Deserializer::from_slice(body)).map_err(bad)?;
    T::deserialize(with_lowercase_keys(first)).map_err(bad)
}

fn with_lowercase_keys(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(with_lowercase_keys).collect(),
        Value::Object(fields) => {
            let lower = |(name, value): (String, Value)| (name.to_lowercase(), with_lowercase_keys(value));
            fields.into_iter().map(lower).collect()
        }
        other => other,
    }
}

fn null_as_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

fn json<T: Serialize>(status: StatusCode, body: &T) -> ApiResult {
    let text = serde_json::to_string(body).map_err(|error| ApiError {
        status: StatusCode::INTERNAL_SERVER_ERROR,
        message: error.to_string(),
    })?;
    Ok((status, [(header::CONTENT_TYPE, "application/json")], text).into_response())
}

fn plain_text(status: StatusCode, text: String) -> Response {
    let headers: [(HeaderName, &str); 2] =
        [(header::CONTENT_TYPE, "text/plain; charset=utf-8"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (status, headers, text).into_response()
}

struct ApiError {
    status: StatusCode,
    message: String,
}

impl ApiError {
    fn missing(field: &str) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: format!("missing required field: {field}") }
    }

    fn invalid_body(why: String) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: format!("bad request body: {why}") }
    }
}

impl From<ProxyError> for ApiError {
    fn from(error: ProxyError) -> Self {
        let (status, message) = match &error {
            ProxyError::ProxyNotFound { .. } => (StatusCode::NOT_FOUND, "proxy not found".to_owned()),
            ProxyError::ToxicNotFound { .. } => (StatusCode::NOT_FOUND, "toxic not found".to_owned()),
            ProxyError::ProxyExists { .. } => (StatusCode::CONFLICT, "proxy already exists".to_owned()),
            ProxyError::ToxicExists { .. } => (StatusCode::CONFLICT, "toxic already exists".to_owned()),
            ProxyError::UnknownToxicType { .. } => (StatusCode::BAD_REQUEST, "invalid toxic type".to_owned()),
            ProxyError::UnknownStream { .. } => (
                StatusCode::BAD_REQUEST,
                "stream was invalid, can be either upstream or downstream".to_owned(),
            ),
            ProxyError::Listen { listen, source, .. } => {
                (StatusCode::INTERNAL_SERVER_ERROR, format!("listen tcp {listen}: {source}"))
            }
            _ => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
        };
        Self { status, message }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        #[derive(Serialize)]
        struct Body {
            error: String,
            status: u16,
        }
        let body = Body { error: self.message, status: self.status.as_u16() };
        let text = serde_json::to_string(&body).unwrap_or_default();
        plain_text(self.status, text + "\n")
    }
}
