//! Records whether the function of a step has changed data that is older than its try, because another try would change it again.
//!
//! Nodes are numbered by age, so data is older than a try if its node precedes the try's scope. `packages.rs` decides which
//! changes by a package count. Nothing here is charged, because stored programs run it too.

mod packages;

use self::packages::{CHANGED, FILLED, OwnCall, is_of_package, only_fills};
use super::methods::{keep_original, originals_of};
use super::tries::property;
use super::writes::{Write, frames_of_built_in, is_data, is_own, method_of, scopes_from};
use crate::program::Program;
use js::data::value::HeapId;
use js::image::layout::{scope, symbol};
use js::image::{Attributes, Class, HeapNode, Slot};
use js::machine::Machine;

/// The property of a try that holds the location of its first change, and is `null` until then.
const CHANGED_AT: &str = "changedAt";
/// The property of a try that holds the location of its last assignment of a literal.
const ASSIGNED_AT: &str = "assignedAt";
/// The property of a try that lists the nodes and keys which it has reset.
const RESET: &str = "reset";
/// The property of a try that gets its `StepWrites`, in a method that may become a dead letter.
const WRITES: &str = "writes";
/// The number of slots that a try can make its own.
const RESETS_MAX: usize = 16;
/// The number of nodes in a try's list of changes by packages. A further one counts as the script's change.
const PACKAGE_CHANGES_MAX: usize = 512;

/// A running step's record of one execution of its function.
#[derive(Clone, Copy)]
struct Try {
    scope: HeapId,
    record: HeapId,
}

/// Notes that the running code is about to modify a node. Returns false if its further writes are of no interest.
pub(super) fn note_write(
    machine: &mut Machine<'_>,
    program: &Program,
    instance: HeapId,
    target: HeapId,
) -> bool {
    let Some(innermost) = tries_from(machine, machine.state.scope).next() else {
        return note_write_outside_steps(machine, program, target);
    };
    let function = machine.running_functions().nth(frames_of_built_in(machine));
    let is_by_package = function.is_some_and(|it| is_of_package(machine, it));
    let is_by_script = function.is_some_and(|it| is_own(machine, it));
    if !(is_by_script || is_by_package) || !is_data(machine.node(target)) {
        return true;
    }
    let writes = property(machine, innermost.record, WRITES).and_then(Slot::as_node);
    let unchanged = tries_from(machine, Some(innermost.scope))
        .filter(|it| property(machine, it.record, CHANGED_AT) == Some(&Slot::Null));
    let unchanged: Vec<Try> = unchanged.collect();
    let is_watched = writes.is_some() || !unchanged.is_empty();
    if !is_watched || target.index() > innermost.scope.index() {
        return is_watched;
    }
    if is_by_package && is_listed(machine, innermost.record, CHANGED, target) {
        return true;
    }
    let Some(write) = Write::of(machine, target) else {
        return true;
    };
    if is_by_package {
        let call = OwnCall::running(machine);
        let is_in_module = (target.index() as usize) < machine.heap.nodes.base().nodes.len();
        if let (Some(writes), Some(call)) = (writes.filter(|_| !is_in_module), &call) {
            describe_write(
                machine,
                writes,
                &Write::by_package(target, call.offset),
                instance,
            );
        }
        // Another try of an outer step gets the inner step's result, so only its own data matters.
        let is_affected =
            |it: &Try| it.record == innermost.record || target.index() > it.scope.index();
        for each in unchanged.into_iter().filter(is_affected) {
            note_package_write(machine, program, each.record, &write, call.as_ref());
        }
        return true;
    }
    if let Some(writes) = writes {
        describe_write(machine, writes, &write, instance);
    }
    for each in unchanged {
        let is_change = match &write.key {
            // Another try of this step gets the inner step's result, but recreates the changed data.
            _ if each.record != innermost.record => target.index() > each.scope.index(),
            Some(key) if write.is_reset => {
                add_reset(machine, each.record, target, key);
                false
            }
            Some(key) => !write.is_literal && !has_reset(machine, each.record, target, key),
            None => true,
        };
        if is_change {
            set(machine, each.record, CHANGED_AT, write.place(program));
        } else if write.is_literal && each.record == innermost.record {
            set(machine, each.record, ASSIGNED_AT, write.place(program));
        }
    }
    true
}

fn note_package_write(
    machine: &mut Machine<'_>,
    program: &Program,
    record: HeapId,
    write: &Write,
    call: Option<&OwnCall>,
) {
    let name = if only_fills(machine, write) {
        FILLED
    } else {
        CHANGED
    };
    if is_listed(machine, record, name, write.target) {
        return;
    }
    let place = call.map_or("a package's code".into(), |it| {
        Write::by_package(write.target, it.offset).place(program)
    });
    let is_meant = name == CHANGED && call.is_some_and(|it| it.is_statement);
    if is_meant || list(machine, record, name).len() >= 2 * PACKAGE_CHANGES_MAX {
        set(machine, record, CHANGED_AT, place);
    } else {
        append(machine, record, name, write.target, &place);
    }
}

