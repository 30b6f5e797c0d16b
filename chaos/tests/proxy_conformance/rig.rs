//! The environment of a case: a fault proxy, an upstream under control of the test, and connections between them.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use nodes::proxy::{Embedded, FaultProxy, Stream, Toxic, ToxicKind};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::runs::toxiproxy::Server;

pub(crate) const SILENCE: ToxicKind = ToxicKind::Timeout { timeout_ms: 0 };
pub(crate) const HOLD: ToxicKind = ToxicKind::Latency { latency_ms: 3_600_000, jitter_ms: 0 };

/// The only maximum time. No case takes nearly as long.
const CASE_MAX: Duration = Duration::from_secs(60);

pub(crate) struct Rig {
    pub(crate) proxy: FaultProxy,
    /// The embedded proxy behind the HTTP API, if this test uses it.
    host: Option<Embedded>,
    /// The real server, if this test started it.
    _server: Option<Server>,
    /// Only one test at a time may use a shared server, because a reset affects all proxies.
    _turn: Option<tokio::sync::MutexGuard<'static, ()>>,
}

impl Rig {
    pub(crate) async fn embedded() -> Self {
        Self { proxy: FaultProxy::embedded(seed()), host: None, _server: None, _turn: None }
    }

    pub(crate) async fn over_http() -> Self {
        let (host, addr) = with_api().await;
        let proxy = FaultProxy::remote(&format!("http://{addr}")).await.unwrap();
        Self { proxy, host: Some(host), _server: None, _turn: None }
    }

    pub(crate) async fn real_server() -> Self {
        static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
        let turn = TURN.lock().await;
        let named = std::env::var("TOXIPROXY_URL").ok().filter(|url| !url.is_empty());
        let (url, server) = match named {
            Some(url) => (url, None),
            None => {
                let server = Server::start();
                (server.url.clone(), Some(server))
            }
        };
        Self {
            proxy: FaultProxy::remote(&url).await.unwrap(),
            host: None,
            _server: server,
            _turn: Some(turn),
        }
    }

    /// Creates a proxy with a unique name, in front of an upstream under control of the test.
    pub(crate) async fn link(&self) -> Link<'_> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let name = format!("ww-{}-{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        let upstream = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let to = upstream.local_addr().unwrap().to_string();
        let addr = self.proxy.create(&name, &to).await.unwrap();
        Link { rig: self, name, upstream, addr }
    }
}

/// An embedded proxy, and the address of its HTTP API.
pub(crate) async fn with_api() -> (Embedded, SocketAddr) {
    let host = Embedded::new(seed());
    let addr = host.serve_api(TcpListener::bind("127.0.0.1:0").await.unwrap()).unwrap();
    (host, addr)
}

/// Toxicity is 1 in these cases, so only jitter and slicing depend on the seed.
pub(crate) fn seed() -> u64 {
    testkit::seed_or(42)
}

/// Runs a case and cleans up, even if it fails.
pub(crate) async fn run(rig: Rig, case: impl AsyncFnOnce(&Rig)) {
    let result = catch(tokio::time::timeout(CASE_MAX, case(&rig))).await;
    rig.proxy.shutdown().await;
    if let Some(host) = &rig.host {
        host.shutdown().await;
    }
    match result {
        Ok(Ok(())) => {}
        Ok(Err(_)) => panic!("the case did not end within {CASE_MAX:?}"),
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

/// Awaits a future, and returns its panic as an error.
async fn catch<T>(future: impl Future<Output = T>) -> std::thread::Result<T> {
    let mut future = std::pin::pin!(future);
    std::future::poll_fn(|cx| match std::panic::catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => std::task::Poll::Ready(Err(panic)),
    })
    .await
}

pub(crate) struct Link<'a> {
    rig: &'a Rig,
    pub(crate) name: String,
    pub(crate) upstream: TcpListener,
    pub(crate) addr: SocketAddr,
}

impl Link<'_> {
    /// Connects through the proxy, and returns the client's and the server's end.
    pub(crate) async fn pair(&self) -> (TcpStream, TcpStream) {
        let client = TcpStream::connect(self.addr).await.unwrap();
        let (server, _) = self.upstream.accept().await.unwrap();
        client.set_nodelay(true).unwrap();
        server.set_nodelay(true).unwrap();
        (client, server)
    }

    pub(crate) async fn add(&self, stream: Stream, kind: ToxicKind) {
        self.rig.proxy.add_toxic(&self.name, Toxic::new(stream, kind)).await.unwrap();
    }

    pub(crate) async fn remove(&self, stream: Stream, kind: ToxicKind) {
        self.rig.proxy.remove_toxic(&self.name, &Toxic::new(stream, kind).name).await.unwrap();
    }

    /// Echoes all data on every connection until the returned set is dropped.
    pub(crate) fn echo(self) -> (SocketAddr, JoinSet<()>) {
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((mut stream, _)) = self.upstream.accept().await {
                connections.spawn(async move {
                    let (mut read, mut write) = stream.split();
                    // The client may close the connection at any time.
                    let _ = tokio::io::copy(&mut read, &mut write).await;
                });
            }
        });
        (self.addr, tasks)
    }
}

pub(crate) async fn send(from: &mut TcpStream, bytes: &[u8]) {
    from.write_all(bytes).await.unwrap();
}

pub(crate) async fn receive(at: &mut TcpStream, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    at.read_exact(&mut bytes).await.unwrap();
    bytes
}

/// Sends bytes and checks that exactly these arrive.
pub(crate) async fn expect_delivery(from: &mut TcpStream, to: &mut TcpStream, bytes: &[u8]) {
    send(from, bytes).await;
    assert_eq!(receive(to, bytes.len()).await, bytes);
}

/// Reads until the connection ends. Returns the data, and the error if it was reset.
pub(crate) async fn read_to_end(at: &mut TcpStream) -> (Vec<u8>, Option<io::ErrorKind>) {
    let mut bytes = Vec::new();
    let error = at.read_to_end(&mut bytes).await.err().map(|error| error.kind());
    (bytes, error)
}

pub(crate) async fn is_refused(addr: SocketAddr) -> bool {
    match TcpStream::connect(addr).await {
        Ok(_) => false,
        Err(error) => {
            assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
            true
        }
    }
}
