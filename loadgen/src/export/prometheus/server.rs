//! A minimal HTTP server for `GET /metrics`.
//!
//! The server accepts at most [`CONNECTIONS_MAX`] connections, each with one request of at most [`hosts::http::HEAD_BYTES_MAX`] bytes within
//! [`REQUEST_TIME_MAX`], so that slow or excess clients cannot disturb the load. Dropping the future closes all connections. There is no
//! TLS, no keep-alive, and request bodies are not read.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hosts::http::{Page, respond};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Most concurrent connections; further ones wait in the system's backlog.
pub(crate) const CONNECTIONS_MAX: usize = 16;
/// Time limit for one request and its response.
pub(crate) const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);

/// Parses a listen address. `9100`, `:9100` and `localhost:9100` mean loopback (127.0.0.1); other interfaces must be named, as in
/// `0.0.0.0:9100`. Port 0 picks a free port.
pub(crate) fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let port = text.strip_prefix("localhost:").or(text.strip_prefix(':')).unwrap_or(text);
    if let Ok(port) = port.parse::<u16>() {
        return Ok(SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
    }
    text.parse().map_err(|_| {
        format!(
            "`{text}` is not a listen address: use a port such as :9100, or an address such as 0.0.0.0:9100"
        )
    })
}

/// Serves the text returned by `page` until the listener fails. Must run on a Tokio runtime; `page` is called on it for
/// each request and must not block.
pub(crate) async fn serve(
    listener: TcpListener,
    page: impl Fn() -> String + Send + Sync + 'static,
) -> io::Result<()> {
    let page: Page = Arc::new(page);
    let mut connections = JoinSet::new();
    loop {
        while connections.len() >= CONNECTIONS_MAX {
            // Errors of single connections are ignored.
            let _ = connections.join_next().await;
        }
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
        };
        match accepted {
            Ok((stream, _)) => {
                let page = Arc::clone(&page);
                connections.spawn(async move {
                    // The client has gone or was too slow, so there is no one to report to.
                    let _ = timeout(REQUEST_TIME_MAX, respond(stream, page)).await;
                });
            }
            Err(error) if is_client_error(&error) => {}
            Err(error) => return Err(error),
        }
    }
}

fn is_client_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset | io::ErrorKind::Interrupted
    )
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    async fn ask(address: SocketAddr, request: &[u8]) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        text
    }

    #[tokio::test]
    async fn only_the_metrics_page_is_served() {
        let listener = TcpListener::bind(listen_address("0").unwrap()).await.unwrap();
        let address = listener.local_addr().unwrap();
        assert!(address.ip().is_loopback());
        let client = async {
            let ok = ask(address, b"GET /metrics?x=1 HTTP/1.1\r\nHost: a\r\n\r\n").await;
            assert!(ok.starts_with("HTTP/1.1 200 OK\r\n"), "{ok}");
            assert!(ok.contains("Content-Length: 4\r\n") && ok.ends_with("\r\n\r\na 1\n"), "{ok}");
            let head = ask(address, b"HEAD /metrics HTTP/1.0\n\n").await;
            assert!(head.contains("Content-Length: 4\r\n") && head.ends_with("\r\n\r\n"), "{head}");
            for (request, status) in [
                (&b"GET / HTTP/1.1\r\n\r\n"[..], "404"),
                (b"POST /metrics HTTP/1.1\r\n\r\n", "405"),
                (b"GET /metrics HTTP/2\r\n\r\n", "400"),
                (b"hello\r\n\r\n", "400"),
                (b"\xff\xfe\r\n\r\n", "400"),
                (&[b'x'; hosts::http::HEAD_BYTES_MAX], "431"),
            ] {
                let answer = ask(address, request).await;
                assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
            }
        };
        tokio::select! {
            ended = serve(listener, || "a 1\n".into()) => panic!("{ended:?}"),
            () = client => {}
        }
    }

    #[tokio::test]
    async fn idle_connections_do_not_block_others_forever() {
        let listener = TcpListener::bind(listen_address(":0").unwrap()).await.unwrap();
        let address = listener.local_addr().unwrap();
        let client = async {
            let mut idle = Vec::new();
            for _ in 0..CONNECTIONS_MAX {
                idle.push(TcpStream::connect(address).await.unwrap());
            }
            let waiting = ask(address, b"GET /metrics HTTP/1.1\r\n\r\n");
            // Closing one connection lets the waiting client in.
            idle.pop();
            assert!(waiting.await.contains("200 OK"));
        };
        tokio::select! {
            ended = serve(listener, String::new) => panic!("{ended:?}"),
            () = client => {}
        }
    }

    #[test]
    fn an_address_without_a_host_is_loopback() {
        let of = |text: &str| listen_address(text).map(|address| address.to_string());
        assert_eq!(of(":9100").as_deref(), Ok("127.0.0.1:9100"));
        assert_eq!(of("localhost:9100").as_deref(), Ok("127.0.0.1:9100"));
        assert_eq!(of("9100").as_deref(), Ok("127.0.0.1:9100"));
        assert_eq!(of("0.0.0.0:9100").as_deref(), Ok("0.0.0.0:9100"));
        assert!(of("somewhere").is_err_and(|error| error.contains(":9100")));
        assert!(of("70000").is_err());
    }
}
