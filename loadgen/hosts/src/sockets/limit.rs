//! A limit on connections, which counts them as their server does.
//!
//! A SQL server does not read from its socket while a statement waits for a lock or a standby, so it does not notice a close. A client that
//! replaces each silent connection would soon hold all that the server allows. So such a connection stays open until the server has
//! answered or is gone, and meanwhile it keeps its place in the limit. Closing it would also let a pooler open another one.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex, PoisonError};

use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// A host is gone if it acknowledges nothing for this long.
const SILENCE_MS_MAX: u32 = 10_000;

/// The connections of some clients, by address. Clones share them.
#[derive(Debug, Clone)]
pub struct ConnectionLimit {
    per_address: usize,
    addresses: Arc<Mutex<BTreeMap<String, AtAddress>>>,
}

#[derive(Debug, Default)]
struct AtAddress {
    /// The name that the server there has given itself.
    server: String,
    /// Each connection holds a clone.
    token: Arc<()>,
    /// Each task holds an abandoned connection.
    abandoned: JoinSet<()>,
}

/// Counts as a connection until it is dropped.
#[derive(Debug)]
pub struct Place {
    limit: ConnectionLimit,
    address: String,
    token: Arc<()>,
}

impl Place {
    /// Keeps the connection open, and counted, until something arrives on it.
    pub fn abandon(self, stream: &TcpStream) -> io::Result<()> {
        let runtime = Handle::try_current().map_err(io::Error::other)?;
        let socket = stream.as_fd().try_clone_to_owned()?;
        setsockopt(&socket, sockopt::KeepAlive, &true)?;
        setsockopt(&socket, sockopt::TcpKeepIdle, &1)?;
        setsockopt(&socket, sockopt::TcpKeepInterval, &1)?;
        setsockopt(&socket, sockopt::TcpUserTimeout, &SILENCE_MS_MAX)?;
        let Place { limit, address, token } = self;
        let wait = async move {
            let _token = token;
            if let Ok(stream) = TcpStream::from_std(socket.into()) {
                // An answer, the end of the stream and an error all mean that the server is done with it.
                let _ = stream.peek(&mut [0]).await;
            }
        };
        limit.at(&address, |at| at.abandoned.spawn_on(wait, &runtime));
        Ok(())
    }
}

impl ConnectionLimit {
    /// The clients themselves have to keep no more than `per_address` connections in use.
    pub fn new(per_address: usize) -> ConnectionLimit {
        ConnectionLimit { per_address, addresses: Arc::default() }
    }

    /// The place for a new connection. Fails if abandoned ones have taken the last.
    pub fn admit(&self, address: &str) -> io::Result<Place> {
        self.at(address, |at| {
            while at.abandoned.try_join_next().is_some() {}
            if !at.abandoned.is_empty() && Arc::strong_count(&at.token) > self.per_address {
                return Err(io::Error::other(
                    "the server has not answered the statements on earlier connections",
                ));
            }
            Ok(Place { limit: self.clone(), address: address.to_owned(), token: Arc::clone(&at.token) })
        })
    }

    /// Notes who answers at an address. The connections to a former server do not count against its successor.
    pub fn leads_to(&self, address: &str, server: &str) {
        self.at(address, |at| {
            if at.server != server {
                (at.server, at.abandoned) = (server.to_owned(), JoinSet::new());
            }
        });
    }

    fn at<T>(&self, address: &str, change: impl FnOnce(&mut AtAddress) -> T) -> T {
        let mut all = self.addresses.lock().unwrap_or_else(PoisonError::into_inner);
        change(all.entry(address.to_owned()).or_default())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// The server's ends of as many abandoned connections to the address `db` as the limit takes.
    async fn abandon(limit: &ConnectionLimit) -> Vec<TcpStream> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut ends = Vec::new();
        while let Ok(place) = limit.admit("db") {
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            place.abandon(&stream).unwrap();
            ends.push(listener.accept().await.unwrap().0);
        }
        ends
    }

    #[tokio::test]
    async fn a_connection_counts_until_its_server_answers() {
        let limit = ConnectionLimit::new(3);
        let _in_use = limit.admit("db").unwrap();
        let mut ends = abandon(&limit).await;
        assert_eq!(ends.len(), 2);
        assert!(limit.admit("other").is_ok());
        ends[0].write_all(b"late").await.unwrap();
        while limit.admit("db").is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let still_open = ends[1].try_read(&mut [0]).unwrap_err();
        assert_eq!(still_open.kind(), io::ErrorKind::WouldBlock);
    }

    #[tokio::test]
    async fn the_connections_to_a_former_server_are_closed() {
        let limit = ConnectionLimit::new(3);
        limit.leads_to("db", "old");
        let mut ends = abandon(&limit).await;
        limit.leads_to("db", "old");
        assert!(limit.admit("db").is_err());
        limit.leads_to("db", "new");
        assert!(limit.admit("db").is_ok());
        assert_eq!(ends[0].read(&mut [0]).await.unwrap(), 0);
    }
}
