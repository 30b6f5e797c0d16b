//! Network namespaces that reach no other network, without root and without other programs.
//!
//! This process stays in the network of the machine: a process with several threads cannot enter a user namespace. A [`Keeper`] process
//! owns the namespaces, and creates sockets in them on request. A socket stays in the namespace in which it was created, whoever uses it.
//!
//! * For a user, the keeper makes one user namespace in which that user keeps their id. Programs have no capabilities there.
//! * For root, it makes none, so that programs can still change to another user.
//!
//! A namespace with an address of its own has an *outside*: a second namespace behind a veth pair, with all other addresses of the subnet.
//! So a program can listen on `0.0.0.0:4369`, and still reach another address at the same port.
//!
//! The keeper ends with this process. A namespace has no name, and ends with its last process and socket.

mod enter;
mod interfaces;
mod keeper;
mod refusals;

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, IoSliceMut, Write};
use std::mem::MaybeUninit;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use serde::{Deserialize, Serialize};

use hosts::sockets::SocketKind;

pub use enter::{EnterArgs, enter};
pub use keeper::{KeepArgs, keep};
pub use refusals::{Refusals, RefusedPort};

/// The keeper responds within a millisecond, unless the machine is overloaded.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// The most sockets in one response.
const SOCKETS_MAX: usize = 8;

/// Why there are no network namespaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("this system allows no network namespaces ({step}: {error})")]
pub struct Unavailable {
    step: String,
    error: String,
}

impl Unavailable {
    /// The failure of this step.
    pub fn at(step: &str, error: impl ToString) -> Unavailable {
        Unavailable { step: step.to_owned(), error: error.to_string() }
    }

    /// How to allow namespaces on common systems.
    pub fn remedy(&self) -> &'static str {
        "allow namespaces: on Ubuntu 24.04 and later with `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`, elsewhere with \
         the sysctls `user.max_user_namespaces` and `user.max_net_namespaces` above 0; in a container with `--security-opt \
         seccomp=unconfined --security-opt apparmor=unconfined`, and for root also `--cap-add SYS_ADMIN --cap-add NET_ADMIN`"
    }
}

/// Why this system allows no namespaces; `None` if it does. The check runs once, with a keeper from `executable`.
pub fn forbidden(executable: &Path) -> Option<Unavailable> {
    static TRIED: Mutex<BTreeMap<PathBuf, Option<Unavailable>>> = Mutex::new(BTreeMap::new());
    let mut tried = TRIED.lock().unwrap_or_else(PoisonError::into_inner);
    let result = tried.entry(executable.to_owned());
    result.or_insert_with(|| Keeper::start(executable, 1).err()).clone()
}

/// The process that owns some namespaces. It is killed on drop.
#[derive(Debug)]
pub struct Keeper {
    process: Child,
    namespaces: Vec<Namespace>,
}

impl Keeper {
    /// Creates `count` namespaces through the hidden command `keep-namespaces` of `executable`.
    pub fn start(executable: &Path, count: u8) -> Result<Keeper, Unavailable> {
        Keeper::start_in(None, executable, count)
    }

