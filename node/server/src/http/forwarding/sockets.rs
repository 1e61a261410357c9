//! Asks Linux which user owns the other end of a loopback connection. `sock_diag(7)` describes the messages.

use std::net::{IpAddr, SocketAddr};
use std::sync::Once;

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};
use tokio::net::TcpStream;

use super::Forwarded;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const REQUEST_BYTES: u32 = 72;

/// The positions in a reply, which begins with the 16 bytes of `nlmsghdr`.
const TYPE_AT: usize = 4;
const ERROR_AT: usize = 16;
const USER_AT: usize = 80;
const INODE_AT: usize = 84;

const ROOT: u32 = 0;

/// Returns the evidence unless the client runs as the node's user, or as root, who can read the node's data anyway.
pub(super) fn foreign_client(stream: &TcpStream) -> Option<Forwarded> {
    client_other_than([rustix::process::geteuid().as_raw(), ROOT], stream)
}

fn client_other_than(trusted: [u32; 2], stream: &TcpStream) -> Option<Forwarded> {
    let (Ok(client), Ok(node)) = (stream.peer_addr(), stream.local_addr()) else {
        return Some(Forwarded::NoAccount);
    };
    match owner(client, node) {
        Ok(user) if trusted.contains(&user) => None,
        Ok(user) => Some(Forwarded::Account(user)),
        // The node's own end exists for certain, so a kernel that cannot find it cannot find any socket.
        Err(_) if is_unsupported(owner(node, client)) => None,
        Err(_) => Some(Forwarded::NoAccount),
    }
}

fn is_unsupported(own_end: Result<u32, Errno>) -> bool {
    static WARNING: Once = Once::new();
    let Err(error) = own_end else {
        return false;
    };
    if [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOBUFS].contains(&error) {
        return false;
    }
    WARNING.call_once(|| {
        tracing::warn!(%error, "the kernel does not name the users of sockets, so all local users have full access");
    });
    true
}

/// Returns the user of the TCP socket at `local` that is connected to `remote`.
fn owner(local: SocketAddr, remote: SocketAddr) -> Result<u32, Errno> {
    let socket = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    // The kernel answers within this call, so neither call blocks.
    rustix::net::send(&socket, &request(local, remote), SendFlags::empty())?;
    let mut reply = [0; 512];
    rustix::net::recv(&socket, &mut reply[..], RecvFlags::DONTWAIT)?;
    let bytes_at = |at: usize| [reply[at], reply[at + 1], reply[at + 2], reply[at + 3]];
    if reply[TYPE_AT..TYPE_AT + 2] != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
        let code = i32::from_ne_bytes(bytes_at(ERROR_AT));
        return Err(if code < 0 {
            Errno::from_raw_os_error(-code)
        } else {
            Errno::PROTO
        });
    }
    // A socket that its process has closed is reported as root's.
    if bytes_at(INODE_AT) == [0; 4] {
        return Err(Errno::NOENT);
    }
    Ok(u32::from_ne_bytes(bytes_at(USER_AT)))
}

/// Encodes `nlmsghdr` and `inet_diag_req_v2`.
fn request(local: SocketAddr, remote: SocketAddr) -> Vec<u8> {
    let family = if local.is_ipv4() {
        AddressFamily::INET
    } else {
        AddressFamily::INET6
    };
    let (sequence_and_sender, all_states, any_interface, no_cookie) =
        ([0; 8], [0xff; 4], [0; 4], [0xff; 8]);
    [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_sender,
        &[family.as_raw() as u8, IPPROTO_TCP, 0, 0],
        &all_states,
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &padded(local.ip()),
        &padded(remote.ip()),
        &any_interface,
        &no_cookie,
    ]
    .concat()
}

fn padded(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_client_is_trusted_while_a_trusted_user_holds_its_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let own = rustix::process::geteuid().as_raw();

        assert_eq!(foreign_client(&stream), None);
        let to_others = client_other_than([own + 1, own + 2], &stream);
        assert_eq!(to_others, Some(Forwarded::Account(own)));
        drop(client);
        assert_eq!(foreign_client(&stream), Some(Forwarded::NoAccount));
    }
}