fn is_listed(machine: &Machine<'_>, record: HeapId, name: &str, target: HeapId) -> bool {
    let list = property(machine, record, name).and_then(Slot::as_node);
    list.is_some_and(|list| {
        machine
            .node(list)
            .slots
            .iter()
            .rev()
            .any(|it| it.reference() == Some(target))
    })
}

/// Only the retry of a dead letter watches these.
fn note_write_outside_steps(machine: &mut Machine<'_>, program: &Program, target: HeapId) -> bool {
    let task = scopes_from(machine, machine.state.scope)
        .find_map(|id| machine.node(id).slot(scope::TASK).as_node());
    let Some(originals) = task.and_then(|task| originals_of(machine, task)) else {
        return false;
    };
    let method = method_of(machine, machine.state.scope);
    if method.is_some_and(|it| target.index() < it.index())
        && is_data(machine.node(target))
        && let Some(write) = Write::of(machine, target)
    {
        keep_original(machine, program, originals, &write);
    }
    true
}

/// Records the facts about a completed step that the retry of a dead letter needs.
fn describe_write(machine: &mut Machine<'_>, writes: HeapId, write: &Write, instance: HeapId) {
    let method = method_of(machine, machine.state.scope);
    if method.is_some_and(|it| write.target.index() < it.index()) {
        set(machine, writes, "hasChangedState", true.into());
        if write.target != instance || write.key.is_none() {
            set(machine, writes, "hasChangedObjects", true.into());
        }
    } else if machine.node(write.target).class != Class::Variable {
        set(machine, writes, "hasChangedLocals", true.into());
    }
    let name = match &write.key {
        Some(Slot::Symbol(private)) => machine.node(*private).slot(symbol::DESCRIPTION).as_text(),
        key => key.as_ref().and_then(Slot::as_text),
    };
    let keys = property(machine, writes, "keys").and_then(Slot::as_node);
    if let (Some(keys), Some(name)) = (keys, name.map(|it| it.to_string_lossy()))
        && property(machine, keys, &name) != Some(&Slot::Boolean(true))
    {
        set(machine, keys, &name, write.is_update.into());
    }
}

/// Iterates over the tries around a scope, innermost first. Those of earlier releases record no changes.
fn tries_from<'m>(
    machine: &'m Machine<'_>,
    first: Option<HeapId>,
) -> impl Iterator<Item = Try> + 'm {
    scopes_from(machine, first).filter_map(|id| {
        let task = machine.node(id).slot(scope::TASK).as_node()?;
        let record = property(machine, task, "attempt")?.as_node()?;
        // A saga or an item of `forEach` inside a step has the same record, in a younger scope.
        let is_its_scope = property(machine, record, "scope")?.as_node() == Some(id);
        property(machine, record, CHANGED_AT).filter(|_| is_its_scope)?;
        Some(Try { scope: id, record })
    })
}

fn list<'m>(machine: &'m Machine<'_>, record: HeapId, name: &str) -> Vec<&'m Slot> {
    let list = property(machine, record, name).and_then(Slot::as_node);
    list.map_or(Vec::new(), |list| machine.node(list).slots.iter().collect())
}

fn has_reset(machine: &Machine<'_>, record: HeapId, target: HeapId, key: &Slot) -> bool {
    let resets = list(machine, record, RESET);
    let (pairs, _) = resets.as_chunks::<2>();
    pairs
        .iter()
        .any(|it| it[0].reference() == Some(target) && it[1] == key)
}

fn add_reset(machine: &mut Machine<'_>, record: HeapId, target: HeapId, key: &Slot) {
    let has_room = list(machine, record, RESET).len() < 2 * RESETS_MAX;
    if has_room && !has_reset(machine, record, target, key) {
        append(machine, record, RESET, target, key);
    }
}

/// Adds a node to a list of a try, followed by one of its keys or by a location.
fn append(machine: &mut Machine<'_>, record: HeapId, name: &str, target: HeapId, detail: &Slot) {
    let mut slots: Vec<Slot> = list(machine, record, name).into_iter().cloned().collect();
    let is_variable = machine.node(target).class == Class::Variable;
    slots.push(if is_variable {
        Slot::Variable(target)
    } else {
        Slot::Node(target)
    });
    slots.push(detail.clone());
    let list = machine
        .heap
        .nodes
        .add(HeapNode::internal(Class::Record, slots), false);
    set(machine, record, name, Slot::Node(list));
}

/// Bypasses `Machine::node_mut`, which has called this module.
fn set(machine: &mut Machine<'_>, record: HeapId, name: &str, value: Slot) {
    let properties = &mut machine.heap.nodes.get_mut(record).properties;
    properties.insert(&name.into(), value, Attributes::ALL);
}
