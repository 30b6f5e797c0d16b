//! A connection to MariaDB for a few statements, as `root` without a password.
//!
//! The protocol: <https://mariadb.com/kb/en/clientserver-protocol/>.

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::store::Attempt;
use crate::store::connect::{connect, failed};
use crate::store::probe::Ping;

/// The protocol since version 4.1, with its form of passwords.
const CAPABILITIES: u32 = 0x200 | 0x8000;
const PACKET_BYTES_MAX: u32 = 0xff_ffff;
/// Number of the character set UTF-8.
const UTF8: u8 = 45;
/// The command for a statement.
const QUERY: u8 = 3;

/// How packets begin.
const OK: u8 = 0;
const NULL: u8 = 0xfb;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;

pub(super) struct Connection {
    stream: BufReader<TcpStream>,
}

impl Connection {
    pub(super) async fn open(address: &str) -> Result<Connection, String> {
        let stream = connect(address).await?;
        let mut connection = Connection {
            stream: BufReader::new(stream),
        };
        let _greeting = connection.receive().await?;
        let mut login = CAPABILITIES.to_le_bytes().to_vec();
        login.extend(PACKET_BYTES_MAX.to_le_bytes());
        login.push(UTF8);
        login.extend([0; 23]);
        login.extend(b"root\0");
        // The length of the password.
        login.push(0);
        connection.send(1, &login).await?;
        match connection.receive().await?.first() {
            Some(&OK) => Ok(connection),
            _ => Err("the server wants another login than `root` without a password".to_owned()),
        }
    }

    /// Runs a statement, and returns the first column of its first row, which must have less than 251 bytes. `None` without a row. After
    /// a cancelled request, the connection must be dropped.
    pub(super) async fn ask(&mut self, statement: &str) -> Result<Option<String>, String> {
        self.send(0, &[&[QUERY], statement.as_bytes()].concat()).await?;
        if self.receive().await?.first() == Some(&OK) {
            return Ok(None);
        }
        // Descriptions of the columns.
        while !is_end(&self.receive().await?) {}
        let mut first = None;
        loop {
            let row = self.receive().await?;
            match row.split_first() {
                _ if is_end(&row) => return Ok(first),
                Some((&length, rest)) if first.is_none() && length != NULL => {
                    let column = rest.get(..usize::from(length)).unwrap_or(rest);
                    first = Some(String::from_utf8_lossy(column).into_owned());
                }
                _ => {}
            }
        }
    }

    /// Sends a packet with this number.
    async fn send(&mut self, number: u8, body: &[u8]) -> Result<(), String> {
        let mut packet = (body.len() as u32).to_le_bytes();
        // A length has three bytes.
        packet[3] = number;
        let packet = [&packet[..], body].concat();
        self.stream.write_all(&packet).await.map_err(failed)
    }

    /// Receives a packet, unless it is an error.
    async fn receive(&mut self) -> Result<Vec<u8>, String> {
        let mut head = [0; 4];
        self.stream.read_exact(&mut head).await.map_err(failed)?;
        // The number of the packet.
        head[3] = 0;
        let mut body = vec![0; u32::from_le_bytes(head) as usize];
        self.stream.read_exact(&mut body).await.map_err(failed)?;
        match body.strip_prefix(&[ERROR]) {
            Some(error) => Err(String::from_utf8_lossy(error.get(2..).unwrap_or_default()).into_owned()),
            None => Ok(body),
        }
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            // Allowed even without a majority. The comment makes it long enough.
            let statement = format!("SET @probe = 1 /* {} */", "x".repeat(bytes));
            self.ask(&statement).await.map(drop)
        })
    }
}

/// Whether the columns or the rows end here.
fn is_end(packet: &[u8]) -> bool {
    packet.len() < 9 && packet.first() == Some(&END)
}
