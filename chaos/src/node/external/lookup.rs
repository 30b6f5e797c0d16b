//! Looks for a store that somebody else has started on this host.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::listener::{Listener, ListenerError, listening_addresses};
use super::process::{ForeignProcess, ProcessError};
use crate::agent::{FoundStore, RunningStore};

/// Finds a store. Unless it is out of reach, it has to be possible to suspend and kill it.
pub(crate) fn find(store: &RunningStore, host: Vec<Ipv4Addr>) -> Result<FoundStore, LookError> {
    let (process, listening) = look(store)?;
    if !store.is_out_of_reach {
        process.check_rights()?;
    }
    Ok(FoundStore { listening, host })
}

/// The process that listens on all ports of a store, and where to connect on this host for each of them. This may read the open files of
/// every process.
pub(crate) fn look(store: &RunningStore) -> Result<(ForeignProcess, Vec<SocketAddrV4>), LookError> {
    if !store.is_out_of_reach {
        let listener = Listener::find(&store.ports)?;
        return Ok((ForeignProcess::of(listener.pid)?, listener.addresses));
    }
    let addresses = listening_addresses(&store.ports)?;
    let port = store.ports.first().copied().unwrap_or_default();
    let process = ForeignProcess::out_of_reach(port).ok_or(ListenerError::Closed { port })?;
    Ok((process, addresses))
}

/// Why there is no store to test.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookError {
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
