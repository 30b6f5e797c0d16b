//! The server behind `echo://`: tonic with prost and one unary method, written as an ordinary user of tonic would. See
//! [`super::Echo`] for the size of answers. It stores only the last message.

use std::convert::Infallible;
use std::future::{Future, ready};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use prost::bytes::Bytes;
use thiserror::Error;
use tokio::net::TcpListener;
use tonic::body::Body;
use tonic::codegen::http::{Request as HttpRequest, Response as HttpResponse};
use tonic::codegen::{BoxFuture, Service};
use tonic::server::{Grpc, NamedService, UnaryService};
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Request, Response, Status};
use tonic_prost::ProstCodec;

use super::{PATH, READ, WRITE, WRITTEN_BYTES};

/// Request and response.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct EchoMessage {
    /// The data to echo.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) payload: Bytes,
    /// What to answer: the whole payload (0), its beginning (1), or the payload of the last write (2).
    #[prost(uint32, tag = "2")]
    pub(super) kind: u32,
}

/// Why the echo server failed.
#[derive(Debug, Error)]
pub enum EchoServerError {
    /// The port cannot be used.
    #[error("cannot listen on 127.0.0.1:{port}")]
    Listen {
        port: u16,
        /// The system's error.
        source: std::io::Error,
    },
    /// The server failed while running.
    #[error("cannot serve")]
    Serve(#[from] tonic::transport::Error),
}

/// Serves on `port` of 127.0.0.1 (0: any free port) until `stop`. Calls `listening` with the actual port once it listens.
pub async fn serve_echo(
    port: u16,
    listening: impl FnOnce(u16),
    stop: impl Future<Output = ()>,
) -> Result<(), EchoServerError> {
    let failed = |source| EchoServerError::Listen { port, source };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(failed)?;
    listening(listener.local_addr().map_err(failed)?.port());
    // With Nagle's algorithm, the end of an answer would wait until its beginning is acknowledged, and so for the next
    // request.
    let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
    tonic::transport::Server::builder()
        .add_service(EchoService::default())
        .serve_with_incoming_shutdown(incoming, stop)
        .await?;
    Ok(())
}

#[derive(Debug, Clone, Default)]
struct EchoService {
    /// The payload of the last write.
    last: Arc<Mutex<Bytes>>,
}

impl NamedService for EchoService {
    const NAME: &'static str = "whitewater.Echo";
}

impl UnaryService<EchoMessage> for EchoService {
    type Response = EchoMessage;
    type Future = std::future::Ready<Result<Response<EchoMessage>, Status>>;

    fn call(&mut self, request: Request<EchoMessage>) -> Self::Future {
        let EchoMessage { payload, kind } = request.into_inner();
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let payload = match kind {
            WRITE => {
                let beginning = payload.slice(..payload.len().min(WRITTEN_BYTES));
                *last = payload;
                beginning
            }
            READ if !last.is_empty() => last.clone(),
            _ => payload,
        };
        ready(Ok(Response::new(EchoMessage { payload, kind: 0 })))
    }
}

impl Service<HttpRequest<Body>> for EchoService {
    type Response = HttpResponse<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Self::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: HttpRequest<Body>) -> Self::Future {
        let service = self.clone();
        Box::pin(async move {
            if request.uri().path() != PATH {
                return Ok(Status::new(Code::Unimplemented, "this server only echoes").into_http());
            }
            let mut grpc = Grpc::new(ProstCodec::<EchoMessage, EchoMessage>::default());
            Ok(grpc.unary(service, request).await)
        })
    }
}
