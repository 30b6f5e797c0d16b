//! Detects servers that expect TLS, to explain a connection that was closed without an error.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// TLS record types (RFC 8446, section 5.1): alert and handshake. Every answer to a `ClientHello` has one of them.
const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;

/// Longest plain text before the answer to a `ClientHello`.
const GREETING_BYTES_MAX: u64 = 1 << 20;

/// A `ClientHello` (RFC 8446, section 4.1.2) with zeros as random bytes. It offers common parameters, because some
/// servers close the connection silently otherwise.
const CLIENT_HELLO: [u8; 93] = {
    let parts: [&[u8]; 8] = [
        // Handshake record with 88 bytes, containing a ClientHello with 84; legacy version TLS 1.2.
        &[HANDSHAKE, 3, 1, 0, 88, 1, 0, 0, 84, 3, 3],
        &[0; 32],
        // No session; three cipher suites, one for TLS 1.3 and two for 1.2; no compression; 37 bytes of extensions.
        &[0, 0, 6, 0x13, 0x01, 0xc0, 0x2b, 0xc0, 0x2f, 1, 0, 0, 37],
        // Supported versions: 1.3 and 1.2.
        &[0, 43, 0, 5, 4, 3, 4, 3, 3],
        // Supported groups: x25519 and secp256r1.
        &[0, 10, 0, 6, 0, 4, 0, 29, 0, 23],
        // Signature algorithms: ECDSA, RSA-PSS and RSA.
        &[0, 13, 0, 8, 0, 6, 4, 3, 8, 4, 4, 1],
        // No key share; a TLS 1.3 server then asks for one.
        &[0, 51, 0, 2],
        &[0, 0],
    ];
    let (mut hello, mut at, mut part) = ([0; 93], 0, 0);
    while part < parts.len() {
        let mut byte = 0;
        while byte < parts[part].len() {
            hello[at] = parts[part][byte];
            at += 1;
            byte += 1;
        }
        part += 1;
    }
    assert!(at == hello.len());
    hello
};

/// Whether the server at `address` answers a `ClientHello` with TLS; `None` if it does not answer within `limit`.
pub async fn speaks_tls(address: &str, limit: Duration) -> Option<bool> {
    let handshake = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(&CLIENT_HELLO).await?;
        let (mut stream, mut answer) = (BufReader::new(stream.take(GREETING_BYTES_MAX)), [0; 2]);
        stream.read_exact(&mut answer).await?;
        // NATS sends a line `INFO` first.
        if answer == *b"IN" {
            stream.read_until(b'\n', &mut Vec::new()).await?;
            stream.read_exact(&mut answer).await?;
        }
        io::Result::Ok(matches!(answer, [ALERT | HANDSHAKE, 3]))
    };
    timeout(limit, handshake).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// What is concluded from this answer of a server.
    async fn concluded(answer: &'static [u8]) -> Option<bool> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let answering = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut received = [0; CLIENT_HELLO.len()];
            stream.read_exact(&mut received).await.unwrap();
            stream.write_all(answer).await.unwrap();
            received
        });
        let taken = speaks_tls(&address, Duration::from_secs(30)).await;
        assert_eq!(answering.await.unwrap(), CLIENT_HELLO);
        taken
    }

    #[tokio::test]
    async fn an_alert_or_a_handshake_record_means_tls() {
        assert_eq!(concluded(&[ALERT, 3, 3, 0, 2, 2, 40]).await, Some(true));
        assert_eq!(concluded(&[HANDSHAKE, 3, 3]).await, Some(true));
        assert_eq!(concluded(b"INFO {}\r\n\x16\x03").await, Some(true));
        assert_eq!(concluded(b"INFO {}\r\n-ERR").await, Some(false));
        assert_eq!(concluded(b"").await, None);
        assert_eq!(concluded(b"HTTP/1.1 400 Bad Request").await, Some(false));
    }
}
