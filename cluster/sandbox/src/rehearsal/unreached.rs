//! Finds lost reads in the code that no scene has reached.
//!
//! This is the rehearsal's only guess: a function that has ceased to use one name and uses a new one is taken to have renamed it.
//! That matters only if an old value with the former name can reach the function.

use std::collections::BTreeSet;

use cluster::ProgramId;
use compiler::{Outline, Replacement, Unit};

use super::finding::{Finding, Origin};
use super::outcome::Outcome;
use super::rules::Comparison;
use super::scripts::Scripts;
use super::world::Holder;

/// The evidence of the scenes about each unit of the sources.
#[derive(Default)]
pub(super) struct Coverage {
    /// The properties that units have found in Old, each with whether it was in a value from before the deploy.
    found: BTreeSet<(String, String, bool)>,
    /// The units of the new programs that have run.
    reached: BTreeSet<String>,
}

/// Returns whether an object with these keys would be misread.
fn is_outdated<'a>(replacement: &Replacement, keys: impl IntoIterator<Item = &'a String>) -> bool {
    let keys = BTreeSet::from_iter(keys);
    replacement.siblings.as_ref().is_some_and(|siblings| {
        keys.contains(&replacement.gone)
            && !keys.contains(&replacement.added)
            && (siblings.is_empty() || siblings.iter().any(|it| keys.contains(it)))
    })
}

/// Returns whether the code of a worker creates a value with the former name.
fn creates(outline: &Outline, worker: &str, replacement: &Replacement) -> bool {
    let has_value = |unit: &Unit| match replacement.siblings {
        Some(_) => unit
            .literals
            .iter()
            .any(|keys| is_outdated(replacement, keys)),
        None => unit.texts.contains(&replacement.gone),
    };
    outline
        .units
        .values()
        .any(|unit| unit.workers.contains(worker) && has_value(unit))
}

fn holds(holder: &Holder, replacement: &Replacement) -> bool {
    match replacement.siblings {
        Some(_) => holder
            .records
            .shapes
            .iter()
            .any(|keys| is_outdated(replacement, keys)),
        None => holder.records.choices.contains(&replacement.gone),
    }
}

/// Judges a replacement between two programs by the values that an instance holds, sends or expects.
fn judge(
    scripts: &Scripts,
    [old, new]: [ProgramId; 2],
    replacement: &Replacement,
    holder: &Holder,
) -> Option<Finding> {
    let [before, after] = [old, new].map(|it| scripts.outline(it));
    let readers = &after.units.get(&replacement.unit)?.workers;
    let (instance, own) = (holder.address.to_string(), holder.address.name());
    let (gone, added) = (replacement.gone.as_str(), replacement.added.as_str());
    let place = scripts.place(new, replacement.offset);
    if readers
        .iter()
        .map(String::as_str)
        .chain([own])
        .any(|it| scripts.accepts_old_values(it))
    {
        return None;
    }
    let other = readers.iter().find(|it| *it != own);
    let (reader, origin) = if holder.is_moved {
        let reader = readers
            .get(own)
            .or(other)
            .filter(|_| holds(holder, replacement))?;
        (reader, Origin::Stored(instance))
    } else if let Some(reader) = other
        && (holds(holder, replacement)
            || creates(&scripts.outline(holder.program), own, replacement))
    {
        (reader, Origin::Sent(instance))
    } else {
        let mut others = scripts
            .change
            .activated
            .keys()
            .filter(|it| *it != own && readers.contains(own));
        let producer = others
            .find(|it| creates(&before, it, replacement) && !creates(&after, it, replacement))?;
        let change = format!("{producer} now has `{added}` instead");
        return (!scripts.accepts_old_values(producer))
            .then(|| Finding::lost_result(&instance, &place, gone, &change));
    };
    let mut finding = Finding::lost_read(reader, &place, [gone, added], &origin);
    if replacement.siblings.is_none() {
        finding.problem = format!(
            "{reader} compares with \"{added}\" at {place}, but {} \"{gone}\"",
            origin.subject()
        );
        finding.remedy = format!(
            "accept both, or {}; if \"{gone}\" is to match nothing, raise the option `version` of {reader}",
            origin.alternative()
        );
    }
    Some(finding)
}

