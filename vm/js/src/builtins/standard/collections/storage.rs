//! Metered access to the entries of a collection.

use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, Entries, Flags, HeapNode, Payload, Slot};
use crate::machine::Machine;

/// The memory that an entry is charged.
const ENTRY_BYTES: usize = 48;

/// Creates a collection from entries that have been charged for.
pub(super) fn new_collection(
    machine: &mut Machine<'_>,
    class: Class,
    prototype: HeapId,
    entries: Entries,
) -> Result<HeapId, Trap> {
    machine.charge(ENTRY_BYTES)?;
    machine.allocate(
        HeapNode::new(class, Some(prototype)).with_payload(Payload::Entries(Box::new(entries))),
    )
}

/// Converts a value to a key, and counts the work of hashing and comparing it.
#[inline]
pub(super) fn to_key<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Slot, Trap> {
    match value {
        Value::Text(text) => machine.spend_on_units(text.len())?,
        Value::BigInt(integer) => machine.spend(integer.bits() / 512)?,
        Value::Node(id) if machine.state.compares_contents => {
            return machine.key_by_content(*id).map(Slot::Node);
        }
        _ => {}
    }
    Ok(Slot::from(*value))
}

/// Converts a value to the key that a collection may have for it.
#[inline]
pub(super) fn key_in<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    value: &Value<'p>,
) -> Result<Slot, Trap> {
    if machine.state.compares_contents
        && let Value::Node(id) = value
        && let Some(key) = machine.constant_key(collection, *id)?
    {
        return Ok(Slot::Node(key));
    }
    to_key(machine, value)
}

pub(super) fn size(machine: &Machine<'_>, collection: HeapId) -> usize {
    machine.node(collection).entries().map_or(0, Entries::len)
}

#[inline]
pub(super) fn find<'m>(
    machine: &'m Machine<'_>,
    collection: HeapId,
    key: &Slot,
) -> Option<&'m Slot> {
    machine.node(collection).entries()?.get(key)
}

#[inline]
pub(super) fn insert(
    machine: &mut Machine<'_>,
    collection: HeapId,
    key: Slot,
    value: Slot,
) -> Result<(), Trap> {
    if machine.entries_for(collection, &key)?.insert(key, value) {
        machine.charge(ENTRY_BYTES)
    } else {
        Ok(())
    }
}

/// Removes a key, and returns whether it was present. An absent key does not mark the collection as modified.
pub(super) fn remove<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    key: &Value<'p>,
) -> Result<bool, Trap> {
    let key = to_key(machine, key)?;
    if find(machine, collection, &key).is_none() && !machine.node(collection).has(Flags::FROZEN) {
        return Ok(false);
    }
    Ok(machine.entries_for(collection, &key)?.remove(&key))
}

/// Returns the next entry of an iteration that starts at position 0, and advances the position. It sees entries that
/// are added meanwhile. The value of a set's entry is its key.
pub(super) fn next_entry<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    position: &mut u64,
) -> Result<Option<[Value<'p>; 2]>, Trap> {
    let node = machine.node(collection);
    let skips = machine.semantics.skips_leading_gaps();
    let (found, gaps) = node
        .entries()
        .map_or((None, 0), |entries| entries.next(*position, skips));
    let pair = found.map(|(entry, next)| {
        *position = next;
        let key = machine.load(&entry.key);
        match node.class {
            Class::Set => [key, key],
            _ => [key, machine.load(&entry.value)],
        }
    });
    machine.spend(1 + gaps as u64 / 4).map(|()| pair)
}
