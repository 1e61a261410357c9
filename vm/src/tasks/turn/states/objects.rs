//! [`Objects`]: recreates the objects of inherited states in the heap of the new run.
//!
//! This is not metered, because any state that fits the state size limit must survive a restart. The work is bounded by
//! the sizes of the states and of the base.

use std::collections::{BTreeMap, BTreeSet};

use super::declared_private_names;
use super::resolve::Resolver;
use crate::tasks::carried::{Carried, Link};
use crate::tasks::names::{Name, Step};
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::symbol;
use js::image::{Attributes, Class, Entries, HeapNode, Intrinsic, Key, Payload, Slot};
use js::machine::Machine;

/// The number of passes after which all constants count as changed.
const PASSES_MAX: usize = 32;
/// The name of the private name that marks the objects that have a class's private methods.
const BRAND: &str = "#instance brand";

/// Something that an object refers to and the program lacks.
#[derive(Debug)]
pub(super) enum Missing {
    Class(String),
    /// A private field, whose value is now in the ordinary property with this name.
    Field(String),
    Value(String),
}

/// The differences between a recreated object and its original.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// The properties whose values were dropped, and the private fields that its class has gained.
    pub(super) keys: Vec<Slot>,
    /// Whether it is a collection whose values were all dropped.
    pub(super) is_emptied: bool,
    pub(super) missing: Vec<Missing>,
}

#[derive(Debug, Default)]
pub(super) struct Objects {
    /// The object of each state.
    pub(super) roots: Vec<Option<HeapId>>,
    /// The indices of the nodes that hold inherited contents.
    pub(super) inherited: BTreeSet<u32>,
    pub(super) losses: BTreeMap<u32, Losses>,
}

/// The links that the program cannot resolve, by the index of the node that stands in for each.
type Unresolved<'c> = BTreeMap<u32, &'c Link>;

