//! A lane: the subscriptions and connections for one kind of traffic, so that the kinds do not block each other.
//!
//! A lane has at most one outgoing connection to each node.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use transport::NodeId;

use crate::connection::Connection;
use crate::routes::Routes;

/// The kind of traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum LaneKind {
    /// Raft votes, heartbeats and leadership transfers.
    Control = 1,
    /// Raft log entries.
    Log = 2,
    /// Worker messages, requests between nodes and snapshots.
    Traffic = 3,
}

impl LaneKind {
    pub(crate) const ALL: [LaneKind; 3] = [LaneKind::Control, LaneKind::Log, LaneKind::Traffic];

    pub(crate) fn of(byte: u8) -> Option<LaneKind> {
        LaneKind::ALL.into_iter().find(|kind| *kind as u8 == byte)
    }
}

/// The state of this lane's outgoing connection to one node.
#[derive(Default)]
pub(crate) struct Peer {
    /// The latest connection, which may be closed.
    pub(crate) connection: Option<Arc<Connection>>,
    /// Whether a task maintains the connection.
    pub(crate) is_maintained: bool,
}

/// This node's subscriptions and connections for one kind of traffic.
pub(crate) struct Lane {
    pub(crate) kind: LaneKind,
    pub(crate) routes: Arc<Routes>,
    /// Outgoing connections, which carry this node's requests.
    pub(crate) peers: Mutex<BTreeMap<NodeId, Peer>>,
    /// Incoming connections by number, which carry this node's replies.
    pub(crate) accepted: Mutex<BTreeMap<u64, Arc<Connection>>>,
}

impl Lane {
    pub(crate) fn new(kind: LaneKind) -> Lane {
        Lane {
            kind,
            routes: Arc::default(),
            peers: Mutex::default(),
            accepted: Mutex::default(),
        }
    }

    pub(crate) fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        self.peers.lock()
    }

    pub(crate) fn accepted(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Connection>>> {
        self.accepted.lock()
    }

    /// Returns the open connection to a node, if any.
    pub(crate) fn connection(&self, node: NodeId) -> Option<Arc<Connection>> {
        let peers = self.peers();
        let connection = peers.get(&node)?.connection.as_ref()?;
        (!connection.is_closed()).then(|| Arc::clone(connection))
    }

    pub(crate) fn open(&self) -> Vec<Arc<Connection>> {
        let peers = self.peers();
        let connections = peers.values().filter_map(|peer| peer.connection.clone());
        connections
            .filter(|connection| !connection.is_closed())
            .collect()
    }
}
