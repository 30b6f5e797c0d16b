//! Finds the processes of an external node on this host.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use hosts::proc::process_tree;

use super::listener::{Listener, ListenerError, listening_addresses};
use super::process::{ExternalProcess, INIT, ProcessError};
use crate::node::ExternalStore;

/// Where to connect on this host for each port of a store; `None` for one that is closed.
pub(super) type Addresses = Vec<Option<SocketAddrV4>>;

/// Checks that the store is there and, unless it is out of reach, that it accepts signals.
pub(crate) fn check_store(store: &ExternalStore) -> Result<Addresses, LookupError> {
    let (process, listening) = find_process(store)?;
    for port in ports_with(store, |number| store.installation.needs(number)) {
        if store.is_out_of_reach {
            listening_addresses(&[port])?;
        } else {
            Listener::find(&[port])?;
        }
    }
    if !store.is_out_of_reach {
        process.check_rights()?;
    }
    Ok(listening)
}

/// The main process of a store, and its addresses. This may read the open files of every process.
pub(super) fn find_process(store: &ExternalStore) -> Result<(ExternalProcess, Addresses), LookupError> {
    let installation = store.installation;
    let own = ports_with(store, |number| {
        number == installation.main_port
            || (installation.needs(number) && !installation.has_several_processes)
    });
    let (process, of_own) = if store.is_out_of_reach {
        let addresses = listening_addresses(&own)?;
        let port = own.first().copied().unwrap_or_default();
        let process = ExternalProcess::out_of_reach(port).ok_or(ListenerError::Closed { port })?;
        (process, addresses)
    } else {
        let listener = Listener::find(&own)?;
        (ExternalProcess::of(listener.pid)?, listener.addresses)
    };
    let address = |port: &u16| {
        let own = of_own.iter().copied().find(|address| address.port() == *port);
        own.or_else(|| listening_addresses(&[*port]).ok()?.pop())
    };
    Ok((process, store.ports.iter().map(address).collect()))
}

/// The ports whose index `is_wanted` accepts.
fn ports_with(store: &ExternalStore, is_wanted: impl Fn(usize) -> bool) -> Vec<u16> {
    let wanted = store.ports.iter().enumerate().filter(|(number, _)| is_wanted(*number));
    wanted.map(|(_, port)| *port).collect()
}

/// The processes at the ports of a node that consists of several, without the main one. This reads the open files of every process.
pub(super) fn sibling_processes(store: &ExternalStore, main: ExternalProcess) -> Vec<ExternalProcess> {
    let ports = ports_with(store, |_| store.installation.has_several_processes);
    let pids = ports.into_iter().filter_map(|port| Some(Listener::find(&[port]).ok()?.pid));
    processes(pids, &[main])
}

/// The descendants of these processes, if a node consists of several processes.
pub(super) fn descendants(store: &ExternalStore, parents: &[ExternalProcess]) -> Vec<ExternalProcess> {
    let roots = parents.iter().filter(|_| store.installation.has_several_processes);
    processes(roots.flat_map(|root| process_tree(root.pid())), parents)
}

/// The distinct processes with these PIDs, except the `known` ones and init, which only holds ports for a service.
fn processes(pids: impl Iterator<Item = i32>, known: &[ExternalProcess]) -> Vec<ExternalProcess> {
    let pids: BTreeSet<i32> = pids.filter(|pid| *pid != INIT).collect();
    let found = pids.into_iter().filter_map(|pid| ExternalProcess::of(pid).ok());
    found.filter(|process| !known.contains(process)).collect()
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
    Moved { before: Vec<SocketAddrV4>, now: Vec<SocketAddrV4> },
}
