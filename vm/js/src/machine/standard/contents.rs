//! Compares the frozen values of a command tree by content, as a restricted program does.
//!
//! State and messages reach each function as new views, so their identity means nothing. The script's module constants
//! count as frozen too. Objects that a function creates, class instances and the constants of packages have an identity.

use std::collections::BTreeMap;

use super::Machine;
use super::data::frozen_data;
use crate::bytecode::standard::FileOrigin;
use crate::data::value::{HeapId, Value};
use crate::data::{Capture, Data, FunctionIndex};
use crate::error::Trap;
use crate::image::{Attributes, Class, Entries, Intrinsic, Key, Slot};
use crate::machine::freeze::Purpose;

/// The bytes that one instruction compares or encodes.
const BYTES_PER_INSTRUCTION: u64 = 16;

/// What one turn knows about the contents of its nodes.
#[derive(Debug, Default)]
pub(super) struct Contents {
    /// The frozen nodes other than views, and the module constants that have been examined.
    by_node: BTreeMap<u32, Option<Data>>,
    /// The node that stands for each encoded content as a key of a collection.
    keys: BTreeMap<Vec<u8>, HeapId>,
}

impl<'p> Machine<'p> {
    /// Records the data from which a frozen date, error, collection or regular expression was created.
    pub(super) fn record_content(&mut self, id: HeapId, data: &Data) {
        if self.state.compares_contents {
            let contents = &mut self.state.rare().contents;
            contents.by_node.insert(id.index(), Some(data.clone()));
        }
    }

    /// Returns whether two different nodes are frozen, and have the same content.
    pub(in crate::machine) fn has_same_content(
        &mut self,
        left: HeapId,
        right: HeapId,
    ) -> Result<bool, Trap> {
        if !self.may_have_content(left) || !self.may_have_content(right) {
            return Ok(false);
        }
        let (Some(left), Some(right)) = (self.content(left, 0)?, self.content(right, 0)?) else {
            return Ok(false);
        };
        let bytes = left.shape().byte_count.min(right.shape().byte_count);
        self.spend(u64::from(bytes) / BYTES_PER_INSTRUCTION)?;
        Ok(left == right)
    }

    /// Returns the node that collections use as the key for all nodes with the same content.
    pub(crate) fn key_by_content(&mut self, id: HeapId) -> Result<HeapId, Trap> {
        let Some(content) = self.content(id, 0)? else {
            return Ok(id);
        };
        self.spend(u64::from(content.shape().byte_count) / BYTES_PER_INSTRUCTION)?;
        let encoded = content.encode();
        if let Some(known) = self.state.rare().contents.keys.get(&encoded) {
            return Ok(*known);
        }
        self.charge(encoded.len())?;
        self.state.rare().contents.keys.insert(encoded, id);
        Ok(id)
    }

