//! Finds writes to data that is younger than a try, but shared with other code.
//!
//! Another method may replace a list to which the try then appends, or append to a list that a package has created during the try.
//! The write barrier only marks such nodes. Whether they are shared is determined here, if the function is about to run again.

use std::collections::{BTreeMap, BTreeSet};

use super::authors::{creator_of, is_of_runtime};
use super::records::{Try, WRITTEN};
use super::{assignments, originals};
use crate::tasks::turn::writes::scopes_from;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::layout::{promise, reaction};
use js::image::{Class, Entries, Flags, HeapNode, Intrinsic, Slot};
use js::machine::Machine;

/// A walk over the data that scripts and packages can reach. It stays out of the records of the runtime, which lead to every step.
struct Walk<'m, 'p> {
    machine: &'m Machine<'p>,
    /// The nodes that are read from their copies in the undo log.
    replaced: BTreeMap<u32, HeapId>,
    /// Older nodes are not entered, and count as reached.
    first: u32,
    seen: BTreeSet<u32>,
    unread: Vec<HeapId>,
    /// The values of weak entries, by the key that has not been reached yet.
    weak: BTreeMap<u32, Vec<HeapId>>,
    owner: Try,
    /// Whether it has met a pending promise that will call code of the try.
    has_callback: bool,
}

impl<'m, 'p> Walk<'m, 'p> {
    fn new(machine: &'m Machine<'p>, owner: Try, first: u32) -> Self {
        Walk {
            machine,
            replaced: BTreeMap::new(),
            first,
            seen: BTreeSet::new(),
            unread: Vec::new(),
            weak: BTreeMap::new(),
            owner,
            has_callback: false,
        }
    }

    fn read(&mut self, id: HeapId) {
        let copy = self.replaced.get(&id.index());
        let node = self.machine.node(copy.copied().unwrap_or(id));
        if node.is_weak() {
            return self.read_weak(node);
        }
        let is_open = match node.class {
            Class::Promise => return self.read_promise(node),
            // The runtime attaches its records to errors.
            Class::Error => false,
            Class::Closure => !is_of_runtime(self.machine, FunctionIndex(node.word)),
            Class::Accessor | Class::Bound | Class::Proxy => true,
            Class::TypedArray | Class::DataView => true,
            _ => node.is_data() && !node.is_part_of_stream(),
        };
        if is_open {
            node.for_each_reference(|it| self.unread.push(it));
        }
    }

    fn read_promise(&mut self, node: &HeapNode) {
        if node.word == promise::PENDING {
            self.has_callback = self.has_callback || has_callback(self.machine, node, self.owner);
        } else {
            self.unread.extend(node.slot(promise::RESULT).reference());
        }
    }

    fn read_weak(&mut self, collection: &HeapNode) {
        for entry in collection.entries().into_iter().flat_map(Entries::iter) {
            let key = entry.key.reference().map_or(0, HeapId::index);
            if key < self.first || self.seen.contains(&key) {
                self.unread.extend(entry.value.reference());
            } else {
                let values = self.weak.entry(key).or_default();
                values.extend(entry.value.reference());
            }
        }
    }

    /// Returns whether it reaches marked data that is younger than the try.
    fn finds(&mut self, is_marked: impl Fn(HeapId) -> bool) -> bool {
        while let Some(id) = self.unread.pop() {
            if id.index() < self.first || !self.seen.insert(id.index()) {
                continue;
            }
            let node = self.machine.node(id);
            let is_young = !self.owner.is_younger_than(id.index());
            if is_young && node.is_data() && node.class != Class::Error && is_marked(id) {
                return true;
            }
            self.unread
                .extend(self.weak.remove(&id.index()).into_iter().flatten());
            self.read(id);
        }
        false
    }
}

