//! Runs test processes on the local host, or in network namespaces so that a test can partition them.

use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::Arc;

use namespaces::Network;

use crate::optional::allows_missing;

/// The network location of a test process: the local host (the default) or a network namespace.
#[derive(Clone, Debug, Default)]
pub struct Host(Option<(Arc<Network>, u8)>);

impl Host {
    /// Creates a private network of `machines` namespaces. If that fails, panics, or returns `None` if
    /// `TROUPE_TEST_ALLOW_MISSING` is set.
    #[must_use]
    pub fn network(machines: u8) -> Option<Arc<Network>> {
        match Network::new(machines) {
            Ok(network) => Some(Arc::new(network)),
            Err(error) if allows_missing() => {
                eprintln!("not tested: network partitions: {error}");
                None
            }
            Err(error) => {
                panic!("cannot create network namespaces: {error}; run this test as root on Linux")
            }
        }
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
