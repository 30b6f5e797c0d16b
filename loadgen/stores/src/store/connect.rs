//! Direct connections to nodes, for probes, observers and transactions. Unlike the load's connections, they never reconnect by themselves.

use std::fmt::Display;
use std::io;

use hosts::security::client;
use thiserror::Error;
use tokio::net::TcpStream;

use crate::wire::{Codec, CodecError, Preamble, Received, RpcStatus, Security, Socket};

/// A bare connection, for a library that adds TLS itself.
pub(crate) async fn connect(address: &str) -> Result<TcpStream, String> {
    let stream = TcpStream::connect(address).await.map_err(failed)?;
    stream.set_nodelay(true).map_err(failed)?;
    Ok(stream)
}

/// The TLS and the login of the clients, for a store whose codec takes the token, password or `user:password` as it is.
pub fn as_client(security: &client::Security) -> Security {
    client::with_token(security, &|token| ("login", token.to_owned()))
}

/// Why a [`DirectConnection`] has no result.
#[derive(Debug, Error)]
pub(crate) enum DirectError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Codec(#[from] CodecError),
    #[error("the server closed the connection")]
    Closed,
    /// The server has answered the request with this error.
    #[error("{}", .0.message)]
    Store(Box<RpcStatus>),
}

/// For an [`Attempt`](super::Attempt), whose error is only shown.
impl From<DirectError> for String {
    fn from(error: DirectError) -> String {
        error.to_string()
    }
}

/// An error as text.
pub(crate) fn failed(error: impl Display) -> String {
    error.to_string()
}

/// A connection with the codec of a store, for one request at a time. After a cancelled request, it must be dropped.
pub(crate) struct DirectConnection<C> {
    codec: C,
    transport: Transport,
}

struct Transport {
    socket: Socket,
    received: Vec<u8>,
    out: Vec<u8>,
}

/// A codec, and what it sends after the handshake.
struct Opening<'a>(&'a mut dyn Codec, &'a mut Vec<u8>);

impl Preamble for Opening<'_> {
    fn negotiate_tls(&mut self, received: &[u8], plain: &mut Vec<u8>) -> Result<bool, CodecError> {
        self.0.negotiate_tls(received, plain, self.1)
    }

    fn before_tls_records(&mut self, received: &[u8]) -> Result<Option<usize>, CodecError> {
        self.0.before_tls_records(received, self.1)
    }
}

impl<C: Codec> DirectConnection<C> {
    /// Connects with the TLS of `security`, and logs in with what the codec has.
    pub(crate) async fn open(
        address: &str,
        security: &Security,
        mut codec: C,
    ) -> Result<DirectConnection<C>, DirectError> {
        let (security, mut out) = (security.clone().without_http2(), Vec::new());
        let awaits_ready = codec.open(&mut out);
        let socket = Socket::open(address, &security, &mut Opening(&mut codec, &mut out)).await?;
        let mut transport = Transport { socket, received: Vec::new(), out };
        if awaits_ready {
            transport.run(&mut codec).await?;
        }
        Ok(DirectConnection { codec, transport })
    }

    pub(crate) fn codec(&self) -> &C {
        &self.codec
    }

    /// Sends the request that `write` appends, and returns its result.
    pub(crate) async fn ask(
        &mut self,
        write: impl FnOnce(&mut C, &mut Vec<u8>),
    ) -> Result<Vec<u8>, DirectError> {
        write(&mut self.codec, &mut self.transport.out);
        self.transport.run(&mut self.codec).await
    }
}

impl Transport {
    /// Writes and reads until the server is ready, or has answered a request.
    async fn run(&mut self, codec: &mut dyn Codec) -> Result<Vec<u8>, DirectError> {
        loop {
            self.socket.send(&self.out).await?;
            self.out.clear();
            let Some((length, meaning)) = codec.decode(&self.received, &mut self.out)? else {
                if !self.socket.receive(&mut self.received).await? {
                    return Err(DirectError::Closed);
                }
                continue;
            };
            self.received.drain(..length);
            match meaning {
                Received::Nothing => {}
                Received::Ready => return Ok(Vec::new()),
                Received::Result { result, .. } => {
                    return result.map_err(|status| DirectError::Store(Box::new(status)));
                }
            }
        }
    }
}

/// A server for one connection that, for each pair of `script`, awaits the first text and then sends the second. Returns its address.
#[cfg(test)]
pub(crate) async fn scripted_server(script: &'static [(&'static str, &'static str)]) -> String {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut received = Vec::new();
        for (awaited, answer) in script {
            while !String::from_utf8_lossy(&received).contains(awaited) {
                assert_ne!(stream.read_buf(&mut received).await.unwrap(), 0, "{awaited}");
            }
            received.clear();
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    });
    address
}
