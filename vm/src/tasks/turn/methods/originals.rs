//! Keeps the earlier contents of the data that the retry of a dead letter changes outside steps, until it is beyond the work of
//! the failed execution. `runtime/api/progress/doubles.ts` can then determine which changes count twice, and undo them.
//!
//! An *original* is a record with the slots below. A named property or a variable has one of its own. For any other write,
//! such as `push`, it holds a copy of the whole node.

use std::collections::{BTreeMap, BTreeSet};

use crate::program::Program;
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::tries::property;
use crate::tasks::turn::writes::Write;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::{Attributes, Class, HeapNode, Payload, Slot};
use js::machine::Machine;
use js::machine::standard::Completion;

const TARGET: usize = 0;
/// The property, `null` for a variable, or `undefined` for the whole node.
const KEY: usize = 1;
const BEFORE: usize = 2;
/// Set by the comparison.
const AFTER: usize = 3;
/// The file and line, unless a package has written it.
const PLACE: usize = 4;
/// `literal`, `update` or `other`.
const FORM: usize = 5;

/// A longer list means that some changes have no original.
const ORIGINALS_MAX: usize = 256;
/// The most nodes that one comparison visits. Larger values count as different.
const COMPARED_MAX: usize = 10_000;

/// Returns the list of originals, if the running code is part of a retry that keeps them.
pub(in crate::tasks::turn) fn originals_of(machine: &Machine<'_>, task: HeapId) -> Option<HeapId> {
    let retry = property(machine, task, "retry")?.as_node()?;
    property(machine, retry, "originals")?.as_node()
}

/// Returns whether the method in a scope is a retry that has originals, which it may yet restore.
pub(in crate::tasks::turn) fn may_undo_changes(machine: &Machine<'_>, method: HeapId) -> bool {
    let task = machine
        .node(method)
        .slot(js::image::layout::scope::TASK)
        .as_node();
    let retry = task.and_then(|it| property(machine, it, "retry")?.as_node());
    let has = |retry, name| property(machine, retry, name).is_some_and(|it| it.as_node().is_some());
    retry.is_some_and(|it| has(it, "originals") || has(it, "doubles"))
}

fn current(machine: &Machine<'_>, target: HeapId, key: &Slot) -> Slot {
    let node = machine.node(target);
    match key {
        Slot::Undefined => Slot::Node(target),
        Slot::Null => node.slot(0).clone(),
        key => (node.properties.get(key)).map_or(Slot::Undefined, |it| it.value.clone()),
    }
}

/// Returns a value that later writes do not affect.
fn snapshot(machine: &mut Machine<'_>, target: HeapId, key: &Slot) -> Slot {
    if *key != Slot::Undefined {
        return current(machine, target, key);
    }
    let copy = machine.node(target).clone();
    Slot::Node(machine.heap.nodes.add(copy, false))
}

/// Records the contents that a write is about to replace, unless an earlier write has.
pub(in crate::tasks::turn) fn keep_original(
    machine: &mut Machine<'_>,
    program: &Program,
    list: HeapId,
    write: &Write,
) {
    let target = write.target;
    let (reference, key) = match machine.node(target).class {
        Class::Variable => (Slot::Variable(target), Slot::Null),
        Class::Object => (Slot::Node(target), write.key.clone().unwrap_or_default()),
        _ if !has_contents(machine.node(target)) => return,
        _ => (Slot::Node(target), Slot::Undefined),
    };
    let originals = &machine.node(list).slots;
    let covers = |it: &HeapNode| {
        *it.slot(TARGET) == reference && (*it.slot(KEY) == key || *it.slot(KEY) == Slot::Undefined)
    };
    let is_known =
        (originals.iter().rev().filter_map(Slot::as_node)).any(|it| covers(machine.node(it)));
    if is_known || originals.len() > ORIGINALS_MAX {
        return;
    }
    let form = match (write.is_literal, write.is_update) {
        (true, _) if key != Slot::Undefined => "literal",
        (_, true) => "update",
        _ => "other",
    };
    let before = snapshot(machine, target, &key);
    let place = write.place(program);
    let slots = [reference, key, before, Slot::Undefined, place, form.into()];
    let original = HeapNode::internal(Class::Record, slots);
    let original = machine.heap.nodes.add(original, false);
    // `Machine::node_mut` has called this function.
    let list = machine.heap.nodes.get_mut(list);
    list.slots.push(Slot::Node(original));
    list.word += 1;
}

/// Returns the values that a node holds as data, with their keys.
fn contents(node: &HeapNode) -> Vec<&Slot> {
    let entries = match &node.payload {
        Payload::Entries(entries) => Some(entries.iter()),
        _ => None,
    };
    let entries = node.properties.iter().chain(entries.into_iter().flatten());
    let pairs = entries.flat_map(|it| [&it.key, &it.value]);
    pairs.chain(node.slots.iter()).collect()
}

fn has_contents(node: &HeapNode) -> bool {
    use Class::{Array, ArrayBuffer, DataView, Date, Map, Object, Set, Table, TypedArray};
    matches!(
        node.class,
        Object | Array | Date | Map | Set | Table | ArrayBuffer | TypedArray | DataView
    )
}

