//! Sets up the interfaces of a new namespace, as `ip` does (`rtnetlink(7)`).

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;

use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};

/// The loopback interface has this index in every namespace.
const LOOPBACK: u32 = 1;
/// The indexes of the two ends of a veth pair. If they were equal, the kernel could take a second to notice the carrier.
const INNER_END: u32 = 100;
const OUTER_END: u32 = 101;
/// With no other address than 127.0.0.1, `getaddrinfo` with `AI_ADDRCONFIG` resolves nothing for IPv4. Debian gives this address to the
/// host name.
const SECOND_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

const RTM_NEWLINK: u16 = 16;
const RTM_NEWADDR: u16 = 20;
const RTM_NEWROUTE: u16 = 24;
const NLM_F_REQUEST_ACK: u16 = 0x5;
const NLM_F_CREATE: u16 = 0x400;
const NLMSGHDR_BYTES: usize = 16;
const IFF_UP: u32 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_LINKINFO: u16 = 18;
const IFLA_AF_SPEC: u16 = 26;
const IFLA_NET_NS_FD: u16 = 28;
const IFLA_INFO_KIND: u16 = 1;
const IFLA_INFO_DATA: u16 = 2;
const IFLA_INET_CONF: u16 = 1;
const VETH_INFO_PEER: u16 = 1;
const IPV4_DEVCONF_ROUTE_LOCALNET: u16 = 26;
const IFA_LOCAL: u16 = 2;
const RTA_DST: u16 = 1;
const RTA_OIF: u16 = 4;
const AF_INET: u8 = 2;
const RT_TABLE_LOCAL: u8 = 255;
const RTPROT_STATIC: u8 = 4;
const RTN_UNICAST: u8 = 1;
const RT_SCOPE_UNIVERSE: u8 = 0;
const RT_SCOPE_LINK: u8 = 253;
const RT_SCOPE_HOST: u8 = 254;

/// The interfaces of one namespace.
pub(super) struct Interfaces {
    channel: File,
    pub(super) namespace: File,
}

impl Interfaces {
    /// Brings the loopback interface up, in the namespace of this thread.
    pub(super) fn set_up() -> io::Result<Interfaces> {
        let channel = socket_with(AddressFamily::NETLINK, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
        let interfaces = Interfaces { channel: channel.into(), namespace: File::open("/proc/self/ns/net")? };
        request(&interfaces.channel, RTM_NEWLINK, 0, &link(LOOPBACK, IFF_UP))?;
        interfaces.add_address(LOOPBACK, SECOND_ADDRESS, 8, RT_SCOPE_HOST)?;
        Ok(interfaces)
    }

    /// Gives this namespace an interface `eth0` with the address `host`. The rest of its /24 network is in the namespace `outside`.
    pub(super) fn connect(&self, outside: &Interfaces, host: Ipv4Addr) -> io::Result<()> {
        let name = || attribute(IFLA_IFNAME, b"eth0\0");
        let there = attribute(IFLA_NET_NS_FD, &outside.namespace.as_raw_fd().to_ne_bytes());
        let peer = attribute(VETH_INFO_PEER, &[link(OUTER_END, 0), name(), there].concat());
        let kind = [attribute(IFLA_INFO_KIND, b"veth"), attribute(IFLA_INFO_DATA, &peer)].concat();
        let pair = [link(INNER_END, 0), name(), attribute(IFLA_LINKINFO, &kind)].concat();
        request(&self.channel, RTM_NEWLINK, NLM_F_CREATE, &pair)?;
        self.add_address(INNER_END, host, 32, RT_SCOPE_UNIVERSE)?;
        outside.route(OUTER_END, host, 32)?;
        self.route(INNER_END, host & Ipv4Addr::new(255, 255, 255, 0), 24)
    }

    fn add_address(&self, index: u32, address: Ipv4Addr, prefix: u8, scope: u8) -> io::Result<()> {
        let head = [[AF_INET, prefix, 0, scope], index.to_ne_bytes()].concat();
        let body = [head, attribute(IFA_LOCAL, &address.octets())].concat();
        request(&self.channel, RTM_NEWADDR, NLM_F_CREATE, &body)
    }

    /// Brings an interface up, and routes a part of 127.0.0.0/8 through it. The route is in the table `local`, which is asked first.
    fn route(&self, index: u32, network: Ipv4Addr, prefix: u8) -> io::Result<()> {
        let path = [IPV4_DEVCONF_ROUTE_LOCALNET, IFLA_INET_CONF, AF_INET.into(), IFLA_AF_SPEC];
        let allow = path.into_iter().fold(1u32.to_ne_bytes().to_vec(), |inner, kind| attribute(kind, &inner));
        request(&self.channel, RTM_NEWLINK, 0, &[link(index, IFF_UP), allow].concat())?;
        // An `rtmsg` without a source, a type of service and flags.
        let head =
            [[AF_INET, prefix, 0, 0], [RT_TABLE_LOCAL, RTPROT_STATIC, RT_SCOPE_LINK, RTN_UNICAST], [0; 4]];
        let body =
            [head.concat(), attribute(RTA_DST, &network.octets()), attribute(RTA_OIF, &index.to_ne_bytes())];
        request(&self.channel, RTM_NEWROUTE, NLM_F_CREATE, &body.concat())
    }
}

/// An `ifinfomsg`: any family and type, the index, the flags, and which of them change.
fn link(index: u32, flags: u32) -> Vec<u8> {
    [0, index, flags, flags].map(u32::to_ne_bytes).concat()
}

/// An `rtattr` with its padding.
fn attribute(kind: u16, payload: &[u8]) -> Vec<u8> {
    let mut bytes = [4 + payload.len() as u16, kind].map(u16::to_ne_bytes).concat();
    bytes.extend(payload);
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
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
    let code = reply[..length].get(NLMSGHDR_BYTES..).and_then(<[u8]>::first_chunk);
    match i32::from_ne_bytes(*code.ok_or(io::ErrorKind::UnexpectedEof)?) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
