//! The heap of standard JavaScript, which outlives turns.
//!
//! A program's [`Base`] holds the built-ins and everything that its modules created at deployment. All instances share
//! it. An instance's [`Image`] holds its own nodes, and an *overlay* with its copies of the base nodes that it has
//! modified. Both are immutable; a turn works on [`Nodes`] and commits a new image.
//!
//! Sizes and collections depend only on stored values, so replicas have equal bytes even if one of them has decoded its
//! image in between.

mod arena;
mod changes;
mod codec;
mod collector;
mod excerpts;
mod intrinsics;
pub mod layout;
mod list;
mod names;
mod node;
mod site;
mod slot;
mod strings;
mod table;
mod typed;
mod view;

use std::sync::Arc;

use crate::data::value::HeapId;
use strings::{Interner, StringPool};

pub use changes::Nodes;
pub use codec::{Context, NativeNames};
pub use intrinsics::{Intrinsic, IntrinsicKind};
pub use list::{Item, List};
pub use names::Names;
pub use node::{Class, Flags, HeapNode, Payload};
pub(crate) use site::{Site, may_be_numeric, may_start_number};
pub use slot::{INTRINSICS_MAX, Key, Slot};
pub(crate) use slot::{KeyRef, NAMES};
pub use table::{Attributes, Entries, Entry, Table};
pub(crate) use typed::RecentView;
pub use typed::{Bounds, Element};
pub(crate) use view::counted_view;
pub use view::{data_property, view};

/// The number of nodes up to which an image is collected after every turn that adds one.
const SMALL_NODES_MAX: usize = 64;
/// The number of bytes of collection work that each turn pays for, so that an image that stops growing still shrinks.
const BYTES_PER_TURN: u64 = 256;
/// The minimum number of turns between two such collections.
const AGE_MIN: u32 = 16;
/// The size up to which an image is not worth a collection before a long wait.
const BUSY_BYTES_MIN: u64 = 16 << 10;

/// The nodes that all instances of a program share.
#[derive(Clone, Debug, Default)]
pub struct Base {
    /// The nodes, starting with the intrinsics.
    pub nodes: Vec<HeapNode>,
    /// The functions and classes that worker definitions refer to.
    pub roots: Vec<Slot>,
    /// The node of each module variable, or [`Slot::Empty`] if no worker uses it.
    pub variables: Vec<Slot>,
    /// The origin of each node.
    pub origins: Vec<Origin>,
}

/// Identifies a base node across programs by the code that created it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    /// One more than the index of the top-level statement, or 0 for built-ins and module variables.
    pub statement: u32,
    /// The number of nodes that the statement had created before this one.
    pub ordinal: u32,
}

impl Base {
    const fn new() -> Base {
        Base {
            nodes: Vec::new(),
            roots: Vec::new(),
            variables: Vec::new(),
            origins: Vec::new(),
        }
    }

    /// Creates the base on which modules are evaluated: the built-ins and uninitialised module variables.
    pub(crate) fn initial(built_ins: &[HeapNode], variables: usize) -> Base {
        let mut nodes = built_ins.to_vec();
        let ids =
            (nodes.len()..nodes.len() + variables).map(|index| HeapId::new(index as u32, false));
        let variables: Vec<Slot> = ids.map(Slot::Variable).collect();
        nodes.extend(
            variables
                .iter()
                .map(|_| HeapNode::internal(Class::Variable, [Slot::Empty])),
        );
        Base {
            nodes,
            variables,
            ..Base::new()
        }
    }
}

/// The modified copies of base nodes, sorted by index.
pub type Overlay = Vec<(u32, Arc<HeapNode>)>;

/// The stored heap of one instance. Cloning it shares all nodes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Image {
    /// The instance's own nodes, numbered from the end of the base.
    nodes: List<Arc<HeapNode>>,
    overlay: Option<Arc<Overlay>>,
    strings: Option<Arc<StringPool>>,
    bytes: u64,
    /// The value of `bytes` after the last collection.
    collected_bytes: u64,
    /// The number of turns since the last collection.
    age: u32,
    /// Whether the last collection has kept the values of work in progress, which may since have become garbage.
    was_busy: bool,
}

impl Image {
    /// Creates an empty image.
    pub const fn new() -> Image {
        Image {
            nodes: List::new(),
            overlay: None,
            strings: None,
            bytes: 0,
            collected_bytes: 0,
            age: 0,
            was_busy: false,
        }
    }

    /// Creates an image from its own nodes and its copies of base nodes, which must be sorted by index.
    pub fn from_nodes(nodes: Vec<HeapNode>, overlay: Vec<(u32, HeapNode)>) -> Image {
        Image::new().with_nodes(nodes, overlay)
    }

    /// Like `from_nodes`, for nodes that derive from this image. Their strings are pooled if its own are.
    #[must_use]
    pub fn with_nodes(&self, mut nodes: Vec<HeapNode>, mut overlay: Vec<(u32, HeapNode)>) -> Image {
        let mut strings = Interner::new(None, self.strings.is_some(), None, 0);
        let own = nodes.iter_mut().map(|node| (node, true));
        for (node, is_own) in own.chain(overlay.iter_mut().map(|(_, node)| (node, false))) {
            node.visit_slots_mut(true, &mut |slot, is_key| {
                if let Slot::Text(text) = slot {
                    strings.store(text, is_own && !is_key);
                }
            });
        }
        let strings =
            (strings.finish()).map(|pool| Arc::new(Arc::unwrap_or_clone(pool).compacted(None)));
        Image::sealed(nodes, overlay, strings)
    }