impl Objects {
    pub(super) fn new<'p>(
        machine: &mut Machine<'p>,
        carried: &Carried,
        resolver: &Resolver<'p>,
    ) -> Result<Objects, Trap> {
        let placeholder = || HeapNode::new(Class::Record, None);
        let created: Vec<HeapId> = (carried.nodes.iter())
            .map(|_| machine.heap.nodes.add(placeholder(), false))
            .collect();
        let mut ids = created.clone();
        let mut unresolved = Unresolved::new();
        let mut constants = Vec::new();
        for (at, node) in carried.nodes.iter().enumerate() {
            if node.class == Class::Symbol && node.word == symbol::IS_REGISTERED {
                ids[at] = register(machine, node, ids[at]);
            } else if let Some(link) = carried.links.get(&(at as u32)) {
                match resolver.resolve(machine, link)? {
                    Some(id) => {
                        ids[at] = id;
                        constants.extend(link.is_copied.then_some(at));
                    }
                    None if link.is_copied => {}
                    None => drop(unresolved.insert(ids[at].index(), link)),
                }
            }
        }
        copy_changed_constants(machine, &carried.nodes, constants, &mut ids, &created);
        let root = |root: &Option<HeapId>| ids.get((*root)?.index() as usize).copied();
        let mut objects = Objects {
            roots: carried.roots.iter().map(root).collect(),
            ..Objects::default()
        };
        let mut private_names = BTreeMap::new();
        for (at, original) in carried.nodes.iter().enumerate() {
            if ids[at] != created[at] || unresolved.contains_key(&ids[at].index()) {
                continue;
            }
            let mut node = relocated(original, &ids, &unresolved);
            let mut losses = remove_lost(&mut node, &unresolved);
            let declared = private_names.entry(node.prototype.map(HeapId::index));
            for (name, id) in
                &*declared.or_insert_with(|| declared_private_names(machine, node.prototype))
            {
                let key = Slot::Symbol(*id);
                if node.properties.get(&key).is_none() {
                    node.properties
                        .insert(&key, Slot::Undefined, Attributes::WRITABLE);
                    losses.keys.extend((name != BRAND).then_some(key));
                }
            }
            *machine.node_mut(ids[at]) = node;
            objects.inherited.insert(ids[at].index());
            if losses.is_emptied || !losses.keys.is_empty() || !losses.missing.is_empty() {
                objects.losses.insert(ids[at].index(), losses);
            }
        }
        Ok(objects)
    }

    /// Makes the inherited objects refer to other nodes, given by the index of the node that each replaces.
    pub(super) fn redirect(
        &mut self,
        machine: &mut Machine<'_>,
        moves: &BTreeMap<u32, HeapId>,
    ) -> Result<(), Trap> {
        machine.spend(self.inherited.len() as u64 / 16)?;
        let moved = |id: HeapId| moves.get(&id.index()).copied();
        for id in self
            .inherited
            .iter()
            .map(|index| HeapId::new(*index, false))
        {
            let mut is_stale = false;
            machine
                .node(id)
                .for_each_reference(|id| is_stale |= moved(id).is_some());
            if is_stale {
                machine.node_mut(id).relocate(|id| moved(id).unwrap_or(id));
            }
        }
        for root in self.roots.iter_mut().flatten() {
            *root = moved(*root).unwrap_or(*root);
        }
        Ok(())
    }

    /// Returns the first thing that the program lacks among the objects that a state reaches. The state's own class
    /// does not matter, and neither do its private fields if the object that takes its place declares them.
    pub(super) fn first_missing(
        &self,
        machine: &Machine<'_>,
        root: HeapId,
        initial: HeapId,
    ) -> Option<&Missing> {
        if self.losses.values().all(|losses| losses.missing.is_empty()) {
            return None;
        }
        let declared = declared_private_names(machine, machine.node(initial).prototype);
        let mut open = vec![root];
        let mut seen = BTreeSet::from([root.index()]);
        while let Some(id) = open.pop() {
            let losses = self.losses.get(&id.index());
            let found = losses
                .into_iter()
                .flat_map(|losses| &losses.missing)
                .find(|missing| match missing {
                    Missing::Class(_) => id != root,
                    Missing::Field(name) => {
                        id != root || declared.iter().all(|(other, _)| other != name)
                    }
                    Missing::Value(_) => true,
                });
            if found.is_some() {
                return found;
            }
            machine.node(id).for_each_reference(|id| {
                if self.inherited.contains(&id.index()) && seen.insert(id.index()) {
                    open.push(id);
                }
            });
        }
        None
    }
}

/// Returns the symbol that `Symbol.for` gives for the description of `original`. It is `unused` if there is none yet.
fn register(machine: &mut Machine<'_>, original: &HeapNode, unused: HeapId) -> HeapId {
    let description = original.slot(symbol::DESCRIPTION).as_text();
    let key = Key::from(description.cloned().unwrap_or_default());
    let registry = Intrinsic::SymbolRegistry.id();
    let known = machine.node(registry).properties.get(key.slot());
    known
        .and_then(|entry| entry.value.reference())
        .unwrap_or_else(|| {
            let symbols = &mut machine.node_mut(registry).properties;
            symbols.insert(key.slot(), Slot::Symbol(unused), Attributes::ALL);
            unused
        })
}

fn relocated(original: &HeapNode, ids: &[HeapId], unresolved: &Unresolved<'_>) -> HeapNode {
    let mut node = original.clone();
    // Decoding has checked all positions. A stand-in keeps the mark, which shows that it was a function.
    node.relocate(|position| match ids.get(position.index() as usize) {
        Some(id) if unresolved.contains_key(&id.index()) => {
            HeapId::new(id.index(), position.is_marked())
        }
        id => id.copied().unwrap_or(position),
    });
    node
}

/// A module's constant keeps its identity only if it still has the inherited contents. Otherwise a copy replaces it, so
/// that neither a new value in the script nor the reset of module state changes a state.
fn copy_changed_constants(
    machine: &Machine<'_>,
    nodes: &[HeapNode],
    mut constants: Vec<usize>,
    ids: &mut [HeapId],
    created: &[HeapId],
) {
    for pass in 0..=PASSES_MAX {
        let before = constants.len();
        // The parts of an object come after it.
        constants.reverse();
        constants.retain(|at| {
            let is_same = pass < PASSES_MAX
                && relocated(&nodes[*at], ids, &Unresolved::new()) == *machine.node(ids[*at]);
            if !is_same {
                ids[*at] = created[*at];
            }
            is_same
        });
        if constants.len() == before {
            return;
        }
    }
}

