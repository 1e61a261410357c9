//! [`HeapNode`]: an object, a symbol, a shared variable or an internal record.
//!
//! All nodes have one layout, so copying, collecting and encoding them needs no code per class. Any slot of a decoded
//! node may hold any value, so code that reads slots must tolerate the wrong type.

use std::sync::Arc;

use super::list::{Item, List};
use super::slot::Slot;
use super::table::{Entries, Table};
use crate::data::Data;
use crate::data::value::HeapId;
use crate::regex::RegExpData;

macro_rules! classes {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// The kind of a node, which defines the meaning of its `word`, `slots` and `payload`. Classes are stored, so
        /// variants must only be appended.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Class {
            $($(#[$doc])* $name,)*
        }

        impl Class {
            /// All classes, in the order of their encoding.
            pub const ALL: &[Class] = &[$(Class::$name,)*];
        }
    };
}

classes! {
    /// An ordinary object. Only a part of a stream has slots, and its `word` is its kind. A literal that names a secret has a
    /// checksum there.
    Object,
    /// An array. `word` is its length, and `slots` holds its leading elements unless it is [`Flags::SPARSE`].
    Array,
    /// An `arguments` object, whose elements are ordinary properties.
    Arguments,
    /// An error. Slots: the code under which it fails a run; for a cancellation, the cancelled scope.
    Error,
    /// A wrapper object. Slots: the primitive.
    Primitive,
    /// A `Date`. Slots: the time.
    Date,
    /// A regular expression, with [`Payload::RegExp`].
    RegExp,
    /// A `Map`, with [`Payload::Entries`].
    Map,
    /// A `Set`, with [`Payload::Entries`] whose values are `undefined`.
    Set,
    /// A `WeakMap`, whose entries the collector removes with their keys.
    WeakMap,
    /// A `WeakSet`, whose entries the collector removes with their keys.
    WeakSet,
    /// An `ArrayBuffer`, with [`Payload::Bytes`] unless it is detached. Slots: the maximum length if it is resizable.
    ArrayBuffer,
    /// A typed array. `word` is its element type. Slots: the buffer, the byte offset, and the length unless it tracks
    /// the buffer.
    TypedArray,
    /// A `DataView`, with the slots of a typed array of bytes.
    DataView,
    /// A script function. `word` is its index, and `slots` holds its captures.
    Closure,
    /// A built-in function. `word` is its index in this binary, and `slots` holds its state.
    Native,
    /// A bound function. Slots: the target, `this` and the leading arguments.
    Bound,
    /// A proxy. Slots: the target and the handler, both `null` once it is revoked.
    Proxy,
    /// A promise; see [`super::layout::promise`].
    Promise,
    /// A generator; see [`super::layout::coroutine`].
    Generator,
    /// An async generator; see [`super::layout::coroutine`].
    AsyncGenerator,
    /// An array iterator. `word` selects keys, values or entries. Slots: the array and the next index.
    ArrayIterator,
    /// A string iterator. Slots: the string and the next index.
    StringIterator,
    /// A map iterator. `word` selects keys, values or entries. Slots: the map and the next entry number.
    MapIterator,
    /// A set iterator, laid out like a map iterator.
    SetIterator,
    /// The iterator of `matchAll`.
    MatchIterator,
    /// The adapter through which `for await` reads a synchronous iterator. Slots: its cursor.
    AsyncFromSyncIterator,
    /// A read-only view of a command tree's object or array, with [`Payload::Data`]. Its properties cache the views of
    /// its parts.
    Frozen,
    /// A symbol or a private name; see [`super::layout::symbol`].
    Symbol,
    /// A variable that closures share. Slots: its value.
    Variable,
    /// The functions of an accessor property. Slots: the getter and the setter.
    Accessor,
    /// An internal list of values.
    Record,
    /// A call of an async function; see [`super::layout::coroutine`].
    AsyncCall,
    /// The callbacks of one `then`; see [`super::layout::reaction`].
    Reaction,
    /// The state of a loop or destructuring over an iterable; see [`super::layout::cursor`].
    Cursor,
    /// The completion that a generator's `return` method throws into it, which only `finally` blocks see. Slots: the
    /// value.
    Return,
    /// A unit of cancellation; see [`super::layout::scope`].
    Scope,
    /// The terms of a wait; see [`super::layout::wait`].
    Wait,
    /// The handle of an actor's table; see [`super::layout::table`].
    Table,
}