    fn sealed(
        nodes: Vec<HeapNode>,
        overlay: Vec<(u32, HeapNode)>,
        strings: Option<Arc<StringPool>>,
    ) -> Image {
        let sealed = |mut node: HeapNode| {
            node.seal();
            Arc::new(node)
        };
        let overlay = overlay
            .into_iter()
            .map(|(index, node)| (index, sealed(node)));
        Image::of(
            nodes.into_iter().map(sealed).collect(),
            overlay.collect(),
            strings,
        )
    }

    fn of(
        mut nodes: List<Arc<HeapNode>>,
        overlay: Overlay,
        strings: Option<Arc<StringPool>>,
    ) -> Image {
        nodes.seal();
        let all = nodes.iter().chain(overlay.iter().map(|(_, node)| node));
        let bytes = all.map(|node| HeapNode::stored_bytes(node)).sum::<u64>()
            + strings.as_ref().map_or(0, |pool| pool.bytes);
        let overlay = (!overlay.is_empty()).then(|| Arc::new(overlay));
        Image {
            nodes,
            overlay,
            strings,
            bytes,
            collected_bytes: bytes,
            age: 0,
            was_busy: false,
        }
    }

    /// Returns the size that counts towards the state size limit.
    #[inline]
    pub fn stored_bytes(&self) -> u64 {
        self.bytes
    }

    /// Estimates the memory of the instance's own nodes, by visiting all of them. It differs between platforms.
    pub fn memory_bytes(&self) -> usize {
        let copies = self.overlay().iter().map(|(_, node)| &**node);
        let nodes: usize = self.nodes().chain(copies).map(HeapNode::memory_bytes).sum();
        nodes + self.strings.as_ref().map_or(0, |pool| pool.bytes as usize)
    }

    /// Notes that the last collection happened during work. Another one is then worthwhile once that work has ended,
    /// unless the image is small. Each is paid for by the one before it.
    pub fn mark_busy(&mut self) {
        self.was_busy = self.bytes > BUSY_BYTES_MIN;
    }

    /// Returns whether `mark_busy` has been called since the last collection.
    #[inline]
    pub fn was_busy(&self) -> bool {
        self.was_busy
    }

    /// Returns the result of [`Image::stored_bytes`] after the last collection.
    #[inline]
    pub fn collected_bytes(&self) -> u64 {
        self.collected_bytes
    }

    /// Iterates over the instance's own nodes in creation order.
    pub fn nodes(&self) -> impl Iterator<Item = &HeapNode> {
        self.nodes.iter().map(|node| &**node)
    }

    /// Returns the number of the instance's own nodes.
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the instance's copies of base nodes.
    #[inline]
    pub fn overlay(&self) -> &[(u32, Arc<HeapNode>)] {
        self.overlay.as_ref().map_or(&[], |overlay| overlay)
    }

    /// Returns a node as the instance sees it.
    #[inline]
    pub fn node<'a>(&'a self, base: &'a Base, id: HeapId) -> Option<&'a HeapNode> {
        let Some(shared) = base.nodes.get(id.index() as usize) else {
            return self
                .nodes
                .get(id.index() as usize - base.nodes.len())
                .map(|node| &**node);
        };
        let overlay = self.overlay();
        let found = overlay.binary_search_by_key(&id.index(), |(index, _)| *index);
        Some(found.map_or(shared, |at| &overlay[at].1))
    }

    #[inline]
    fn take_strings(&mut self) -> Option<Arc<StringPool>> {
        self.strings.take().inspect(|pool| self.bytes -= pool.bytes)
    }

    #[inline]
    fn set_strings(&mut self, strings: Option<Arc<StringPool>>) {
        self.strings = strings.inspect(|pool| self.bytes += pool.bytes);
    }

    fn push(&mut self, node: Arc<HeapNode>) {
        self.bytes += HeapNode::stored_bytes(&node);
        self.nodes.push(node);
    }

    fn replace(&mut self, base: &Base, index: u32, node: Arc<HeapNode>) {
        self.bytes += HeapNode::stored_bytes(&node);
        let old = match (index as usize).checked_sub(base.nodes.len()) {
            Some(at) => self
                .nodes
                .get_mut(at)
                .map(|old| std::mem::replace(old, node)),
            None => {
                let overlay = Arc::make_mut(self.overlay.get_or_insert_default());
                match overlay.binary_search_by_key(&index, |(index, _)| *index) {
                    Ok(at) => Some(std::mem::replace(&mut overlay[at].1, node)),
                    Err(at) => {
                        overlay.insert(at, (index, node));
                        None
                    }
                }
            }
        };
        self.bytes -= old.map_or(0, |old| HeapNode::stored_bytes(&old));
    }

    /// Counts a turn, and returns whether a collection is due. The work of collections is constant per turn and per
    /// added byte.
    fn finish_turn(&mut self, has_grown: bool) -> bool {
        self.nodes.seal();
        self.age = self.age.saturating_add(1);
        let is_small = self.nodes.len() + self.overlay().len() <= SMALL_NODES_MAX
            && self.bytes <= SMALL_NODES_MAX as u64 * BYTES_PER_TURN;
        let is_old = self.age >= AGE_MIN && u64::from(self.age) * BYTES_PER_TURN >= self.bytes;
        is_old || (has_grown && is_small) || self.bytes > self.collected_bytes.saturating_mul(2)
    }
}
