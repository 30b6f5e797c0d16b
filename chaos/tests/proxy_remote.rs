//! The remote proxy with a server that is missing, is another program, or does not apply changes.

use std::net::SocketAddr;

use axum::Router;
use axum::http::{Method, StatusCode};
use nodes::proxy::{FaultProxy, ProxyError, Stream, Toxic, ToxicKind};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::proxy_conformance::rig::with_api;

const LATENCY: ToxicKind = ToxicKind::Latency { latency_ms: 100, jitter_ms: 0 };

/// A server that answers every change with success, but changes nothing. A client that does not verify its changes
/// would report such faults as injected.
async fn server_that_changes_nothing() -> (SocketAddr, JoinSet<()>) {
    let proxy = r#"{"name":"p","listen":"127.0.0.1:1","upstream":"127.0.0.1:9","enabled":true,"toxics":[]}"#;
    let answer = move |method: Method, uri: axum::http::Uri| async move {
        match (method, uri.path()) {
            (Method::GET, "/version") => (StatusCode::OK, r#"{"version": "2.12.0"}"#.to_owned()),
            (Method::GET, "/proxies") => (StatusCode::OK, format!(r#"{{"p":{proxy}}}"#)),
            (Method::GET, "/proxies/p") => (StatusCode::OK, proxy.to_owned()),
            (Method::GET, path) if path.starts_with("/proxies/") => (StatusCode::NOT_FOUND, String::new()),
            (Method::DELETE, "/proxies/p") => (StatusCode::NO_CONTENT, String::new()),
            _ => (StatusCode::OK, "{}".to_owned()),
        }
    };
    serve(Router::new().fallback(answer)).await
}

async fn serve(router: Router) -> (SocketAddr, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let mut task = JoinSet::new();
    task.spawn(async move { axum::serve(listener, router).await.unwrap() });
    (addr, task)
}

#[tokio::test]
async fn a_change_that_is_not_applied_is_an_error() {
    let (addr, _task) = server_that_changes_nothing().await;
    let proxy = FaultProxy::remote(&addr.to_string()).await.unwrap();
    let through_client = Toxic::new(Stream::Upstream, LATENCY);
    let through_http = Toxic::new(Stream::Upstream, ToxicKind::ResetPeer { timeout_ms: 0 });
    for (call, error) in [
        ("create", proxy.create("q", "127.0.0.1:9").await.unwrap_err()),
        ("disable", proxy.set_enabled("p", false).await.unwrap_err()),
        ("toxic by client", proxy.add_toxic("p", through_client).await.unwrap_err()),
        ("toxic by http", proxy.add_toxic("p", through_http).await.unwrap_err()),
        ("delete", proxy.delete("p").await.unwrap_err()),
    ] {
        assert!(matches!(error, ProxyError::NotInForce { .. }), "{call}: {error}");
        assert!(error.to_string().contains("not in force"), "{error}");
    }
    proxy.shutdown().await;
}

#[tokio::test]
async fn the_error_for_a_missing_server_says_what_to_do() {
    // This port was free a moment ago.
    let addr = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let error = FaultProxy::remote(&format!("http://{addr}")).await.unwrap_err();
    assert!(matches!(error, ProxyError::Unreachable { .. }), "{error}");
    let message = error.to_string();
    for part in [addr.to_string().as_str(), "toxiproxy-server", "embedded"] {
        assert!(message.contains(part), "{message}");
    }
}

#[tokio::test]
async fn a_server_that_exits_causes_an_error_and_no_panic() {
    let (addr, mut task) = server_that_changes_nothing().await;
    let proxy = FaultProxy::remote(&addr.to_string()).await.unwrap();
    proxy.proxy("p").await.unwrap();
    task.shutdown().await;
    // Open connections may be served once more; after that there is no response.
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(30);
    loop {
        match proxy.add_toxic("p", Toxic::new(Stream::Upstream, LATENCY)).await.unwrap_err() {
            ProxyError::Unreachable { .. } | ProxyError::ClientPanicked { .. } => break,
            error => assert!(std::time::Instant::now() < deadline, "{error}"),
        }
    }
    let error = proxy.proxies().await.unwrap_err();
    assert!(
        matches!(error, ProxyError::Unreachable { .. }),
        "the client still works after a failure: {error}"
    );
    proxy.shutdown().await;
}

#[tokio::test]
async fn a_panic_in_the_client_is_caught_and_the_next_call_works() {
    // The server answers all calls until a toxic is added, and then closes the connection. The client crate panics
    // there.
    let (addr, _task) = server_that_hangs_up_on_toxics().await;
    let proxy = FaultProxy::remote(&addr.to_string()).await.unwrap();
    for _ in 0..2 {
        let error = proxy.add_toxic("p", Toxic::new(Stream::Upstream, LATENCY)).await.unwrap_err();
        assert!(matches!(error, ProxyError::ClientPanicked { .. }), "{error}");
        assert_eq!(proxy.proxy("p").await.unwrap().upstream, "127.0.0.1:9");
    }
    proxy.shutdown().await;
}

async fn server_that_hangs_up_on_toxics() -> (SocketAddr, JoinSet<()>) {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let proxy = r#"{"name":"p","listen":"127.0.0.1:1","upstream":"127.0.0.1:9","enabled":true,"toxics":[]}"#;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let mut task = JoinSet::new();
    task.spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = vec![0; 16 << 10];
            let len = stream.read(&mut head).await.unwrap_or(0);
            let head = String::from_utf8_lossy(&head[..len]).into_owned();
            let body = match head.split(' ').take(2).collect::<Vec<_>>()[..] {
                ["GET", "/version"] => r#"{"version": "2.12.0"}"#.to_owned(),
                ["GET", "/proxies/p"] => proxy.to_owned(),
                _ => continue,
            };
            let answer = format!(
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            // The client may have disconnected.
            let _ = stream.write_all(answer.as_bytes()).await;
        }
    });
    (addr, task)
}

#[tokio::test]
async fn another_program_on_the_port_is_detected() {
    let (addr, _task) = serve(Router::new().fallback(async || "<html>hello</html>")).await;
    let error = FaultProxy::remote(&addr.to_string()).await.unwrap_err();
    assert!(matches!(error, ProxyError::Garbled { .. }), "{error}");
    let (addr, _task) = serve(Router::new()).await;
    let error = FaultProxy::remote(&addr.to_string()).await.unwrap_err();
    assert!(matches!(error, ProxyError::Refused { status: 404, .. }), "{error}");
}

#[tokio::test]
async fn invalid_addresses_are_rejected() {
    for url in ["https://127.0.0.1:1", "127.0.0.1:99999", "http://127.0.0.1:1/proxies"] {
        let error = FaultProxy::remote(url).await.unwrap_err();
        assert!(matches!(error, ProxyError::Invalid { .. }), "{error}");
    }
}

#[tokio::test]
async fn a_shared_server_keeps_proxies_of_others() {
    let (host, api) = with_api().await;
    host.create_at("theirs", "127.0.0.1:0", "127.0.0.1:9").await.unwrap();
    let proxy = FaultProxy::remote(&api.to_string()).await.unwrap();
    let names =
        async || -> Vec<_> { host.proxies().await.unwrap().into_iter().map(|info| info.name).collect() };
    for ended in [false, true] {
        proxy.create("ours", "127.0.0.1:9").await.unwrap();
        assert_eq!(names().await, ["ours", "theirs"]);
        if ended {
            proxy.shutdown().await;
        } else {
            proxy.delete_all().await.unwrap();
        }
        assert_eq!(names().await, ["theirs"]);
    }
    host.shutdown().await;
}

/// Toxics of others may have large or fractional numbers, and custom types.
#[tokio::test]
async fn unknown_toxics_on_a_shared_server_cause_no_error() {
    let theirs = r#"{"name":"theirs","listen":"127.0.0.1:1","upstream":"127.0.0.1:9","enabled":true,"toxics":[
        {"name":"a","type":"limit_data","stream":"upstream","toxicity":1,"attributes":{"bytes":5000000000}},
        {"name":"b","type":"latency","stream":"upstream","toxicity":1,"attributes":{"latency":-5,"jitter":0}},
        {"name":"c","type":"http_faults","stream":"upstream","toxicity":1,"attributes":{"codes":[500]}}]}"#;
    let (host, api) = with_api().await;
    let everything = move |request: axum::extract::Request| async move {
        let path = request.uri().path().to_owned();
        if path == "/proxies" && request.method() == Method::GET {
            return (StatusCode::OK, format!(r#"{{"theirs":{theirs}}}"#));
        }
        let method = request.method().clone();
        let body = axum::body::to_bytes(request.into_body(), 1 << 16).await.unwrap();
        let url = format!("http://{api}{path}");
        let passed_on = tokio::task::spawn_blocking(move || forward(&method, &url, &body));
        passed_on.await.unwrap()
    };
    let (addr, _task) = serve(Router::new().fallback(everything)).await;
    let proxy = FaultProxy::remote(&addr.to_string()).await.unwrap();
    proxy.create("ours", "127.0.0.1:9").await.unwrap();
    let toxic = Toxic::new(Stream::Upstream, LATENCY);
    proxy.add_toxic("ours", toxic.clone()).await.unwrap();
    proxy.remove_toxic("ours", &toxic.name).await.unwrap();
    let listed = proxy.proxies().await.unwrap();
    assert_eq!((listed[0].name.as_str(), listed[0].toxics.len()), ("theirs", 1));
    proxy.delete_all().await.unwrap();
    assert!(host.proxies().await.unwrap().is_empty());
    proxy.shutdown().await;
    host.shutdown().await;
}

#[tokio::test]
async fn toxiproxy_rust_makes_every_call_that_it_can() {
    let (host, api) = with_api().await;
    let (sender, direct_calls) = std::sync::mpsc::channel();
    let record = move |method: Method,
                       uri: axum::http::Uri,
                       headers: axum::http::HeaderMap,
                       body: axum::body::Bytes| async move {
        // The crate sends no such header.
        if headers.contains_key("user-agent") {
            sender.send(format!("{method} {uri}")).unwrap();
        }
        let url = format!("http://{api}{uri}");
        tokio::task::spawn_blocking(move || forward(&method, &url, &body)).await.unwrap()
    };
    let (addr, _task) = serve(Router::new().fallback(record)).await;
    let proxy = FaultProxy::remote(&addr.to_string()).await.unwrap();
    let toxic = Toxic::new(Stream::Upstream, LATENCY);
    proxy.create("p", "127.0.0.1:9").await.unwrap();
    proxy.add_toxic("p", toxic.clone()).await.unwrap();
    assert_eq!(proxy.proxies().await.unwrap(), host.proxies().await.unwrap());
    proxy.update_toxic("p", &toxic).await.unwrap();
    proxy.remove_toxic("p", &toxic.name).await.unwrap();
    proxy.set_enabled("p", false).await.unwrap();
    proxy.reset("p").await.unwrap();
    proxy.reset_all().await.unwrap();
    proxy.delete("p").await.unwrap();
    // Only the status shows that a proxy is absent: before its creation, and after its deletion.
    let expected = ["GET /proxies/p", "POST /proxies/p/toxics/latency_upstream", "GET /proxies/p"];
    assert_eq!(Vec::from_iter(direct_calls.try_iter()), expected);
    proxy.shutdown().await;
    host.shutdown().await;
}

fn forward(method: &Method, url: &str, body: &[u8]) -> (StatusCode, String) {
    let request = axum::http::Request::builder().method(method).uri(url).body(body).unwrap();
    let agent = ureq::Agent::config_builder().http_status_as_error(false).build().new_agent();
    let mut answer = agent.run(request).unwrap();
    (answer.status(), answer.body_mut().read_to_string().unwrap())
}

#[tokio::test]
async fn the_servers_reason_for_a_rejected_proxy_is_reported() {
    let (host, api) = with_api().await;
    let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let proxy = FaultProxy::remote(&api.to_string()).await.unwrap();
    let refused = proxy.create_at("p", &address, "127.0.0.1:9").await;
    let message = refused.unwrap_err().to_string();
    assert!(message.contains("listen tcp") && message.contains("in use"), "{message}");
    proxy.shutdown().await;
    host.shutdown().await;
}
