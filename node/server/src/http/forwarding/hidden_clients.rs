//! Replaces `clients.rs` on systems where the node cannot examine a client's process, so every client may be a tunnel.

use std::net::SocketAddr;

use super::Forwarded;

pub(super) fn foreign_user(_client: SocketAddr, _node: SocketAddr) -> Option<Forwarded> {
    None
}

pub(super) fn is_isolated(_client: SocketAddr, _node: SocketAddr) -> impl Future<Output = bool> {
    std::future::ready(false)
}
