//! The in-memory network: creates buses and injects faults.

use std::collections::BTreeSet;
use std::sync::Arc;

use transport::{BusState, NodeId};

use crate::bus::MemoryBus;
use crate::faults::LinkFaults;
use crate::shared::{MemoryOptions, Shared};

/// An in-memory network. Clones share it.
#[derive(Clone, Default)]
pub struct MemoryNetwork {
    shared: Arc<Shared>,
}

impl MemoryNetwork {
    /// Creates a network.
    #[must_use]
    pub fn new(options: MemoryOptions) -> Self {
        Self {
            shared: Arc::new(Shared::new(options)),
        }
    }

    /// Connects a node to the network. A node may have several buses; `cut` and `heal` affect all of them.
    #[must_use]
    pub fn bus(&self, node: NodeId) -> MemoryBus {
        MemoryBus::new(Arc::clone(&self.shared), node)
    }

    /// Disconnects a node: its buses report `Disconnected`, its pending requests fail, and its subscriptions become
    /// invisible.
    pub fn cut(&self, node: NodeId) {
        self.shared.links.set_state(node, BusState::Disconnected);
        self.shared.pending.fail_node(node);
    }

    /// Reconnects a node that was cut off, restoring its subscriptions.
    pub fn heal(&self, node: NodeId) {
        self.shared.links.set_state(node, BusState::Connected);
    }

    /// Partitions the network: messages and replies between different `sets` are dropped silently. All unlisted nodes
    /// form one additional set.
    pub fn partition(&self, sets: &[BTreeSet<NodeId>]) {
        self.shared.links.partition(sets);
    }

    /// Drops all messages from the first to the second node of each pair. Replaces earlier blocks.
    pub fn block(&self, directions: &[(NodeId, NodeId)]) {
        self.shared.links.block(directions);
    }

    /// Sets the loss and delay between nodes; `None` disables them. Messages already delayed still arrive, in order.
    pub fn set_faults(&self, faults: Option<LinkFaults>) {
        self.shared.links.faults.set(faults);
    }

    /// Ends a partition. Nodes that were cut off stay disconnected.
    pub fn heal_partition(&self) {
        self.shared.links.partition(&[]);
    }
}
