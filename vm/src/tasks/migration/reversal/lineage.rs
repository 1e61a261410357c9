//! Follows the fields of a worker's class through the programs that a rollback passes.

use std::collections::BTreeSet;

use super::super::Side;
use super::super::bodies::{Renames, key};
use super::super::classes::PARENTS_MAX;
use super::super::plan::BRAND;
use super::super::script::Unit;
use crate::program::WorkerDefinition;
use js::bytecode::Instruction;
use js::data::value::HeapId;
use js::image::{Intrinsic, Key};
use js::source::Lookup;

/// Returns the fields of a class and its parents, and the properties that their constructors assign to any object.
pub(super) fn field_names(unit: Unit<'_>, class: Option<HeapId>) -> BTreeSet<String> {
    let function = |id: HeapId| unit.function(unit.function_of(id)?);
    let initialiser = |class: HeapId| {
        let entry = unit
            .node(class)?
            .properties
            .get(Key::from(Intrinsic::Fields).slot())?;
        function(entry.value.as_node()?)
    };
    let mut names = BTreeSet::new();
    for class in
        std::iter::successors(class, |class| unit.node(*class)?.prototype).take(PARENTS_MAX)
    {
        if let Some((_, details)) = initialiser(class) {
            names.extend(details.fields.iter().map(|name| key(unit.code, *name)));
        }
        for instruction in function(class)
            .into_iter()
            .flat_map(|(code, _)| &code.instructions)
        {
            if let Instruction::SetProperty(name) = instruction {
                names.insert(key(unit.code, *name));
            }
        }
    }
    names
}

pub(super) fn version(worker: &WorkerDefinition) -> u32 {
    worker.class().map_or(1, |class| class.version)
}

/// Returns the source text of a class's `migrate` function.
pub(in super::super) fn migrate_text<'a>(
    unit: Unit<'a>,
    worker: &WorkerDefinition,
) -> Option<&'a str> {
    let (function, _) = unit.function(unit.function_of(unit.roots(worker).1?)?)?;
    let (source, first) = unit.code.sources.file_at(function.span.start)?;
    let end = function.span.end.checked_sub(first)?;
    source
        .text
        .get((function.span.start - first) as usize..end as usize)
}

fn declared_renames(worker: &WorkerDefinition) -> &[(String, String)] {
    worker
        .field_options()
        .map(|options| options.renamed.as_slice())
        .unwrap_or_default()
}

fn fields_of((program, worker): Side<'_>) -> BTreeSet<String> {
    let names = Unit::of(program).map(|unit| field_names(unit, unit.roots(worker).0));
    let mut names = names.unwrap_or_default();
    names.remove(BRAND);
    names
}

#[derive(Default)]
pub(super) struct Lineage {
    /// The last name of each field that is renamed on the way.
    pub(super) renames: Renames,
    /// The fields that disappear on the way without anything that could have taken their value.
    pub(super) added: BTreeSet<String>,
}

impl Lineage {
    /// `path` leads from the program that runs leave to the one that they move to.
    pub(super) fn of(path: &[Side<'_>]) -> Lineage {
        let mut lineage = Lineage::default();
        for pair in path.windows(2) {
            lineage.step(pair[0], pair[1]);
        }
        lineage.renames.retain(|first, last| *first != *last);
        lineage
    }

    fn step(&mut self, from: Side<'_>, to: Side<'_>) {
        let mut before = fields_of(from);
        let after = fields_of(to);
        let forward = declared_renames(to.1).iter().cloned();
        let backward = declared_renames(from.1)
            .iter()
            .filter(|pair| !declared_renames(to.1).contains(pair))
            .map(|(former, present)| (present.clone(), former.clone()));
        for (old, new) in forward.chain(backward) {
            // A pair of which the worker's class has neither name applies to another class.
            if after.contains(&old)
                || before.contains(&new)
                || before.contains(&old) != after.contains(&new)
            {
                continue;
            }
            for last in self.renames.values_mut().filter(|last| **last == old) {
                last.clone_from(&new);
            }
            if before.remove(&old) {
                before.insert(new.clone());
            }
            self.renames.entry(old).or_insert(new);
        }
        self.added.retain(|name| !after.contains(name));
        if version(from.1) == version(to.1) && after.is_subset(&before) {
            self.added.extend(before.difference(&after).cloned());
        }
    }
}
