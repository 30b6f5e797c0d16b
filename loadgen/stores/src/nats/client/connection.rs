//! Pings to a NATS server, on its port for clients or on that for other servers.

use serde::Deserialize;
use serde_json::json;

use super::message::Message;
use crate::store::connect::{DirectConnection, failed};
use crate::store::{Attempt, Ping};
use crate::wire::{Codec, CodecError, Received, Request, Security};

pub(crate) struct Connection(DirectConnection<Pings>);

impl Connection {
    pub(crate) async fn open(address: &str) -> Result<Connection, String> {
        Ok(Connection(DirectConnection::open(address, &Security::default(), Pings::default()).await?))
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            self.0.ask(|_, out| write_ping(bytes, out)).await?;
            Ok(())
        })
    }
}

/// Appends a `PING` with padding, which the server ignores.
fn write_ping(padding: usize, out: &mut Vec<u8>) {
    out.extend_from_slice(format!("PING {}\r\n", "x".repeat(padding)).as_bytes());
}

/// A codec for what the protocols of both ports have in common. The codec of the load subscribes to its answers, which only clients may do.
#[derive(Debug, Default)]
struct Pings {
    has_connected: bool,
}

/// The needed part of a server's `INFO`.
#[derive(Deserialize)]
struct Info {
    /// Other servers must name the same cluster.
    #[serde(default)]
    cluster: String,
}

impl Codec for Pings {
    /// The server speaks first.
    fn open(&mut self, _out: &mut Vec<u8>) -> bool {
        true
    }

    fn request(&mut self, _number: u64, _request: &Request, out: &mut Vec<u8>) {
        write_ping(0, out);
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some(end) = received.iter().position(|byte| *byte == b'\n') else {
            return Ok(None);
        };
        let line = Message::read(&received[..=end]);
        let meaning = match line.ok().flatten().map(|(message, _)| message) {
            Some(Message::Info(about)) if !self.has_connected => {
                let Info { cluster } =
                    serde_json::from_str(about).map_err(|error| CodecError::Protocol(failed(error)))?;
                let options =
                    json!({ "verbose": false, "pedantic": false, "name": "whitewater", "cluster": cluster });
                out.extend_from_slice(format!("CONNECT {options}\r\n").as_bytes());
                self.has_connected = true;
                Received::Ready
            }
            _ if !self.has_connected => {
                return Err(CodecError::protocol("the server does not speak the protocol of NATS"));
            }
            Some(Message::Pong) => Received::Result { number: 0, result: Ok(Vec::new()) },
            Some(Message::Ping) => {
                out.extend_from_slice(b"PONG\r\n");
                Received::Nothing
            }
            Some(Message::Error(reason)) => return Err(CodecError::Protocol(format!("-ERR {reason}"))),
            // Other messages, such as the subscriptions that servers tell each other.
            _ => Received::Nothing,
        };
        Ok(Some((end + 1, meaning)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::connect::scripted_server;

    #[tokio::test]
    async fn a_ping_is_answered_among_the_messages_for_other_servers() {
        let script = &[
            ("", "INFO {\"cluster\":\"c1\"} \r\n"),
            ("\"cluster\":\"c1\"", "RS+ $G a\r\nINFO {}\r\nPING\r\n"),
            ("PONG\r\n", "PONG\r\n"),
            ("PING xx\r\n", "-ERR 'Stale Connection'\r\n"),
        ];
        let mut connection = Connection::open(&scripted_server(script).await).await.unwrap();
        assert_eq!(connection.ping(0).await, Ok(()));
        assert_eq!(connection.ping(2).await.unwrap_err(), "-ERR 'Stale Connection'");
    }
}