/// Boolean fields of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flags(pub(super) u16);

impl Flags {
    /// The object accepts no new properties.
    pub const NOT_EXTENSIBLE: Flags = Flags(1);
    /// The function's `length`, `name` and `prototype` are not in its property table yet.
    pub const LAZY: Flags = Flags(1 << 1);
    /// The array's elements are in its property table.
    pub const SPARSE: Flags = Flags(1 << 2);
    /// The array's `length` is read-only.
    pub const FIXED_LENGTH: Flags = Flags(1 << 3);
    /// The iteration has ended, or the record's one-time function has run.
    pub const DONE: Flags = Flags(1 << 4);
    /// The promise has had a listener.
    pub const HANDLED: Flags = Flags(1 << 5);
    /// An error that the script's own code has made, and not a package, the runtime or the engine. Only a promise is `HANDLED`.
    pub const OWN_ERROR: Flags = Flags::HANDLED;
    /// The terms of a timer that a package has set.
    pub const OF_PACKAGE: Flags = Flags::HANDLED;
    /// The coroutine is in its run's list of suspended calls, or the promise belongs to a handler.
    pub const TRACKED: Flags = Flags(1 << 6);
    /// The map, set or date belongs to a command tree's frozen data, or the object to a row of a table.
    pub const FROZEN: Flags = Flags(1 << 7);
    /// The bound function or proxy can be called with `new`.
    pub const CONSTRUCTOR: Flags = Flags(1 << 8);
    /// The script has stopped waiting for the promise, or for whatever was to call the record's resolving functions.
    /// On the scope of an `attempt`: a try that it has given up has begun a step.
    pub const ABANDONED: Flags = Flags(1 << 9);
    /// It did so because a timer won a race.
    pub const TIMED_OUT: Flags = Flags(1 << 10);
    /// The regular expression counts towards the state with the closer of the two bounds on its size.
    pub const CLOSE_BOUND: Flags = Flags(1 << 11);
    /// The object is a result of `JSON.rawJSON`.
    pub const RAW_JSON: Flags = Flags(1 << 13);
    /// The node is the root of a run that has received a stream.
    pub const HAS_STREAMED: Flags = Flags(1 << 12);
    /// The scope's method has called `deleteSelf`. On the root of a run: that request is final.
    pub const DELETES: Flags = Flags(1 << 14);
    /// The promise was pending when a `Promise.race` or `Promise.any` of it settled.
    pub const LOST_RACE: Flags = Flags(1 << 15);
    /// The runtime has modified the data for a try that is older, after other code has had a chance to run.
    pub const WRITTEN_BY_TRY: Flags = Flags::LOST_RACE;
    /// Other code has modified the data while an older try had an undo log.
    pub const WRITTEN_BESIDE_LOG: Flags = Flags::TIMED_OUT;
}

/// The contents of a node that are not values.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Payload {
    /// Nothing.
    #[default]
    None,
    /// The entries of a map or set.
    Entries(Box<Entries>),
    /// The bytes of a buffer.
    Bytes(Box<List<u8>>),
    /// A pattern and its flags.
    RegExp(Arc<RegExpData>),
    /// Immutable data.
    Data(Box<Data>),
}

/// An element of the heap of standard JavaScript.
#[derive(Clone, Debug, PartialEq)]
pub struct HeapNode {
    /// The kind of node.
    pub class: Class,
    pub(super) flags: Flags,
    /// A number whose meaning depends on the class.
    pub word: u32,
    /// The prototype of an object.
    pub prototype: Option<HeapId>,
    /// The own properties and private fields of an object.
    pub properties: Table,
    /// Values whose meaning depends on the class.
    pub slots: List<Slot>,
    /// Other contents.
    pub payload: Payload,
}

