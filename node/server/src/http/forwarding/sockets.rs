//! Asks Linux about the sockets of this network namespace. `sock_diag(7)` describes the messages.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

const NLMSG_DONE: u16 = 3;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const NLM_F_DUMP: u16 = 0x300;
const IPPROTO_TCP: u8 = 6;
const IPPROTO_UDP: u8 = 17;
const TCP_TIME_WAIT: u8 = 6;
const DNS_PORT: u16 = 53;
const REQUEST_BYTES: u32 = 72;
/// The most that the kernel puts into one datagram.
const DATAGRAM_BYTES: usize = 32 << 10;

/// The positions in a reply, which begins with the 16 bytes of `nlmsghdr`.
const TYPE_AT: usize = 4;
const ERROR_AT: usize = 16;
const FAMILY_AT: usize = 16;
const LOCAL_PORT_AT: usize = 20;
const REMOTE_PORT_AT: usize = 22;
const LOCAL_ADDRESS_AT: usize = 24;
const REMOTE_ADDRESS_AT: usize = 40;
const USER_AT: usize = 80;
const INODE_AT: usize = 84;

/// Identifies a socket among the descriptors of a process.
pub(super) type Inode = u32;

/// A socket that some process holds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Socket {
    pub(super) local: SocketAddr,
    /// `None` if it listens.
    pub(super) remote: Option<SocketAddr>,
    pub(super) user: u32,
    pub(super) inode: Inode,
}

/// Returns the socket at `local` that is connected to `remote`.
pub(super) fn find(local: SocketAddr, remote: SocketAddr) -> Result<Socket, Errno> {
    let family = if local.is_ipv4() {
        AddressFamily::INET
    } else {
        AddressFamily::INET6
    };
    let channel = ask(NLM_F_REQUEST, family, IPPROTO_TCP, [local, remote])?;
    let mut reply = [0; 512];
    // The kernel has answered within `ask`.
    rustix::net::recv(&channel, &mut reply[..], RecvFlags::DONTWAIT)?;
    // If the connection has ended, the kernel describes the listener at `local` instead.
    let connected = parse(&reply)?.filter(|it| it.remote.is_some());
    connected.ok_or(Errno::NOENT)
}

/// Lists the TCP sockets. This can take milliseconds.
pub(super) fn tcp() -> Result<Vec<Socket>, Errno> {
    let ipv4 = list(AddressFamily::INET, IPPROTO_TCP)?;
    Ok([ipv4, list(AddressFamily::INET6, IPPROTO_TCP)?].concat())
}

/// Lists the UDP sockets, if the kernel describes them, except those with which any process looks up a name.
pub(super) fn udp() -> impl Iterator<Item = Socket> {
    let families = [AddressFamily::INET, AddressFamily::INET6].into_iter();
    let all = families.flat_map(|it| list(it, IPPROTO_UDP).unwrap_or_default());
    all.filter(|it| it.remote.is_none_or(|remote| remote.port() != DNS_PORT))
}

/// Lists the Unix sockets without a name. The others are listeners, or connections that those have accepted.
pub(super) fn unix_clients() -> HashSet<Inode> {
    let table = std::fs::read("/proc/net/unix").unwrap_or_default();
    let unnamed = |line: &str| {
        let mut columns = line.split_whitespace().skip(6);
        let inode = columns.next()?.parse().ok()?;
        columns.next().is_none().then_some(inode)
    };
    let table = String::from_utf8_lossy(&table);
    table.lines().filter_map(unnamed).collect()
}

fn list(family: AddressFamily, protocol: u8) -> Result<Vec<Socket>, Errno> {
    let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    let channel = ask(NLM_F_REQUEST | NLM_F_DUMP, family, protocol, [any, any])?;
    let mut sockets = Vec::new();
    let mut datagram = vec![0; DATAGRAM_BYTES];
    loop {
        let (length, _) = rustix::net::recv(&channel, &mut datagram[..], RecvFlags::empty())?;
        let mut rest = &datagram[..length];
        while !rest.is_empty() {
            if u16::from_ne_bytes(field(rest, TYPE_AT)?) == NLMSG_DONE {
                return Ok(sockets);
            }
            sockets.extend(parse(rest)?);
            let length = u32::from_ne_bytes(field(rest, 0)?).next_multiple_of(4);
            rest = rest.get(length as usize..).unwrap_or_default();
        }
    }
}

/// Sends `nlmsghdr` and `inet_diag_req_v2`.
fn ask(
    flags: u16,
    family: AddressFamily,
    protocol: u8,
    [local, remote]: [SocketAddr; 2],
) -> Result<OwnedFd, Errno> {
    let states = !(1_u32 << TCP_TIME_WAIT);
    let (sequence_and_sender, any_interface, no_cookie) = ([0; 8], [0; 4], [0xff; 8]);
    let request = [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &flags.to_ne_bytes(),
        &sequence_and_sender,
        &[family.as_raw() as u8, protocol, 0, 0],
        &states.to_ne_bytes(),
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &padded(local.ip()),
        &padded(remote.ip()),
        &any_interface,
        &no_cookie,
    ];
    let channel = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    rustix::net::send(&channel, &request.concat(), SendFlags::empty())?;
    Ok(channel)
}

fn padded(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    }
}

fn field<const N: usize>(reply: &[u8], at: usize) -> Result<[u8; N], Errno> {
    let bytes = reply.get(at..).and_then(<[u8]>::first_chunk);
    bytes.copied().ok_or(Errno::PROTO)
}

/// Reads `inet_diag_msg`. Returns `None` for a socket that its process has closed or not yet accepted, which is reported as root's.
fn parse(reply: &[u8]) -> Result<Option<Socket>, Errno> {
    if u16::from_ne_bytes(field(reply, TYPE_AT)?) != SOCK_DIAG_BY_FAMILY {
        return Err(match i32::from_ne_bytes(field(reply, ERROR_AT)?) {
            code @ ..0 => Errno::from_raw_os_error(-code),
            _ => Errno::PROTO,
        });
    }
    let is_ipv4 = field(reply, FAMILY_AT)? == [AddressFamily::INET.as_raw() as u8];
    let address = |address_at: usize, port_at: usize| -> Result<SocketAddr, Errno> {
        let address = if is_ipv4 {
            IpAddr::from(field::<4>(reply, address_at)?)
        } else {
            IpAddr::from(field::<16>(reply, address_at)?).to_canonical()
        };
        Ok((address, u16::from_be_bytes(field(reply, port_at)?)).into())
    };
    let socket = Socket {
        local: address(LOCAL_ADDRESS_AT, LOCAL_PORT_AT)?,
        remote: Some(address(REMOTE_ADDRESS_AT, REMOTE_PORT_AT)?).filter(|it| it.port() != 0),
        user: u32::from_ne_bytes(field(reply, USER_AT)?),
        inode: u32::from_ne_bytes(field(reply, INODE_AT)?),
    };
    Ok((socket.inode != 0).then_some(socket))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_listener_is_not_taken_for_a_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let _connection = TcpStream::connect(server).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        assert_eq!(find(server, client).unwrap().remote, Some(client));
        let stranger = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        assert_eq!(find(server, stranger).err(), Some(Errno::NOENT));
    }
}
