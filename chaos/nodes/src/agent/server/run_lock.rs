//! One run at a time on an external cluster.
//!
//! Two runs that each kill a minority kill a majority, and the connections that one has redirected bypass the faults of the other.
//!
//! The lock is a Unix socket in the abstract namespace for each port of the store. Such a name belongs to the network namespace, which is
//! all that agents share with the store on hosts, in containers and in pods. The kernel releases it when the agent ends, however that
//! happens.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{self, SocketAddr};
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Command;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;

use super::packet_filter::TABLE_PREFIX;

/// Time for the holder of a lock to say who it is, and for `nft` to list its tables.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The most bytes that are read of the holder's description.
const HOLDER_BYTES_MAX: u64 = 300;

/// The locks of this agent. They are released when this is dropped.
#[derive(Debug, Default)]
pub(super) struct RunLock {
    /// One task per lock, which owns the socket and tells callers who holds the lock.
    sockets: Mutex<JoinSet<()>>,
}

impl RunLock {
    /// Locks all these ports of a store, or none. `holder` describes this run to the runs that are refused.
    pub(super) async fn acquire(&self, ports: &[u16], holder: &str) -> Result<(), LockError> {
        let mut sockets = Vec::new();
        for &port in ports {
            match bind(port) {
                Ok(socket) => sockets.push(socket),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                    let holder = ask_for_holder(port).await;
                    let holder = holder.unwrap_or_else(|| "it does not respond".to_owned());
                    return Err(LockError::Held { holder });
                }
                Err(source) => return Err(LockError::Socket { port, source }),
            }
        }
        // Agents of version 0.1.0 take no lock.
        if let Some(table) = redirecting_table(&ruleset().await.unwrap_or_default(), ports) {
            let holder = format!("it has the nftables table `{table}`");
            return Err(LockError::Held { holder });
        }
        let mut held = self.sockets.lock().unwrap_or_else(PoisonError::into_inner);
        for socket in sockets {
            held.spawn(tell_callers(socket, holder.to_owned()));
        }
        Ok(())
    }

    /// Returns when the next run can have the locks.
    pub(super) async fn release(&self) {
        let mut held = std::mem::take(&mut *self.sockets.lock().unwrap_or_else(PoisonError::into_inner));
        held.shutdown().await;
    }
}

fn address(port: u16) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("whitewater-lock-{port}"))
}

fn bind(port: u16) -> io::Result<UnixListener> {
    let socket = net::UnixListener::bind_addr(&address(port)?)?;
    socket.set_nonblocking(true)?;
    UnixListener::from_std(socket)
}

async fn tell_callers(socket: UnixListener, holder: String) {
    loop {
        match socket.accept().await {
            // The text fits into the buffer of the socket, and a caller that has left needs none.
            Ok((mut caller, _)) => _ = caller.write_all(holder.as_bytes()).await,
            Err(_) => tokio::time::sleep(ANSWER_TIMEOUT).await,
        }
    }
}

async fn ask_for_holder(port: u16) -> Option<String> {
    let ask = async {
        // `connect` blocks if the holder is suspended and its backlog is full.
        let connect = spawn_blocking(move || net::UnixStream::connect_addr(&address(port)?));
        let socket = connect.await.ok()?.ok()?;
        socket.set_nonblocking(true).ok()?;
        let mut answer = UnixStream::from_std(socket).ok()?.take(HOLDER_BYTES_MAX);
        let mut holder = Vec::new();
        answer.read_to_end(&mut holder).await.ok()?;
        Some(record::format::printable(&String::from_utf8_lossy(&holder)))
    };
    timeout(ANSWER_TIMEOUT, ask).await.ok()?
}

/// All rules for IPv4. If `nft` does not work, the redirects will say so.
async fn ruleset() -> Option<String> {
    let mut list = Command::new("nft");
    list.args(["--terse", "--numeric-protocol", "list", "ruleset", "ip"]);
    let listed = list.stdin(Stdio::null()).kill_on_drop(true).output();
    let listed = timeout(ANSWER_TIMEOUT, listed).await.ok()?.ok()?;
    Some(String::from_utf8_lossy(&listed.stdout).into_owned())
}

/// The name of a table with which an agent redirects one of these ports.
fn redirecting_table<'a>(ruleset: &'a str, ports: &[u16]) -> Option<&'a str> {
    ruleset.split("table ip ").find_map(|table| {
        let name = table.split_whitespace().next()?;
        let redirects = |port: &u16| table.contains(&format!("tcp dport {port} "));
        (name.starts_with(TABLE_PREFIX) && ports.iter().any(redirects)).then_some(name)
    })
}

/// Why a run may not begin.
#[derive(Debug, thiserror::Error)]
pub(super) enum LockError {
    #[error(
        "another run is testing this cluster ({holder}), and two runs would falsify each other's faults; wait until it has \
         ended, or interrupt it"
    )]
    Held { holder: String },
    #[error(
        "cannot make sure that no other run tests the store at port {port}; allow this user to open Unix sockets: {source}"
    )]
    Socket { port: u16, source: io::Error },
}

#[cfg(test)]
mod tests {
    use stores::target::Ports;

    use super::*;

    #[tokio::test]
    async fn a_second_run_is_told_who_holds_the_lock_until_that_is_released() {
        let mut claims = Ports::default();
        let ports = claims.take(3).unwrap();
        let (first, second) = (RunLock::default(), RunLock::default());
        first.acquire(&ports[..2], "ann on \x1blaptop").await.unwrap();
        let error = second.acquire(&ports[1..2], "bob").await.unwrap_err().to_string();
        assert!(error.contains("this cluster (ann on \u{fffd}laptop)"), "{error}");
        // Another cluster on the same host.
        second.acquire(&ports[2..], "bob").await.unwrap();
        first.release().await;
        // Children forked by other tests hold the sockets until they call `exec`.
        let deadline = testkit::Deadline::start();
        while let Err(error) = second.acquire(&ports[..2], "bob").await {
            tokio::time::sleep(deadline.pause("the lock to be released", &error)).await;
        }
    }

    #[test]
    fn the_table_of_an_agent_without_a_lock_counts_as_one() {
        let ruleset = "table ip firewall {\n\tchain in {\n\t\ttcp dport 2379 accept\n\t}\n}\n\
                       table ip whitewater-7 { # progname nft\n\tflags owner\n\tchain redirects {\n\
                       \t\tip daddr 10.9.0.2 tcp dport 2380 counter packets 1 bytes 60 redirect to :7777\n\t}\n}\n";
        assert_eq!(redirecting_table(ruleset, &[2379, 2380]), Some("whitewater-7"));
        assert_eq!(redirecting_table(ruleset, &[2379, 238]), None);
    }
}