fn described(link: &Link, unnamed: &str) -> String {
    link.name
        .as_ref()
        .map_or_else(|| unnamed.to_owned(), Name::to_string)
}

/// Removes the dropped values from a node, and its references to things that the program lacks.
fn remove_lost(node: &mut HeapNode, unresolved: &Unresolved<'_>) -> Losses {
    let link = |slot: &Slot| unresolved.get(&slot.reference()?.index()).copied();
    let mut losses = Losses::default();
    if let Some(class) = link(&node.prototype.into()) {
        losses.missing.push(Missing::Class(described(
            class,
            "a class without a unique name",
        )));
        node.prototype = Some(default_prototype(node.class).id());
    }
    let private = node
        .properties
        .iter()
        .filter(|entry| Key::of_entry(&entry.key).is_private());
    let renamed: Vec<_> = private
        .filter_map(|entry| Some((entry.clone(), link(&entry.key)?)))
        .collect();
    for (entry, field) in renamed {
        node.properties.remove(&entry.key);
        match field.name.as_ref().and_then(|name| name.steps.last()) {
            Some(Step::Private(name)) if name == BRAND => {}
            Some(Step::Private(name)) => {
                let is_dropped = matches!(entry.value, Slot::Host(_));
                node.properties
                    .insert(&name.as_str().into(), entry.value, Attributes::ALL);
                losses
                    .missing
                    .extend((!is_dropped).then(|| Missing::Field(name.clone())));
            }
            _ => losses.missing.push(Missing::Value(
                "a private field of a class without a unique name".to_owned(),
            )),
        }
    }
    let mut is_lost = |slot: &Slot| match link(slot) {
        Some(value) if !slot.as_node().is_some_and(HeapId::is_marked) => {
            losses.missing.push(Missing::Value(described(
                value,
                "a module object without a name",
            )));
            true
        }
        function => function.is_some() || matches!(slot, Slot::Host(_)),
    };
    let mut keys = Vec::new();
    node.properties.retain(|entry| {
        let is_key_lost = is_lost(&entry.key);
        let is_value_lost = is_lost(&entry.value);
        keys.extend((is_value_lost && !is_key_lost).then(|| entry.key.clone()));
        !is_key_lost && !is_value_lost
    });
    losses.is_emptied = remove_lost_items(node, &mut is_lost);
    losses.keys = keys;
    losses
}

/// Removes the lost entries of a map or set, and replaces lost slots with `undefined`. Returns whether a collection has
/// lost all its values.
fn remove_lost_items(node: &mut HeapNode, is_lost: &mut impl FnMut(&Slot) -> bool) -> bool {
    if let Some(entries) = node.entries() {
        let mut kept = Entries::default();
        for entry in entries
            .iter()
            .filter(|entry| !is_lost(&entry.key) && !is_lost(&entry.value))
        {
            kept.insert(entry.key.clone(), entry.value.clone());
        }
        let is_emptied = kept.is_empty() && !entries.is_empty();
        node.payload = Payload::Entries(Box::new(kept));
        return is_emptied;
    }
    let lost: Vec<usize> = (0..node.slots.len())
        .filter(|at| is_lost(node.slot(*at)))
        .collect();
    let is_emptied =
        node.class == Class::Array && !lost.is_empty() && lost.len() == node.slots.len();
    if is_emptied {
        (node.word, node.slots) = Default::default();
    } else {
        lost.into_iter()
            .for_each(|at| node.set_slot(at, Slot::Undefined));
    }
    is_emptied
}

fn default_prototype(class: Class) -> Intrinsic {
    match class {
        Class::Array => Intrinsic::ArrayPrototype,
        Class::Error => Intrinsic::ErrorPrototype,
        Class::Date => Intrinsic::DatePrototype,
        Class::Map => Intrinsic::MapPrototype,
        Class::Set => Intrinsic::SetPrototype,
        _ => Intrinsic::ObjectPrototype,
    }
}
