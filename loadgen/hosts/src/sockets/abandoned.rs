//! Connections whose client has given up on a request, and that the server still counts.
//!
//! A SQL server does not read from its socket while a statement waits for a lock or a standby, so it does not notice a close. A client that
//! replaces each silent connection would soon hold all that the server allows. So such a connection stays open until the server has
//! answered or is gone, and meanwhile it keeps new ones from being opened. Closing it would also let a pooler open another one.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex, PoisonError};

use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// With so many at an address, no connection is opened there.
const ABANDONED_MAX: usize = 2;
/// A host is gone if it acknowledges nothing for this long.
const SILENCE_MS_MAX: u32 = 10_000;

/// The abandoned connections of some clients, by address. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Abandoned(Arc<Mutex<BTreeMap<String, AtAddress>>>);

#[derive(Debug, Default)]
struct AtAddress {
    /// The name that the server there has given itself.
    server: String,
    /// Each task holds a connection.
    waits: JoinSet<()>,
}

impl Abandoned {
    /// An error if no further connection to this address may be opened now.
    pub fn admit(&self, address: &str) -> io::Result<()> {
        self.at(address, |at| {
            while at.waits.try_join_next().is_some() {}
            if at.waits.len() < ABANDONED_MAX {
                return Ok(());
            }
            Err(io::Error::other(
                "the server has not answered the statements on earlier connections",
            ))
        })
    }

    /// Keeps a connection open until something arrives on it.
    pub fn keep(&self, address: &str, stream: &TcpStream) -> io::Result<()> {
        let runtime = Handle::try_current().map_err(io::Error::other)?;
        let socket = stream.as_fd().try_clone_to_owned()?;
        setsockopt(&socket, sockopt::KeepAlive, &true)?;
        setsockopt(&socket, sockopt::TcpKeepIdle, &1)?;
        setsockopt(&socket, sockopt::TcpKeepInterval, &1)?;
        setsockopt(&socket, sockopt::TcpUserTimeout, &SILENCE_MS_MAX)?;
        let wait = async move {
            if let Ok(stream) = TcpStream::from_std(socket.into()) {
                // An answer, the end of the stream and an error all mean that the server is done with it.
                let _ = stream.peek(&mut [0]).await;
            }
        };
        self.at(address, |at| at.waits.spawn_on(wait, &runtime));
        Ok(())
    }

    /// Notes who answers at an address. The connections to a former server do not count against its successor.
    pub fn leads_to(&self, address: &str, server: &str) {
        self.at(address, |at| {
            if at.server != server {
                (at.server, at.waits) = (server.to_owned(), JoinSet::new());
            }
        });
    }

    fn at<T>(&self, address: &str, change: impl FnOnce(&mut AtAddress) -> T) -> T {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        change(all.entry(address.to_owned()).or_default())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// The server's ends of as many abandoned connections to the address `db` as it takes to refuse another.
    async fn abandon(abandoned: &Abandoned) -> Vec<TcpStream> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut ends = Vec::new();
        while abandoned.admit("db").is_ok() {
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            abandoned.keep("db", &stream).unwrap();
            ends.push(listener.accept().await.unwrap().0);
        }
        assert_eq!(ends.len(), ABANDONED_MAX);
        ends
    }

    #[tokio::test]
    async fn a_connection_counts_until_its_server_answers() {
        let abandoned = Abandoned::default();
        let mut ends = abandon(&abandoned).await;
        assert!(abandoned.admit("other").is_ok());
        ends[0].write_all(b"late").await.unwrap();
        while abandoned.admit("db").is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let still_open = ends[1].try_read(&mut [0]).unwrap_err();
        assert_eq!(still_open.kind(), io::ErrorKind::WouldBlock);
    }

    #[tokio::test]
    async fn the_connections_to_a_former_server_are_closed() {
        let abandoned = Abandoned::default();
        abandoned.leads_to("db", "old");
        let mut ends = abandon(&abandoned).await;
        abandoned.leads_to("db", "old");
        assert!(abandoned.admit("db").is_err());
        abandoned.leads_to("db", "new");
        assert!(abandoned.admit("db").is_ok());
        assert_eq!(ends[0].read(&mut [0]).await.unwrap(), 0);
    }
}
