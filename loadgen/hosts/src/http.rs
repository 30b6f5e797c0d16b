//! Serves and fetches the page `/metrics` of a process, over HTTP/1 without TLS. Each connection carries one request.

use std::convert::Infallible;
use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt as _, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::header::{ALLOW, CONNECTION, CONTENT_TYPE, HOST, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, client, server};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;

const PATH: &str = "/metrics";
/// Longest request in bytes; a longer one gets status 431.
pub const HEAD_BYTES_MAX: usize = 8192;
/// Maximum size of a fetched page. etcd's has about 100 kB.
pub const PAGE_BYTES_MAX: usize = 4 << 20;

/// Makes the text of the page.
pub type Page = Arc<dyn Fn() -> String + Send + Sync>;

/// Answers the request on a connection.
pub async fn respond(stream: TcpStream, page: Page) -> hyper::Result<()> {
    let service = service_fn(move |request| ready(Ok::<_, Infallible>(response(&request, &page))));
    let mut server = server::conn::http1::Builder::new();
    server.keep_alive(false).half_close(true).title_case_headers(true).max_buf_size(HEAD_BYTES_MAX);
    server.serve_connection(TokioIo::new(stream), service).await
}

fn response(request: &Request<Incoming>, page: &Page) -> Response<String> {
    let (status, text) = match (request.method(), request.uri().path()) {
        (&Method::GET | &Method::HEAD, PATH) => (StatusCode::OK, page()),
        (&Method::GET | &Method::HEAD, _) => (StatusCode::NOT_FOUND, format!("the page is {PATH}\n")),
        _ => (StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD\n".to_owned()),
    };
    let mut response = Response::new(text);
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8"));
    if status == StatusCode::METHOD_NOT_ALLOWED {
        headers.insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    response
}

/// Fetches the page at `address`, within `limit` from connecting to the last byte. Follows no redirects.
///
/// # Panics
/// On a thread that drives a runtime, because it blocks.
pub fn fetch(address: SocketAddr, limit: Duration) -> io::Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let page = runtime.block_on(async { timeout(limit, get(address)).await });
    page.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "the page did not arrive within the timeout"))?
}

async fn get(address: SocketAddr) -> io::Result<String> {
    let stream = TokioIo::new(TcpStream::connect(address).await?);
    let (mut sender, connection) = client::conn::http1::handshake(stream).await.map_err(failed)?;
    // The task ends with the runtime. Errors of the connection also fail the request.
    tokio::spawn(connection);
    let request = Request::get(PATH).header(HOST, address.to_string()).header(CONNECTION, "close");
    let request = request.body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
    let response = sender.send_request(request).await.map_err(failed)?;
    if response.status() != StatusCode::OK {
        return Err(io::Error::other(format!("unexpected response {}", response.status())));
    }
    let (mut body, mut page) = (response.into_body(), Vec::new());
    while let Some(frame) = body.frame().await {
        page.extend_from_slice(&frame.map_err(failed)?.into_data().unwrap_or_default());
        if page.len() > PAGE_BYTES_MAX {
            return Err(io::Error::other("the page is longer than 4 MiB"));
        }
    }
    Ok(String::from_utf8_lossy(&page).into_owned())
}

fn failed(error: hyper::Error) -> io::Error {
    if error.is_parse() {
        io::Error::other("the response is not HTTP/1")
    } else {
        io::Error::other(record::with_causes(&error))
    }
}
