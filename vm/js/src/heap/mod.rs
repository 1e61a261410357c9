//! The heap of one turn, which holds all mutable values.
//!
//! Objects refer to each other by index and are all dropped at the end of the turn, so cycles do not leak and dropping
//! never recurses. The interpreter meters allocations; the heap does not.

mod keyed;

use std::sync::Arc;

use crate::bytecode::ops::Ops;
use crate::data::value::{ArrayId, CellId, ClosureId, IteratorId, ObjectId, Value};
use crate::data::{ErrorKind, FunctionIndex, ObjectData, PropertyTable};
use crate::regex::RegExpData;
use crate::text::Text;

pub use keyed::KeyedEntries;

/// The mutable values of one turn.
#[derive(Debug, Default)]
pub struct Heap<'p> {
    /// The objects of a standard program, which uses none of the other fields while a worker runs.
    pub nodes: crate::image::Nodes<'p>,
    objects: Vec<HeapObject<'p>>,
    arrays: Vec<Vec<Value<'p>>>,
    closures: Vec<Closure<'p>>,
    cells: Vec<Value<'p>>,
    iterators: Vec<IteratorState<'p>>,
    /// The named properties of regular expression match arrays, sorted by array id.
    named: Vec<(ArrayId, PropertyTable<Value<'p>>)>,
    /// The objects and arrays that were passed to `Object.freeze`.
    locked: Option<std::collections::BTreeSet<(bool, u64)>>,
    /// Objects without a prototype.
    bare: Option<std::collections::BTreeSet<u64>>,
}

/// The empty allocations of a heap, which the next turn reuses.
#[derive(Debug, Default)]
pub(crate) struct HeapBuffers {
    objects: Vec<HeapObject<'static>>,
    arrays: Vec<Vec<Value<'static>>>,
    closures: Vec<Closure<'static>>,
    cells: Vec<Value<'static>>,
    iterators: Vec<IteratorState<'static>>,
    named: Vec<(ArrayId, PropertyTable<Value<'static>>)>,
}

/// A mutable object.
#[derive(Debug)]
pub struct HeapObject<'p> {
    /// The kind of object.
    pub kind: ObjectKind<'p>,
    /// Its own properties, excluding those of `base`.
    pub properties: PropertyTable<Value<'p>>,
    /// A large immutable object that this object extends, as in `{ ...base, x }`, shared instead of copied. Its
    /// properties come first in iteration order, and `properties` overrides them.
    pub base: Option<&'p Arc<ObjectData>>,
}

/// The kind of a heap object.
#[derive(Debug)]
pub enum ObjectKind<'p> {
    /// `{}`
    Plain,
    /// An error.
    Error(ErrorKind),
    /// A `Date`: milliseconds since 1970 UTC, or NaN.
    Date(f64),
    /// A regular expression and its `lastIndex`, which may be any value.
    RegExp(Arc<RegExpData>, Value<'p>),
    /// A `Map`.
    Map(Box<KeyedEntries<'p>>),
    /// A `Set`.
    Set(Box<KeyedEntries<'p>>),
}

/// A function and its captured variables.
#[derive(Debug)]
pub struct Closure<'p> {
    /// The executable form, stored here to save a lookup per call.
    pub(crate) ops: &'p Ops,
    /// The captured variables: a `Value::Cell`, or the value itself if the variable is never assigned.
    pub captures: Box<[Value<'p>]>,
}

impl Closure<'_> {
    /// Returns the index of its function.
    pub fn function(&self) -> FunctionIndex {
        self.ops.index
    }
}

/// An iteration in progress.
#[derive(Clone, Debug)]
pub struct IteratorState<'p> {
    /// The value being iterated.
    pub source: Value<'p>,
    /// The kind of item that each op yields.
    pub kind: IteratorKind,
    /// The next position.
    pub next: usize,
}

/// The kind of item that an iterator yields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IteratorKind {
    /// Array items, the code points of a string, or set values.
    Values,
    /// Array indices or map keys.
    Keys,
    /// Key-value pairs.
    Entries,
    /// Property names for `for…in`. The source is the array of names.
    PropertyNames(IteratedObject),
}

/// The object of a `for…in` loop, if its keys can be deleted during the loop.
pub type IteratedObject = Option<ObjectId>;