    /// Returns the key with the content of `id` in a collection from deploy time, when keys still had an identity.
    pub(crate) fn constant_key(
        &mut self,
        collection: HeapId,
        id: HeapId,
    ) -> Result<Option<HeapId>, Trap> {
        if !self.is_constant(collection) {
            return Ok(None);
        }
        let entries = self
            .node(collection)
            .entries()
            .into_iter()
            .flat_map(Entries::iter);
        let keys: Vec<HeapId> = entries.filter_map(|entry| entry.key.as_node()).collect();
        self.spend(keys.len() as u64)?;
        for key in keys {
            if key == id || self.has_same_content(key, id)? {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// Returns whether a command tree is running the script's own code, and not that of a package.
    pub(crate) fn runs_tree_code(&self) -> bool {
        let details = || self.code.details(self.running_functions().next()?);
        self.state.is_in_tree && details().is_some_and(|it| it.origin == FileOrigin::Script)
    }

    /// Returns whether a node is from deploy time. Packages rely on the identity of their empty objects.
    fn is_constant(&self, id: HeapId) -> bool {
        (id.index() as usize) < self.heap.nodes.base().nodes.len() && self.runs_tree_code()
    }

    fn may_have_content(&self, id: HeapId) -> bool {
        let recorded = self.state.rare.as_ref().map(|rare| &rare.contents.by_node);
        (!id.is_marked() || self.node(id).class == Class::Closure)
            && (self.node(id).class == Class::Frozen
                || self.is_constant(id)
                || id.index() as usize >= self.heap.nodes.base().nodes.len()
                    && recorded.is_some_and(|it| it.contains_key(&id.index())))
    }

    fn content(&mut self, id: HeapId, depth: u16) -> Result<Option<Data>, Trap> {
        if !self.may_have_content(id) || depth > self.limits.value_depth {
            return Ok(None);
        }
        if let Some(data) = frozen_data(self.node(id)) {
            return Ok(Some(data.clone()));
        }
        if let Some(known) = self.state.rare().contents.by_node.get(&id.index()) {
            return Ok(known.clone());
        }
        // A cycle meets this entry, and continues with the node's identity.
        self.state.rare().contents.by_node.insert(id.index(), None);
        let content = if self.is_plain_data(id, 1)? {
            Some(self.freeze(&Value::Node(id), Purpose::State)?)
        } else {
            self.outline(id, depth)?
        };
        let contents = &mut self.state.rare().contents;
        contents.by_node.insert(id.index(), content.clone());
        Ok(content)
    }

    /// Returns the content of a constant that is or holds a function. Since state holds no function, an outline is
    /// equal only to that of another constant.
    fn outline(&mut self, id: HeapId, depth: u16) -> Result<Option<Data>, Trap> {
        let node = self.node(id);
        let (class, function) = (node.class, FunctionIndex(node.word));
        let parts = if class == Class::Closure {
            let is_own =
                (self.code.details(function)).is_some_and(|it| it.origin == FileOrigin::Script);
            let captured = |slot: &Slot| match slot {
                Slot::Variable(variable) => self.node(*variable).slot(0).clone(),
                value => value.clone(),
            };
            is_own.then(|| node.slots.iter().map(captured).collect())
        } else {
            self.parts(id)
        };
        let Some(parts) = parts else {
            return Ok(None);
        };
        self.spend(parts.len() as u64)?;
        let mut captures = vec![Capture::Cell(class as u32)];
        for part in parts.iter().filter(|it| !it.is_empty()) {
            captures.push(match self.load(part) {
                Value::Node(part) => match self.content(part, depth + 1)? {
                    Some(content) => Capture::Value(content),
                    None => Capture::Cell(part.index()),
                },
                Value::Symbol(_) | Value::BigInt(_) | Value::Host(_) => return Ok(None),
                scalar => Capture::Value(self.freeze(&scalar, Purpose::State)?),
            });
        }
        Ok(Data::function(function, captures).ok())
    }

    /// Returns whether state could hold a copy of a node, and making the copy runs no script code.
    fn is_plain_data(&mut self, id: HeapId, depth: u16) -> Result<bool, Trap> {
        // The limit also ends the walk of a cycle.
        if id.is_marked() || depth > self.limits.value_depth {
            return Ok(false);
        }
        if matches!(self.node(id).class, Class::Frozen | Class::RegExp) {
            return Ok(true);
        }
        let Some(parts) = self.parts(id) else {
            return Ok(false);
        };
        self.spend(parts.len() as u64)?;
        for part in parts.iter().filter(|it| !it.is_empty()) {
            let is_plain = match self.load(part) {
                Value::Node(part) => self.is_plain_data(part, depth + 1)?,
                Value::Symbol(_) | Value::BigInt(_) | Value::Host(_) => false,
                _ => true,
            };
            if !is_plain {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the keys and values of a built-in container without accessors.
    fn parts(&self, id: HeapId) -> Option<Vec<Slot>> {
        let node = self.node(id);
        let inherits = |prototype: Intrinsic| node.prototype == Some(prototype.id());
        let is_built_in = match node.class {
            Class::Object => inherits(Intrinsic::ObjectPrototype) || node.prototype.is_none(),
            Class::Array => inherits(Intrinsic::ArrayPrototype),
            Class::Date => inherits(Intrinsic::DatePrototype),
            Class::Map => inherits(Intrinsic::MapPrototype),
            Class::Set => inherits(Intrinsic::SetPrototype),
            Class::Error => self.is_restricted_error(&Value::Node(id)),
            _ => false,
        };
        // The message and the stack of an error are not enumerable.
        let is_data = |attributes: Attributes| {
            (node.class == Class::Error || attributes.has(Attributes::ENUMERABLE))
                && !attributes.has(Attributes::ACCESSOR)
        };
        if !is_built_in || !node.properties.iter().all(|it| is_data(it.attributes())) {
            return None;
        }
        // Integer keys come first, in whichever order they were written.
        let mut properties: Vec<_> = node.properties.iter().collect();
        properties.sort_by_key(|it| Key::of_entry(&it.key).as_index().unwrap_or(u32::MAX));
        let entries = node.entries().into_iter().flat_map(Entries::iter);
        let parts = (entries.chain(properties))
            .flat_map(|entry| [&entry.key, &entry.value])
            .chain(node.slots.iter());
        Some(parts.cloned().collect())
    }
}
