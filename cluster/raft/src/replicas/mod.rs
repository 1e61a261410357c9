//! Opens and closes this node's replicas according to the shard map, and reports their status.
//!
//! A replica participates only with the log and state of the current incarnation, and never while it is quarantined.

mod children;
pub(crate) mod log_ends;
pub(crate) mod open;
pub(crate) mod quarantine;
mod rebuild;
pub(crate) mod reconcile;
mod removal;
pub(crate) mod report;
mod restored;
pub(crate) mod system_group;
pub(crate) mod system_recovery;
mod unapplied;
mod unlisted;

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::store::StoreProvider;
use parking_lot::Mutex;
use tokio::time::Instant;
use transport::ShardId;

use crate::errors::{GroupError, MachineError};
use crate::group::opener::Opener;
use crate::group::replica::OpenReplicas;
use crate::heartbeat::ReportTrigger;
use crate::records::incarnations::{Incarnations, IncarnationsError};
use crate::records::quarantine::Quarantine;
use crate::routing::Router;
use crate::types::NodeInfo;
use open::ReplicaOpener;

/// The manager of this node's shard replicas.
pub(crate) struct Replicas {
    pub(crate) router: Arc<Router>,
    pub(crate) open: Arc<OpenReplicas>,
    pub(crate) opener: ReplicaOpener,
    /// Used to delete a group's log, or to make this node its only member during a recovery.
    pub(crate) groups: Arc<Opener>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    /// The diverged replicas, which must not participate in their groups.
    pub(crate) quarantine: Arc<Quarantine>,
    /// The incarnations that the local logs belong to.
    pub(crate) incarnations: Arc<Incarnations>,
    /// This node's name and address.
    pub(crate) info: NodeInfo,
    pub(crate) report: ReportTrigger,
    /// The open replicas that are no longer in the shard map, and since when.
    pub(crate) unwanted: Mutex<BTreeMap<ShardId, Instant>>,
}

/// An error from opening a replica.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// Its group cannot be opened, or its log cannot be changed.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// Its incarnation cannot be recorded.
    #[error(transparent)]
    Incarnation(#[from] IncarnationsError),
    /// The state that a split left for it cannot be read or set aside.
    #[error(transparent)]
    Machine(#[from] MachineError),
    /// Its state cannot be read.
    #[error("E-system-state: cannot read the system group's state: {0}")]
    State(String),
}