impl<'p> HeapObject<'p> {
    /// Creates a plain object.
    pub fn plain(properties: PropertyTable<Value<'p>>) -> HeapObject<'p> {
        HeapObject {
            kind: ObjectKind::Plain,
            properties,
            base: None,
        }
    }

    /// Returns the value of a property.
    pub fn get(&self, key: &Text) -> Option<Value<'p>> {
        if let Some(value) = self.properties.get(key) {
            return Some(*value);
        }
        self.base?.properties().get(key).map(Value::of)
    }

    /// Returns whether it has no properties.
    pub fn is_empty(&self) -> bool {
        self.properties.is_empty() && self.base.is_none()
    }

    /// Returns its own properties merged with those of its base.
    pub fn all_properties(&self) -> PropertyTable<Value<'p>> {
        let Some(base) = self.base else {
            return self.properties.clone();
        };
        let mut all = base.properties().map(Value::of);
        for (key, value) in self.properties.iter() {
            all.insert(key.clone(), *value);
        }
        all
    }

    /// Copies the properties of its base into the object and drops the base.
    pub fn flatten(&mut self) {
        if self.base.is_some() {
            self.properties = self.all_properties();
            self.base = None;
        }
    }
}

impl<'p> Heap<'p> {
    /// Adds an object.
    pub fn add_object(&mut self, object: HeapObject<'p>) -> ObjectId {
        self.objects.push(object);
        ObjectId(self.objects.len() as u64 - 1)
    }

    /// Adds an array.
    pub fn add_array(&mut self, items: Vec<Value<'p>>) -> ArrayId {
        self.arrays.push(items);
        ArrayId(self.arrays.len() as u64 - 1)
    }

    /// Adds a closure.
    pub fn add_closure(&mut self, closure: Closure<'p>) -> ClosureId {
        self.closures.push(closure);
        ClosureId(self.closures.len() as u64 - 1)
    }

    /// Adds a captured variable.
    pub fn add_cell(&mut self, value: Value<'p>) -> CellId {
        self.cells.push(value);
        CellId(self.cells.len() as u64 - 1)
    }

    /// Adds an iterator.
    pub fn add_iterator(&mut self, state: IteratorState<'p>) -> IteratorId {
        self.iterators.push(state);
        IteratorId(self.iterators.len() as u64 - 1)
    }

