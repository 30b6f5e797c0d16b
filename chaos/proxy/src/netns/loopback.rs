//! Sets up the loopback interface of a new namespace, as `ip` does (`rtnetlink(7)`).

use std::fs::File;
use std::io::{self, Read, Write};

use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};

/// The loopback interface has this index in every namespace.
const INDEX: u32 = 1;
/// With no other address than 127.0.0.1, `getaddrinfo` with `AI_ADDRCONFIG` resolves nothing for IPv4. Debian gives this address to the
/// host name.
const SECOND_ADDRESS: [u8; 4] = [127, 0, 1, 1];

const RTM_NEWLINK: u16 = 16;
const RTM_NEWADDR: u16 = 20;
const NLM_F_REQUEST_ACK: u16 = 0x5;
const NLM_F_CREATE: u16 = 0x400;
const NLMSGHDR_BYTES: usize = 16;
const IFF_UP: u32 = 1;
const IFA_LOCAL: u16 = 2;
const AF_INET: u8 = 2;
const RT_SCOPE_HOST: u8 = 254;

/// Brings the interface up, in the namespace of this thread.
pub(super) fn set_up() -> io::Result<()> {
    let channel = socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let channel = File::from(channel);
    // An `ifinfomsg`: any family and type, the index, the flags, and which of them change.
    let link = [0, INDEX, IFF_UP, IFF_UP].map(u32::to_ne_bytes).concat();
    request(&channel, RTM_NEWLINK, 0, &link)?;
    // An `ifaddrmsg` with a prefix of 8 bits, and one attribute of 8 bytes.
    let mut address = vec![AF_INET, 8, 0, RT_SCOPE_HOST];
    address.extend(INDEX.to_ne_bytes());
    address.extend([8, IFA_LOCAL].map(u16::to_ne_bytes).concat());
    address.extend(SECOND_ADDRESS);
    request(&channel, RTM_NEWADDR, NLM_F_CREATE, &address)
}

fn request(mut channel: &File, kind: u16, flags: u16, body: &[u8]) -> io::Result<()> {
    let mut message = ((NLMSGHDR_BYTES + body.len()) as u32).to_ne_bytes().to_vec();
    message.extend([kind, NLM_F_REQUEST_ACK | flags].map(u16::to_ne_bytes).concat());
    // No sequence number and no sender: there is only one reply.
    message.extend([0; 8]);
    message.extend(body);
    channel.write_all(&message)?;
    let mut reply = [0; 256];
    let length = channel.read(&mut reply)?;
    let code = reply[..length]
        .get(NLMSGHDR_BYTES..)
        .and_then(<[u8]>::first_chunk);
    match i32::from_ne_bytes(*code.ok_or(io::ErrorKind::UnexpectedEof)?) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
