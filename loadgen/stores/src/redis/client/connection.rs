//! A connection for the commands of probes and observers, to a server or a Sentinel.

use super::resp::{Resp, Value};
use crate::store::connect::{DirectConnection, failed};
use crate::store::{Attempt, Ping};
use crate::wire::Security;

pub(crate) struct Connection(DirectConnection<Resp>);

impl Connection {
    /// Connects and logs in.
    pub(crate) async fn open(address: &str, security: &Security) -> Result<Connection, String> {
        Ok(Connection(
            DirectConnection::open(address, security, Resp::new(security.credential(), None)).await?,
        ))
    }

    /// Sends a command, and reads the answer with `read`.
    pub(crate) async fn ask<T>(
        &mut self,
        words: &[&str],
        read: impl FnOnce(Value<'_>) -> T,
    ) -> Result<T, String> {
        let body = self.0.ask(|codec, out| codec.send(words, out)).await?;
        Value::parse(&body).map(read).map_err(failed)
    }

    /// Waits for the next message of a subscription, and reads it with `read`.
    pub(crate) async fn message<T>(&mut self, read: impl FnOnce(Value<'_>) -> T) -> Result<T, String> {
        // To the codec, it is the answer to a command that is never sent.
        let body = self.0.ask(|codec, _| codec.send(&[], &mut Vec::new())).await?;
        Value::parse(&body).map(read).map_err(failed)
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            // The server returns the text.
            let text = "x".repeat(bytes);
            let words = ["PING", &text];
            let words = if bytes == 0 { &words[..1] } else { &words };
            self.ask(words, |_| ()).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::connect::scripted_server;

    #[tokio::test]
    async fn each_command_gets_its_answer_or_its_error() {
        let script = &[("PING", "+PONG\r\n"), ("DEBUG", "-ERR not allowed\r\n"), ("DBSIZE", ":7\r\n")];
        let mut connection =
            Connection::open(&scripted_server(script).await, &Security::default()).await.unwrap();
        assert_eq!(connection.ping(0).await, Ok(()));
        assert_eq!(connection.ask(&["DEBUG"], |_| ()).await.unwrap_err(), "ERR not allowed");
        assert_eq!(connection.ask(&["DBSIZE"], |size| size == Value::Integer(7)).await, Ok(true));
        assert!(connection.ping(0).await.is_err());
    }
}