    /// Returns an object.
    pub fn object(&self, id: ObjectId) -> &HeapObject<'p> {
        &self.objects[id.0 as usize]
    }

    /// Returns an object for modification.
    pub fn object_mut(&mut self, id: ObjectId) -> &mut HeapObject<'p> {
        &mut self.objects[id.0 as usize]
    }

    /// Returns the items of an array.
    pub fn array(&self, id: ArrayId) -> &[Value<'p>] {
        &self.arrays[id.0 as usize]
    }

    /// Returns the items of an array for modification.
    pub fn array_mut(&mut self, id: ArrayId) -> &mut Vec<Value<'p>> {
        &mut self.arrays[id.0 as usize]
    }

    /// Sets the named properties of a regular expression match array.
    pub fn set_named_properties(&mut self, id: ArrayId, named: PropertyTable<Value<'p>>) {
        match self.named.binary_search_by_key(&id, |(id, _)| *id) {
            Ok(at) => self.named[at].1 = named,
            Err(at) => self.named.insert(at, (id, named)),
        }
    }

    /// Returns the named properties of a match array.
    #[inline]
    pub fn named(&self, id: ArrayId) -> Option<&PropertyTable<Value<'p>>> {
        if self.named.is_empty() {
            return None;
        }
        let at = self.named.binary_search_by_key(&id, |(id, _)| *id).ok()?;
        Some(&self.named[at].1)
    }

    /// Returns a closure.
    pub fn closure(&self, id: ClosureId) -> &Closure<'p> {
        &self.closures[id.0 as usize]
    }

    /// Returns the value of a captured variable.
    pub fn cell(&self, id: CellId) -> &Value<'p> {
        &self.cells[id.0 as usize]
    }

    /// Sets a captured variable.
    pub fn set_cell(&mut self, id: CellId, value: Value<'p>) {
        self.cells[id.0 as usize] = value;
    }

    /// Returns an iterator.
    pub fn iterator(&self, id: IteratorId) -> &IteratorState<'p> {
        &self.iterators[id.0 as usize]
    }

    /// Returns an iterator for modification.
    pub fn iterator_mut(&mut self, id: IteratorId) -> &mut IteratorState<'p> {
        &mut self.iterators[id.0 as usize]
    }

    /// Returns whether the heap has no allocations that another turn could reuse.
    pub(crate) fn is_unallocated(&self) -> bool {
        self.objects.capacity() == 0
            && self.arrays.capacity() == 0
            && self.closures.capacity() == 0
            && self.cells.capacity() == 0
            && self.iterators.capacity() == 0
    }

    /// Returns the current numbers of objects and arrays, for `truncate`.
    pub fn mark(&self) -> (usize, usize) {
        (self.objects.len(), self.arrays.len())
    }

    /// Drops the objects and arrays created since a `mark`. They must be unreachable.
    pub(crate) fn truncate(&mut self, (objects, arrays): (usize, usize)) {
        self.objects.truncate(objects);
        self.arrays.truncate(arrays);
    }

    /// Drops all values.
    pub fn clear(&mut self) {
        self.objects.clear();
        self.arrays.clear();
        self.closures.clear();
        self.cells.clear();
        self.iterators.clear();
        self.named.clear();
        self.locked = None;
        self.bare = None;
    }

    /// Creates an empty heap that reuses the allocations of an earlier one.
    #[inline(always)]
    pub(crate) fn reusing(buffers: &mut HeapBuffers, nodes: crate::image::Nodes<'p>) -> Heap<'p> {
        Heap {
            nodes,
            objects: std::mem::take(&mut buffers.objects),
            arrays: std::mem::take(&mut buffers.arrays),
            closures: std::mem::take(&mut buffers.closures),
            cells: std::mem::take(&mut buffers.cells),
            iterators: std::mem::take(&mut buffers.iterators),
            named: std::mem::take(&mut buffers.named),
            locked: None,
            bare: None,
        }
    }

    /// Drops the heap's values and moves its allocations to `buffers`. It moves them one by one, because moving the
    /// whole heap costs a short turn a tenth of its time.
    #[inline(always)]
    pub(crate) fn release(&mut self, buffers: &mut HeapBuffers) {
        fn release<A, B>(from: &mut Vec<A>, to: &mut Vec<B>) {
            if from.capacity() > 0 {
                *to = emptied(std::mem::take(from));
            }
        }
        release(&mut self.objects, &mut buffers.objects);
        release(&mut self.arrays, &mut buffers.arrays);
        release(&mut self.closures, &mut buffers.closures);
        release(&mut self.cells, &mut buffers.cells);
        release(&mut self.iterators, &mut buffers.iterators);
        release(&mut self.named, &mut buffers.named);
    }

    /// Removes the prototype of an object.
    pub fn remove_prototype(&mut self, value: &Value<'p>) {
        if let Value::Object(id) = value {
            self.bare.get_or_insert_default().insert(id.0);
        }
    }

    /// Returns whether a value is an object without a prototype.
    #[inline]
    pub fn is_bare(&self, value: &Value<'p>) -> bool {
        match (&self.bare, value) {
            (Some(bare), Value::Object(id)) => bare.contains(&id.0),
            _ => false,
        }
    }

    /// Makes an object or array read-only.
    pub fn lock(&mut self, value: &Value<'p>) {
        self.locked.get_or_insert_default().extend(lock_key(value));
    }

    /// Returns whether a value was made read-only by `lock`.
    #[inline]
    pub fn is_locked(&self, value: &Value<'p>) -> bool {
        let is_in = |locked: &std::collections::BTreeSet<_>| {
            lock_key(value).is_some_and(|key| locked.contains(&key))
        };
        self.locked.as_ref().is_some_and(is_in)
    }
}

/// The largest vector capacity that is kept for another turn.
const KEPT_MAX: usize = 4_096;

/// Reuses the allocation of a vector for an element type that differs only in its lifetime.
pub(crate) fn emptied<A, B>(mut items: Vec<A>) -> Vec<B> {
    if items.capacity() == 0 || items.capacity() > KEPT_MAX {
        return Vec::new();
    }
    items.clear();
    items.into_iter().map_while(|_| None).collect()
}

fn lock_key<'p>(value: &Value<'p>) -> Option<(bool, u64)> {
    match value {
        Value::Object(id) => Some((false, id.0)),
        Value::Array(id) => Some((true, id.0)),
        _ => None,
    }
}