/// Cancelling a try ends its `await`s, but a callback that it has passed to `then` still runs.
fn has_callback(machine: &Machine<'_>, pending: &HeapNode, owner: Try) -> bool {
    let is_callback = |slot: &Slot| {
        slot.as_node()
            .map(|it| machine.node(it))
            .is_some_and(|it| match it.class {
                Class::Closure => !is_of_runtime(machine, FunctionIndex(it.word)),
                class => class == Class::Bound,
            })
    };
    let is_of_try = |it: &&HeapNode| {
        let mut scopes = scopes_from(machine, it.slot(reaction::SCOPE).as_node());
        it.class == Class::Reaction && scopes.any(|scope| scope == owner.scope)
    };
    let mut seen = BTreeSet::new();
    let mut unread = vec![pending];
    while let Some(node) = unread.pop() {
        let listeners = node.slots.iter().skip(promise::LISTENERS);
        let listeners = listeners
            .filter_map(Slot::as_node)
            .map(|it| machine.node(it));
        for listener in listeners.filter(is_of_try) {
            if is_callback(listener.slot(reaction::ON_FULFILLED)) {
                return true;
            }
            let derived = [reaction::PROMISE, reaction::COMBINATOR].into_iter();
            let derived = derived.filter_map(|at| listener.slot(at).as_node());
            let derived = derived.filter(|it| seen.insert(it.index()));
            unread.extend(derived.map(|it| machine.node(it)));
        }
    }
    false
}

/// Why another try might repeat a change.
pub(super) enum Risk {
    Written,
    Callback,
}

/// The result of a search.
pub(super) struct Finding<T> {
    pub(super) found: Option<T>,
    /// The number of nodes that it has visited.
    pub(super) work: usize,
}

/// Returns whether the try has attached data to a logged node or slot, which other code has modified since. An undo would lose
/// that change.
pub(super) fn used_by_others(machine: &Machine<'_>, owner: Try) -> Finding<()> {
    let mut walk = Walk::new(machine, owner, owner.scope.index());
    for original in originals::all(machine, owner) {
        walk.read(original.target);
    }
    walk.unread.extend(assigned_values(machine, owner));
    let is_used = walk.finds(|id| machine.node(id).has(Flags::WRITTEN_BESIDE_LOG));
    Finding {
        found: is_used.then_some(()),
        work: walk.seen.len(),
    }
}

fn assigned_values(machine: &Machine<'_>, owner: Try) -> Vec<HeapId> {
    let assignments = assignments::all(machine, owner).into_iter();
    let values = assignments.filter_map(|it| it.current(machine).reference());
    values.collect()
}

/// Searches the data that the next try would find again for what this one has left there. `roots` are the instance and the
/// step's function, and `modified` the indices of the base nodes that the instance has written.
pub(super) fn shared_with_next_try(
    machine: &Machine<'_>,
    owner: Try,
    roots: impl Iterator<Item = HeapId>,
    modified: impl Iterator<Item = u32>,
) -> Finding<Risk> {
    let base = machine.heap.nodes.base();
    let mut walk = Walk::new(machine, owner, base.nodes.len() as u32);
    // The next try finds the data as it is after an undo.
    let originals = originals::all(machine, owner).into_iter();
    walk.replaced = originals.map(|it| (it.target.index(), it.copy)).collect();
    let assigned = assigned_values(machine, owner).into_iter();
    walk.seen.extend(assigned.map(HeapId::index));
    walk.unread.extend(roots);
    let variables = variables_outside_runtime(machine);
    for index in modified {
        let is_shared = match creator_of(machine, index) {
            Some(origin) => origin != FileOrigin::Runtime,
            None => variables.contains(&index) || index == Intrinsic::GlobalObject.id().index(),
        };
        if is_shared {
            walk.read(HeapId::new(index, false));
        }
    }
    let is_written = |id: HeapId| {
        machine.node(id).has(Flags::WRITTEN_BY_TRY) || owner.has_member(machine, WRITTEN, id)
    };
    let written = walk.finds(is_written).then_some(Risk::Written);
    let found = written.or(walk.has_callback.then_some(Risk::Callback));
    let work = walk.seen.len() + variables.len();
    Finding { found, work }
}

fn variables_outside_runtime(machine: &Machine<'_>) -> BTreeSet<u32> {
    let declared = machine.code.standard.iter().flat_map(|it| &it.variables);
    let is_runtime = |file: u32| {
        (machine.code.sources.file(file as usize)).is_none_or(|(it, _)| it.is_runtime())
    };
    let variables = declared.zip(&machine.heap.nodes.base().variables);
    let outside = variables.filter(|(declared, _)| !is_runtime(declared.file));
    let nodes = outside.filter_map(|(_, it)| it.reference());
    nodes.map(HeapId::index).collect()
}
