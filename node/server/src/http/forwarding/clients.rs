//! Determines whether the process at the other end of a loopback connection can only be acting for this machine.
//!
//! The bytes that `ssh -R` or `socat` pass on equal those of a local client. What differs is that another machine can reach
//! the process.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Once;
use std::time::Instant;

use rustix::io::Errno;
use tokio::sync::Mutex;

use super::Forwarded;
use super::processes::{Process, Processes};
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
        tracing::warn!(%error, "the kernel does not describe sockets, so all local users have full access");
    });
    true
}

/// The result of examining a process.
struct Verdict {
    began: Instant,
    sockets: HashSet<Inode>,
    is_isolated: bool,
}

/// Returns whether the client's process is known to be out of reach of other machines, now that it has sent something.
pub(super) async fn is_isolated(client: SocketAddr, node: SocketAddr) -> bool {
    // An examination takes milliseconds, so they run one at a time, and each covers all connections that have waited for it.
    static LATEST: Mutex<Option<Verdict>> = Mutex::const_new(None);
    let arrived = Instant::now();
    let Ok(socket) = sockets::find(client, node) else {
        return false;
    };
    let mut latest = LATEST.lock().await;
    let applies = |it: &&Verdict| it.began >= arrived && it.sockets.contains(&socket.inode);
    if latest.as_ref().filter(applies).is_none() {
        let examined = tokio::task::spawn_blocking(move || examine(socket));
        *latest = examined.await.ok().flatten();
    }
    latest.as_ref().is_some_and(|it| it.is_isolated)
}

/// Returns `None` if the process or the sockets are hidden.
fn examine(client: Socket) -> Option<Verdict> {
    let began = Instant::now();
    // The sockets come first. One that is newer than the reading of its process would seem to have a hidden holder.
    let network = Network::of(&sockets::tcp().ok()?);
    let mut processes = Processes::list();
    let own_sockets = processes.holder_of(client.inode)?.sockets.clone();
    Some(Verdict {
        began,
        sockets: own_sockets,
        is_isolated: !network.reaches(client, processes),
    })
}

/// How a process is related to the client.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Role {
    /// The client itself, or a process that has connected to one in this role, as a tunnel does to a local proxy.
    Sender,
    /// A server that a sender has connected to, as a tunnel does that leaves the machine through a local proxy. That it
    /// listens on a public address does not matter.
    Server,
}

struct Network {
    by_inode: HashMap<Inode, Socket>,
    by_addresses: HashMap<(SocketAddr, SocketAddr), Socket>,
    listening_ports: HashSet<u16>,
    unix_clients: LazyCell<HashSet<Inode>>,
}

impl Network {
    fn of(tcp: &[Socket]) -> Network {
        let addressed = |it: &Socket| Some(((it.local, it.remote?), *it));
        let listeners = tcp.iter().filter(|it| it.remote.is_none());
        let all = tcp.iter().copied().chain(sockets::udp());
        Network {
            by_inode: all.map(|it| (it.inode, it)).collect(),
            by_addresses: tcp.iter().filter_map(addressed).collect(),
            listening_ports: listeners.map(|it| it.local.port()).collect(),
            unix_clients: LazyCell::new(sockets::unix_clients),
        }
    }

    fn sockets_of<'n>(&'n self, process: &'n Process) -> impl Iterator<Item = &'n Socket> {
        (process.sockets.iter()).filter_map(|it| self.by_inode.get(it))
    }

    /// Returns the other end of a loopback connection, and the role of its holder.
    fn other_end(&self, own: &Socket) -> Option<(Socket, Role)> {
        let other = self.by_addresses.get(&(own.remote?, own.local))?;
        let is_accepted = self.listening_ports.contains(&own.local.port());
        Some((
            *other,
            if is_accepted {
                Role::Sender
            } else {
                Role::Server
            },
        ))
    }

    fn is_connected_elsewhere(&self, process: &Process) -> bool {
        self.sockets_of(process)
            .any(|it| it.remote.is_some() && is_public(it))
    }

    /// A tool that runs commands is often connected to another machine too, but serves none.
    fn serves_elsewhere(&self, process: &Process) -> bool {
        let accepted = |it: &&Socket| self.listening_ports.contains(&it.local.port());
        let mut served = self.sockets_of(process).filter(accepted);
        served.any(|it| it.remote.is_some() && is_public(it))
    }

    /// A connection that its client has reset is no longer listed, although its bytes may still be passed on. The listener that
    /// has accepted it is, perhaps in the parent. A child can hold the connection too, as with `ssh -J`.
    fn is_exposed(&self, process: &Process) -> bool {
        // A connection from another network namespace is not listed at all.
        let is_server = |it| !self.by_inode.contains_key(&it) && !self.unix_clients.contains(&it);
        let has_public_socket = |it: &Process| self.sockets_of(it).any(is_public);
        has_public_socket(process)
            || process.has_unix_socket(is_server)
            || process
                .forked_from()
                .as_ref()
                .is_some_and(has_public_socket)
            || (process.children().iter()).any(|it| self.is_connected_elsewhere(it))
            || (process.pipeline().iter()).any(|it| self.serves_elsewhere(it))
    }

    /// Returns whether another machine may reach the holder of a socket, also through other local processes.
    fn reaches(&self, client: Socket, mut processes: Processes) -> bool {
        let own = std::process::id();
        let mut visited = HashSet::new();
        let mut pending = vec![(client, Role::Sender)];
        while let Some((socket, role)) = pending.pop() {
            let is_client = socket.inode == client.inode;
            let Some(process) = processes.holder_of(socket.inode) else {
                let is_open = |remote| sockets::find(socket.local, remote).is_ok();
                if is_client || socket.remote.is_some_and(is_open) {
                    return true;
                }
                continue;
            };
            // A node marks the requests of its workers, and passes on no others.
            let is_node = process.id == own || (!is_client && process.has_executable_of(own));
            if is_node || !visited.insert((process.id, role)) {
                continue;
            }
            match role {
                Role::Server if self.is_connected_elsewhere(process) => return true,
                Role::Server => {}
                Role::Sender if self.is_exposed(process) => return true,
                Role::Sender => {
                    let others = self
                        .sockets_of(process)
                        .filter(|it| it.inode != socket.inode);
                    pending.extend(others.filter_map(|it| self.other_end(it)));
                }
            }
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

    #[tokio::test]
    async fn a_client_is_trusted_while_a_trusted_user_holds_its_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let node = listener.local_addr().unwrap();
        let connection = TcpStream::connect(node).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        let own = rustix::process::geteuid().as_raw();

        assert_eq!(foreign_user(client, node), None);
        assert!(is_isolated(client, node).await);
        let to_others = user_other_than([own + 1, own + 2], client, node);
        assert_eq!(to_others, Some(Forwarded::Account(own)));
        drop(connection);
        assert_eq!(foreign_user(client, node), Some(Forwarded::NoAccount));
        assert!(!is_isolated(client, node).await);
    }
}
