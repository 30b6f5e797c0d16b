//! A connection for a few questions to a server or a Sentinel.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::redis::client::resp::{Value, command};
use crate::store::Attempt;
use crate::store::connect::{connect, failed};
use crate::store::probe::Ping;

const READ_BYTES: usize = 16 << 10;

pub(super) struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Connection {
    pub(super) async fn open(address: &str) -> Result<Connection, String> {
        let stream = connect(address).await?;
        Ok(Connection {
            stream,
            received: Vec::new(),
        })
    }

    /// Sends a command, and reads the answer with `read`. After an error or a cancelled request, the connection must be dropped.
    pub(super) async fn ask<T>(
        &mut self,
        words: &[&str],
        read: impl FnOnce(Value<'_>) -> T,
    ) -> Result<T, String> {
        let mut request = Vec::new();
        command(words, &mut request);
        self.stream.write_all(&request).await.map_err(failed)?;
        self.received.clear();
        let mut buffer = vec![0; READ_BYTES];
        loop {
            match self.stream.read(&mut buffer).await.map_err(failed)? {
                0 => return Err("the server closed the connection".to_owned()),
                bytes => self.received.extend_from_slice(&buffer[..bytes]),
            }
            match Value::first(&self.received).map_err(failed)? {
                None => {}
                Some((Value::Error(error), _)) => return Err(String::from_utf8_lossy(error).into_owned()),
                Some((value, _)) => return Ok(read(value)),
            }
        }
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
