//! Probes the NATS servers with TCP connects before each connection attempt of the client library.
//!
//! The kernel retransmits a lost SYN after one second and then doubles the delay, and the library's timeout must be
//! long enough for TLS and a busy server. Frequent probes let the real attempt start as soon as a server is reachable.
//! A refused connection counts as reachable, so that the library reports the error.

use std::future::{pending, ready};
use std::net::SocketAddr;
use std::sync::Arc;

use async_nats::{Server, ServerAddr};
use futures::stream::{self, FuturesUnordered, StreamExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::limits::{CONNECT_DEADLINE, PROBE_INTERVAL};
use crate::state::Shared;

/// Maximum number of addresses probed concurrently.
const CONCURRENT_PROBES: usize = 16;

/// Waits until a server is reachable or the bus is closed. Starts new probes while earlier ones are pending; the first
/// success wins.
pub(crate) async fn wait_until_reached(servers: Vec<Server>, shared: Arc<Shared>) {
    let mut probes = FuturesUnordered::new();
    while !shared.is_closed() {
        probes.push(any_reachable(servers.clone()));
        let reached = async {
            if !probes.by_ref().any(ready).await {
                pending::<()>().await;
            }
        };
        match timeout(PROBE_INTERVAL, reached).await {
            Ok(()) => return,
            Err(_) => shared.error(Some("no server of the bus is reachable".to_owned())),
        }
    }
}

async fn any_reachable(servers: Vec<Server>) -> bool {
    let probes = stream::iter(servers).map(|server| is_reachable(server.addr));
    std::pin::pin!(probes.buffer_unordered(CONCURRENT_PROBES).any(ready)).await
}

async fn is_reachable(server: ServerAddr) -> bool {
    let addresses: Vec<SocketAddr> = match server.socket_addrs().await {
        Ok(addresses) => addresses.collect(),
        // Let the library report the resolution error.
        Err(_) => return true,
    };
    let probes = stream::iter(addresses).map(probe);
    std::pin::pin!(probes.buffer_unordered(CONCURRENT_PROBES).any(ready)).await
}

/// Returns whether the host accepts or refuses a connection.
async fn probe(address: SocketAddr) -> bool {
    use std::io::ErrorKind::{HostUnreachable, NetworkUnreachable, TimedOut};
    match timeout(CONNECT_DEADLINE, TcpStream::connect(address)).await {
        Ok(Ok(_)) => true,
        // Any other error means that the host responded.
        Ok(Err(error)) => !matches!(
            error.kind(),
            HostUnreachable | NetworkUnreachable | TimedOut
        ),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::net::TcpListener;

    const LONG: Duration = Duration::from_secs(10);

    #[tokio::test]
    async fn a_host_that_accepts_or_refuses_is_reachable() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let listening = listener.local_addr().unwrap();
        assert!(probe(listening).await);
        drop(listener);
        assert!(
            probe(listening).await,
            "a refused connection counts as reachable"
        );
        assert!(is_reachable(format!("nats://{listening}").parse().unwrap()).await);
    }

    #[tokio::test]
    async fn a_closed_bus_stops_probing() {
        let shared = Arc::new(Shared::default());
        let waiting = wait_until_reached(Vec::new(), Arc::clone(&shared));
        let closing = async { shared.close() };
        let both = futures::future::join(waiting, closing);
        assert!(tokio::time::timeout(LONG, both).await.is_ok());
    }
}
