//! Runs test processes on the local host, or in network namespaces so that a test can partition them.

use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::Arc;

use namespaces::Network;

/// The network location of a test process: the local host (the default) or a network namespace.
#[derive(Clone, Debug, Default)]
pub struct Host(Option<(Arc<Network>, u8)>);

impl Host {
    /// Creates a private network of `machines` namespaces. Panics if this machine does not allow that.
    #[must_use]
    pub fn network(machines: u8) -> Arc<Network> {
        let network = Network::new(machines).unwrap_or_else(|error| {
            panic!(
                "cannot create network namespaces: {error}. Run this test as root on Linux; \
                 `tests/services/namespaces.sh` reports what is missing"
            )
        });
        Arc::new(network)
    }

    /// Returns the host for namespace number `machine` of `network`.
    #[must_use]
    pub fn of(network: &Arc<Network>, machine: u8) -> Self {
        Self(Some((Arc::clone(network), machine)))
    }

    /// Returns the address on which processes of this host listen.
    #[must_use]
    pub fn address(&self) -> Ipv4Addr {
        let network = self.0.as_ref();
        network.map_or(Ipv4Addr::LOCALHOST, |(network, machine)| {
            network.address(*machine)
        })
    }

    /// Wraps a command so that it runs on this host.
    #[must_use]
    pub fn command(&self, command: Command) -> Command {
        match &self.0 {
            Some((network, machine)) => network.inside(*machine, &command),
            None => command,
        }
    }
}
