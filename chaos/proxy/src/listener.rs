//! The listening side of a proxy. While open, it accepts connections and owns them; while closed, it refuses them and
//! keeps its port.
//!
//! While closed, the address stays bound to a socket that does not listen. The system refuses connections to it, but
//! does not assign the port to other processes. Nor does it pick the port as the source port of a connection attempt to
//! it, which on one machine would connect that attempt to itself. Another process can still take the port by asking for
//! it explicitly.

use std::io;
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use socket2::SockRef;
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
        task: JoinHandle<Option<TcpSocket>>,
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
                let reserved = task
                    .await
                    .inspect_err(|error| tracing::warn!(%addr, %error, "a proxy's accept loop failed"));
                *self = Self::Closed { reserved: reserved.ok().flatten() };
            }
            closed => *self = closed,
        }
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self, Self::Open { .. })
    }
}

/// Returns the socket that keeps the port.
async fn accept(
    listener: TcpListener,
    context: Arc<ProxyContext>,
    mut stopped: oneshot::Receiver<()>,
) -> Option<TcpSocket> {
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
    // A child process that is just being started has the socket too, and would go on listening until its `exec`.
    let _ = SockRef::from(&listener).shutdown(Shutdown::Both);
    let reserved = listener.local_addr().and_then(bind).ok();
    connections.shutdown().await;
    reserved
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::ToxicSet;
    use hosts::sockets::Callers;

    #[tokio::test]
    async fn a_closed_listener_keeps_its_port_when_it_is_closed_again() {
        let (socket, addr) = reserve_port("127.0.0.1:0").await.unwrap();
        let mut listener = ProxyListener::Closed { reserved: Some(socket) };
        listener.close(addr).await;
        assert!(matches!(listener, ProxyListener::Closed { reserved: Some(_) }));
    }

    #[tokio::test]
    async fn a_listener_opens_again_while_a_child_process_has_its_old_socket() {
        let (socket, addr) = reserve_port("127.0.0.1:0").await.unwrap();
        let _inherited = SockRef::from(&socket).try_clone().unwrap();
        let toxics = ToxicSet { toxics: Vec::new(), in_use: tokio::sync::mpsc::channel(1).0 };
        let context = Arc::new(ProxyContext {
            seed: 1,
            proxy: 1,
            upstream: String::new(),
            callers: Callers::default(),
            counters: Arc::default(),
            toxics: tokio::sync::watch::channel(Arc::new(toxics)).1,
        });
        let mut listener = ProxyListener::Closed { reserved: Some(socket) };
        listener.open(addr, Arc::clone(&context)).unwrap();
        listener.close(addr).await;
        assert!(std::net::TcpStream::connect(addr).is_err());
        listener.open(addr, context).unwrap();
    }
}
