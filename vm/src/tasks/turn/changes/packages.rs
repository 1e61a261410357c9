//! Distinguishes the changes that a package makes for the script from the bookkeeping of its clients, which are made to be used again.
//!
//! A change counts if the script holds the data: directly, or in an object of a package that cannot make requests, such as a queue.
//! That needs a search, so a try only lists the older nodes that packages change. They are examined if its function may run again.

use std::collections::{BTreeMap, BTreeSet};

use crate::tasks::turn::Scheduler;
use crate::tasks::turn::reach::{Goal, Reach, Search};
use crate::tasks::turn::tries::property;
use crate::tasks::turn::writes::{Write, is_own};
use js::builtins::standard::REALM;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::{HeapId, Value};
use js::image::{Class, HeapNode, Slot};
use js::machine::Machine;
use js::machine::standard::Completion;

/// The properties of a try that list those nodes, each followed by a location.
pub(super) const CHANGED: &str = "changedByPackages";
/// A package's object whose empty slot is filled has merely cached something.
pub(super) const FILLED: &str = "filledByPackages";

pub(super) fn is_of_package(machine: &Machine<'_>, function: FunctionIndex) -> bool {
    (machine.code.details(function)).is_some_and(|it| it.origin == FileOrigin::Package)
}

/// Returns whether a write only fills a property or variable that is empty, or holds the function or marker of a lazy value. A
/// built-in that changes an object defines its properties.
pub(super) fn only_fills(machine: &Machine<'_>, write: &Write) -> bool {
    let node = machine.node(write.target);
    let old = match &write.key {
        _ if node.class == Class::Variable => Some(node.slot(0)),
        Some(key) => node.properties.get(key).map(|it| &it.value),
        None => return node.class == Class::Object && !write.is_computed,
    };
    let is_empty = match old {
        None | Some(Slot::Undefined | Slot::Null | Slot::Empty | Slot::Symbol(_)) => true,
        Some(value) => (value.as_node()).is_some_and(|it| machine.node(it).class == Class::Closure),
    };
    is_empty && node.class != Class::Array
}

/// A call of a package by the script.
pub(super) struct OwnCall {
    pub(super) offset: u32,
    /// Whether its result is discarded, so that it is made for its changes, as in `analytics.track(event);`.
    pub(super) is_statement: bool,
}

impl OwnCall {
    /// Returns `None` if the package has continued by itself.
    pub(super) fn running(machine: &Machine<'_>) -> Option<OwnCall> {
        let sites = machine.call_sites();
        let &(function, site) = sites.iter().find(|(it, _)| is_own(machine, *it))?;
        let instructions = &machine.code.function(function).instructions;
        Some(OwnCall {
            offset: machine.code.offset_of(function, site)?,
            is_statement: instructions.get(site as usize + 1) == Some(&Instruction::Pop),
        })
    }
}

/// Returns whether a node is a function of a package, or an object of one of its classes.
fn belongs_to_package(machine: &Machine<'_>, node: &HeapNode) -> bool {
    let class = (node.prototype).and_then(|it| property(machine, it, "constructor")?.as_node());
    let mut candidates = class.map(|it| machine.node(it)).into_iter().chain([node]);
    candidates
        .any(|it| it.class == Class::Closure && is_of_package(machine, FunctionIndex(it.word)))
}

/// Returns the data that `roots` refer to, without passing through the nodes that `is_boundary` selects.
fn data_from(
    machine: &Machine<'_>,
    mut roots: Vec<HeapId>,
    mut is_boundary: impl FnMut(HeapId) -> bool,
) -> BTreeSet<u32> {
    let mut seen = BTreeSet::new();
    while let Some(id) = roots.pop() {
        let node = machine.node(id);
        let is_control = matches!(
            node.class,
            Class::Promise | Class::Scope | Class::Wait | Class::AsyncCall
        );
        if id.index() as usize >= REALM.len()
            && !is_control
            && !seen.contains(&id.index())
            && !is_boundary(id)
        {
            seen.insert(id.index());
            node.for_each_reference(|it| roots.push(it));
        }
    }
    seen
}

/// Returns the top-level variables of the script's own files.
fn own_variables(machine: &Machine<'_>) -> Vec<HeapId> {
    let declared = machine.code.standard.iter().flat_map(|it| &it.variables);
    let is_own_file =
        |file: u32| (machine.code.sources.file(file as usize)).is_some_and(|(it, _)| it.is_own());
    let variables = declared.zip(&machine.heap.nodes.base().variables);
    let own = variables.filter(|(declared, _)| is_own_file(declared.file));
    own.filter_map(|(_, it)| it.reference()).collect()
}

fn locations(machine: &Machine<'_>, record: Option<HeapId>, name: &str) -> BTreeMap<u32, Slot> {
    let list = record.and_then(|it| property(machine, it, name)?.as_node());
    let slots: Vec<&Slot> = list
        .iter()
        .flat_map(|it| machine.node(*it).slots.iter())
        .collect();
    let pairs = slots.as_chunks::<2>().0.iter();
    pairs
        .filter_map(|it| Some((it[0].reference()?.index(), it[1].clone())))
        .collect()
}

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `packageChange`.
    pub(in crate::tasks::turn) fn package_change(
        &mut self,
        current: Option<HeapId>,
        body: Option<HeapId>,
    ) -> Completion<'p> {
        let machine = &*self.machine;
        let changed = locations(machine, current, CHANGED);
        let filled = locations(machine, current, FILLED);
        if changed.is_empty() && filled.is_empty() {
            return Ok(Value::Undefined);
        }
        let mut roots = own_variables(machine);
        roots.extend(body.into_iter().chain([self.changes.root]));
        let mut objects = Vec::new();
        let held = data_from(machine, roots, |id| {
            let is_boundary = belongs_to_package(machine, machine.node(id));
            objects.extend(is_boundary.then_some(id));
            is_boundary
        });
        let mut work = held.len();
        let mut found = changed
            .iter()
            .chain(&filled)
            .find(|(id, _)| held.contains(id));
        // The objects share their parts, so one pass decides whether any of them needs a search of its own.
        let outside = |id: HeapId| held.contains(&id.index());
        let all_parts = data_from(machine, objects.clone(), outside);
        work += all_parts.len();
        objects.retain(|_| changed.keys().any(|it| all_parts.contains(it)));
        while found.is_none()
            && let Some(object) = objects.pop()
        {
            let parts = data_from(machine, vec![object], outside);
            let mut search = Search::new(machine, Goal::Client);
            found = changed.iter().find(|(id, _)| parts.contains(id));
            found = found.filter(|_| search.in_code_of(machine.node(object)) != Reach::Effect);
            if !machine.scan(parts.len() + search.work) {
                break;
            }
        }
        let location = found.and_then(|(_, it)| it.as_text().cloned());
        self.machine.spend_on_scan(work)?;
        Ok(location.map_or(Value::Undefined, |it| self.machine.text(it)))
    }
}
