//! A minimal HTTP/1 client, for stores that report their state over HTTP.
//!
//! A connection handles one request at a time. After a request was cancelled, the connection must be dropped.

use http_body_util::{BodyExt, Empty};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{HOST, HeaderName};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

use super::connect::{connect, failed};
use crate::wire::Security;

/// Makes a request larger. Servers ignore unknown headers.
const PADDING: HeaderName = HeaderName::from_static("x-padding");

pub(crate) struct Http {
    address: String,
    sender: SendRequest<Empty<Bytes>>,
    /// Drives the connection.
    _driver: JoinSet<()>,
}

impl Http {
    pub(crate) async fn open(address: &str) -> Result<Http, String> {
        Http::secured(address, &Security::default()).await
    }

    /// Connects, with TLS if that is part of `security`.
    pub(crate) async fn secured(address: &str, security: &Security) -> Result<Http, String> {
        let tls = security.for_http1(address).map_err(failed)?;
        let stream = connect(address).await?;
        let Some((config, name)) = tls else {
            return Http::over(stream, address).await;
        };
        let encrypted = TlsConnector::from(config).connect(name, stream).await;
        Http::over(encrypted.map_err(failed)?, address).await
    }

    async fn over<S>(stream: S, address: &str) -> Result<Http, String>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(failed)?;
        let mut driver = JoinSet::new();
        driver.spawn(async move {
            // The pending request returns the same error.
            let _ = connection.await;
        });
        Ok(Http { address: address.to_owned(), sender, _driver: driver })
    }

    /// Requests `path`, with `padding` extra bytes in the request.
    pub(crate) async fn get(&mut self, path: &str, padding: usize) -> Result<Bytes, String> {
        let mut request = Request::get(path).header(HOST, &self.address);
        if padding > 0 {
            request = request.header(PADDING, "x".repeat(padding));
        }
        let request = request.body(Empty::new()).map_err(failed)?;
        let answer = self.sender.send_request(request).await.map_err(failed)?;
        let status = answer.status();
        let body = answer.into_body().collect().await.map_err(failed)?.to_bytes();
        if status.is_success() {
            Ok(body)
        } else {
            Err(format!("{status}: {}", String::from_utf8_lossy(&body)))
        }
    }
}