    /// Like [`Keeper::start`]. With a /24 `subnet` of 127.0.0.0/8, the namespaces have its addresses from 1 on.
    pub fn start_in(subnet: Option<Ipv4Addr>, executable: &Path, count: u8) -> Result<Keeper, Unavailable> {
        let failed = |error| Unavailable::at(&format!("running {}", executable.display()), error);
        let (channel, process) = spawn(executable, count, subnet).map_err(failed)?;
        let mut keeper = Keeper { process, namespaces: Vec::new() };
        let files = read_report(&channel).map_err(failed)??;
        // Each namespace takes a socket for each port of each node, which soon exceeds the usual soft limit of 1024.
        if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
        }
        let (channel, pid) = (Arc::new(Mutex::new(channel)), keeper.process.id());
        let namespaces = (0..count).zip(files).map(|(number, file)| Namespace {
            channel: Arc::clone(&channel),
            number,
            outside: subnet.map_or(number, |_| count + number),
            host: subnet.map_or(Ipv4Addr::LOCALHOST, |subnet| host(subnet, number)),
            prefix: enter::prefix(executable, pid, file),
        });
        keeper.namespaces = namespaces.collect();
        Ok(keeper)
    }

    /// Whether the keeper has exited. Nothing can enter its namespaces then.
    pub fn has_ended(&mut self) -> bool {
        !matches!(self.process.try_wait(), Ok(None))
    }

    pub fn namespaces(&self) -> &[Namespace] {
        &self.namespaces
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        // An error means that the keeper has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The address of the namespace with this number.
fn host(subnet: Ipv4Addr, number: u8) -> Ipv4Addr {
    subnet | Ipv4Addr::new(0, 0, 0, number + 1)
}

fn spawn(executable: &Path, count: u8, subnet: Option<Ipv4Addr>) -> io::Result<(UnixStream, Child)> {
    let (ours, theirs) = UnixStream::pair()?;
    ours.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    let process = Command::new(executable)
        .args(["keep-namespaces", "--count", &count.to_string()])
        .args(subnet.map(|subnet| format!("--subnet={subnet}")))
        .stdin(OwnedFd::from(theirs))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C must not end the keeper: the run goes on until its faults are healed.
        .process_group(0)
        .spawn()?;
    Ok((ours, process))
}

/// The first message of a keeper: its file descriptor for each namespace.
type Report = Result<Vec<i32>, Unavailable>;

fn read_report(channel: &UnixStream) -> io::Result<Report> {
    let mut line = String::new();
    BufReader::new(channel).read_line(&mut line)?;
    serde_json::from_str(&line).map_err(|_| io::Error::other("it has no command `keep-namespaces`"))
}

/// One namespace of a [`Keeper`], usable while the keeper runs.
#[derive(Debug, Clone)]
pub struct Namespace {
    channel: Arc<Mutex<UnixStream>>,
    number: u8,
    /// The number of the namespace with the other addresses; `number` if there is no subnet.
    outside: u8,
    host: Ipv4Addr,
    prefix: Vec<String>,
}

impl Namespace {
    /// The address of this namespace: 127.0.0.1 if there is no subnet.
    pub fn host(&self) -> Ipv4Addr {
        self.host
    }

    /// A new socket that can stand in for another namespace, at that one's address.
    pub(crate) fn outside_socket(&self, kind: SocketKind) -> io::Result<OwnedFd> {
        Ok(self.request(self.outside, kind, 1)?.remove(0))
    }

    /// The prefix that runs a command in this namespace. The command keeps the process ID.
    pub fn prefix(&self) -> &[String] {
        &self.prefix
    }

    /// Wraps a command to run in this namespace, with the same environment and working directory.
    pub fn enclose(&self, command: &Command) -> Command {
        let mut enclosed = Command::new(&self.prefix[0]);
        enclosed.args(&self.prefix[1..]);
        enclosed.arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => enclosed.env(name, value),
                None => enclosed.env_remove(name),
            };
        }
        if let Some(directory) = command.get_current_dir() {
            enclosed.current_dir(directory);
        }
        enclosed
    }

    /// A new socket. This waits for the keeper.
    pub fn socket(&self, kind: SocketKind) -> io::Result<OwnedFd> {
        Ok(self.request(self.number, kind, 1)?.remove(0))
    }

    /// A batch of new sockets, at least one, in a single round trip to the keeper.
    pub fn sockets(&self, kind: SocketKind) -> io::Result<Vec<OwnedFd>> {
        self.request(self.number, kind, SOCKETS_MAX as u8)
    }

    /// Asks the keeper for sockets. The response is one byte, 0 or an `errno`, with the sockets attached.
    fn request(&self, number: u8, kind: SocketKind, count: u8) -> io::Result<Vec<OwnedFd>> {
        let mut channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        channel.write_all(&[number, kind as u8, count])?;
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(SOCKETS_MAX))];
        let mut attached = RecvAncillaryBuffer::new(&mut space);
        let mut status = [0];
        let received = rustix::io::retry_on_intr(|| {
            let buffers = &mut [IoSliceMut::new(&mut status)];
            recvmsg(&*channel, buffers, &mut attached, RecvFlags::CMSG_CLOEXEC)
        });
        if let Err(error) = received {
            // A late response must not be matched to the next request.
            let _ = channel.shutdown(std::net::Shutdown::Both);
            return Err(error.into());
        }
        let mut sockets = Vec::new();
        for message in attached.drain() {
            if let RecvAncillaryMessage::ScmRights(files) = message {
                sockets.extend(files);
            }
        }
        match status[0] {
            0 if sockets.is_empty() => Err(io::Error::other(
                "the keeper of the network namespaces has ended, or this process has too many open files",
            )),
            0 => Ok(sockets),
            error => Err(io::Error::from_raw_os_error(error.into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_of_socket_is_found_by_its_number() {
        for kind in SocketKind::ALL {
            assert_eq!(SocketKind::ALL[kind as usize], kind);
        }
    }

    #[test]
    fn a_program_that_is_no_keeper_gives_no_namespaces() {
        let why = forbidden(Path::new("true")).unwrap().to_string();
        assert!(why.contains("no command `keep-namespaces`"), "{why}");
    }
}
