//! Arranges the fields of relinked objects: applies the result of `revert`, sets aside those that the class lacks, and
//! offers those that it has gained.

use std::collections::BTreeMap;

use super::super::Side;
use super::super::bodies::Renames;
use super::super::plan::{BRAND, Field, Reversal, TaskPlan};
use super::super::relink::{Heap, Instance};
use super::super::script::Unit;
use super::aside::Standing;
use super::graph::{Graph, holder_of};
use super::initial::InitialFields;
use super::lineage::version;
use super::origins::{Initialiser, Mentions, count_accesses};
use super::{aside, revert};
use crate::program::WorkerDefinition;
use crate::protocol::migration::Blocker;
use js::data::value::HeapId;
use js::image::{Attributes, Key, Slot};

/// The result of `convert` in `reverts.ts`.
struct Reverted {
    changed: BTreeMap<String, Slot>,
    /// The fields from which `revert` has computed others.
    consumed: BTreeMap<String, Slot>,
}

impl Reverted {
    fn of(graph: &Graph, object: HeapId) -> Option<Reverted> {
        let holder = graph.node(holder_of(graph.node(object)?)?)?;
        let result = graph.node(holder.slot(revert::RESULT).as_node()?)?;
        let part = |name: &str| -> Option<BTreeMap<String, Slot>> {
            let part = graph.node(result.properties.get(&name.into())?.value.as_node()?)?;
            let entries = part.properties.iter();
            entries
                .map(|entry| Some((aside::name_of(&entry.key)?, entry.value.clone())))
                .collect()
        };
        Some(Reverted {
            changed: part("changed")?,
            consumed: part("consumed")?,
        })
    }
}

struct Arranger<'a> {
    graph: &'a mut Graph,
    plan: &'a TaskPlan,
    renames: &'a Renames,
    old: &'a WorkerDefinition,
    new: &'a WorkerDefinition,
    root: HeapId,
    old_unit: Unit<'a>,
    new_unit: Unit<'a>,
    initial: &'a InitialFields,
    /// The names in the `migrate` function that runs in this move.
    migrate: Mentions,
    /// The names in the `migrate` function that this move reverts.
    undone: Mentions,
}

