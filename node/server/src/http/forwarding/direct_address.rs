//! The second loopback address of an unsecured node, at which a client shows that it runs on this machine.
//!
//! A tunnel connects to the one address that it was given. Its clients follow a redirect on their own machines, and so never arrive.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpListener;

pub(super) fn bind(main: SocketAddr) -> io::Result<TcpListener> {
    let listener = tokio::net::TcpSocket::new_v4()?;
    listener.set_reuseaddr(true)?;
    listener.bind(beside(main)?)?;
    listener.listen(1024)
}

/// Returns the port of `main`, at an address that stays the same until the machine restarts, so that an open console
/// survives a restart of the node. It differs between machines, so the client of a tunnel does not reach a node of its own.
#[cfg(target_os = "linux")]
fn beside(main: SocketAddr) -> io::Result<SocketAddr> {
    let boot = std::fs::read("/proc/sys/kernel/random/boot_id")?;
    let mut hasher = blake3::Hasher::new();
    let hash = hasher.update(&boot).update(main.to_string().as_bytes());
    let [first, second, third, ..] = *hash.finalize().as_bytes();
    // This avoids the addresses from 127.0.0.0, which are in common use, and the broadcast address.
    let host = Ipv4Addr::new(127, first.clamp(1, 254), second, third);
    Ok((host, main.port()).into())
}

/// Other systems have a single loopback address, so only the port can differ.
#[cfg(not(target_os = "linux"))]
fn beside(_main: SocketAddr) -> io::Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, 0).into())
}
