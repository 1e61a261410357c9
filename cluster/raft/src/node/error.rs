//! The errors of node startup.

use transport::BusError;

use crate::errors::GroupError;
use crate::log::LogError;
use crate::membership::discovery::BootstrapError;
use crate::records::identity::IdentityError;
use crate::records::incarnations::IncarnationsError;
use crate::records::quarantine::QuarantineError;
use crate::replicas::ReplicaError;
use crate::types::NodeId;

/// An error from starting a node's groups.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The identity cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The log cannot be used.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The records of diverged replicas cannot be read.
    #[error(transparent)]
    Quarantine(#[from] QuarantineError),
    /// The node cannot find, form or join a cluster.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The bus rejected a subscription.
    #[error(transparent)]
    Bus(#[from] BusError),
    /// A group cannot be opened.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// A replica cannot be opened.
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    /// The incarnation file cannot be read or written.
    #[error(transparent)]
    Incarnations(#[from] IncarnationsError),
    /// The system group's state cannot be read.
    #[error("E-system-state: cannot read the system group's state: {0}")]
    System(String),
    /// The log of a single-node cluster is missing.
    #[error(
        "E-log-lost: the log of node {node:016x} is missing, and there is no other node to copy it from; restore \
         the log directory, or remove the whole data directory to create a new cluster"
    )]
    LogLost {
        /// The node.
        node: NodeId,
    },
}
