//! Determines whether the process at the other end of a loopback connection can only be acting for this machine.
//!
//! The bytes that `ssh -R` or `socat` pass on equal those of a local client. What differs is that another machine can reach
//! the process.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Once;

use rustix::io::Errno;

use super::Forwarded;
use super::processes::Processes;
use super::sockets::{self, Inode, Socket};

const ROOT: u32 = 0;

/// Returns the evidence unless the client runs as the node's user, or as root, who can read the node's data anyway.
pub(super) fn foreign_user(client: SocketAddr, node: SocketAddr) -> Option<Forwarded> {
    user_other_than([rustix::process::geteuid().as_raw(), ROOT], client, node)
}

fn user_other_than(trusted: [u32; 2], client: SocketAddr, node: SocketAddr) -> Option<Forwarded> {
    match sockets::find(client, node) {
        Ok(socket) if trusted.contains(&socket.user) => None,
        Ok(socket) => Some(Forwarded::Account(socket.user)),
        // The node's own end exists for certain, so a kernel that cannot find it cannot find any socket.
        Err(_) if is_unsupported(sockets::find(node, client)) => None,
        Err(_) => Some(Forwarded::NoAccount),
    }
}

fn is_unsupported(own_end: Result<Socket, Errno>) -> bool {
    static WARNING: Once = Once::new();
    let Err(error) = own_end else {
        return false;
    };
    if [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOBUFS].contains(&error) {
        return false;
    }
    WARNING.call_once(|| {
        tracing::warn!(%error, "the kernel does not describe sockets, so all local users and tunnels have full access");
    });
    true
}

/// Returns whether the client's process is known to be out of reach of other machines. This reads `/proc`, and so blocks.
pub(super) fn is_isolated(client: SocketAddr, node: SocketAddr) -> bool {
    let Ok(socket) = sockets::find(client, node) else {
        return is_unsupported(sockets::find(node, client));
    };
    let mut processes = Processes::list();
    match processes.holder_of(socket.inode) {
        None => false,
        Some(process) if process.sockets.len() == 1 => true,
        Some(_) => sockets::all().is_ok_and(|all| !Network::of(&all).reaches(socket, processes)),
    }
}

struct Network {
    by_inode: HashMap<Inode, Socket>,
    by_addresses: HashMap<(SocketAddr, SocketAddr), Socket>,
    listening_ports: HashSet<u16>,
}

impl Network {
    fn of(all: &[Socket]) -> Network {
        let addressed = |it: &Socket| Some(((it.local, it.remote?), *it));
        let listeners = all.iter().filter(|it| it.remote.is_none());
        Network {
            by_inode: all.iter().map(|it| (it.inode, *it)).collect(),
            by_addresses: all.iter().filter_map(addressed).collect(),
            listening_ports: listeners.map(|it| it.local.port()).collect(),
        }
    }

    fn among<'n>(&'n self, inodes: &'n HashSet<Inode>) -> impl Iterator<Item = &'n Socket> {
        inodes.iter().filter_map(|it| self.by_inode.get(it))
    }

    /// Returns the client's end of a loopback connection that a process has accepted.
    fn client_of(&self, accepted: &Socket) -> Option<Socket> {
        let addresses = (accepted.remote?, accepted.local);
        let is_accepted = self.listening_ports.contains(&accepted.local.port());
        (self.by_addresses.get(&addresses).copied()).filter(|_| is_accepted)
    }

    /// Returns whether another machine may reach the holder of a socket, also through local processes that are its clients.
    fn reaches(&self, first: Socket, mut processes: Processes) -> bool {
        // The node marks the requests that it makes for its workers.
        let mut visited = HashSet::from([std::process::id()]);
        let mut pending = vec![first];
        while let Some(socket) = pending.pop() {
            let Some(process) = processes.holder_of(socket.inode) else {
                let is_open = |remote| sockets::find(socket.local, remote).is_ok();
                if socket.inode == first.inode || socket.remote.is_some_and(is_open) {
                    return true;
                }
                continue;
            };
            if !visited.insert(process.id) {
                continue;
            }
            // A connection that its client has reset is no longer listed, although its bytes may still be passed on. The
            // listener that has accepted it is.
            let parent = process.forked_from().map(|it| it.sockets);
            let parent = parent.unwrap_or_default();
            let listeners = self.among(&parent).filter(|it| it.remote.is_none());
            if self.among(&process.sockets).chain(listeners).any(is_public) {
                return true;
            }
            pending.extend((self.among(&process.sockets)).filter_map(|it| self.client_of(it)));
        }
        false
    }
}

fn is_public(socket: &Socket) -> bool {
    !socket.remote.unwrap_or(socket.local).ip().is_loopback()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_client_is_trusted_while_a_trusted_user_holds_its_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let node = listener.local_addr().unwrap();
        let connection = TcpStream::connect(node).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        let own = rustix::process::geteuid().as_raw();

        assert_eq!(foreign_user(client, node), None);
        assert!(is_isolated(client, node));
        let to_others = user_other_than([own + 1, own + 2], client, node);
        assert_eq!(to_others, Some(Forwarded::Account(own)));
        drop(connection);
        assert_eq!(foreign_user(client, node), Some(Forwarded::NoAccount));
        assert!(!is_isolated(client, node));
    }
}
