//! Checks that the `migrate` function of an actor or a workflow class has lost no data by an oversight.
//!
//! The check compares the values of each instance, so a conversion that does no harm needs no decision.

use std::mem::discriminant;

use super::Side;
use super::fingerprint::fingerprint;
use super::matching::{is_same_code, repeated_conversion};
use super::plan::{BRAND, Field, TaskPlan};
use super::relink::Instance;
use super::reversal::{InitialFields, Mentions, migrate_text};
use super::script::Unit;
use crate::protocol::TurnContext;
use crate::protocol::migration::{AcceptedRisks, Blocker};
use crate::tasks::Tasks;
use js::image::Slot;
use js::machine::Machine;

pub(super) struct ConversionCheck<'a> {
    new: Unit<'a>,
    accepted: AcceptedRisks,
    /// The stored version.
    version: u32,
    /// Whether the program that the instance leaves has the same `migrate`.
    is_repeated: bool,
    mentions: Mentions,
    /// The removed fields that hold no data.
    pub(super) initial: InitialFields,
}

/// A field that both classes have, before the conversion.
pub(super) struct KeptField<'p> {
    field: &'p Field,
    was_nan: bool,
    /// Present if the conversion is repeated, and so must not change the field.
    fingerprint: Option<u64>,
}

fn value_of(machine: &Machine<'_>, instance: &Instance<'_>, field: &Field) -> Slot {
    let properties = &machine.node(instance.object).properties;
    let entry = properties.get(field.key().slot());
    entry.map(|it| it.value.clone()).unwrap_or_default()
}

fn is_nan(value: &Slot) -> bool {
    value.as_number().is_some_and(f64::is_nan)
}

impl<'a> ConversionCheck<'a> {
    /// Returns `None` if the plan has no conversion that is checked.
    pub(super) fn of(
        [before, after]: [Side<'_>; 2],
        (old, new): (Unit<'_>, Unit<'a>),
        plan: &TaskPlan,
        tasks: &Tasks,
        context: &TurnContext<'_>,
    ) -> Option<Self> {
        let (migrate, version) = plan.conversion.filter(|_| {
            context.semantics.initialises_in_migrations() && new.program.rules().has_workflows()
        })?;
        let former = old.roots(before.1).1.and_then(|id| old.function_of(id));
        // This runs for each instance, and the texts are cheaper to compare.
        let is_repeated = migrate_text(old, before.1) == migrate_text(new, after.1)
            && former
                .zip(new.function_of(migrate))
                .is_some_and(|(was, is)| is_same_code([old, new], [was, is]));
        Some(ConversionCheck {
            new,
            accepted: plan.accepted,
            version,
            is_repeated,
            mentions: Mentions::of(new, after.1),
            initial: InitialFields::of(old, before.1, plan, tasks, context),
        })
    }

    /// Records the fields before `migrate` runs, which may modify their objects.
    pub(super) fn observe<'p>(
        &self,
        machine: &Machine<'_>,
        instance: &Instance<'p>,
    ) -> Vec<KeptField<'p>> {
        let kept = instance
            .class
            .fields
            .iter()
            .filter(|it| !it.is_new && !self.accepted.shape);
        kept.map(|field| {
            let value = value_of(machine, instance, field);
            KeptField {
                field,
                was_nan: is_nan(&value),
                fingerprint: self
                    .is_repeated
                    .then(|| fingerprint(machine, self.new, &value)),
            }
        })
        .collect()
    }

    /// Fails if `migrate` has converted a field that already had the new format.
    pub(super) fn check_kept(
        &self,
        machine: &Machine<'_>,
        instance: &Instance<'_>,
        kept: &[KeptField<'_>],
    ) -> Result<(), Blocker> {
        for before in kept {
            let name = &before.field.name;
            let value = value_of(machine, instance, before.field);
            if before
                .fingerprint
                .is_some_and(|it| it != fingerprint(machine, self.new, &value))
            {
                return Err(repeated_conversion(
                    &format!("the field `{name}`"),
                    self.version,
                ));
            }
            if is_nan(&value) && !before.was_nan {
                return Err(Blocker::Failed(format!(
                    "`migrate` sets the field `{name}` to NaN; make it read only the fields that version {} has",
                    self.version
                )));
            }
        }
        Ok(())
    }

    /// Fails if a dropped value may belong in one of the `initialised` fields, which `migrate` has not set.
    pub(super) fn check_dropped(
        &self,
        machine: &Machine<'_>,
        instance: &Instance<'_>,
        initialised: &[&Field],
    ) -> Result<(), Blocker> {
        let fields = &instance.class.fields;
        let is_dropped = |name: &str| {
            name != BRAND
                && !self.accepted.lost
                && !self.initial.names.contains(name)
                && !self.mentions.read.contains(name)
                && !self.mentions.deleted.contains(name)
                && fields
                    .iter()
                    .all(|it| it.name != name && it.renames.as_deref() != Some(name))
        };
        let is_added = |name: &str| {
            name != BRAND
                && !self.mentions.contains(name)
                && instance
                    .class
                    .removed
                    .iter()
                    .all(|(other, _)| other != name)
        };
        for (old, value) in instance.removed.iter().filter(|(name, _)| is_dropped(name)) {
            let successor = initialised.iter().find(|field| {
                is_added(&field.name)
                    && self.could_replace(machine, value, &value_of(machine, instance, field))
            });
            if let Some(Field { name, .. }) = successor {
                return Err(Blocker::Failed(format!(
                    "`migrate` drops the field `{old}` without reading it, and does not set the new field `{name}`; if \
                     it was renamed, add the option `formerly: {{ \"{name}\": \"{old}\" }}`, and otherwise set \
                     `{name}` in `migrate`"
                )));
            }
        }
        Ok(())
    }

    /// Returns whether a value fits a field with this `initial` one, and differs from that.
    fn could_replace(&self, machine: &Machine<'_>, value: &Slot, initial: &Slot) -> bool {
        let is_nothing = |slot: &Slot| matches!(slot, Slot::Undefined | Slot::Null);
        let kind = |slot: &Slot| {
            (
                discriminant(slot),
                slot.as_node().map(|id| machine.node(id).class),
            )
        };
        !is_nothing(value)
            && (is_nothing(initial) || kind(value) == kind(initial))
            && fingerprint(machine, self.new, value) != fingerprint(machine, self.new, initial)
    }
}
