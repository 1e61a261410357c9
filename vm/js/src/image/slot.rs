//! [`Slot`], a value as a node stores it, and [`Key`], a property key.

use std::fmt;
use std::sync::{Arc, LazyLock};

use num_bigint::BigInt;

use super::list::Item;
use crate::data::value::{HeapId, HostRef, Value};
use crate::data::{Address, Data, Symbolic};
use crate::text::Text;

/// The number of nodes reserved for intrinsics, which leaves room for later additions.
pub const INTRINSICS_MAX: usize = 160;

/// A value inside a node. Unlike a [`Value`], it owns its string, so it can outlive a turn.
#[derive(Clone, Debug, Default)]
pub enum Slot {
    /// `undefined`
    #[default]
    Undefined,
    /// `null`
    Null,
    /// `true` or `false`
    Boolean(bool),
    /// A double.
    Number(f64),
    /// A string.
    Text(Text),
    /// A BigInt.
    BigInt(Arc<BigInt>),
    /// An object, or an internal record.
    Node(HeapId),
    /// A symbol or a private name.
    Symbol(HeapId),
    /// A variable that closures share.
    Variable(HeapId),
    /// The address of a worker or service.
    Address(Arc<Address>),
    /// An address that the functions of a command tree resolve when they read it.
    Symbolic(Symbolic),
    /// A build-stage value, such as a command.
    Host(HostRef),
    /// An array hole, an uninitialised variable or a removed table entry.
    Empty,
}

impl Slot {
    /// Returns the node that the slot refers to, of any kind.
    #[inline(always)]
    pub fn reference(&self) -> Option<HeapId> {
        match self {
            Slot::Node(id) | Slot::Symbol(id) | Slot::Variable(id) => Some(*id),
            _ => None,
        }
    }

    #[inline]
    pub(super) fn reference_mut(&mut self) -> Option<&mut HeapId> {
        match self {
            Slot::Node(id) | Slot::Symbol(id) | Slot::Variable(id) => Some(id),
            _ => None,
        }
    }

    /// Returns the object or record in the slot.
    #[inline]
    pub fn as_node(&self) -> Option<HeapId> {
        match self {
            Slot::Node(id) => Some(*id),
            _ => None,
        }
    }

