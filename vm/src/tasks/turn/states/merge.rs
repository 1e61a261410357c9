//! Combines an inherited state with the object that the new run has initialised for it.
//!
//! The initial object keeps its identity and receives the inherited contents, because the closures and timers of the
//! new run refer to it.

use std::collections::{BTreeMap, BTreeSet};

use super::declared_private_names;
use super::objects::Objects;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::{Attributes, INTRINSICS_MAX, Key, Slot};
use js::machine::Machine;

impl Objects {
    /// Replaces the values that were dropped with those at the same property path of the initial object.
    pub(super) fn fill(
        &mut self,
        machine: &mut Machine<'_>,
        root: HeapId,
        initial: HeapId,
    ) -> Result<(), Trap> {
        let mut open = vec![(root, initial)];
        let mut moves = BTreeMap::new();
        let mut seen = BTreeSet::from([root.index(), initial.index()]);
        while let Some((kept, new)) = open.pop() {
            for entry in machine.node(new).properties.iter() {
                let part = machine.node(kept).properties.get(&entry.key);
                let parts = part
                    .and_then(|part| part.value.as_node())
                    .zip(entry.value.as_node());
                open.extend(parts.filter(|(kept, new)| {
                    self.correspond(machine, *kept, *new)
                        && seen.insert(kept.index())
                        && seen.insert(new.index())
                }));
            }
            let Some(losses) = self.losses.get_mut(&kept.index()) else {
                continue;
            };
            let mut has_objects = losses.is_emptied;
            for key in std::mem::take(&mut losses.keys) {
                if let Some(entry) = machine.node(new).properties.get(&key).cloned() {
                    has_objects |= entry.value.as_node().is_some();
                    let attributes = entry.attributes();
                    machine
                        .node_mut(kept)
                        .properties
                        .insert(&key, entry.value, attributes);
                }
            }
            // A closure among the new values refers to the initial object, so that must become the inherited one.
            if has_objects && kept != root {
                if !losses.is_emptied {
                    *machine.node_mut(new) = machine.node(kept).clone();
                    self.inherited.insert(new.index());
                }
                moves.insert(kept.index(), new);
            }
        }
        if moves.is_empty() {
            Ok(())
        } else {
            self.redirect(machine, &moves)
        }
    }

    /// Returns whether an object that the new run has created can stand for an inherited one.
    fn correspond(&self, machine: &Machine<'_>, kept: HeapId, new: HeapId) -> bool {
        let kind = |id| (machine.node(id).class, machine.node(id).prototype);
        self.inherited.contains(&kept.index())
            && !self.inherited.contains(&new.index())
            && new.index() as usize >= machine.heap.nodes.base().nodes.len()
            && kind(kept) == kind(new)
    }

    /// Gives the initial object the contents of `source`, which is `root` or the result of converting it. An instance
    /// of a class keeps its class, and the fields that `source` lacks.
    pub(super) fn merge(
        &mut self,
        machine: &mut Machine<'_>,
        root: Option<HeapId>,
        source: HeapId,
        initial: HeapId,
    ) -> Result<(), Trap> {
        let original = root.filter(|root| self.inherited.contains(&root.index()));
        if let Some(root) = original {
            self.redirect(machine, &BTreeMap::from([(root.index(), initial)]))?;
        }
        let mut node = machine.node(source).clone();
        let new = machine.node(initial);
        if new
            .prototype
            .is_some_and(|id| id.index() as usize >= INTRINSICS_MAX)
        {
            let declared = declared_private_names(machine, new.prototype);
            let mut fields = new.properties.clone();
            // `migrate` cannot read private fields, so they carry over unless it sets them.
            let hidden = original
                .into_iter()
                .flat_map(|root| machine.node(root).properties.iter());
            let hidden = hidden.filter(|entry| Key::of_entry(&entry.key).is_private());
            let (named, others): (Vec<_>, Vec<_>) = (node.properties.iter()).partition(|entry| {
                entry
                    .key
                    .as_text()
                    .is_some_and(|name| name.unit_at(0) == Some(u16::from(b'#')))
            });
            for entry in hidden.chain(others) {
                fields.insert(&entry.key, entry.value.clone(), entry.attributes());
            }
            for entry in named {
                let key = Key::of_entry(&entry.key);
                if let Some((_, name)) = declared.iter().find(|(name, _)| key.is(name)) {
                    fields.insert(
                        &Slot::Symbol(*name),
                        entry.value.clone(),
                        Attributes::WRITABLE,
                    );
                } else if original.is_none_or(|root| root == source) {
                    fields.insert(&entry.key, entry.value.clone(), entry.attributes());
                }
            }
            node.prototype = new.prototype;
            node.properties = fields;
        }
        *machine.node_mut(initial) = node;
        self.inherited.insert(initial.index());
        Ok(())
    }
}