impl HeapNode {
    /// Creates an empty node.
    #[inline]
    pub const fn new(class: Class, prototype: Option<HeapId>) -> HeapNode {
        HeapNode::of_parts(class, prototype, Table::new(), List::new())
    }

    #[inline(always)]
    const fn of_parts(
        class: Class,
        prototype: Option<HeapId>,
        properties: Table,
        slots: List<Slot>,
    ) -> HeapNode {
        HeapNode {
            class,
            flags: Flags(0),
            word: 0,
            prototype,
            properties,
            slots,
            payload: Payload::None,
        }
    }

    /// Makes the node an empty record, and keeps its small vectors for the next node in its place.
    #[inline(always)]
    pub(super) fn make_blank(&mut self) {
        (self.class, self.flags) = (Class::Record, Flags(0));
        (self.word, self.prototype) = (0, None);
        self.properties.recycle();
        self.slots.recycle();
        if !matches!(self.payload, Payload::None) {
            self.payload = Payload::None;
        }
    }

    /// Gives a blank node the contents of another. It keeps its own vectors where the other has none.
    #[inline(always)]
    pub(super) fn fill(&mut self, node: HeapNode) {
        (self.class, self.flags) = (node.class, node.flags);
        (self.word, self.prototype) = (node.word, node.prototype);
        if !node.properties.entries.is_unallocated() {
            self.properties = node.properties;
        }
        if !node.slots.is_unallocated() {
            self.slots = node.slots;
        }
        if !matches!(node.payload, Payload::None) {
            self.payload = node.payload;
        }
    }

    /// Moves the contents to a new node, and leaves the small vectors behind.
    #[inline(always)]
    pub(super) fn move_out(&mut self) -> HeapNode {
        HeapNode {
            properties: self.properties.move_out(),
            slots: self.slots.move_out(),
            payload: std::mem::take(&mut self.payload),
            ..*self
        }
    }

    /// Creates a plain object.
    #[inline(always)]
    pub fn object(properties: Table) -> HeapNode {
        HeapNode::of_parts(
            Class::Object,
            Some(super::Intrinsic::ObjectPrototype.id()),
            properties,
            List::new(),
        )
    }

    /// Creates a node that scripts never see as an object.
    #[inline]
    pub fn internal(class: Class, slots: impl Into<Vec<Slot>>) -> HeapNode {
        HeapNode::of_parts(class, None, Table::new(), slots.into().into())
    }

    /// Sets the slots.
    #[must_use]
    #[inline]
    pub fn with_slots(mut self, slots: impl Into<Vec<Slot>>) -> HeapNode {
        self.slots = List::from(slots.into());
        self
    }

    /// Sets the word.
    #[must_use]
    #[inline]
    pub fn with_word(mut self, word: u32) -> HeapNode {
        self.word = word;
        self
    }

    /// Sets the payload.
    #[must_use]
    pub fn with_payload(mut self, payload: Payload) -> HeapNode {
        self.payload = payload;
        self
    }

    /// Sets a flag.
    #[must_use]
    #[inline]
    pub fn with_flag(mut self, flag: Flags) -> HeapNode {
        self.set_flag(flag, true);
        self
    }

    /// Returns whether a flag is set.
    #[inline]
    pub fn has(&self, flag: Flags) -> bool {
        self.flags.0 & flag.0 != 0
    }

    /// Sets or clears a flag.
    #[inline]
    pub fn set_flag(&mut self, flag: Flags, is_set: bool) {
        self.flags.0 = self.flags.0 & !flag.0 | if is_set { flag.0 } else { 0 };
    }

    /// Returns a slot, or `undefined` if the node has fewer.
    #[inline]
    pub fn slot(&self, at: usize) -> &Slot {
        self.slots.get(at).unwrap_or(&Slot::Undefined)
    }

