//! Accepts TCP connections and joins them to others.

use std::borrow::Borrow;
use std::io;
use std::net::SocketAddr;
use std::sync::Once;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Pause after a failed accept, for example while there are no free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Handles each connection, given with the address from which it comes, in a task of its own. Dropping the future closes the
/// listener and all connections.
pub async fn accept_connections<F>(listener: TcpListener, handle: impl Fn(TcpStream, SocketAddr) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            (caller, from) = accept(&listener) => {
                connections.spawn(handle(caller, from));
            }
        }
    }
}

/// The next connection, and the address from which it comes.
pub(crate) async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => {
                // Without free file descriptors, every listener fails many times a second.
                static WARNING: Once = Once::new();
                WARNING.call_once(|| tracing::warn!(%error, "cannot accept a connection, trying again; this is reported only once"));
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Forwards a connection until both directions have ended, or one side fails, which resets the other. A
/// `callee` that could not be reached resets the caller.
pub async fn join_connections(caller: TcpStream, callee: io::Result<TcpStream>) {
    join(caller, callee).await;
}

pub(crate) async fn join<S>(mut caller: S, callee: io::Result<S>)
where
    S: AsyncRead + AsyncWrite + Borrow<TcpStream> + Unpin,
{
    let is_clean = match callee {
        Err(error) => {
            tracing::debug!(%error, "a connection could not be forwarded");
            false
        }
        Ok(mut callee) => {
            // If this fails, the socket is closed and the copy fails as well.
            let _ = caller.borrow().set_nodelay(true).and(callee.borrow().set_nodelay(true));
            let is_clean = copy_bidirectional(&mut caller, &mut callee).await.is_ok();
            if !is_clean {
                let _ = callee.borrow().set_zero_linger();
            }
            is_clean
        }
    };
    if !is_clean {
        // Makes closing the connection reset it.
        let _ = caller.borrow().set_zero_linger();
    }
}
