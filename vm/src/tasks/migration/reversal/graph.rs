//! [`Graph`]: the nodes of a run, for changes that run no code.

use std::collections::{BTreeMap, BTreeSet};

use super::super::script::Unit;
use js::data::value::HeapId;
use js::image::{Attributes, Class, HeapNode, Image, Intrinsic, Key};

/// The private name under which an object has its holder. Otherwise only classes have it.
pub(super) fn holder_key() -> Key {
    Key::from(Intrinsic::Fields)
}

/// Returns the record that holds the values which are set aside for an object or a suspended call.
pub(super) fn holder_of(node: &HeapNode) -> Option<HeapId> {
    let holder = node.properties.get(holder_key().slot())?.value.as_node();
    holder.filter(|_| node.class != Class::Closure)
}

pub(super) fn has_holders(image: &Image) -> bool {
    image.nodes().any(|node| holder_of(node).is_some())
}

/// Visits the nodes that a script can reach from a node.
fn for_each_visible(node: &HeapNode, mut visit: impl FnMut(HeapId)) {
    let holder = holder_of(node);
    node.for_each_reference(|id| {
        if Some(id) != holder {
            visit(id);
        }
    });
}

pub(super) struct Graph {
    /// The index of the first node.
    pub(super) first: u32,
    pub(super) nodes: Vec<HeapNode>,
}

impl Graph {
    pub(super) fn of(unit: Unit<'_>, image: &Image) -> Graph {
        Graph {
            first: unit.base.nodes.len() as u32,
            nodes: image.nodes().cloned().collect(),
        }
    }

    pub(super) fn into_image(self, source: &Image) -> Image {
        let overlay = source.overlay().iter();
        let overlay = overlay.map(|(index, node)| (*index, HeapNode::clone(node)));
        source.with_nodes(self.nodes, overlay.collect())
    }

    pub(super) fn node(&self, id: HeapId) -> Option<&HeapNode> {
        self.nodes.get(id.index().checked_sub(self.first)? as usize)
    }

    pub(super) fn node_mut(&mut self, id: HeapId) -> Option<&mut HeapNode> {
        let at = id.index().checked_sub(self.first)?;
        self.nodes.get_mut(at as usize)
    }

    pub(super) fn add(&mut self, node: HeapNode) -> HeapId {
        let index = self.first + self.nodes.len() as u32;
        self.nodes.push(node);
        HeapId::new(index, false)
    }

    /// Returns the holder of an object, and creates it if necessary.
    pub(super) fn require_holder(&mut self, owner: HeapId) -> Option<&mut HeapNode> {
        if let Some(holder) = holder_of(self.node(owner)?) {
            return self.node_mut(holder);
        }
        let holder = self.add(HeapNode::new(Class::Record, None));
        let properties = &mut self.node_mut(owner)?.properties;
        properties.insert(holder_key().slot(), holder.into(), Attributes::WRITABLE);
        self.node_mut(holder)
    }

    /// Returns the indices of the nodes that a script can reach from `open`.
    pub(super) fn reached_from(&self, mut open: Vec<HeapId>) -> BTreeSet<u32> {
        let mut reached = BTreeSet::new();
        while let Some(id) = open.pop() {
            if let Some(node) = self.node(id).filter(|_| reached.insert(id.index())) {
                for_each_visible(node, |next| open.push(next));
            }
        }
        reached
    }

    /// Returns the indices of the nodes from which a script can reach one of `open`.
    pub(super) fn reaching(&self, mut open: Vec<u32>) -> BTreeSet<u32> {
        let mut reaching = BTreeSet::new();
        if open.is_empty() {
            return reaching;
        }
        let mut referrers = BTreeMap::<u32, Vec<u32>>::new();
        for (index, node) in (self.first..).zip(&self.nodes) {
            for_each_visible(node, |id| {
                referrers.entry(id.index()).or_default().push(index);
            });
        }
        while let Some(index) = open.pop() {
            reaching.insert(index);
            open.extend(referrers.remove(&index).unwrap_or_default());
        }
        reaching
    }
}