pub(super) fn arrange(
    graph: &mut Graph,
    heap: &mut Heap<'_>,
    sides: [Side<'_>; 2],
    [old_unit, new_unit]: [Unit<'_>; 2],
    plan: &TaskPlan,
    reversal: Option<&Reversal>,
    initial: &InitialFields,
) -> Result<(), Blocker> {
    let none = Renames::new();
    let mut arranger = Arranger {
        graph,
        plan,
        renames: plan.checks.as_ref().map_or(&none, |checks| &checks.renames),
        old: sides[0].1,
        new: sides[1].1,
        root: heap.root,
        old_unit,
        new_unit,
        initial,
        migrate: plan
            .conversion
            .map(|_| Mentions::of(new_unit, sides[1].1))
            .unwrap_or_default(),
        undone: reversal
            .and_then(|it| it.revert.as_ref())
            .map(|_| Mentions::of(old_unit, sides[0].1))
            .unwrap_or_default(),
    };
    let mut awaits_revert = reversal.is_some_and(|reversal| reversal.revert.is_some());
    for instance in &mut heap.instances {
        let missing = arranger.offer(instance);
        match (Reverted::of(arranger.graph, instance.object), reversal) {
            (Some(reverted), _) => {
                arranger.apply(instance, reverted, &missing)?;
                arranger.set_aside(instance, |_| true)?;
                awaits_revert = false;
            }
            (None, Some(reversal)) => {
                // A field that disappears while another appears may have been renamed or converted.
                let is_root = instance.object == arranger.root;
                let is_certain = missing.is_empty() && !(is_root && plan.conversion.is_some());
                arranger.set_aside(instance, |name| {
                    is_certain || is_root && reversal.added.contains(name)
                })?;
            }
            (None, None) => {}
        }
    }
    if awaits_revert {
        let reason = "the constructor has returned an object of another class";
        return Err(Blocker::Incompatible(reason.to_owned()));
    }
    Ok(())
}

/// Returns the values that have the version from which `migrate` converts, so that it can convert them too.
pub(super) fn give_to_migrate(graph: &mut Graph, heap: &Heap<'_>, plan: &TaskPlan) {
    let root = heap
        .instances
        .iter()
        .find(|instance| instance.object == heap.root);
    let Some((root, (_, from))) = root.zip(plan.conversion) else {
        return;
    };
    for field in &root.class.fields {
        if let Some(entry) = aside::entry_mut(graph, root.object, &field.name)
            && entry.word == aside::OFFERED
            && aside::has_version(entry, from)
            && Standing::of(entry) == Standing::Valid
        {
            entry.word = aside::RETURNED;
            let value = entry.slot(aside::VALUE).clone();
            define(graph, root.object, &field.key(), value);
        }
    }
}

fn define(graph: &mut Graph, object: HeapId, key: &Key, value: Slot) {
    let attributes = if key.is_private() {
        Attributes::WRITABLE
    } else {
        Attributes::ALL
    };
    if let Some(node) = graph.node_mut(object) {
        node.properties.insert(key.slot(), value, attributes);
    }
}

impl Arranger<'_> {
    fn is_transient(&self, worker: &WorkerDefinition, object: HeapId, name: &str) -> bool {
        let options = worker.field_options().filter(|_| object == self.root);
        options.is_some_and(|options| options.transient.iter().any(|other| other == name))
    }

    /// Offers the values that are set aside to the new fields. Returns the fields that have no value from anywhere.
    fn offer<'p>(&mut self, instance: &Instance<'p>) -> Vec<&'p Field> {
        let object = instance.object;
        let class = instance.class;
        let mut missing = Vec::new();
        for field in class
            .fields
            .iter()
            .filter(|field| field.is_new && field.name != BRAND)
        {
            let name = field.name.as_str();
            for (former, present) in self.renames {
                if present == name && class.fields.iter().all(|other| other.name != *former) {
                    aside::rename(self.graph, object, former, name);
                }
            }
            let node = self.graph.node(object);
            let needs_value = field.renames.is_none()
                && node.is_some_and(|node| node.properties.get(field.key().slot()).is_none())
                && !self.is_transient(self.old, object, name)
                && !self.is_transient(self.new, object, name);
            let is_offered = self.offer_entry(object, name, needs_value);
            if needs_value && !is_offered {
                missing.push(field);
            }
        }
        missing
    }

    /// Offers or discards the value that is set aside for a field. Returns whether it is offered.
    fn offer_entry(&mut self, object: HeapId, name: &str, needs_value: bool) -> bool {
        let Some(entry) = aside::entry_mut(self.graph, object, name) else {
            return false;
        };
        let was = version(self.old);
        let is = version(self.new);
        let is_root = object == self.root;
        let has_other_version = !aside::has_version(entry, was) && !aside::has_version(entry, is);
        if is_root && was <= is && has_other_version && Standing::of(entry) == Standing::Valid {
            Standing::Doubtful.store(entry);
        }
        // `migrate` may set a field for only some instances, and leave the others with its initial value.
        let is_computed = self.migrate.contains(name);
        let fits = match Standing::of(entry) {
            Standing::Doubtful if self.migrate.read.contains(name) => {
                Standing::Valid.store(entry);
                aside::set_version(entry, was);
                true
            }
            Standing::Initial if self.migrate.read.contains(name) => {
                Standing::Valid.store(entry);
                aside::has_version(entry, was)
            }
            Standing::Doubtful | Standing::Initial => !is_computed,
            Standing::Valid => {
                aside::has_version(entry, is) && !is_computed
                    || aside::has_version(entry, was) && was < is && (is_root || !is_computed)
            }
        };
        let is_offered = needs_value && fits;
        entry.word = if is_offered {
            aside::OFFERED
        } else {
            aside::DISCARDED
        };
        is_offered
    }

    fn standing(&self, object: HeapId, name: &str, value: &Slot) -> Standing {
        if object != self.root {
            return Standing::Valid;
        }
        match Initialiser::of(self.old_unit, self.old, name) {
            Some(it) if it.is_constant(value) => Standing::Initial,
            Some(it) if it.reads_this() && !self.undone.contains(name) => Standing::Doubtful,
            Some(it) if !it.reads_this() && self.initial.names.contains(name) => Standing::Initial,
            _ => Standing::Valid,
        }
    }

    /// Sets aside a field that `revert` has read, unless a later deploy computes it again. Its value may have passed
    /// into other fields, or only have selected a formula.
    fn set_consumed_aside(&mut self, object: HeapId, name: &str, value: Slot) {
        let is_read = self.undone.read.contains(name);
        if self.undone.contains(name) && !is_read
            || self.is_transient(self.old, object, name)
            || self.standing(object, name, &value) == Standing::Initial
        {
            return;
        }
        aside::add(self.graph, object, name, value, version(self.old));
        if let Some(entry) = aside::entry_mut(self.graph, object, name) {
            Standing::Doubtful.store(entry);
            // The same `migrate` would take the stale value without a decision, as in `old.cents ?? old.euros * 100`.
            if is_read {
                entry.word = aside::DISCARDED;
            }
        }
    }

    /// Gives the worker's object the result of `revert`, which must have the `missing` fields.
    fn apply(
        &mut self,
        instance: &mut Instance<'_>,
        reverted: Reverted,
        missing: &[&Field],
    ) -> Result<(), Blocker> {
        let object = instance.object;
        let fields = &instance.class.fields;
        let mut missing = missing.to_vec();
        let declared = |name: &str| fields.iter().rfind(|field| field.name == name);
        for (name, value) in reverted.changed {
            let is_unset = value == Slot::Undefined;
            instance.removed.retain(|(other, _)| *other != name);
            match declared(&name).or_else(|| declared(self.renames.get(&name)?)) {
                Some(field) => {
                    missing.retain(|other| other.name != field.name);
                    instance
                        .removed
                        .retain(|(other, _)| field.renames.as_deref() != Some(*other));
                    let is_initialised = self.is_transient(self.new, object, &field.name)
                        || is_unset && field.is_new && field.renames.is_none();
                    if !is_initialised {
                        define(self.graph, object, &field.key(), value);
                    }
                }
                None if reverted.consumed.contains_key(&name) => {}
                None if name.starts_with('#')
                    || instance
                        .class
                        .removed
                        .iter()
                        .any(|(other, _)| *other == name) =>
                {
                    if !is_unset {
                        aside::add(self.graph, object, &name, value, version(self.new));
                    }
                }
                None => define(self.graph, object, &Key::from(name.as_str()), value),
            }
        }
        for (name, value) in std::mem::take(&mut instance.removed) {
            let is_renamed = fields
                .iter()
                .any(|field| field.renames.as_deref() == Some(name));
            if reverted.consumed.contains_key(name) && !is_renamed {
                self.set_consumed_aside(object, name, value);
            } else {
                instance.removed.push((name, value));
            }
        }
        missing.first().map_or(Ok(()), |field| {
            let problem = format!("`revert` does not return the field `{}`", field.name);
            Err(revert::refusal(&problem, version(self.old)))
        })
    }

    /// Fails if an added field has taken over from one that the earlier code uses, which has therefore become stale.
    /// It has if it was computed from that field, no longer agrees with it, and the code uses that field less.
    fn check_takeover(&self, instance: &Instance<'_>, name: &str) -> Result<(), Blocker> {
        if instance.object != self.root || self.initial.names.contains(name) {
            return Ok(());
        }
        let initialiser = Initialiser::of(self.old_unit, self.old, name);
        let Some(initialiser) = initialiser.filter(Initialiser::reads_this) else {
            return Ok(());
        };
        for field in &instance.class.fields {
            let source = field.renames.as_ref().unwrap_or(&field.name);
            if initialiser.mentions(source)
                && count_accesses(self.old_unit, source)
                    < count_accesses(self.new_unit, &field.name)
            {
                return Err(Blocker::Failed(format!(
                    "the field `{name}` has replaced `{source}` and has changed since, so `{source}` is stale; deploy \
                     the earlier code with `version: {}` and a `migrate` that converts `{name}` back if `old` has it",
                    version(self.old).saturating_add(1)
                )));
            }
        }
        Ok(())
    }

    /// Sets aside the fields that the new class has no use for and that satisfy `is_added`.
    fn set_aside(
        &mut self,
        instance: &mut Instance<'_>,
        is_added: impl Fn(&str) -> bool,
    ) -> Result<(), Blocker> {
        for (name, value) in std::mem::take(&mut instance.removed) {
            let mut fields = instance.class.fields.iter();
            let is_used = name == BRAND
                || fields.any(|field| field.name == name || field.renames.as_deref() == Some(name));
            if !is_used && self.is_transient(self.old, instance.object, name) {
                continue;
            }
            if is_used || self.plan.accepted.lost || !is_added(name) {
                instance.removed.push((name, value));
            } else {
                self.check_takeover(instance, name)?;
                let standing = self.standing(instance.object, name, &value);
                aside::add(self.graph, instance.object, name, value, version(self.old));
                if let Some(entry) = aside::entry_mut(self.graph, instance.object, name) {
                    standing.store(entry);
                }
            }
        }
        Ok(())
    }
}
