//! The listening side of a proxy. While open, it accepts connections and owns them; while closed, it refuses them and
//! keeps its port.
//!
//! While closed, the address stays bound to a socket that does not listen. The system refuses connections to it, but
//! does not assign the port to other processes. Nor does it pick the port as the source port of a connection attempt to
//! it, which on one machine would connect that attempt to itself. Another process can still take the port by asking for
//! it explicitly.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};

use super::connection::{ProxyContext, forward_connection};

/// Connections that may wait to be accepted.
const ACCEPT_BACKLOG: u32 = 1024;

#[derive(Debug)]
pub(super) enum ProxyListener {
    /// Accepts connections.
    Open {
        /// Dropping this sender closes the listener and all connections.
        stop: oneshot::Sender<()>,
        task: JoinHandle<()>,
    },
    /// Refuses connections. `reserved` is `None` if the port could not be kept; opening then binds it again.
    Closed { reserved: Option<TcpSocket> },
}

/// Binds without listening, and returns the socket and its address.
pub async fn reserve_port(listen: &str) -> io::Result<(TcpSocket, SocketAddr)> {
    let addr = resolve(listen).await?;
    let socket = bind(addr)?;
    let addr = socket.local_addr()?;
    Ok((socket, addr))
}

/// Resolves a listen address. An empty one means any free loopback port.
pub(super) async fn resolve(listen: &str) -> io::Result<SocketAddr> {
    let listen = match listen {
        "" => "127.0.0.1:0".to_owned(),
        port if port.starts_with(':') => format!("0.0.0.0{port}"),
        listen => listen.to_owned(),
    };
    lookup_host(&listen).await?.next().ok_or_else(|| {
        io::Error::new(io::ErrorKind::NotFound, format!("`{listen}` does not resolve to an address"))
    })
}

fn bind(addr: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if addr.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // Connections closed a moment ago may still be in TIME_WAIT on this port.
    socket.set_reuseaddr(true)?;
    socket.bind(addr)?;
    Ok(socket)
}

impl ProxyListener {
    /// Starts to listen, unless it already does.
    pub(super) fn open(&mut self, addr: SocketAddr, context: Arc<ProxyContext>) -> io::Result<()> {
        let Self::Closed { reserved } = self else {
            return Ok(());
        };
        let socket = match reserved.take() {
            Some(socket) => socket,
            None => bind(addr)?,
        };
        let listener = socket.listen(ACCEPT_BACKLOG)?;
        let (stop, stopped) = oneshot::channel();
        *self = Self::Open { stop, task: tokio::spawn(accept(listener, context, stopped)) };
        Ok(())
    }

    /// Closes the listener and all connections, and waits until they are closed.
    pub(super) async fn close(&mut self, addr: SocketAddr) {
        match std::mem::replace(self, Self::Closed { reserved: None }) {
            Self::Open { stop, task } => {
                drop(stop);
                if let Err(error) = task.await {
                    tracing::warn!(%addr, %error, "a proxy's accept loop failed");
                }
                *self = Self::Closed { reserved: bind(addr).ok() };
            }
            closed => *self = closed,
        }
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self, Self::Open { .. })
    }
}

async fn accept(listener: TcpListener, context: Arc<ProxyContext>, mut stopped: oneshot::Receiver<()>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            _ = &mut stopped => break,
            Some(_) = connections.join_next() => {}
            (client, _) = crate::relay::accept(&listener) => {
                if context.callers.admit(&client) {
                    let number = context.counters.accepted.fetch_add(1, Relaxed);
                    connections.spawn(forward_connection(client, Arc::clone(&context), number));
                }
            }
        }
    }
    drop(listener);
    connections.shutdown().await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_closed_listener_keeps_its_port_when_it_is_closed_again() {
        let (socket, addr) = reserve_port("127.0.0.1:0").await.unwrap();
        let mut listener = ProxyListener::Closed { reserved: Some(socket) };
        listener.close(addr).await;
        assert!(matches!(listener, ProxyListener::Closed { reserved: Some(_) }));
    }
}
