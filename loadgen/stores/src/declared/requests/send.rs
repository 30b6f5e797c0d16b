//! One exchange with one node, with the raw requests and responses: for `ready`, `setup` and `chaos doctor`.

use std::io;
use std::time::Duration;

use storefile::StoreFile;
use storefile::model::Exchange;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::conversation::{Answered, Conversation, Interpretation, exchange_of, value_in_call};
use super::request::Values;
use super::response::{Reader, Response};
use super::{Purpose, grpc};
use crate::call::Call;
use crate::store::Settings;

const READ_BYTES: usize = 16 << 10;
/// Most bytes of a response that are kept to be shown.
const SHOWN_BYTES_MAX: usize = 16 << 10;

/// What was sent and received.
#[derive(Debug)]
pub struct Sent {
    /// One step for each request, in their order.
    pub steps: Vec<Step>,
    /// What the last response means.
    pub result: Result<Interpretation, SendError>,
}

/// A request and its response, as they were on the wire.
#[derive(Debug, Clone)]
pub struct Step {
    pub request: String,
    /// As much of the response as has arrived.
    pub response: String,
    /// The body of a complete response, without its transfer encoding.
    pub body: String,
}

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    /// The file does not say what to send.
    #[error("{0}")]
    File(String),
    /// The last request was not sent.
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    /// The connection ended.
    #[error("no complete response: {0}")]
    Lost(io::Error),
    /// The response does not follow the protocol, or is too long.
    #[error("{0}")]
    Protocol(String),
    /// The time is up.
    #[error("no response within {0:?}")]
    Timeout(Duration),
}

impl Sent {
    /// The definite answer, or the last request line and what became of it.
    pub fn answered(self) -> Result<Answered, String> {
        let line = self.steps.last().and_then(|step| step.request.split_once(" HTTP/1.1"));
        let line = line.map(|(line, _)| format!("{line}: ")).unwrap_or_default();
        match self.result {
            Ok(interpretation) => interpretation.result.map_err(|status| format!("{line}{}", status.message)),
            Err(error) => Err(format!("{line}{error}")),
        }
    }

    /// Whether `ready` or a request of `setup` has succeeded.
    pub fn succeeded(self) -> Result<(), String> {
        self.answered().map(drop)
    }
}

/// Sends the requests of an exchange to `address` (host:port), on connections of its own.
pub async fn send(
    file: &'static StoreFile,
    exchange: &'static Exchange,
    purpose: Purpose,
    address: &str,
    values: Values<'_>,
    limit: Duration,
) -> Sent {
    let mut steps = Vec::new();
    let mut conversation = Conversation::new(file, purpose, exchange);
    let converse = async {
        if exchange.is_grpc() {
            return grpc::send(file, &mut conversation, address, values, limit, &mut steps).await;
        }
        loop {
            let mut request = Vec::new();
            let reader = conversation.write(address, None, values, &mut request).map_err(SendError::File)?;
            let last = steps.len();
            steps.push(Step {
                request: String::from_utf8_lossy(&request).into_owned(),
                response: String::new(),
                body: String::new(),
            });
            let mut stream = TcpStream::connect(address).await.map_err(SendError::Connect)?;
            stream.write_all(&request).await.map_err(SendError::Lost)?;
            let response = receive(stream, reader, &mut steps[last].response).await?;
            steps[last].body = String::from_utf8_lossy(&response.body).into_owned();
            if let Some(interpretation) = conversation.interpret(&response, values) {
                return Ok(interpretation);
            }
        }
    };
    let result = timeout(limit, converse).await.unwrap_or(Err(SendError::Timeout(limit)));
    Sent { steps, result }
}

/// [`send`] for an operation on a key.
pub async fn send_call(
    file: &'static StoreFile,
    settings: &Settings,
    call: &Call,
    address: &str,
    limit: Duration,
) -> Sent {
    let Some((operation, exchange)) = file.client.requests().and_then(|requests| exchange_of(requests, call))
    else {
        let result = Err(SendError::File(super::NO_REQUEST.to_owned()));
        return Sent { steps: Vec::new(), result };
    };
    let placeholders = storefile::Placeholders::without_nodes(file, settings);
    let values = |name: &str| value_in_call(call, name).or_else(|| placeholders.value(0, name));
    send(file, exchange, Purpose::Operation(operation), address, &values, limit).await
}

async fn receive(
    mut stream: TcpStream,
    mut reader: Reader,
    shown: &mut String,
) -> Result<Response, SendError> {
    let mut received = Vec::new();
    loop {
        let before = received.len();
        received.reserve(READ_BYTES);
        if stream.read_buf(&mut received).await.map_err(SendError::Lost)? == 0 {
            let closed = || io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection");
            return reader.end_of_stream().ok_or_else(|| SendError::Lost(closed()));
        }
        if shown.len() < SHOWN_BYTES_MAX {
            shown.push_str(&String::from_utf8_lossy(&received[before..]));
        }
        match reader.read(&received).map_err(SendError::Protocol)? {
            (_, Some(response)) => return Ok(response),
            (used, None) => drop(received.drain(..used)),
        }
    }
}
