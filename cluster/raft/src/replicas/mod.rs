//! This node's replicas: opens and closes them as the shard map says, and tells the other nodes how they are. The
//! system group's state comes before it, each replica's group after it. Guarantees: a replica takes part only with the
//! log and the state of its incarnation, and never while it is in quarantine. Left to others: changing the map
//! (`placement`).

pub(crate) mod open;
pub(crate) mod quarantine;
mod rebuild;
pub(crate) mod reconcile;
pub(crate) mod report;
pub(crate) mod system_group;
pub(crate) mod system_recovery;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cluster::store::StoreProvider;
use tokio::time::Instant;
use transport::ShardId;

use crate::errors::GroupError;
use crate::group::opener::Opener;
use crate::group::replica::OpenReplicas;
use crate::heartbeat::ReportSoon;
use crate::records::incarnations::{Incarnations, IncarnationsError};
use crate::records::quarantine::Quarantine;
use crate::routing::Router;
use crate::types::NodeInfo;
use open::ReplicaOpener;

/// What opens and closes the replicas of shards on this node.
pub(crate) struct Replicas {
    pub(crate) router: Arc<Router>,
    /// Those that are open.
    pub(crate) open: Arc<OpenReplicas>,
    pub(crate) opener: ReplicaOpener,
    /// Removes and claims logs.
    pub(crate) groups: Arc<Opener>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    /// Those that must not take part.
    pub(crate) quarantine: Arc<Quarantine>,
    /// Of which incarnations the logs here are.
    pub(crate) incarnations: Arc<Incarnations>,
    /// This node's name and address.
    pub(crate) info: NodeInfo,
    pub(crate) report: ReportSoon,
    /// Those that the map does not name any more, and since when.
    pub(crate) unwanted: Mutex<BTreeMap<ShardId, Instant>>,
}

/// Why a replica cannot take part.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// Its group does not open, or its log cannot be changed.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// Its incarnation cannot be noted.
    #[error(transparent)]
    Incarnation(#[from] IncarnationsError),
    /// Its state cannot be read.
    #[error("E-system-state: the system group's state cannot be read: {0}")]
    State(String),
}
