//! Asks a server for the values of settings, as the user `postgres` without a password.
//!
//! The protocol: <https://www.postgresql.org/docs/current/protocol-message-formats.html>.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::configuration::SERVER_PREFIX;
use crate::store::Settings;
use crate::store::connect::{connect, failed};

const STARTUP: &[u8] = b"\0\x03\0\0user\0postgres\0\0";
/// In a row, the number of columns and the length of the first one precede its value.
const ROW_HEAD: usize = 6;

/// `names` are those of a scenario.
pub(super) async fn settings(address: &str, names: &[&str]) -> Result<Settings, String> {
    let mut stream = connect(address).await?;
    exchange(&mut stream, b"", STARTUP).await?;
    let mut settings = Settings::new();
    for name in names {
        let query = format!("SHOW {}\0", name.trim_start_matches(SERVER_PREFIX));
        let value = exchange(&mut stream, b"Q", query.as_bytes()).await?;
        settings.extend(value.map(|value| ((*name).to_owned(), value)));
    }
    Ok(settings)
}

/// Sends a message, and reads until the server is ready for the next one. Returns the value in its last row.
async fn exchange(stream: &mut TcpStream, kind: &[u8], body: &[u8]) -> Result<Option<String>, String> {
    let length = (body.len() as u32 + 4).to_be_bytes();
    stream
        .write_all(&[kind, &length, body].concat())
        .await
        .map_err(failed)?;
    let mut value = None;
    loop {
        let kind = stream.read_u8().await.map_err(failed)?;
        let length = stream.read_u32().await.map_err(failed)?.saturating_sub(4);
        let mut body = Vec::new();
        let mut rest = (&mut *stream).take(length.into());
        rest.read_to_end(&mut body).await.map_err(failed)?;
        match kind {
            b'D' => {
                value = body
                    .get(ROW_HEAD..)
                    .map(|text| String::from_utf8_lossy(text).into_owned())
            }
            b'Z' => return Ok(value),
            _ => {}
        }
    }
}
