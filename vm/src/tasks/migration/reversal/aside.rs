//! Stores the values that a rollback has set aside.
//!
//! They stay in the heap, on the object or suspended call that had them, so they keep their identity and are stored
//! and erased with it. Its *holder* maps each name to an *entry*, a record of the value, its `version` and
//! its [`Standing`].

use std::collections::BTreeSet;
use std::mem::discriminant;

use super::super::fingerprint::fingerprint;
use super::super::script::Unit;
use super::graph::{Graph, holder_key, holder_of};
use crate::protocol::migration::{Blocker, Difference, DifferenceKind};
use crate::tasks::Tasks;
use js::data::value::HeapId;
use js::image::{Attributes, Class, HeapNode, Key, Slot};
use js::machine::Machine;

/// The slots of an entry.
pub(super) const VALUE: usize = 0;
const VERSION: usize = 1;
const STANDING: usize = 2;

/// The treatment of a returning value that differs from the field's initial one.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Standing {
    /// It returns.
    Valid,
    /// It is discarded, because it was only the initial value in the code that was rolled back.
    Initial,
    /// It may be stale, so the source must decide.
    Doubtful,
}

impl Standing {
    pub(super) fn of(entry: &HeapNode) -> Standing {
        match entry.slot(STANDING) {
            Slot::Boolean(false) => Standing::Initial,
            Slot::Boolean(true) => Standing::Doubtful,
            _ => Standing::Valid,
        }
    }

    pub(super) fn store(self, entry: &mut HeapNode) {
        let slot = match self {
            Standing::Valid => Slot::Undefined,
            Standing::Initial => Slot::Boolean(false),
            Standing::Doubtful => Slot::Boolean(true),
        };
        entry.set_slot(STANDING, slot);
    }
}

/// The `word` of an entry between migrations. The other states exist only during one.
const STORED: u32 = 0;
const ADDED: u32 = 1;
/// The new code declares it. It is discarded unless it returns, because it would become stale.
pub(super) const OFFERED: u32 = 2;
pub(super) const RETURNED: u32 = 3;
pub(super) const DISCARDED: u32 = 4;

pub(super) fn add(graph: &mut Graph, owner: HeapId, name: &str, value: Slot, version: u32) {
    let entry = HeapNode::internal(Class::Record, [value, Slot::from(f64::from(version))]);
    let entry = graph.add(entry.with_word(ADDED));
    if let Some(holder) = graph.require_holder(owner) {
        holder
            .properties
            .insert(Key::from(name).slot(), entry.into(), Attributes::ALL);
    }
}

pub(super) fn entry_mut<'g>(
    graph: &'g mut Graph,
    owner: HeapId,
    name: &str,
) -> Option<&'g mut HeapNode> {
    let holder = graph.node(holder_of(graph.node(owner)?)?)?;
    let entry = holder
        .properties
        .get(Key::from(name).slot())?
        .value
        .as_node()?;
    graph.node_mut(entry)
}

pub(super) fn has_version(entry: &HeapNode, version: u32) -> bool {
    entry.slot(VERSION).as_number() == Some(f64::from(version))
}

pub(super) fn set_version(entry: &mut HeapNode, version: u32) {
    entry.set_slot(VERSION, f64::from(version));
}

/// Gives an entry another name, unless that is taken.
pub(super) fn rename(graph: &mut Graph, owner: HeapId, from: &str, to: &str) -> Option<()> {
    let holder = holder_of(graph.node(owner)?)?;
    let entries = &mut graph.node_mut(holder)?.properties;
    let entry = entries.get(Key::from(from).slot())?.value.clone();
    if entries.get(Key::from(to).slot()).is_none() {
        entries.remove(Key::from(from).slot());
        entries.insert(Key::from(to).slot(), entry, Attributes::ALL);
    }
    Some(())
}

/// Returns the entry that is offered to a new field or variable, unless its value has another type than `initial`.
fn offered(machine: &Machine<'_>, owner: HeapId, name: &str, initial: &Slot) -> Option<HeapId> {
    let holder = machine.node(holder_of(machine.node(owner))?);
    let entry = holder
        .properties
        .get(Key::from(name).slot())?
        .value
        .as_node()?;
    let value = machine.node(entry).slot(VALUE).clone();
    let kind = |slot: &Slot| {
        (
            discriminant(slot),
            slot.as_node().map(|id| machine.node(id).class),
        )
    };
    let is_nothing = |slot: &Slot| matches!(slot, Slot::Undefined | Slot::Null);
    let fits = is_nothing(initial) || is_nothing(&value) || kind(initial) == kind(&value);
    (fits && machine.node(entry).word == OFFERED).then_some(entry)
}

/// Fails if the source must choose between the `initial` value of a new field and the one that is set aside.
pub(in super::super) fn check_return(
    machine: &Machine<'_>,
    owner: HeapId,
    name: &str,
    initial: &Slot,
) -> Result<(), Blocker> {
    let entry = offered(machine, owner, name, initial).map(|id| machine.node(id));
    if entry.is_some_and(|it| Standing::of(it) == Standing::Doubtful && it.slot(VALUE) != initial) {
        return Err(Blocker::Failed(format!(
            "a rollback has set aside a value of `{name}` that may be stale; set the field in the `migrate` of a \
             `version` above the stored one, where `old[\"{name}\"]` has that value if the instance has one"
        )));
    }
    Ok(())
}