impl Coverage {
    pub(super) fn add(
        &mut self,
        scripts: &Scripts,
        comparison: &Comparison<'_>,
        [old, mixed]: [&Outcome; 2],
    ) {
        let unit_at =
            |program, offset| Some(scripts.outline(program).unit_at(offset)?.0.to_owned());
        let functions = mixed
            .functions
            .iter()
            .filter(|(program, _)| scripts.is_new(*program));
        let reached = BTreeSet::from_iter(
            functions.filter_map(|(program, offset)| unit_at(*program, *offset)),
        );
        // A blind scene may have ended before the read in Mixed.
        let is_whole =
            |reader| !mixed.bugs.contains_key(reader) && mixed.reads.contains_key(reader);
        for (reader, reads) in old.reads.iter().filter(|(reader, _)| is_whole(*reader)) {
            for (program, read) in reads.iter().filter(|(_, it)| it.found.is_some()) {
                // A run that keeps its code shows nothing about the new one.
                let unit = unit_at(*program, read.offset).filter(|it| reached.contains(it));
                if let Some((unit, name)) = unit.zip(read.name.clone()) {
                    let is_old = comparison.origin(reader, &read.shape).is_some();
                    self.found.insert((unit, name, is_old));
                }
            }
        }
        self.reached.extend(reached);
    }

    /// Returns whether a scene has shown what becomes of the values that a replacement concerns.
    fn has_judged(&self, replacement: &Replacement) -> bool {
        let Replacement { unit, gone, .. } = replacement;
        let is_found = |is_old| self.found.contains(&(unit.clone(), gone.clone(), is_old));
        // A copy of an old value has no origin. Only its other properties tell it from a temporary object.
        let siblings = replacement.siblings.as_ref();
        siblings.is_some_and(|siblings| is_found(true) || siblings.is_empty() && is_found(false))
    }

    pub(super) fn findings(&self, scripts: &Scripts, holders: &[Holder]) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (old, new) in scripts.successions() {
            for replacement in scripts.outline(old).replacements(&scripts.outline(new)) {
                if !self.has_judged(&replacement) {
                    // A reader that keeps its code may never receive the new form, so it is the weakest example.
                    let after = scripts.outline(new);
                    let readers = after.units.get(&replacement.unit).map(|it| &it.workers);
                    let (old_readers, others): (Vec<_>, Vec<_>) =
                        holders.iter().partition(|holder| {
                            !holder.is_moved
                                && readers.is_some_and(|it| it.contains(holder.address.name()))
                        });
                    let mut examples = others.into_iter().chain(old_readers);
                    findings.extend(
                        examples.find_map(|it| judge(scripts, [old, new], &replacement, it)),
                    );
                }
            }
        }
        findings
    }

    /// Returns the changed units that have not run, although they will run on stored values.
    pub(super) fn unreached(&self, scripts: &Scripts, holders: &[Holder]) -> Vec<String> {
        let mut names = BTreeSet::new();
        for (old, new) in scripts.successions() {
            let [old, new] = [old, new].map(|it| scripts.outline(it));
            let has_values = |unit: &Unit| {
                holders
                    .iter()
                    .any(|it| it.is_moved && unit.workers.contains(it.address.name()))
            };
            let changed = old
                .changed_in(&new)
                .filter(|(_, _, unit)| unit.is_function && has_values(unit));
            names.extend(
                changed
                    .map(|(name, ..)| name.to_owned())
                    .filter(|it| !self.reached.contains(it)),
            );
        }
        Vec::from_iter(names)
    }
}
