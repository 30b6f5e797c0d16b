//! Who may use a port that leads to a cluster.
//!
//! Every user of a machine can connect to its loopback interface. A port there that leads through the login of one user would take all
//! others past the firewall of the cluster.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use nix::sys::socket::{getsockopt, sockopt};
use tokio::net::TcpStream;

use super::find;

/// The callers that a listener admits: by default, all. Clones share this.
#[derive(Debug, Clone, Default)]
pub struct Callers {
    is_restricted: Arc<AtomicBool>,
}

impl Callers {
    /// Admits only the callers that [`Callers::restrict`] describes.
    pub fn restricted() -> Callers {
        let callers = Callers::default();
        callers.restrict();
        callers
    }

    /// From now on, admits only processes of the same user, and connections that the packet filter has redirected: whoever has opened
    /// those gets no further than the address that they have asked for.
    pub fn restrict(&self) {
        self.is_restricted.store(true, Ordering::Relaxed);
    }

    /// Whether a connection that was just accepted may go on. If not, closing it resets it.
    pub fn admit(&self, caller: &TcpStream) -> bool {
        let is_admitted = !self.is_restricted.load(Ordering::Relaxed)
            || is_redirected(caller)
            || own_user().is_none_or(|own| user_of(caller) == Some(own));
        if !is_admitted {
            tracing::debug!(?caller, "refused a connection that is not one of this user");
            let _ = caller.set_zero_linger();
        }
        is_admitted
    }
}

/// Whether the caller has asked for another address than the listener's.
fn is_redirected(caller: &TcpStream) -> bool {
    let (Ok(asked), Ok(here)) = (getsockopt(caller, sockopt::OriginalDst), caller.local_addr()) else {
        return false;
    };
    let ip = Ipv4Addr::from(u32::from_be(asked.sin_addr.s_addr));
    SocketAddr::from((ip, u16::from_be(asked.sin_port))) != here
}

/// The user at the other end of a connection within this machine. `None` if that end is closed already.
fn user_of(caller: &TcpStream) -> Option<u32> {
    let (SocketAddr::V4(from), SocketAddr::V4(to)) = (caller.peer_addr().ok()?, caller.local_addr().ok()?)
    else {
        return None;
    };
    // The kernel reports root as the owner of an orphaned socket.
    let socket = find(from, to).filter(|socket| socket.inode != 0)?;
    Some(socket.user)
}

/// The user of this process, as the owner of its sockets. `None` if the system does not report the owners of sockets.
fn own_user() -> Option<u32> {
    static OWN: OnceLock<Option<u32>> = OnceLock::new();
    if let Some(own) = OWN.get() {
        return *own;
    }
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let Ok(Ok(SocketAddr::V4(here))) = listener.as_ref().map(TcpListener::local_addr) else {
        // There may be no free file descriptor. No user has this UID, and the next caller tries again.
        return Some(u32::MAX);
    };
    *OWN.get_or_init(|| {
        let own = find(here, super::ANY_REMOTE).map(|socket| socket.user);
        if own.is_none() {
            tracing::warn!(
                "this system does not report who has opened a connection, so all its users can reach the cluster during the run"
            );
        }
        own
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    /// The connecting and the accepted socket of a new connection.
    async fn connection() -> (TcpStream, TcpStream) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (caller, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn a_caller_of_the_same_user_is_admitted() {
        let (_caller, accepted) = connection().await;
        let user = tempfile::tempfile().unwrap().metadata().unwrap().uid();
        assert_eq!((user_of(&accepted), own_user()), (Some(user), Some(user)));
        assert!(!is_redirected(&accepted));
        assert!(Callers::restricted().admit(&accepted));
    }

    /// Such a caller may have sent a whole request before it closed the socket.
    #[tokio::test]
    async fn a_caller_that_has_closed_its_socket_is_not_taken_for_root() {
        let (caller, accepted) = connection().await;
        drop(caller);
        // Processes that other tests start have the socket until they run their own program.
        testkit::eventually("the caller to be gone", || user_of(&accepted).map_or(Ok(()), Err));
        let callers = Callers::default();
        assert!(callers.admit(&accepted));
        callers.clone().restrict();
        assert!(!callers.admit(&accepted));
    }
}
