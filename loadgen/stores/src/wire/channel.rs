//! A channel of tonic with the TLS of the load, for streams. A [`Connection`](super::Connection) only makes unary calls.

use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::{Channel, Endpoint, Uri};

use super::Security;

/// A channel to `address` that connects on first use. It sends no credential. `window` limits the unread bytes of a stream.
pub(crate) fn channel(address: &str, timeout: Duration, security: &Security, window: Option<u32>) -> Channel {
    // The connector knows the address.
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.unwrap_or_else(|_| Endpoint::from_static("http://localhost"));
    endpoint
        .connect_timeout(timeout)
        .initial_stream_window_size(window)
        .connect_with_connector_lazy(Connector { address: address.to_owned(), security: security.clone() })
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

#[derive(Clone)]
struct Connector {
    address: String,
    security: Security,
}

impl Connector {
    async fn connect(self) -> io::Result<Box<dyn Socket>> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = self.security.tls.clone() else {
            return Ok(Box::new(stream));
        };
        let name = self.security.server_name(&self.address)?;
        Ok(Box::new(TlsConnector::from(tls).connect(name, stream).await?))
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Socket>>;
    type Error = io::Error;
    type Future = BoxFuture<Self::Response, io::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { connector.connect().await.map(TokioIo::new) })
    }
}
