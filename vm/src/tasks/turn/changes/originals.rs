//! Keeps copies of the older nodes that libraries write during a try, for its undo log.
//!
//! Nothing shows whether such a change fills a cache or queues an event, and nearly every package fills caches. Undoing is right
//! for both.

use super::records::{LIBRARY_CHANGE_AT, Try, reference_to};
use crate::program::Program;
use crate::tasks::table::Location;
use crate::tasks::turn::tries::{property, set};
use js::data::value::HeapId;
use js::image::{Class, Entries, Entry, HeapNode, List, Slot};
use js::machine::Machine;

/// The property of a try that lists them: for each the node, a copy and the offset of the write in the source.
const ORIGINALS: &str = "originals";
const ENTRY_SLOTS: usize = 3;
/// The property of a try that has the same nodes as a set.
const COPIED: &str = "copied";
/// These bound the time and the storage that a log adds to a step. A change beyond them cannot be undone.
const NODES_MAX: usize = 1024;
const VALUES_PER_NODE_MAX: usize = 512;
const BYTES_PER_VALUE: usize = 64;

/// A node that a library has written, and its contents before that.
pub(super) struct Original {
    pub(super) target: HeapId,
    pub(super) copy: HeapId,
    pub(super) offset: Option<u32>,
}

pub(super) fn has(machine: &Machine<'_>, owner: Try, target: HeapId) -> bool {
    owner.has_member(machine, COPIED, target)
}

pub(super) fn all(machine: &Machine<'_>, owner: Try) -> Vec<Original> {
    let read = |[target, copy, offset]: [Slot; ENTRY_SLOTS]| {
        Some(Original {
            target: target.reference()?,
            copy: copy.reference()?,
            offset: offset.as_number().map(|it| it as u32),
        })
    };
    let entries = owner.entries(machine, ORIGINALS).into_iter();
    entries.filter_map(read).collect()
}

/// Keeps the contents of a node before its first write. Returns false if that write cannot be undone.
pub(super) fn add(
    machine: &mut Machine<'_>,
    owner: Try,
    target: HeapId,
    offset: Option<u32>,
) -> bool {
    let list = owner.node(machine, ORIGINALS);
    let is_full = list.is_some_and(|it| machine.node(it).slots.len() >= ENTRY_SLOTS * NODES_MAX);
    let Some(copy) = copy_of(machine.node(target), owner).filter(|_| !is_full) else {
        return false;
    };
    let copy = machine.heap.nodes.add(copy, false);
    owner.add_member(machine, COPIED, target);
    let offset = offset.map_or(Slot::Undefined, |it| Slot::Number(it.into()));
    let [target, copy] = [target, copy].map(|it| reference_to(machine, it));
    owner.append(machine, ORIGINALS, [target, copy, offset]);
    true
}

/// A generator or a stream has passed its progress on to promises and requests, which a copy does not capture.
fn copy_of(node: &HeapNode, owner: Try) -> Option<HeapNode> {
    if matches!(node.class, Class::Generator | Class::AsyncGenerator) || node.is_part_of_stream() {
        return None;
    }
    let bytes = node.bytes().map_or(0, List::len);
    let values = node.slots.len() + node.properties.len() + bytes / BYTES_PER_VALUE;
    let entries = shared_entries(node, owner).take(VALUES_PER_NODE_MAX + 1);
    if values + entries.count() > VALUES_PER_NODE_MAX {
        return None;
    }
    let mut copy = node.clone();
    if let Some(entries) = copy.entries_mut().filter(|_| node.is_weak()) {
        entries.clear();
        insert_all(entries, shared_entries(node, owner));
    }
    Some(copy)
}

/// In a weak collection, the entry of a key that is younger than the try belongs to that key.
fn is_shared(collection: &HeapNode, entry: &Entry, owner: Try) -> bool {
    let key = entry.key.as_node().filter(|_| collection.is_weak());
    key.is_none_or(|it| owner.is_younger_than(it.index()))
}

fn shared_entries(node: &HeapNode, owner: Try) -> impl Iterator<Item = &Entry> {
    let all = node.entries().into_iter().flat_map(Entries::iter);
    all.filter(move |it| is_shared(node, it, owner))
}

fn insert_all<'e>(entries: &mut Entries, added: impl Iterator<Item = &'e Entry>) {
    for entry in added {
        entries.insert(entry.key.clone(), entry.value.clone());
    }
}

/// Packages often write a value that is already there, or set one back before they return.
pub(super) fn differs(machine: &Machine<'_>, original: &Original, owner: Try) -> bool {
    fn pair(entry: &Entry) -> (&Slot, &Slot) {
        (&entry.key, &entry.value)
    }
    let [before, now] = [original.copy, original.target].map(|id| machine.node(id));
    let [properties_before, properties] = [before, now].map(|it| it.properties.iter().map(pair));
    let [entries_before, entries] = [before, now].map(|it| shared_entries(it, owner).map(pair));
    before.word != now.word
        || before.prototype != now.prototype
        || before.slots != now.slots
        || before.bytes() != now.bytes()
        || properties_before.ne(properties)
        || entries_before.ne(entries)
}

/// Records a change by a library that remains.
pub(super) fn note_lasting_change(
    machine: &mut Machine<'_>,
    program: &Program,
    owner: Try,
    target: HeapId,
    offset: Option<u32>,
) {
    // Another try of an outer step gets the inner step's result, so only its own data matters.
    let around = Try::around(machine, Some(owner.scope));
    let affected = around.filter(|it| *it == owner || !it.is_younger_than(target.index()));
    let is_new = |it: &Try| property(machine, it.record, LIBRARY_CHANGE_AT).is_none();
    let affected: Vec<Try> = affected.filter(is_new).collect();
    for each in affected {
        let line = offset.map(|it| Location::Offset(it).line(program));
        let location = Slot::from(line.as_deref().unwrap_or("a built-in callback"));
        set(machine, each.record, LIBRARY_CHANGE_AT, location.clone());
        each.note_change(machine, location);
    }
}

/// Keeps the changes.
pub(super) fn close(machine: &mut Machine<'_>, program: &Program, owner: Try) {
    let mut changed = take(machine, owner);
    changed.retain(|it| differs(machine, it, owner));
    for original in changed {
        note_lasting_change(machine, program, owner, original.target, original.offset);
    }
}

/// Gives the nodes their earlier contents. Returns whether any has differed.
pub(super) fn undo(machine: &mut Machine<'_>, owner: Try) -> bool {
    let mut changed = take(machine, owner);
    changed.retain(|it| differs(machine, it, owner));
    for original in &changed {
        let mut before = machine.node(original.copy).clone();
        let now = machine.node(original.target);
        if let Some((entries, current)) = before.entries_mut().zip(now.entries()) {
            let own = current.iter().filter(|it| !is_shared(now, it, owner));
            insert_all(entries, own);
        }
        *machine.heap.nodes.get_mut(original.target) = before;
    }
    !changed.is_empty()
}

fn take(machine: &mut Machine<'_>, owner: Try) -> Vec<Original> {
    let originals = all(machine, owner);
    if !originals.is_empty() {
        set(machine, owner.record, ORIGINALS, Slot::Undefined);
        set(machine, owner.record, COPIED, Slot::Undefined);
    }
    originals
}
