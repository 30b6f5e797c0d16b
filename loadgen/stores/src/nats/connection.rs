//! Pings to a NATS server, on its port for clients or on that for other servers.

use serde::Deserialize;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::store::Attempt;
use crate::store::connect::{connect, failed};
use crate::store::probe::Ping;

pub(super) struct Connection(BufReader<TcpStream>);

/// The needed part of what a server says first.
#[derive(Deserialize)]
struct Info {
    /// Other servers must name the same cluster.
    #[serde(default)]
    cluster: String,
}

impl Connection {
    pub(super) async fn open(address: &str) -> Result<Connection, String> {
        let stream = connect(address).await?;
        let mut connection = Connection(BufReader::new(stream));
        let greeting = connection.line().await?;
        let info = greeting
            .strip_prefix("INFO ")
            .and_then(|info| serde_json::from_str(info).ok());
        let Info { cluster } = info.ok_or("the server does not speak the protocol of NATS")?;
        let options =
            json!({ "verbose": false, "pedantic": false, "name": "whitewater", "cluster": cluster });
        connection.send(&format!("CONNECT {options}\r\n")).await?;
        Ok(connection)
    }

    async fn send(&mut self, message: &str) -> Result<(), String> {
        self.0.write_all(message.as_bytes()).await.map_err(failed)
    }

    async fn line(&mut self) -> Result<String, String> {
        let mut line = String::new();
        match self.0.read_line(&mut line).await.map_err(failed)? {
            0 => Err("the server closed the connection".to_owned()),
            _ => Ok(line),
        }
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            // The server ignores what follows the word.
            self.send(&format!("PING {}\r\n", "x".repeat(bytes))).await?;
            loop {
                let line = self.line().await?;
                match line.split_whitespace().next() {
                    Some("PONG") => return Ok(()),
                    Some("PING") => self.send("PONG\r\n").await?,
                    Some("-ERR") => return Err(line),
                    _ => {}
                }
            }
        })
    }
}