    /// Returns the number in the slot.
    #[inline]
    pub fn as_number(&self) -> Option<f64> {
        match self {
            Slot::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns the string in the slot.
    #[inline]
    pub fn as_text(&self) -> Option<&Text> {
        match self {
            Slot::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns whether the slot is [`Slot::Empty`].
    #[inline]
    pub fn is_empty(&self) -> bool {
        matches!(self, Slot::Empty)
    }

    /// Converts the slot to a value if that needs no borrow.
    #[inline]
    pub(crate) fn as_scalar(&self) -> Option<Value<'static>> {
        Some(match *self {
            Slot::Number(number) => Value::number(number),
            Slot::Node(id) => Value::Node(id),
            Slot::Undefined => Value::Undefined,
            Slot::Null => Value::Null,
            Slot::Boolean(boolean) => Value::boolean(boolean),
            Slot::Symbol(id) => Value::Symbol(id),
            Slot::Variable(id) => Value::Variable(id),
            Slot::Host(host) => Value::Host(host),
            Slot::Empty => Value::Uninitialised,
            Slot::Text(_) | Slot::BigInt(_) | Slot::Address(_) | Slot::Symbolic(_) => return None,
        })
    }

    /// Returns whether reading the slot as a value, and storing that value, gives an equal slot.
    #[inline]
    pub(crate) fn is_plain(&self) -> bool {
        !matches!(self, Slot::Empty | Slot::Variable(_) | Slot::Symbolic(_))
    }

    /// Like `From`, without a call for the most frequent values.
    #[inline(always)]
    pub(crate) fn from_inline(value: Value<'_>) -> Slot {
        match value {
            Value::Node(id) => Slot::Node(id),
            Value::Number(number) => Slot::Number(number.get()),
            _ => Slot::from(value),
        }
    }

    /// Compares two table keys by SameValueZero.
    #[inline]
    pub(super) fn is_same_key(&self, other: &Slot) -> bool {
        match (self, other) {
            (Slot::Text(left), Slot::Text(right)) => left == right,
            (Slot::Text(_), _) | (_, Slot::Text(_)) => false,
            (Slot::Number(left), Slot::Number(right)) if left == right => true,
            _ => self == other,
        }
    }

    /// Returns the bit of a key in the filter of a table.
    #[inline(always)]
    pub(crate) fn key_mask(&self) -> u64 {
        match self {
            Slot::Text(name) => KeyRef::name(name).mask(),
            Slot::Symbol(id) => KeyRef::Symbol(*id).mask(),
            _ => KeyRef::Index(0).mask(),
        }
    }

    /// Returns the hash of a table key.
    #[inline]
    pub(super) fn key_hash(&self) -> u32 {
        let word = match self {
            Slot::Text(text) => text.short_word().unwrap_or_else(|| text.hash32().into()),
            Slot::Number(number) if !number.is_nan() => (number + 0.0).to_bits(),
            Slot::Node(id) | Slot::Symbol(id) | Slot::Variable(id) => u64::from(id.identity_hash()),
            Slot::BigInt(integer) => integer.iter_u64_digits().fold(0, mix),
            Slot::Address(address) => {
                let key = address.key.iter().flat_map(|key| key.bytes());
                address.name.bytes().chain(key).map(u64::from).fold(0, mix)
            }
            _ => 0,
        };
        hash_word(word)
    }
}

/// Hashes the length and the two ends of a string, in constant time.
#[inline(always)]
pub(super) fn hash_ends(bytes: &[u8]) -> u64 {
    let word = |chunk: Option<&[u8; 8]>| chunk.map_or(0, |chunk| u64::from_le_bytes(*chunk));
    let ends = word(bytes.first_chunk()) ^ word(bytes.last_chunk()).rotate_left(29);
    ends.wrapping_add(bytes.len() as u64)
}

#[inline(always)]
pub(super) fn hash_word(word: u64) -> u32 {
    let product = u128::from(word) * 0x9e37_79b9_7f4a_7c15;
    let folded = (product >> 64) as u64 ^ product as u64;
    (folded >> 32 ^ folded) as u32
}

#[inline]
fn mix(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(5) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// SameValue: NaN equals NaN, and 0 differs from -0.
impl PartialEq for Slot {
    fn eq(&self, other: &Slot) -> bool {
        use Slot::*;
        match (self, other) {
            (Undefined, Undefined) | (Null, Null) | (Empty, Empty) => true,
            (Boolean(left), Boolean(right)) => left == right,
            (Number(left), Number(right)) => {
                left.to_bits() == right.to_bits() || (left.is_nan() && right.is_nan())
            }
            (Text(left), Text(right)) => left == right,
            (BigInt(left), BigInt(right)) => left == right,
            (Node(left), Node(right))
            | (Symbol(left), Symbol(right))
            | (Variable(left), Variable(right)) => left == right,
            (Address(left), Address(right)) => left == right,
            (Symbolic(left), Symbolic(right)) => left == right,
            (Host(left), Host(right)) => left == right,
            _ => false,
        }
    }
}

/// Returns the part of a pooled string's size that each of its slots counts. It bounds the work of reading all strings
/// of an image.
pub(super) fn pooled_bytes(text: &Text) -> u64 {
    const BYTES_PER_COUNTED_BYTE: usize = 4096;
    (text.byte_size() / BYTES_PER_COUNTED_BYTE) as u64
}

impl Item for Slot {
    const CHUNK: usize = 128;

    #[inline(always)]
    fn release(self) {
        match &self {
            Slot::Text(text) if text.is_short() => std::mem::forget(self),
            Slot::Text(_) | Slot::BigInt(_) | Slot::Address(_) => drop(self),
            _ => std::mem::forget(self),
        }
    }

    #[inline(always)]
    fn stored_bytes(&self) -> u64 {
        match self {
            Slot::Text(text) if text.is_short() => 8 + text.len() as u64,
            Slot::Text(_) | Slot::BigInt(_) | Slot::Address(_) => self.allocated_stored_bytes(),
            _ => 8,
        }
    }
}

impl Slot {
    #[inline(never)]
    fn allocated_stored_bytes(&self) -> u64 {
        match self {
            Slot::Text(text) if text.pool_key().is_some() => 8 + pooled_bytes(text),
            _ => self.byte_size(),
        }
    }

    /// Returns the size of the value if it shares nothing. Unlike its stored size, this may decide a charge.
    #[inline]
    pub fn byte_size(&self) -> u64 {
        match self {
            Slot::Text(text) => 8 + text.byte_size() as u64,
            Slot::BigInt(integer) => 16 + integer.bits() / 8,
            Slot::Address(address) => {
                (16 + address.name.len() + address.key.as_ref().map_or(0, String::len)) as u64
            }
            _ => 8,
        }
    }
}

/// Values of the restricted object model never reach standard code, so they have no stored form.
impl From<Value<'_>> for Slot {
    #[inline]
    fn from(value: Value<'_>) -> Slot {
        match value {
            Value::Number(number) => Slot::Number(number.get()),
            Value::Node(id) => Slot::Node(id),
            Value::Text(text) => Slot::Text(text.clone()),
            Value::Null => Slot::Null,
            Value::Boolean(boolean) => Slot::Boolean(boolean.get()),
            Value::Symbol(id) => Slot::Symbol(id),
            Value::Variable(id) => Slot::Variable(id),
            Value::BigInt(integer) => Slot::BigInt(Arc::clone(integer)),
            Value::Frozen(Data::Address(address)) => Slot::Address(Arc::clone(address)),
            Value::Frozen(Data::Symbolic(symbolic)) => Slot::Symbolic(*symbolic),
            Value::Host(host) => Slot::Host(host),
            Value::Uninitialised => Slot::Empty,
            _ => Slot::Undefined,
        }
    }
}

impl From<HeapId> for Slot {
    #[inline]
    fn from(id: HeapId) -> Slot {
        Slot::Node(id)
    }
}

impl From<Option<HeapId>> for Slot {
    #[inline]
    fn from(id: Option<HeapId>) -> Slot {
        id.map_or(Slot::Undefined, Slot::Node)
    }
}

impl From<f64> for Slot {
    #[inline]
    fn from(number: f64) -> Slot {
        Slot::Number(number)
    }
}

impl From<bool> for Slot {
    #[inline]
    fn from(boolean: bool) -> Slot {
        Slot::Boolean(boolean)
    }
}

impl From<Text> for Slot {
    fn from(text: Text) -> Slot {
        Slot::Text(text)
    }
}

impl From<&str> for Slot {
    #[inline]
    fn from(text: &str) -> Slot {
        Slot::Text(Text::from(text))
    }
}

/// A property key: an array index, any other string, a symbol or a private name.
#[derive(Clone, Debug, PartialEq)]
pub struct Key(Slot);

/// A borrowed [`Key`], with which a lookup needs no reference count.
#[derive(Clone, Copy, Debug)]
pub(crate) enum KeyRef<'a> {
    Index(u32),
    /// The characters of an inline string that is not an array index.
    Short(u64),
    /// Any other string that is not an array index.
    Long(&'a Text),
    Symbol(HeapId),
}

impl<'a> KeyRef<'a> {
    /// Borrows a string that is not an array index.
    #[inline(always)]
    pub(crate) fn name(name: &'a Text) -> KeyRef<'a> {
        name.short_word().map_or(KeyRef::Long(name), KeyRef::Short)
    }

    #[inline(always)]
    pub(crate) fn is_private(self) -> bool {
        matches!(self, KeyRef::Symbol(id) if id.is_marked())
    }

    /// Returns the bit of the key in the filter of a table. It must not change when the collector moves a symbol.
    #[inline(always)]
    pub(crate) fn mask(self) -> u64 {
        let word = match self {
            KeyRef::Index(_) => return 1,
            KeyRef::Short(word) => word,
            KeyRef::Long(name) => hash_ends(name.units().as_bytes()),
            KeyRef::Symbol(id) => id.index().min(INTRINSICS_MAX as u32).into(),
        };
        // Names leave the lowest bit to indices, so that a prototype without elements is recognised at once.
        1 << (word.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 58).max(1)
    }

    /// Returns the key as a table stores it.
    #[inline(always)]
    pub(crate) fn to_slot(self) -> Slot {
        match self {
            KeyRef::Index(index) => Slot::Number(index.into()),
            KeyRef::Short(word) => Slot::Text(Text::of_short_word(word)),
            KeyRef::Long(name) => Slot::Text(name.clone()),
            KeyRef::Symbol(id) => Slot::Symbol(id),
        }
    }
}

/// Frequent keys that are too long to be stored inline, and would otherwise be allocated and hashed for each use.
pub(crate) struct FrequentNames {
    pub(crate) prototype: Key,
    pub(crate) constructor: Key,
    pub(crate) last_index: Key,
}

pub(crate) static NAMES: LazyLock<FrequentNames> = LazyLock::new(|| FrequentNames {
    prototype: "prototype".into(),
    constructor: "constructor".into(),
    last_index: "lastIndex".into(),
});

impl Key {
    #[inline(always)]
    pub(crate) fn borrowed(&self) -> Option<KeyRef<'_>> {
        match &self.0 {
            Slot::Text(name) => Some(KeyRef::name(name)),
            Slot::Symbol(id) => Some(KeyRef::Symbol(*id)),
            _ => self.as_index().map(KeyRef::Index),
        }
    }

    /// Creates the key for a symbol or a private name.
    pub const fn symbol(id: HeapId) -> Key {
        Key(Slot::Symbol(id))
    }

    /// Wraps the key of a property table.
    pub fn of_entry(key: &Slot) -> Key {
        Key(key.clone())
    }

    /// Returns the key as a table stores it.
    #[inline]
    pub fn slot(&self) -> &Slot {
        &self.0
    }

    /// Copies the key for a table.
    #[inline(always)]
    pub(crate) fn to_slot(&self) -> Slot {
        match self.0.as_text().and_then(Text::short_word) {
            Some(word) => KeyRef::Short(word).to_slot(),
            None => self.0.clone(),
        }
    }

    /// Returns the array index, which is below 2³² − 1.
    #[inline]
    pub fn as_index(&self) -> Option<u32> {
        self.0.as_number().map(|index| index as u32)
    }

    /// Returns the symbol or private name.
    #[inline]
    pub fn as_symbol(&self) -> Option<HeapId> {
        match self.0 {
            Slot::Symbol(id) => Some(id),
            _ => None,
        }
    }

    /// Returns whether the key is a private name.
    #[inline]
    pub fn is_private(&self) -> bool {
        self.as_symbol().is_some_and(HeapId::is_marked)
    }

    /// Returns the key as a string, unless it is a symbol.
    pub fn to_text(&self) -> Option<Text> {
        match &self.0 {
            Slot::Text(text) => Some(text.clone()),
            Slot::Number(index) => Some(Text::from((*index as u32).to_string())),
            _ => None,
        }
    }

    /// Returns whether the key is this string.
    #[inline]
    pub fn is(&self, name: &str) -> bool {
        self.0.as_text().is_some_and(|text| *text == *name)
    }
}

impl From<Text> for Key {
    #[inline]
    fn from(text: Text) -> Key {
        match text.array_index() {
            Some(index) => Key(Slot::Number(f64::from(index))),
            None => Key(Slot::Text(text)),
        }
    }
}

impl From<&str> for Key {
    #[inline]
    fn from(text: &str) -> Key {
        Key::from(Text::from(text))
    }
}

impl From<u64> for Key {
    #[inline]
    fn from(index: u64) -> Key {
        if index < u64::from(u32::MAX) {
            Key(Slot::Number(index as f64))
        } else {
            Key(Slot::Text(Text::from(index.to_string())))
        }
    }
}

impl From<Key> for Slot {
    #[inline]
    fn from(key: Key) -> Slot {
        key.0
    }
}

impl From<&Key> for Key {
    #[inline]
    fn from(key: &Key) -> Key {
        key.clone()
    }
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.to_text() {
            Some(text) => text.slice(0, 100).fmt(formatter),
            None => formatter.write_str("[symbol]"),
        }
    }
}
