//! The most recently announced address of each peer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use transport::NodeId;

use crate::handshake::Token;

/// The address of a node and the token needed to connect to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) address: String,
    pub(crate) token: Token,
}

/// The endpoints of all peers, and the ids of this node.
#[derive(Default)]
pub(crate) struct AddressBook {
    endpoints: Mutex<BTreeMap<NodeId, Endpoint>>,
    own: Mutex<BTreeSet<NodeId>>,
}

impl AddressBook {
    /// Stores a peer's endpoint. Returns whether it changed.
    pub(crate) fn insert(&self, node: NodeId, endpoint: &Endpoint) -> bool {
        if lock(&self.own).contains(&node) {
            return false;
        }
        let before = lock(&self.endpoints).insert(node, endpoint.clone());
        before.as_ref() != Some(endpoint)
    }

    pub(crate) fn find(&self, node: NodeId) -> Option<Endpoint> {
        lock(&self.endpoints).get(&node).cloned()
    }

    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        lock(&self.endpoints).keys().copied().collect()
    }

    /// Registers an id of this node. Returns whether it is new.
    pub(crate) fn add_own(&self, node: NodeId) -> bool {
        lock(&self.endpoints).remove(&node);
        lock(&self.own).insert(node)
    }

    pub(crate) fn own(&self) -> Vec<NodeId> {
        lock(&self.own).iter().copied().collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
