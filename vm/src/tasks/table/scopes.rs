//! [`ScopeIndex`]: finds the scopes inside a scope. The heap itself links each scope only to its parent.
//!
//! It is derived from the heap on demand and reads each node once, until a collection renumbers the nodes.

use super::tree::Tree;
use js::data::value::HeapId;
use js::image::layout::scope;
use js::image::{Class, Nodes};

/// The scopes among a range of nodes.
#[derive(Clone, Default)]
pub(crate) struct ScopeIndex {
    /// The indices of each parent and its child.
    edges: Tree<(u32, u32), ()>,
    /// The index of the first node that has not been read.
    end: u32,
}

impl ScopeIndex {
    /// Extends the index to the nodes from `start` to `end`.
    pub(crate) fn cover(&mut self, nodes: &Nodes<'_>, start: u32, end: u32) {
        for index in self.end.max(start)..end {
            let node = nodes.get(HeapId::new(index, false));
            if node.class == Class::Scope
                && let Some(parent) = node.slot(scope::PARENT).as_node()
                && parent.index() < index
            {
                self.edges.insert((parent.index(), index), ());
            }
        }
        self.end = end;
    }

    pub(crate) fn children(&self, parent: HeapId) -> impl Iterator<Item = HeapId> {
        let edges = self.edges.iter_from((parent.index(), 0));
        let own = edges.take_while(move |((known, _), ())| *known == parent.index());
        own.map(|((_, child), ())| HeapId::new(*child, false))
    }
}