    /// Sets a slot, padding the slots before it with `undefined`.
    #[inline]
    pub fn set_slot(&mut self, at: usize, value: impl Into<Slot>) {
        match self.slots.get_mut(at) {
            Some(slot) => std::mem::replace(slot, value.into()).release(),
            None => self.append_slot(at, value.into()),
        }
    }

    #[inline(never)]
    fn append_slot(&mut self, at: usize, value: Slot) {
        for _ in self.slots.len()..at {
            self.slots.push(Slot::Undefined);
        }
        self.slots.push(value);
    }

    /// Returns the entries of a map or set.
    #[inline]
    pub fn entries(&self) -> Option<&Entries> {
        match &self.payload {
            Payload::Entries(entries) => Some(entries),
            _ => None,
        }
    }

    /// Returns the entries of a map or set for modification.
    #[inline]
    pub fn entries_mut(&mut self) -> Option<&mut Entries> {
        match &mut self.payload {
            Payload::Entries(entries) => Some(entries),
            _ => None,
        }
    }

    /// Returns the bytes of a buffer that is not detached.
    #[inline]
    pub fn bytes(&self) -> Option<&List<u8>> {
        match &self.payload {
            Payload::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns the bytes of a buffer for modification.
    pub fn bytes_mut(&mut self) -> Option<&mut List<u8>> {
        match &mut self.payload {
            Payload::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns whether this copy of a base node differs from it only in how its size is counted, if at all.
    pub(super) fn is_unchanged_copy_of(&self, original: &HeapNode) -> bool {
        if self.has(Flags::CLOSE_BOUND) {
            return *self == original.clone().with_flag(Flags::CLOSE_BOUND);
        }
        self == original
    }

    /// Returns whether the node is a stream, or one of its readers, writers or controllers.
    pub fn is_part_of_stream(&self) -> bool {
        self.class == Class::Object && self.word != 0 && !self.slots.is_empty()
    }

    /// Returns whether the node is a `WeakMap` or a `WeakSet`.
    pub fn is_weak(&self) -> bool {
        matches!(self.class, Class::WeakMap | Class::WeakSet)
    }

    /// Visits the slots outside the payload. Unless `all` is set, may skip those that the turn has not modified.
    #[inline(always)]
    pub(super) fn visit_fields(&self, all: bool, visit: &mut impl FnMut(&Slot)) {
        visit(&Slot::from(self.prototype));
        self.slots.visit(
            all,
            #[inline(always)]
            |slot| visit(slot),
        );
        self.properties.visit(all, visit);
    }

    /// Like `visit_fields`, including the entries of a map or set.
    #[inline]
    pub fn visit_slots(&self, all: bool, visit: &mut impl FnMut(&Slot)) {
        self.visit_fields(all, visit);
        if let Some(entries) = self.entries() {
            entries.table.visit(all, visit);
        }
    }

    /// Visits every node that this node refers to.
    pub fn for_each_reference(&self, mut visit: impl FnMut(HeapId)) {
        self.visit_slots(true, &mut |slot| {
            slot.reference().into_iter().for_each(&mut visit);
        });
    }

    /// Like `visit_slots`, for modification. The second argument of `visit` says whether the slot is a key.
    #[inline]
    pub(super) fn visit_slots_mut(&mut self, all: bool, visit: &mut impl FnMut(&mut Slot, bool)) {
        let mut prototype = Slot::from(self.prototype);
        visit(&mut prototype, false);
        self.prototype = prototype.as_node();
        prototype.release();
        self.slots.visit_mut(
            all,
            #[inline(always)]
            |slot| visit(slot, false),
        );
        self.properties.visit_mut(all, visit);
        if let Some(entries) = self.entries_mut() {
            entries.table.visit_mut(all, visit);
        }
    }

    /// Rewrites every slot, including keys and the prototype.
    pub fn rewrite(&mut self, mut rewrite: impl FnMut(&mut Slot)) {
        self.visit_slots_mut(true, &mut |slot, _| rewrite(slot));
        self.properties.rebuild_index();
        if let Some(entries) = self.entries_mut() {
            entries.table.rebuild_index();
        }
    }

    /// Replaces every reference with the result of `relocate`.
    pub fn relocate(&mut self, mut relocate: impl FnMut(HeapId) -> HeapId) {
        self.rewrite(|slot| {
            if let Some(id) = slot.reference_mut() {
                *id = relocate(*id);
            }
        });
    }

    /// Prepares the node for storage, after which copies of it share their unchanged chunks.
    pub(super) fn seal(&mut self) {
        self.slots.seal();
        self.properties.seal();
        match &mut self.payload {
            Payload::Entries(entries) => entries.table.seal(),
            Payload::Bytes(bytes) => bytes.seal(),
            _ => {}
        }
    }

    /// Returns the scan steps for copying the node and changing the copy. Even one change may rebuild all of it, for
    /// example if a table grows, which is not amortized if the copy is then discarded.
    pub(super) fn copy_steps(&self) -> usize {
        let entries = self.entries().map_or(0, |own| own.table.entries.len());
        let bytes = self.bytes().map_or(0, List::len);
        24 * self.slots.len() + 96 * (self.properties.entries.len() + entries) + bytes
    }

    /// Returns the number of removed properties and entries that an iteration has to skip.
    pub fn gaps(&self) -> usize {
        self.properties.gaps() + self.entries().map_or(0, |entries| entries.table.gaps())
    }

    /// Returns the size of the node if its strings share nothing; see [`Slot::byte_size`].
    pub fn byte_size(&self) -> u64 {
        let mut bytes = self.stored_bytes();
        self.visit_slots(true, &mut |slot| {
            bytes += slot.byte_size() - slot.stored_bytes();
        });
        bytes
    }

    /// Returns the size that counts towards the state size limit.
    pub fn stored_bytes(&self) -> u64 {
        let payload = match &self.payload {
            Payload::None => 0,
            Payload::Entries(entries) => entries.table.entries.stored_bytes(),
            Payload::Bytes(bytes) => bytes.len() as u64,
            Payload::RegExp(expression) if self.has(Flags::CLOSE_BOUND) => {
                u64::from(expression.close_byte_count())
            }
            Payload::RegExp(expression) => u64::from(expression.byte_count()),
            Payload::Data(data) => u64::from(data.shape().byte_count),
        };
        32 + self.properties.entries.stored_bytes() + self.slots.stored_bytes() + payload
    }

    /// Estimates the memory of the node, and of the strings that are not in the image's pool.
    pub(super) fn memory_bytes(&self) -> usize {
        /// The header of an allocation, and the allocator's rounding.
        const ALLOCATION: usize = 32;
        let (entries, payload) = match &self.payload {
            Payload::None | Payload::RegExp(_) => (0, 0),
            Payload::Entries(entries) => (entries.len(), 2 * size_of::<u32>() * entries.len()),
            Payload::Bytes(bytes) => (0, bytes.len()),
            Payload::Data(data) => (0, 6 * data.shape().byte_count as usize),
        };
        let mut bytes = 2 * ALLOCATION + size_of::<HeapNode>() + payload;
        bytes += (entries + self.properties.entries.len()) * size_of::<super::Entry>();
        bytes += self.slots.len() * size_of::<Slot>();
        self.visit_slots(true, &mut |slot| {
            let text = slot.as_text().filter(|text| text.pool_key().is_none());
            let length = text.map_or(0, |text| text.byte_size());
            // Short strings are stored in their slot.
            bytes += if length > size_of::<u64>() {
                ALLOCATION + length
            } else {
                0
            };
        });
        bytes
    }
}

/// The image accounts for the sizes of its nodes itself.
impl Item for Arc<HeapNode> {
    const CHUNK: usize = 64;

    fn stored_bytes(&self) -> u64 {
        0
    }
}
