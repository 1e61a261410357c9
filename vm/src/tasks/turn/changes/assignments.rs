//! Keeps the earlier values of the fields and variables to which a try assigns a literal, as in `this.draft = ""`.
//!
//! Such a slot is the try's own: it can change it further, and the next try finds the earlier value again. Other code may read it,
//! because a draft is meant to be replaced. If other code writes it, the assignment counts as a change.

use super::records::{Try, reference_to};
use crate::tasks::turn::tries::{property, set};
use js::data::value::HeapId;
use js::image::{Class, Slot};
use js::machine::Machine;

/// The property of a try that lists them: for each the node, the key, the earlier value and the location.
const ASSIGNED: &str = "assigned";
const LAST_REQUEST: &str = "last";
/// The location of the first one that the next try does not make at once.
const LATE_LITERAL_AT: &str = "lateLiteralAt";
const ENTRY_SLOTS: usize = 4;
const ASSIGNMENTS_MAX: usize = 16;

pub(super) struct Assignment {
    pub(super) target: HeapId,
    /// `null` for a variable.
    pub(super) key: Slot,
    /// Empty if the property did not exist.
    before: Slot,
    pub(super) location: Slot,
}

impl Assignment {
    pub(super) fn current(&self, machine: &Machine<'_>) -> Slot {
        value_of(machine, self.target, &self.key)
    }
}

fn value_of(machine: &Machine<'_>, target: HeapId, key: &Slot) -> Slot {
    let node = machine.node(target);
    match key {
        Slot::Null => node.slot(0).clone(),
        key => (node.properties.get(key)).map_or(Slot::Empty, |it| it.value.clone()),
    }
}

pub(super) fn all(machine: &Machine<'_>, owner: Try) -> Vec<Assignment> {
    let read = |[target, key, before, location]: [Slot; ENTRY_SLOTS]| {
        Some(Assignment {
            target: target.reference()?,
            key,
            before,
            location,
        })
    };
    let entries = owner.entries(machine, ASSIGNED).into_iter();
    entries.filter_map(read).collect()
}

/// Returns whether a write to a node, and to this key if that is known, may hit an assigned slot.
pub(super) fn has(machine: &Machine<'_>, owner: Try, target: HeapId, key: Option<&Slot>) -> bool {
    let is_hit = |it: &Assignment| it.target == target && key.is_none_or(|key| it.key == *key);
    all(machine, owner).iter().any(is_hit)
}

/// Returns whether another slot of this node can be restored. Assigning the `length` of an array also drops its elements.
pub(super) fn has_room(machine: &Machine<'_>, owner: Try, target: HeapId) -> bool {
    matches!(machine.node(target).class, Class::Object | Class::Variable)
        && all(machine, owner).len() < ASSIGNMENTS_MAX
}

pub(super) fn add(
    machine: &mut Machine<'_>,
    owner: Try,
    target: HeapId,
    key: Slot,
    location: Slot,
) {
    let follows_answer = owner.node(machine, LAST_REQUEST).is_some();
    if follows_answer && property(machine, owner.record, LATE_LITERAL_AT).is_none() {
        set(machine, owner.record, LATE_LITERAL_AT, location.clone());
    }
    let before = value_of(machine, target, &key);
    let entry = [reference_to(machine, target), key, before, location];
    owner.append(machine, ASSIGNED, entry);
}

/// Keeps the new values. Even one that equals the earlier value would erase what other code writes from now on.
pub(super) fn close(machine: &mut Machine<'_>, owner: Try) {
    if let Some(first) = take(machine, owner).next() {
        owner.note_change(machine, first.location);
    }
}

/// Restores the earlier values.
pub(super) fn undo(machine: &mut Machine<'_>, owner: Try) {
    for assignment in take(machine, owner) {
        let node = machine.heap.nodes.get_mut(assignment.target);
        match (&assignment.key, assignment.before) {
            (Slot::Null, before) => node.set_slot(0, before),
            (key, Slot::Empty) => drop(node.properties.remove(key)),
            (key, before) => {
                if let Some(value) = node.properties.value_mut(key) {
                    *value = before;
                }
            }
        }
    }
}

fn take(machine: &mut Machine<'_>, owner: Try) -> std::vec::IntoIter<Assignment> {
    let assignments = all(machine, owner);
    if !assignments.is_empty() {
        set(machine, owner.record, ASSIGNED, Slot::Undefined);
    }
    assignments.into_iter()
}
