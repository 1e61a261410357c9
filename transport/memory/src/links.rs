//! Connectivity between nodes: disconnected nodes, partitions and blocked directions.
//!
//! Without faults, the cost is one atomic load per publish.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;
use tokio::sync::watch;
use transport::{BusState, NodeId};

use crate::faults::Faults;

/// The state of all nodes and of the links between them.
#[derive(Default)]
pub(crate) struct Links {
    /// Whether any node is disconnected, or any partition or block is in force.
    faulty: AtomicBool,
    table: RwLock<Table>,
    /// Injected loss and delay.
    pub(crate) faults: Faults,
}

#[derive(Default)]
struct Table {
    states: BTreeMap<NodeId, watch::Sender<BusState>>,
    /// The side of the network partition that each node is on. Unlisted nodes are on side 0.
    sets: BTreeMap<NodeId, usize>,
    /// Blocked directions, as sender and receiver.
    blocked: BTreeSet<(NodeId, NodeId)>,
}

impl Table {
    fn is_connected(&self, node: NodeId) -> bool {
        let state = self.states.get(&node);
        state.is_none_or(|state| *state.borrow() == BusState::Connected)
    }

    fn set_of(&self, node: NodeId) -> usize {
        self.sets.get(&node).copied().unwrap_or(0)
    }

    fn is_faulty(&self) -> bool {
        !self.sets.is_empty()
            || !self.blocked.is_empty()
            || self.states.keys().any(|node| !self.is_connected(*node))
    }

    fn pass(&self, from: NodeId, to: NodeId) -> bool {
        self.is_connected(from)
            && self.is_connected(to)
            && self.set_of(from) == self.set_of(to)
            && !self.blocked.contains(&(from, to))
    }
}

impl Links {
    /// Watches the state of a node, which is initially connected.
    pub(crate) fn watch(&self, node: NodeId) -> watch::Receiver<BusState> {
        let mut table = self.table.write();
        let state = table.states.entry(node);
        state
            .or_insert_with(|| watch::Sender::new(BusState::Connected))
            .subscribe()
    }

    pub(crate) fn set_state(&self, node: NodeId, state: BusState) {
        let mut table = self.table.write();
        let sender = table.states.entry(node);
        sender
            .or_insert_with(|| watch::Sender::new(state))
            .send_replace(state);
        self.faulty.store(table.is_faulty(), Ordering::Release);
    }

    /// Lets messages pass only within each set, and among the nodes in no set.
    pub(crate) fn partition(&self, sets: &[BTreeSet<NodeId>]) {
        let mut table = self.table.write();
        let numbered = sets.iter().zip(1..);
        table.sets = numbered
            .flat_map(|(set, number)| set.iter().map(move |node| (*node, number)))
            .collect();
        self.faulty.store(table.is_faulty(), Ordering::Release);
    }

    /// Replaces the set of blocked directions.
    pub(crate) fn block(&self, directions: &[(NodeId, NodeId)]) {
        let mut table = self.table.write();
        table.blocked = directions.iter().copied().collect();
        self.faulty.store(table.is_faulty(), Ordering::Release);
    }

    /// Returns whether a node is connected, which makes its subscriptions visible.
    pub(crate) fn is_connected(&self, node: NodeId) -> bool {
        !self.is_faulty() || self.read(|table| table.is_connected(node))
    }

    /// Returns whether a message can pass from one node to another.
    pub(crate) fn pass(&self, from: NodeId, to: NodeId) -> bool {
        !self.is_faulty() || self.read(|table| table.pass(from, to))
    }

    fn is_faulty(&self) -> bool {
        self.faulty.load(Ordering::Acquire)
    }

    fn read<T>(&self, inspect: impl FnOnce(&Table) -> T) -> T {
        inspect(&self.table.read())
    }
}
