//! The hidden command `keep-namespaces`. Its standard input is a Unix socket, on which it reports, and then hands out sockets.

use std::fs::{self, File};
use std::io::{self, IoSlice, Read, Write};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::ExitCode;

use clap::Args;
use hosts::process::fail;
use hosts::sockets::Listeners;
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns, unshare};
use nix::unistd::{getegid, geteuid};
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

use super::interfaces::Interfaces;
use super::{Report, SOCKETS_MAX, SocketKind, Unavailable, host};

/// Create network namespaces, and keep them until standard input is closed.
#[derive(Debug, Args)]
pub struct KeepArgs {
    /// Number of namespaces.
    #[arg(long)]
    count: u8,
    /// Give each namespace an address in this /24 network, and a further namespace with the other addresses.
    #[arg(long)]
    subnet: Option<Ipv4Addr>,
}

/// Runs a keeper. This process must have only one thread.
pub fn keep(args: &KeepArgs) -> ExitCode {
    serve(args).map_or_else(|failure| fail(&failure), |()| ExitCode::SUCCESS)
}

fn serve(args: &KeepArgs) -> io::Result<()> {
    let mut channel = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let created = create_namespaces(args);
    let report: Report = match &created {
        Ok(namespaces) => Ok(namespaces.iter().map(AsRawFd::as_raw_fd).collect()),
        Err(why) => Err(why.clone()),
    };
    channel.write_all((serde_json::to_string(&report)? + "\n").as_bytes())?;
    let namespaces = created.map_err(io::Error::other)?;
    let mut request = [0; 3];
    while channel.read_exact(&mut request).is_ok() {
        let [number, kind, count] = request;
        respond(&channel, create_sockets(&namespaces, number, kind, count))?;
    }
    Ok(())
}

fn create_namespaces(args: &KeepArgs) -> Result<Vec<File>, Unavailable> {
    if !geteuid().is_root() {
        create_user_namespace().map_err(|error| Unavailable::at("creating a user namespace", error))?;
    }
    let at = |step| move |error: io::Error| Unavailable::at(step, error);
    let create = || {
        let created = unshare(CloneFlags::CLONE_NEWNET).map_err(io::Error::from);
        created.map_err(at("creating a network namespace"))?;
        let interfaces = Interfaces::set_up().map_err(at("setting up its loopback interface"))?;
        check_listeners().map_err(at("asking for the ports that are open in it"))?;
        Ok::<_, Unavailable>(interfaces)
    };
    let (mut inner, mut outer) = (Vec::new(), Vec::new());
    for number in 0..args.count {
        let interfaces = create()?;
        if let Some(subnet) = args.subnet {
            let outside = create()?;
            let connected = interfaces.connect(&outside, host(subnet, number));
            connected.map_err(at("creating an interface, which needs the kernel module veth"))?;
            outer.push(outside.namespace);
        }
        inner.push(interfaces.namespace);
    }
    inner.append(&mut outer);
    Ok(inner)
}

fn create_user_namespace() -> io::Result<()> {
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    // The kernel demands this before it maps a group.
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

/// Checks that a listener can be found: a kernel without `sock_diag` reports every port as closed.
fn check_listeners() -> io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let listeners = Listeners::new(SocketKind::Diagnosis.create()?);
    let found = listeners.address(listener.local_addr()?.port());
    found.map(drop).ok_or_else(|| io::Error::other("the kernel lacks the module tcp_diag"))
}

fn create_sockets(namespaces: &[File], number: u8, kind: u8, count: u8) -> io::Result<Vec<OwnedFd>> {
    let namespace = namespaces.get(usize::from(number)).ok_or(Errno::EINVAL)?;
    let kind = SocketKind::ALL.get(usize::from(kind)).ok_or(Errno::EINVAL)?;
    setns(namespace, CloneFlags::CLONE_NEWNET)?;
    (0..count).take(SOCKETS_MAX).map(|_| kind.create()).collect()
}

fn respond(channel: &UnixStream, sockets: io::Result<Vec<OwnedFd>>) -> io::Result<()> {
    let status = match &sockets {
        Ok(_) => 0,
        Err(error) => error.raw_os_error().unwrap_or(Errno::EIO as i32) as u8,
    };
    let files: Vec<_> = sockets.iter().flatten().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(SOCKETS_MAX))];
    let mut attached = SendAncillaryBuffer::new(&mut space);
    let has_room = attached.push(SendAncillaryMessage::ScmRights(&files));
    assert!(has_room, "there is room for {SOCKETS_MAX} sockets");
    sendmsg(channel, &[IoSlice::new(&[status])], &mut attached, SendFlags::empty())?;
    Ok(())
}
