//! Undoes the changes that libraries have made during a try, before the step's function runs again.
//!
//! Nothing shows whether such a change fills a cache or queues an event, and nearly every package fills caches. Undoing is right
//! for both, but only while no other code can have relied on the change. An instance therefore has at most one log, which is
//! *closed* when other code runs a package, or may have seen the logged data. What differs by then counts like a change by the script.

use super::records::{LIBRARY_CHANGE_AT, Try, reference_to, set};
use crate::program::Program;
use crate::tasks::table::Location;
use crate::tasks::turn::tries::property;
use js::data::value::HeapId;
use js::image::{Class, Entries, Entry, HeapNode, Intrinsic, List, Slot};
use js::machine::Machine;

/// The property of a try that holds its log: for each node a reference, a copy and the offset of the write in the source.
const LOG: &str = "undoLog";
const ENTRY_SLOTS: usize = 3;
/// The property of the runtime that holds the try whose log is open.
const LOGGING_TRY: &str = "loggingTry";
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

pub(super) fn logging_try(machine: &Machine<'_>) -> Option<Try> {
    let record = property(machine, Intrinsic::Runtime.id(), LOGGING_TRY)?.as_node()?;
    Try::of(machine, record)
}

pub(super) fn has(machine: &Machine<'_>, owner: Try, target: HeapId) -> bool {
    owner.node(machine, LOG).is_some_and(|log| {
        let mut slots = machine.node(log).slots.iter().rev();
        slots.any(|it| it.reference() == Some(target))
    })
}

pub(super) fn originals(machine: &Machine<'_>, owner: Try) -> Vec<Original> {
    let log = owner.node(machine, LOG).map(|it| &machine.node(it).slots);
    let slots = log.map_or(Vec::new(), |it| it.to_vec(0..it.len()));
    let read = |[target, copy, offset]: &[Slot; ENTRY_SLOTS]| {
        Some(Original {
            target: target.reference()?,
            copy: copy.reference()?,
            offset: offset.as_number().map(|it| it as u32),
        })
    };
    slots.as_chunks().0.iter().filter_map(read).collect()
}

/// Keeps the contents of a node before its first write. Returns false if that write cannot be undone.
pub(super) fn add(
    machine: &mut Machine<'_>,
    program: &Program,
    owner: Try,
    target: HeapId,
    offset: Option<u32>,
) -> bool {
    let log = owner.node(machine, LOG);
    let is_full = log.is_some_and(|it| machine.node(it).slots.len() >= ENTRY_SLOTS * NODES_MAX);
    let Some(copy) = copy_of(machine.node(target), owner).filter(|_| !is_full) else {
        return false;
    };
    if log.is_none() {
        if let Some(other) = logging_try(machine) {
            close(machine, program, other);
        }
        let record = Slot::Node(owner.record);
        set(machine, Intrinsic::Runtime.id(), LOGGING_TRY, record);
        machine.set_has_undo_log(true);
    }
    let copy = machine.heap.nodes.add(copy, false);
    let offset = offset.map_or(Slot::Undefined, |it| Slot::Number(it.into()));
    let [target, copy] = [target, copy].map(|it| reference_to(machine, it));
    owner.append(machine, LOG, [target, copy, offset]);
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

/// Ends a log, and keeps the changes.
pub(super) fn close(machine: &mut Machine<'_>, program: &Program, owner: Try) {
    let mut changed = take(machine, owner);
    changed.retain(|it| differs(machine, it, owner));
    for original in changed {
        note_lasting_change(machine, program, owner, original.target, original.offset);
    }
}

/// Ends a log, and gives the nodes their earlier contents. Returns whether any has differed.
pub(super) fn apply(machine: &mut Machine<'_>, owner: Try) -> bool {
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
    if logging_try(machine) != Some(owner) {
        return Vec::new();
    }
    let originals = originals(machine, owner);
    set(machine, owner.record, LOG, Slot::Undefined);
    let runtime = machine.heap.nodes.get_mut(Intrinsic::Runtime.id());
    runtime.properties.remove(&LOGGING_TRY.into());
    machine.set_has_undo_log(false);
    originals
}
