//! Finds the process of an external node on this host.

use std::net::SocketAddrV4;

use super::listener::{Listener, ListenerError, listening_addresses};
use super::process::{ExternalProcess, ProcessError};
use crate::node::ExternalStore;

/// Checks that the store is there and, unless it is out of reach, that it accepts signals. Returns where to connect on this host for
/// each of its ports.
pub(crate) fn check_store(store: &ExternalStore) -> Result<Vec<SocketAddrV4>, LookupError> {
    let (process, listening) = find_process(store)?;
    if !store.is_out_of_reach {
        process.check_rights()?;
    }
    Ok(listening)
}

/// The process that listens on all ports of a store, and where to connect on this host for each of them. This may read the open files of
/// every process.
pub(super) fn find_process(
    store: &ExternalStore,
) -> Result<(ExternalProcess, Vec<SocketAddrV4>), LookupError> {
    if !store.is_out_of_reach {
        let listener = Listener::find(&store.ports)?;
        return Ok((ExternalProcess::of(listener.pid)?, listener.addresses));
    }
    let addresses = listening_addresses(&store.ports)?;
    let port = store.ports.first().copied().unwrap_or_default();
    let process = ExternalProcess::out_of_reach(port).ok_or(ListenerError::Closed { port })?;
    Ok((process, addresses))
}

/// Why there is no store to test.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    NotFound(#[from] ListenerError),
    #[error(transparent)]
    OutOfReach(#[from] ProcessError),
    #[error(
        "the process at its ports listens at {now:?}, and no longer at {before:?}; end it, and check that `restart` in the file \
         given with --on starts the store with its own settings"
    )]
    Moved {
        before: Vec<SocketAddrV4>,
        now: Vec<SocketAddrV4>,
    },
}
