//! Reads and writes the record of a try. `runtime/api/retries/records.ts` describes its properties.

use crate::tasks::turn::tries::{property, set};
use crate::tasks::turn::writes::scopes_from;
use js::data::value::HeapId;
use js::image::layout::scope;
use js::image::{Class, HeapNode, Payload, Slot};
use js::machine::Machine;

const CHANGED_AT: &str = "changedAt";
pub(super) const LIBRARY_CHANGE_AT: &str = "libraryChangeAt";
pub(super) const WRITES: &str = "writes";
/// The set of the nodes that are younger than a try, and that it has written after other code has had a chance to run.
pub(super) const WRITTEN: &str = "written";

/// One execution of a step's function.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Try {
    pub(super) scope: HeapId,
    pub(super) record: HeapId,
}

impl Try {
    pub(super) fn of(machine: &Machine<'_>, record: HeapId) -> Option<Try> {
        let scope = property(machine, record, "scope")?.as_node()?;
        Some(Try { scope, record })
    }

    /// Iterates over the tries around a scope, innermost first. Those of earlier releases record no changes.
    pub(super) fn around<'m>(
        machine: &'m Machine<'_>,
        first: Option<HeapId>,
    ) -> impl Iterator<Item = Try> + 'm {
        scopes_from(machine, first).filter_map(|id| {
            let task = machine.node(id).slot(scope::TASK).as_node()?;
            let record = property(machine, task, "attempt")?.as_node()?;
            property(machine, record, CHANGED_AT)?;
            // A saga or an item of `forEach` inside a step has the same record, in a younger scope.
            Try::of(machine, record).filter(|it| it.scope == id)
        })
    }

    pub(super) fn is_younger_than(self, index: u32) -> bool {
        index < self.scope.index()
    }

    pub(super) fn node(self, machine: &Machine<'_>, name: &str) -> Option<HeapId> {
        property(machine, self.record, name)?.as_node()
    }

    /// Returns whether a change would be its first, and has not been allowed.
    pub(super) fn is_unchanged(self, machine: &Machine<'_>) -> bool {
        property(machine, self.record, CHANGED_AT) == Some(&Slot::Null)
    }

    pub(super) fn note_change(self, machine: &mut Machine<'_>, location: Slot) {
        if self.is_unchanged(machine) {
            set(machine, self.record, CHANGED_AT, location);
        }
    }

    pub(super) fn has_member(self, machine: &Machine<'_>, name: &str, id: HeapId) -> bool {
        let members = self
            .node(machine, name)
            .and_then(|it| machine.node(it).entries());
        members.is_some_and(|it| it.get(&reference_to(machine, id)).is_some())
    }

    /// Adds a node to one of its sets, which the first call creates. They keep no node alive.
    pub(super) fn add_member(self, machine: &mut Machine<'_>, name: &str, id: HeapId) {
        let members = self.node(machine, name).unwrap_or_else(|| {
            let empty = HeapNode::new(Class::WeakSet, None);
            let empty = empty.with_payload(Payload::Entries(Box::default()));
            let members = machine.heap.nodes.add(empty, false);
            set(machine, self.record, name, Slot::Node(members));
            members
        });
        let member = reference_to(machine, id);
        if let Some(entries) = machine.heap.nodes.get_mut(members).entries_mut() {
            entries.insert(member, Slot::Undefined);
        }
    }

    /// Returns one of its lists.
    pub(super) fn entries<const N: usize>(
        self,
        machine: &Machine<'_>,
        name: &str,
    ) -> Vec<[Slot; N]> {
        let list = self.node(machine, name).map(|it| &machine.node(it).slots);
        let slots = list.map_or(Vec::new(), |it| it.to_vec(0..it.len()));
        slots.as_chunks().0.to_vec()
    }

    /// Adds slots to one of its lists, which the first call creates.
    pub(super) fn append<const N: usize>(
        self,
        machine: &mut Machine<'_>,
        name: &str,
        slots: [Slot; N],
    ) {
        if let Some(list) = self.node(machine, name) {
            return machine.heap.nodes.get_mut(list).slots.append(slots.into());
        }
        let list = HeapNode::internal(Class::Record, slots);
        let list = machine.heap.nodes.add(list, false);
        set(machine, self.record, name, Slot::Node(list));
    }
}

pub(super) fn reference_to(machine: &Machine<'_>, id: HeapId) -> Slot {
    match machine.node(id).class {
        Class::Variable => Slot::Variable(id),
        _ => Slot::Node(id),
    }
}
