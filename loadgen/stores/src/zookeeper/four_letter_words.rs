//! Four-letter words: commands to a node of ZooKeeper outside of a session. Each has a connection of its own, which the node closes after
//! its answer.

use crate::store::Attempt;
use crate::store::connect::failed;
use crate::store::probe::Ping;
use crate::wire::{Security, Socket};

/// The address of a node and the TLS of its clients, for probes.
pub(super) struct Address(pub(super) String, pub(super) Security);

/// Sends a four-letter word. The answer may be empty. It has only whole lines: the node may have died within the last one.
pub(super) async fn ask(address: &str, security: &Security, command: &str) -> Result<String, String> {
    let answer = exchange(address, security, command.as_bytes()).await?;
    let text = String::from_utf8_lossy(&answer);
    Ok(text.split_inclusive('\n').filter(|line| line.ends_with('\n')).collect())
}

impl Ping for Address {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            let request = match bytes {
                // Answered even before there is a leader.
                0 => b"srvr".to_vec(),
                _ => resume_unknown_session(bytes),
            };
            if exchange(&self.0, &self.1, &request).await?.is_empty() {
                Err("the node closed the connection without an answer".to_owned())
            } else {
                Ok(())
            }
        })
    }
}

/// The request to resume a session that does not exist, with a password of this length. The node refuses it.
fn resume_unknown_session(password_bytes: usize) -> Vec<u8> {
    const TIMEOUT_MS: i32 = 1000;
    const SESSION: i64 = 1;
    // The version of the protocol, and the last change that the client has seen.
    let mut message = vec![0; 12];
    message.extend(TIMEOUT_MS.to_be_bytes());
    message.extend(SESSION.to_be_bytes());
    message.extend((password_bytes as i32).to_be_bytes());
    message.resize(message.len() + password_bytes, 0);
    // The session is not read-only.
    message.push(0);
    [&(message.len() as i32).to_be_bytes()[..], &message].concat()
}

async fn exchange(address: &str, security: &Security, request: &[u8]) -> Result<Vec<u8>, String> {
    let mut socket =
        Socket::open(address, &security.clone().without_http2(), &mut ()).await.map_err(failed)?;
    socket.send(request).await.map_err(failed)?;
    let mut answer = Vec::new();
    while socket.receive(&mut answer).await.map_err(failed)? {}
    Ok(answer)
}
