//! Comparison, hashing and lookup of map and set keys.
//!
//! Keys compare by SameValueZero, except that frozen arrays and objects compare by content.

use super::Data;
use super::index::{Buckets, FrozenIndex};
use super::value::{Value, same_value_zero};
use crate::text::Text;

/// The maximum number of entries for a linear search.
pub(crate) const LINEAR_MAX: usize = 8;

/// The canonical form of a key under SameValueZero.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MapKey {
    /// A scalar other than a string.
    Scalar(u8, u64),
    Text(Text),
    /// A value with identity, by kind and index.
    Identity(u8, u64),
    /// The encoding of a frozen value. Comparing content makes the result independent of which values share memory.
    Frozen(Vec<u8>),
}

/// Returns the position of a key among frozen entries.
pub(crate) fn position_of<T>(
    entries: &[T],
    key_of: impl Fn(&T) -> &Data,
    index: &FrozenIndex,
    wanted: &Value<'_>,
) -> Option<usize> {
    let has_key = |entry: &T| is_same(&Value::of(key_of(entry)), wanted);
    if entries.len() <= LINEAR_MAX {
        return entries.iter().position(has_key);
    }
    let buckets = index.get_or_make(|| {
        let hashes = entries.iter().map(|entry| hash(&Value::of(key_of(entry))));
        Buckets::of(hashes.enumerate(), entries.len())
    });
    buckets.find(hash(wanted), |position| has_key(&entries[position]))
}

/// Returns whether two keys are equal.
pub(crate) fn is_same(left: &Value<'_>, right: &Value<'_>) -> bool {
    match (left, right) {
        (Value::Frozen(left), Value::Frozen(right)) => left.encode() == right.encode(),
        _ => same_value_zero(left, right),
    }
}

/// Returns a hash that is the same on every platform.
pub(crate) fn hash(key: &Value<'_>) -> u32 {
    let mix = |kind: u64, word: u64| {
        let mixed = (word ^ kind.rotate_right(8)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> 32) as u32
    };
    match key {
        Value::Text(text) => text.hash32(),
        Value::Number(number) if !number.get().is_nan() => mix(3, (number.get() + 0.0).to_bits()),
        key => match MapKey::of(key) {
            MapKey::Scalar(kind, word) | MapKey::Identity(kind, word) => {
                mix(u64::from(kind) + 8, word)
            }
            MapKey::Text(text) => text.hash32(),
            MapKey::Frozen(encoding) => encoding.iter().fold(0x811c_9dc5, |hash: u32, byte| {
                (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193)
            }),
        },
    }
}

impl MapKey {
    pub(crate) fn of<'p>(value: &Value<'p>) -> MapKey {
        match value {
            Value::Undefined => MapKey::Scalar(0, 0),
            Value::Null => MapKey::Scalar(1, 0),
            Value::Boolean(boolean) => MapKey::Scalar(2, u64::from(boolean.get())),
            Value::Number(number) if number.get().is_nan() => MapKey::Scalar(3, f64::NAN.to_bits()),
            // Adding 0 turns -0 into 0.
            Value::Number(number) => MapKey::Scalar(3, (number.get() + 0.0).to_bits()),
            Value::Text(text) => MapKey::Text((*text).clone()),
            Value::Frozen(compound) => MapKey::Frozen(compound.encode()),
            Value::Object(id) => MapKey::Identity(1, id.0),
            Value::Array(id) => MapKey::Identity(2, id.0),
            Value::Closure(id) => MapKey::Identity(3, id.0),
            Value::Native(id) => MapKey::Identity(4, id.0),
            Value::Iterator(id) => MapKey::Identity(5, id.0),
            Value::Host(host) => {
                MapKey::Identity(6, u64::from(host.kind()) << 32 | u64::from(host.index()))
            }
            Value::Cell(id) => MapKey::Identity(7, id.0),
            // The maps of standard programs have their own keys.
            Value::Uninitialised
            | Value::Node(_)
            | Value::Symbol(_)
            | Value::BigInt(_)
            | Value::Variable(_) => MapKey::Scalar(5, 0),
        }
    }
}
