//! The most recently announced address of each peer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use transport::NodeId;

use crate::handshake::Token;

/// The address of a node and the token needed to connect to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) address: String,
    pub(crate) token: Token,
}

/// The endpoints of all peers, and the ids of this node.
#[derive(Default)]
pub(crate) struct Book {
    places: Mutex<BTreeMap<NodeId, Place>>,
    own: Mutex<BTreeSet<NodeId>>,
}

impl Book {
    /// Stores a peer's endpoint. Returns whether it changed.
    pub(crate) fn note(&self, node: NodeId, place: &Place) -> bool {
        if lock(&self.own).contains(&node) {
            return false;
        }
        let before = lock(&self.places).insert(node, place.clone());
        before.as_ref() != Some(place)
    }

    pub(crate) fn find(&self, node: NodeId) -> Option<Place> {
        lock(&self.places).get(&node).cloned()
    }

    /// Returns the nodes with a known endpoint.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        lock(&self.places).keys().copied().collect()
    }

    /// Registers an id of this node. Returns whether it is new.
    pub(crate) fn is_own(&self, node: NodeId) -> bool {
        lock(&self.places).remove(&node);
        lock(&self.own).insert(node)
    }

    /// Returns the ids of this node.
    pub(crate) fn own(&self) -> Vec<NodeId> {
        lock(&self.own).iter().copied().collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
