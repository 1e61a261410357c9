//! Starts the listener and discovery of a node, and creates a `DirectBus` for each lane.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use transport::{Bus, Subjects};

use crate::address_book::AddressBook;
use crate::bus::DirectBus;
use crate::handshake::fresh_token;
use crate::lane::{Lane, LaneKind};
use crate::shared::Shared;
use crate::tls::{Tls, TlsFiles};
use crate::{accept, announce};

/// Settings for direct connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectOptions {
    /// The listening address as `HOST:PORT`. Port 0 selects a free port.
    pub listen: String,
    /// The address announced to other nodes, as `HOST` or `HOST:PORT`. Defaults to the listening address.
    pub advertise: Option<String>,
    /// Certificates for mutual TLS, if enabled.
    pub tls: Option<TlsFiles>,
}

/// An error in setting up direct connections.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address cannot be bound.
    #[error("cannot listen for other nodes at `{address}`: {error}")]
    Listen {
        /// The address.
        address: String,
        /// The cause.
        error: io::Error,
    },
    /// The certificates are unreadable or invalid.
    #[error("cannot use the certificates for connections between nodes: {0}")]
    Tls(String),
}

/// A node's endpoint for direct connections. Dropping it stops all tasks and closes all connections.
pub struct Direct {
    shared: Arc<Shared>,
}

impl Direct {
    /// Starts listening and announces the node on the underlying bus `control`.
    ///
    /// # Errors
    /// Fails if the address cannot be bound or the certificates are invalid.
    pub async fn start(
        options: &DirectOptions,
        subjects: Subjects,
        control: Arc<dyn Bus>,
    ) -> Result<Direct, StartError> {
        let failed = |error| StartError::Listen {
            address: options.listen.clone(),
            error,
        };
        let tls = match &options.tls {
            Some(files) => Tls::read(files).map_err(StartError::Tls)?,
            None => Tls::None,
        };
        let listener = TcpListener::bind(&options.listen).await.map_err(failed)?;
        let local = listener.local_addr().map_err(failed)?;
        let address = match &options.advertise {
            None => local.to_string(),
            Some(host) if host.contains(':') && !host.ends_with(']') => host.clone(),
            Some(host) => format!("{host}:{}", local.port()),
        };
        let shared = Arc::new(Shared {
            subjects,
            address,
            token: fresh_token().map_err(failed)?,
            tls,
            book: AddressBook::default(),
            lanes: LaneKind::ALL.map(|kind| Arc::new(Lane::new(kind))),
            endpoint_changed: Notify::new(),
            id_added: Notify::new(),
            tasks: Mutex::default(),
        });
        shared.spawn(shared.tls.clone().watch());
        shared.spawn(accept::accept(Arc::clone(&shared), listener));
        shared.spawn(announce::announce(Arc::clone(&shared), control));
        Ok(Direct { shared })
    }

    /// Returns the announced address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.shared.address
    }

    /// Returns the bus for one kind of traffic. It falls back to `underlying` if there is no direct connection.
    #[must_use]
    pub fn bus(&self, kind: LaneKind, underlying: Arc<dyn Bus>) -> DirectBus {
        let lane = Arc::clone(self.shared.lane(kind));
        DirectBus::new(Arc::clone(&self.shared), lane, underlying)
    }

    /// Returns the nodes to which this node has an open connection for the given kind of traffic.
    #[must_use]
    pub fn connected(&self, kind: LaneKind) -> Vec<transport::NodeId> {
        let lane = self.shared.lane(kind);
        let known = self.shared.book.nodes().into_iter();
        known
            .filter(|node| lane.connection(*node).is_some())
            .collect()
    }
}

impl Drop for Direct {
    fn drop(&mut self) {
        self.shared.stop();
    }
}