/// Compares by content, because a retry recreates its objects.
fn is_same(machine: &Machine<'_>, left: &Slot, right: &Slot) -> bool {
    let mut pending = vec![(left, right)];
    let mut visited = 0;
    while let Some((left, right)) = pending.pop() {
        let is_nan = |it: &Slot| it.as_number().is_some_and(f64::is_nan);
        if left == right || (is_nan(left) && is_nan(right)) {
            continue;
        }
        let Some((left, right)) = left.as_node().zip(right.as_node()) else {
            return false;
        };
        let [left, right] = [left, right].map(|id| machine.node(id));
        let [left_values, right_values] = [left, right].map(contents);
        visited += 1;
        let is_alike = has_contents(left)
            && left.class == right.class
            && left.word == right.word
            && left_values.len() == right_values.len()
            && (left.class != Class::ArrayBuffer || left.payload == right.payload);
        if !is_alike || visited > COMPARED_MAX {
            return false;
        }
        pending.extend(left_values.into_iter().zip(right_values));
    }
    true
}

impl<'p> Scheduler<'_, 'p> {
    /// Returns the name of the field through which each object is reached. A value in two fields counts for the first.
    fn fields_by_node(&self) -> Result<BTreeMap<u32, Slot>, Trap> {
        let mut names = BTreeMap::new();
        for (key, value) in self.fields() {
            let name = self.field_name(&key);
            let mut pending = Vec::from_iter(value.as_node());
            while let Some(id) = pending.pop() {
                let node = self.machine.node(id);
                if id == self.changes.root || !has_contents(node) || names.contains_key(&id.index())
                {
                    continue;
                }
                names.insert(id.index(), name.clone());
                let values = contents(node);
                self.machine.spend_on_scan(4 + values.len())?;
                pending.extend(values.into_iter().filter_map(Slot::as_node));
            }
        }
        Ok(names)
    }

    /// Implements the operation `changedFields`.
    pub(crate) fn changed_fields(&mut self) -> Completion<'p> {
        let written: BTreeSet<u32> = self.machine.heap.nodes.written_indices().collect();
        let stored = self.setting.tasks.and_then(|it| it.node(it.root));
        let mut names: Vec<Slot> = Vec::new();
        for (key, value) in self.fields() {
            let before = stored.and_then(|it| it.properties.get(&key));
            if before.is_none_or(|it| it.value != value) {
                names.push(self.field_name(&key));
            }
        }
        for (index, name) in self.fields_by_node()? {
            if written.contains(&index) && !names.contains(&name) {
                names.push(name);
            }
        }
        self.machine.array_of(names).map(Value::Node)
    }

    /// Implements the operation `compareOriginals`.
    pub(crate) fn compare_originals(&mut self, list: Option<HeapId>) -> Completion<'p> {
        let originals = list
            .iter()
            .flat_map(|id| self.machine.node(*id).slots.iter());
        let originals: Vec<HeapId> = originals.filter_map(Slot::as_node).collect();
        let mut names = None;
        let mut changes = Vec::new();
        for id in originals {
            let original = self.machine.node(id).clone();
            let (key, before) = (original.slot(KEY), original.slot(BEFORE));
            let Some(target) = original.slot(TARGET).reference() else {
                continue;
            };
            if is_same(self.machine, before, &current(self.machine, target, key)) {
                continue;
            }
            let after = snapshot(self.machine, target, key);
            self.machine.node_mut(id).set_slot(AFTER, after.clone());
            if names.is_none() {
                names = Some(self.fields_by_node()?);
            }
            let name = self.field_name(key);
            let field = match names.as_ref().and_then(|it| it.get(&target.index())) {
                Some(field) => field.clone(),
                None if target == self.changes.root => name.clone(),
                None => Slot::Undefined,
            };
            let [place, form] = [PLACE, FORM].map(|at| original.slot(at).clone());
            let change = vec![
                Slot::Node(id),
                field,
                name,
                place,
                form,
                before.clone(),
                after,
            ];
            changes.push(Slot::Node(self.machine.array_of(change)?));
        }
        self.machine.array_of(changes).map(Value::Node)
    }

    /// Implements the operation `restoreOriginal`.
    pub(crate) fn restore_original(&mut self, original: Option<HeapId>) -> bool {
        let Some(original) = original.map(|id| self.machine.node(id).clone()) else {
            return false;
        };
        let Some(target) = original.slot(TARGET).reference() else {
            return false;
        };
        let [key, before, after] = [KEY, BEFORE, AFTER].map(|at| original.slot(at));
        let now = current(self.machine, target, key);
        let value = match [before, after, &now].map(Slot::as_number) {
            _ if is_same(self.machine, after, &now) => before.clone(),
            // Other code has added to it since.
            [Some(before), Some(after), Some(now)] => Slot::Number(now - (after - before)),
            _ => return false,
        };
        let whole = value.as_node().filter(|_| *key == Slot::Undefined);
        let whole = whole.map(|id| self.machine.node(id).clone());
        // The store cannot return to the rows of an earlier turn.
        let stored = |node: &HeapNode| crate::tables::Table::of(node).map(|it| it.stored);
        if whole
            .as_ref()
            .is_some_and(|it| stored(it) != stored(self.machine.node(target)))
        {
            return false;
        }
        let node = self.machine.node_mut(target);
        if let Some(whole) = whole {
            // The flags of the instance belong to the scheduler.
            node.word = whole.word;
            node.properties = whole.properties;
            node.slots = whole.slots;
            node.payload = whole.payload;
        } else if *key == Slot::Null {
            node.set_slot(0, value);
        } else if let Some(known) = node.properties.value_mut(key) {
            *known = value;
        } else {
            node.properties.insert(key, value, Attributes::ALL);
        }
        true
    }
}
