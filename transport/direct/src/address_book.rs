//! The most recently announced address of each peer.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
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
        if self.own.lock().contains(&node) {
            return false;
        }
        let before = self.endpoints.lock().insert(node, endpoint.clone());
        before.as_ref() != Some(endpoint)
    }

    pub(crate) fn find(&self, node: NodeId) -> Option<Endpoint> {
        self.endpoints.lock().get(&node).cloned()
    }

    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.endpoints.lock().keys().copied().collect()
    }

    /// Registers an id of this node. Returns whether it is new.
    pub(crate) fn add_own(&self, node: NodeId) -> bool {
        self.endpoints.lock().remove(&node);
        self.own.lock().insert(node)
    }

    pub(crate) fn own(&self) -> Vec<NodeId> {
        self.own.lock().iter().copied().collect()
    }
}
