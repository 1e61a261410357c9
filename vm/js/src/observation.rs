//! Records the properties that the script's own code reads, for the rehearsal of a deploy.
//!
//! Only code that [`Code::link_observer`](crate::bytecode::Code::link_observer) has translated again reports anything, so real
//! turns pay nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::error::ScriptError;
use crate::image::{Attributes, HeapNode};
use crate::text::Text;

/// An object with more keys is a dictionary, whose keys are data.
pub const KEYS_MAX: usize = 64;

/// The sorted keys of an object. They identify a kind of record in any heap.
pub type Shape = Vec<String>;

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// `null` or `undefined`.
    Nullish,
    /// A boolean.
    Boolean,
    /// A number.
    Number,
    /// A string.
    Text,
    /// An array.
    Array,
    /// A plain object, or an instance of a class.
    Object,
    /// Any other value, such as a date or a map.
    Other,
}

/// A read of a property.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Read {
    /// Its place in the sources.
    pub offset: u32,
    /// The property, or `None` for an element of an array.
    pub name: Option<String>,
    /// The keys of the object.
    pub shape: Shape,
    /// The type of the value, or `None` if the object lacks the property.
    pub found: Option<Kind>,
    /// Whether the object has come with the input of the turn, as the arguments of a call do.
    pub is_input: bool,
}

/// A search for a key in a stored `Map`, `Set` or dictionary. Keys are JSON.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lookup {
    /// The first key of the collection, which identifies it in any heap.
    pub collection: String,
    /// The key that is sought.
    pub key: String,
    /// Whether the collection has it.
    pub is_found: bool,
    /// Its place in the sources.
    pub offset: u32,
}

type LastRead = (Option<Text>, Vec<Text>, Option<Kind>, bool);

/// The reads, functions and bugs that some code has shown.
#[derive(Debug, Default)]
pub struct Observations {
    /// Its reads.
    pub reads: BTreeSet<Read>,
    /// Its lookups.
    pub lookups: BTreeSet<Lookup>,
    /// The start of each function that has run.
    pub functions: BTreeSet<u32>,
    /// The errors that the engine has thrown, and that the script has not caught.
    pub bugs: Vec<ScriptError>,
    /// Whether `JSON.stringify` has turned `NaN` into `null`.
    pub has_hidden_nan: bool,
    /// The number of the first node that the script's own code can have created.
    pub(crate) first_own: Option<u32>,
    /// The last read at each place, which a loop over records repeats.
    last: BTreeMap<u32, LastRead>,
}

/// Collects the observations of all turns and queries of some programs.
#[derive(Debug, Default)]
pub struct Observer(Mutex<Observations>);

fn keys_of(object: &HeapNode) -> impl Iterator<Item = &Text> {
    let entries = object.properties.iter();
    let visible = entries.filter(|entry| entry.attributes().has(Attributes::ENUMERABLE));
    visible.filter_map(|entry| entry.key.as_text())
}

/// Returns the shape of an object, unless it is a dictionary.
#[must_use]
pub fn shape_of(object: &HeapNode) -> Option<Shape> {
    (object.properties.len() <= KEYS_MAX).then(|| {
        let mut shape = Shape::from_iter(keys_of(object).map(Text::to_string_lossy));
        shape.sort();
        shape
    })
}

impl Observer {
    /// Returns the observations since the last call.
    pub fn take(&self) -> Observations {
        std::mem::take(&mut self.lock())
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Observations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Observations {
    pub(crate) fn add_read(
        &mut self,
        offset: u32,
        object: &HeapNode,
        name: Option<&Text>,
        found: Option<Kind>,
        is_input: bool,
    ) {
        let is_repeated = self.last.get(&offset).is_some_and(|last| {
            (last.0.as_ref(), last.2, last.3) == (name, found, is_input)
                && keys_of(object).eq(&last.1)
        });
        if !is_repeated && let Some(shape) = shape_of(object) {
            let keys = keys_of(object).cloned().collect();
            self.last
                .insert(offset, (name.cloned(), keys, found, is_input));
            self.reads.insert(Read {
                offset,
                name: name.map(Text::to_string_lossy),
                shape,
                found,
                is_input,
            });
        }
    }
}
