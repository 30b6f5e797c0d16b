//! The transport of a connection: TCP, optionally with TLS. The load polls it, and reads and writes as many bytes as possible.

use std::future::poll_fn;
use std::io::{self, Read, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use hosts::security::wire::ALPN_HTTP2;
use hosts::sockets::Place;
use rustls::ClientConnection;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;

use super::{CodecError, Security};

/// The server speaks TLS, but the connection failed because of it.
#[derive(Debug, thiserror::Error)]
#[error("TLS: {0}")]
pub(super) struct TlsError(String);

impl From<rustls::Error> for TlsError {
    fn from(error: rustls::Error) -> TlsError {
        TlsError(match error {
            // A refusal in our own words, which `rustls` would show as `Debug` does.
            rustls::Error::InvalidCertificate(rustls::CertificateError::Other(why)) => {
                format!("invalid peer certificate: {why}")
            }
            other => other.to_string(),
        })
    }
}

/// Size of the buffer for encrypted data: a few TLS records (RFC 8446, section 5.1).
const TLS_BUFFER_BYTES: usize = 64 << 10;

const RECEIVE_BYTES: usize = 16 << 10;

pub(crate) struct Socket {
    stream: TcpStream,
    tls: Option<Tls>,
    /// Set if connections are limited.
    place: Option<Place>,
    /// Whether nothing was read since the last write.
    is_awaiting: bool,
}

impl Drop for Socket {
    fn drop(&mut self) {
        if let Some(place) = self.place.take().filter(|_| self.is_awaiting) {
            // If this fails, the socket is closed like any other.
            let _ = place.abandon(&self.stream);
        }
    }
}

struct Tls {
    session: ClientConnection,
    /// Buffer for encrypted data on its way into the session.
    records: Box<[u8]>,
}

/// What a protocol exchanges in plain text before TLS begins. The methods are those of [`Codec`](super::Codec).
pub(crate) trait Preamble: Send {
    fn negotiate_tls(&mut self, _received: &[u8], _plain: &mut Vec<u8>) -> Result<bool, CodecError> {
        Ok(true)
    }

    fn before_tls_records(&mut self, _received: &[u8]) -> Result<Option<usize>, CodecError> {
        Ok(Some(0))
    }
}

/// A protocol whose connections begin with the handshake.
impl Preamble for () {}

/// Exchanges the messages that precede a TLS handshake, if the protocol has any.
async fn ask_for_tls(preamble: &mut impl Preamble, stream: &mut TcpStream) -> io::Result<()> {
    let (mut received, mut buffer) = (Vec::new(), [0; 1024]);
    loop {
        let mut plain = Vec::new();
        let agreed = preamble.negotiate_tls(&received, &mut plain).map_err(io::Error::other)?;
        stream.write_all(&plain).await?;
        if agreed {
            return Ok(());
        }
        match stream.read(&mut buffer).await? {
            0 => {
                return Err(closed("the server closed the connection before the TLS handshake"));
            }
            bytes => received.extend_from_slice(&buffer[..bytes]),
        }
    }
}

impl Socket {
    /// Connects to `address`, with a TLS handshake if configured. The load, transactions, observers and probes all connect here.
    pub(crate) async fn open(
        address: &str,
        security: &Security,
        preamble: &mut impl Preamble,
    ) -> io::Result<Socket> {
        let place = security.limit.as_ref().map(|limit| limit.admit(address)).transpose()?;
        let stream = TcpStream::connect(address).await?;
        // Only an optimization, so an error is ignored.
        let _ = stream.set_nodelay(true);
        let mut socket = Socket { stream, tls: None, place, is_awaiting: false };
        if let Some(config) = &security.tls {
            ask_for_tls(preamble, &mut socket.stream).await?;
            let name = security.server_name(address)?;
            let session = ClientConnection::new(Arc::clone(config), name);
            socket.tls = Some(Tls {
                session: session.map_err(io::Error::other)?,
                records: vec![0; TLS_BUFFER_BYTES].into(),
            });
            socket.handshake(preamble).await?;
        }
        Ok(socket)
    }

    /// Sends all these bytes.
    pub(crate) async fn send(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match self.write(bytes) {
                Ok(written) => bytes = &bytes[written..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.stream.writable().await?,
                Err(error) => return Err(error),
            }
        }
        while self.flush()? {
            self.stream.writable().await?;
        }
        Ok(())
    }

    /// Appends the next bytes that arrive. Returns false at the end of the stream.
    pub(crate) async fn receive(&mut self, received: &mut Vec<u8>) -> io::Result<bool> {
        let read = poll_fn(|context| {
            let mut buffer = [0; RECEIVE_BYTES];
            let bytes = ready!(self.poll(false, &mut buffer, context))?.unwrap_or_default();
            received.extend_from_slice(&buffer[..bytes]);
            Poll::Ready(Ok(bytes > 0))
        });
        read.await
    }

    async fn handshake(&mut self, preamble: &mut impl Preamble) -> io::Result<()> {
        let Socket { stream, tls: Some(tls), .. } = self else {
            return Ok(());
        };
        // All that has arrived, until the records begin.
        let mut early = Some(Vec::new());
        loop {
            while tls.flush(stream)? {
                stream.writable().await?;
            }
            if !tls.session.is_handshaking() {
                break;
            }
            stream.readable().await?;
            match stream.try_read(&mut tls.records) {
                Ok(0) => {
                    let error = TlsError("the server closed the connection during the handshake".to_owned());
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, error));
                }
                Ok(mut bytes) => {
                    if let Some(received) = &mut early {
                        received.extend_from_slice(&tls.records[..bytes]);
                        let Some(length) = preamble.before_tls_records(received).map_err(io::Error::other)?
                        else {
                            continue;
                        };
                        // The first byte of a record ends the plain text, so all bytes of records came with this read.
                        let records = received.len() - length;
                        tls.records.copy_within(bytes - records..bytes, 0);
                        (bytes, early) = (records, None);
                    }
                    let taken = tls.process(bytes);
                    // Send the alert with the reason before returning an error.
                    let _ = tls.flush(stream);
                    taken?;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        match tls.session.alpn_protocol() {
            None | Some(ALPN_HTTP2) => Ok(()),
            Some(_) => Err(io::Error::other("the server supports TLS but not HTTP/2")),
        }
    }

    /// Writes as many bytes as possible.
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.is_awaiting = true;
        let Some(tls) = &mut self.tls else {
            return self.stream.try_write(bytes);
        };
        match tls.session.writer().write(bytes)? {
            // The session's buffer is full: send some of it first.
            0 => {
                if tls.flush(&self.stream)? {
                    Err(io::ErrorKind::WouldBlock.into())
                } else {
                    tls.session.writer().write(bytes)
                }
            }
            written => Ok(written),
        }
    }

    /// Sends buffered data. Returns whether some must wait until the socket is writable.
    pub(super) fn flush(&mut self) -> io::Result<bool> {
        match &mut self.tls {
            Some(tls) => tls.flush(&self.stream),
            None => Ok(false),
        }
    }

    /// Waits until bytes were read, zero at the end of the stream. If `blocked`, also returns `None` once the socket is
    /// writable.
    pub(super) fn poll(
        &mut self,
        blocked: bool,
        buffer: &mut [u8],
        context: &mut Context<'_>,
    ) -> Poll<io::Result<Option<usize>>> {
        let read = match &mut self.tls {
            None => poll_read(&mut self.stream, buffer, context),
            Some(tls) => loop {
                match tls.session.reader().read(buffer) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    read => break Poll::Ready(read),
                }
                match poll_read(&mut self.stream, &mut tls.records, context) {
                    Poll::Ready(Ok(0)) => break Poll::Ready(Ok(0)),
                    Poll::Ready(Ok(bytes)) => {
                        if let Err(error) = tls.process(bytes) {
                            break Poll::Ready(Err(error));
                        }
                    }
                    Poll::Ready(Err(error)) => break Poll::Ready(Err(error)),
                    Poll::Pending => break Poll::Pending,
                }
            },
        };
        if let Poll::Ready(read) = read {
            self.is_awaiting = false;
            return Poll::Ready(read.map(Some));
        }
        if blocked && let Poll::Ready(ready) = self.stream.poll_write_ready(context) {
            return Poll::Ready(ready.map(|()| None));
        }
        Poll::Pending
    }
}

impl Tls {
    /// Sends the session's pending data. Returns whether some must wait until the socket is writable.
    fn flush(&mut self, stream: &TcpStream) -> io::Result<bool> {
        while self.session.wants_write() {
            match self.session.write_tls(&mut NonBlocking(stream)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    /// Processes the first `bytes` bytes of the buffer for encrypted data.
    fn process(&mut self, bytes: usize) -> io::Result<()> {
        let mut records = &self.records[..bytes];
        while !records.is_empty() {
            self.session.read_tls(&mut records)?;
            let processed = self.session.process_new_packets();
            processed.map_err(|error| io::Error::other(TlsError::from(error)))?;
        }
        Ok(())
    }
}

/// A writer that never blocks.
struct NonBlocking<'a>(&'a TcpStream);

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn poll_read(
    stream: &mut TcpStream,
    buffer: &mut [u8],
    context: &mut Context<'_>,
) -> Poll<io::Result<usize>> {
    let mut buffer = ReadBuf::new(buffer);
    let read = Pin::new(stream).poll_read(context, &mut buffer);
    read.map(|read| read.map(|()| buffer.filled().len()))
}

pub(super) fn closed(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, what)
}
