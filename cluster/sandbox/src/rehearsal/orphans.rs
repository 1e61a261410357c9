//! Finds stored data that still exists after a deploy, but that the new code passes over for an empty replacement.

use std::collections::BTreeSet;

use cluster::ProgramId;
use cluster::shard::GENERATED_KEY_PREFIX;
use vm::observation::{Lookup, Read};

use super::finding::Finding;
use super::outcome::{Output, Reader};
use super::rules::Comparison;
use super::scenes::Cue;
use super::scripts::worker_of;

type Lookups = BTreeSet<(ProgramId, Lookup)>;

/// Iterates over the lookups of keys that the `others` never seek in the same collection.
fn lookups_beyond<'a>(
    lookups: &'a Lookups,
    others: &'a Lookups,
) -> impl Iterator<Item = &'a (ProgramId, Lookup)> {
    let sought = BTreeSet::from_iter(others.iter().map(|(_, it)| (&it.collection, &it.key)));
    lookups
        .iter()
        .filter(move |(_, it)| !sought.contains(&(&it.collection, &it.key)))
}

impl Comparison<'_> {
    pub(super) fn orphan(&self) -> Option<Finding> {
        let mixed = self.mixed;
        // A borrowed argument in an outdated form can lead anywhere.
        let is_derailed = self.has_outdated_arguments()
            || mixed.ruins.len() > self.old.ruins.len()
            || mixed.bugs.values().any(|it| !it.is_doubtful);
        if is_derailed || mixed.is_cut && !self.old.is_cut {
            return None;
        }
        if mixed.is_cut {
            return self.orphaned_actor();
        }
        (self.orphaned_actor())
            .or_else(|| self.orphaned_entry())
            .or_else(|| self.orphaned_field())
    }

    /// Finds an entry of a stored collection for which the new code computes another key.
    fn orphaned_entry(&self) -> Option<Finding> {
        self.mixed.lookups.iter().find_map(|(reader, mixed)| {
            let (old, instance) = (self.old.lookups.get(reader)?, &reader.instance);
            let worker = worker_of(instance);
            let mut lost = lookups_beyond(old, mixed).filter(|(_, it)| it.is_found);
            let (program, miss) = lost.find_map(|(_, hit)| {
                lookups_beyond(mixed, old).find(|(_, it)| !it.is_found && it.collection == hit.collection)
            })?;
            let place = self.scripts.place(*program, miss.offset);
            (!self.scripts.accepts_old_values(worker)).then(|| Finding {
                cause: place.clone(),
                problem: format!("{worker} seeks another key at {place} than the one under which {instance} has stored an entry"),
                effect: None,
                remedy: format!(
                    "seek both keys, or convert the stored ones with `version` and `migrate`; if those entries are to be \
                     ignored, only raise the option `version` of {worker}"
                ),
            })
        })
    }

    /// Finds an actor whose callers now compute another key.
    fn orphaned_actor(&self) -> Option<Finding> {
        let caller = self.scene.instance.name();
        self.holders.iter().find_map(|holder| {
            let (existing, worker) = (holder.address.to_string(), holder.address.name());
            let is_passed_over = self.old.instances.contains(&existing)
                && !self.mixed.instances.contains(&existing)
                && self.scripts.program(holder.program)?.is_actor(worker);
            let mut others = self.mixed.instances.difference(&self.old.instances);
            let other = others.find(|it| {
                it.split_once('/').is_some_and(|(name, key)| {
                    name == worker && !key.starts_with(GENERATED_KEY_PREFIX) && key != "undefined"
                })
            })?;
            let is_waived = [caller, worker].map(|it| self.scripts.raises_version(it));
            (is_passed_over && !is_waived.contains(&true)).then(|| Finding {
                cause: format!("the keys of {worker}"),
                problem: format!("{caller} would reach {other} instead of {existing}, which has the data"),
                effect: None,
                remedy: format!(
                    "keep the keys of existing instances; if their data is to be left behind, raise the option `version` of {worker}"
                ),
            })
        })
    }

    /// Finds a getter whose value changes because it reads a new field in place of a stored one.
    fn orphaned_field(&self) -> Option<Finding> {
        if !matches!(self.scene.cue, Cue::Time) {
            return None;
        }
        self.mixed.reads.iter().find_map(|(reader, mixed)| {
            let Reader { instance, getter } = reader;
            let (worker, key) = (worker_of(instance), (instance.clone(), Output::Getter(getter.clone()?)));
            if self.old.outputs.get(&key)? == self.mixed.outputs.get(&key)? || self.scripts.accepts_old_values(worker) {
                return None;
            }
            let is_dropped = |read: &&Read| mixed.iter().all(|(_, it)| it.name != read.name);
            let mut dropped = self.old.reads.get(reader)?.iter().map(|(_, it)| it).filter(is_dropped);
            dropped.find_map(|stored| {
                let gone = stored.name.as_ref().filter(|it| stored.shape.contains(it))?;
                let (program, read) = mixed.iter().find(|(_, read)| {
                    let is_added = |name| read.shape.contains(name) && !stored.shape.contains(name);
                    read.name.as_ref().is_some_and(is_added) && stored.shape.iter().all(|it| read.shape.contains(it))
                })?;
                let (added, place) = (read.name.as_ref()?, self.scripts.place(*program, read.offset));
                Some(Finding {
                    cause: gone.clone(),
                    problem: format!("{worker} reads the new field `{added}` at {place}, but {instance} has its data in `{gone}`"),
                    effect: Some(format!("the {} of {instance} would change", key.1)),
                    remedy: format!(
                        "compute `{added}` with a new `version` and `migrate`; if `{gone}` is to be ignored, only raise `version`"
                    ),
                })
            })
        })
    }
}