/// Returns the value that replaces the `initial` one of a new field or variable.
pub(in super::super) fn returning(
    machine: &mut Machine<'_>,
    new: Unit<'_>,
    owner: HeapId,
    name: &str,
    initial: &Slot,
) -> Option<Slot> {
    let entry = offered(machine, owner, name, initial)?;
    let value = machine.node(entry).slot(VALUE).clone();
    let returns = match Standing::of(machine.node(entry)) {
        Standing::Valid => true,
        // Other values may refer to the object, so it stays if the initial value has not changed.
        Standing::Initial => {
            fingerprint(machine, new, &value) == fingerprint(machine, new, initial)
        }
        Standing::Doubtful => value == *initial,
    };
    if !returns {
        return None;
    }
    machine.node_mut(entry).word = RETURNED;
    Some(value)
}

/// Discards the entries that satisfy `is_affected` and whose value is one of `nodes`.
pub(super) fn discard(
    graph: &mut Graph,
    nodes: &BTreeSet<u32>,
    is_affected: fn(&HeapNode) -> bool,
) {
    let holders = graph
        .nodes
        .iter()
        .filter_map(|node| graph.node(holder_of(node)?));
    let entries = holders.flat_map(|holder| holder.properties.iter());
    let entries: Vec<HeapId> = entries.filter_map(|entry| entry.value.as_node()).collect();
    for id in entries {
        if let Some(entry) = graph.node_mut(id)
            && is_affected(entry)
            && entry
                .slot(VALUE)
                .reference()
                .is_some_and(|value| nodes.contains(&value.index()))
        {
            entry.word = DISCARDED;
        }
    }
}

type Changes = BTreeSet<(DifferenceKind, String)>;

/// Removes the entries that have returned or are discarded, and reports all changes.
pub(super) fn settle(graph: &mut Graph) -> Vec<Difference> {
    let mut changes = Changes::new();
    for at in 0..graph.nodes.len() {
        settle_owner(graph, at, &mut changes);
    }
    changes.into_iter().map(describe).collect()
}

fn settle_owner(graph: &mut Graph, at: usize, changes: &mut Changes) -> Option<()> {
    let holder = holder_of(graph.nodes.get(at)?)?;
    let properties = graph.node(holder)?.properties.clone();
    let mut rest = HeapNode::new(Class::Record, None);
    for property in properties.iter() {
        let entry = graph.node_mut(property.value.as_node()?)?;
        let state = std::mem::replace(&mut entry.word, STORED);
        if matches!(state, STORED | ADDED) {
            rest.properties
                .insert(&property.key, property.value.clone(), Attributes::ALL);
        }
        let kind = match state {
            STORED => continue,
            ADDED => DifferenceKind::SetAside,
            RETURNED => DifferenceKind::Returned,
            _ => DifferenceKind::Discarded,
        };
        changes.insert((kind, name_of(&property.key)?));
    }
    if rest.properties.is_empty() {
        graph
            .nodes
            .get_mut(at)?
            .properties
            .remove(holder_key().slot());
    }
    *graph.node_mut(holder)? = rest;
    Some(())
}

pub(super) fn name_of(key: &Slot) -> Option<String> {
    Key::of_entry(key).to_text().map(|name| name.to_string())
}

/// Reports the values that are set aside or return if one heap replaces another.
pub(crate) fn aside_changes(before: Option<&Tasks>, after: Option<&Tasks>) -> Vec<Difference> {
    fn names(tasks: &Tasks) -> BTreeSet<String> {
        let holders = tasks
            .image
            .nodes()
            .filter_map(|node| tasks.node(holder_of(node)?));
        let entries = holders.flat_map(|holder| holder.properties.iter());
        entries.filter_map(|entry| name_of(&entry.key)).collect()
    }
    let before = before.map(names).unwrap_or_default();
    let after = after.map(names).unwrap_or_default();
    let added = after
        .difference(&before)
        .map(|name| (DifferenceKind::SetAside, name.clone()));
    let returned = before
        .difference(&after)
        .map(|name| (DifferenceKind::Returned, name.clone()));
    added.chain(returned).map(describe).collect()
}

fn describe((kind, name): (DifferenceKind, String)) -> Difference {
    let (did, would) = match kind {
        DifferenceKind::SetAside => (
            "keeps its value for code that declares it again",
            "does not have it",
        ),
        DifferenceKind::Returned => (
            "has not updated it since the rollback",
            "gets that value instead of the initial one",
        ),
        _ => (
            "has a value from code that was rolled back",
            "computes it in `migrate`, has another initial value, or lacks its type, version, class or function",
        ),
    };
    Difference::new(kind, format!("`{name}`"), did, would)
}
