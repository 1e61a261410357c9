//! Finds renamed local variables.
//!
//! A variable takes the value of another only if the new code would have computed that value for it. Either the whole
//! function differs only in names, or the two have the same initialiser and mutations, under the same conditions.

use std::collections::{BTreeMap, BTreeSet};

use super::unique_pairs;
use crate::tasks::migration::bodies::{Renames, key, token};
use crate::tasks::migration::mutations::{guards, mutations};
use crate::tasks::migration::script::Script;
use crate::tasks::migration::terms::hash;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;

/// The name that a variable has in its own definition.
const ITSELF: &str = "(itself)";

/// Gives the variables of `old` their new names. Returns, by old function, a variable that seems to have been renamed
/// although one of the two names occurs in both programs. Neither its name nor its definition can be trusted.
pub(in crate::tasks::migration) fn renamed_locals(
    old: &mut Script<'_>,
    new: &mut Script<'_>,
    functions: &BTreeMap<u32, u32>,
) -> BTreeMap<u32, String> {
    let mut doubts = BTreeMap::new();
    // Outer functions have higher indices, and the definitions in inner ones use their variables.
    for (&from, &to) in functions.iter().rev() {
        let is_own = old
            .unit
            .function(from)
            .is_some_and(|(_, it)| it.origin == FileOrigin::Script);
        if !is_own || names(old, from) == names(new, to) || old.is_of_other_worker(from) {
            continue;
        }
        let upgrades = old.upgrades(from).next().is_some();
        if !upgrades && !old.unit.program.rules().has_workflows() {
            continue;
        }
        match by_position(old, new, from, to) {
            Some(renames) if renames.is_empty() => {}
            Some(renames) => old.rename_locals(from, renames),
            None if upgrades => {
                doubts.extend(by_definition(old, new, from, to).map(|name| (from, name)));
            }
            None => {}
        }
    }
    doubts
}

fn names(script: &Script<'_>, function: u32) -> Vec<String> {
    let variables = script
        .unit
        .function(function)
        .into_iter()
        .flat_map(|(_, it)| &it.variables);
    variables
        .map(|variable| key(script.unit.code, variable.name))
        .collect()
}

/// Returns the renames if they are all that has changed in a function and in those within it.
fn by_position(old: &Script<'_>, new: &Script<'_>, from: u32, to: u32) -> Option<Renames> {
    use Instruction::*;
    let mut open = vec![(from, to)];
    while let Some((from, to)) = open.pop() {
        let (before, _) = old.unit.function(from)?;
        let (after, _) = new.unit.function(to)?;
        if before.instructions.len() != after.instructions.len()
            || before.captures != after.captures
        {
            return None;
        }
        for (was, is) in before.instructions.iter().zip(&after.instructions) {
            let is_same = match (*was, *is) {
                (Closure(was), Closure(is)) => {
                    open.push((was, is));
                    was < from
                }
                (GetCapture { capture: was, .. }, GetCapture { capture: is, .. })
                | (SetCapture { capture: was, .. }, SetCapture { capture: is, .. }) => was == is,
                (GetModule(was), GetModule(is)) => old.module_name(was) == new.module_name(is),
                (was, is) => token(old.unit.code, was) == token(new.unit.code, is),
            };
            if !is_same {
                return None;
            }
        }
    }
    let olds = names(old, from);
    let news = names(new, to);
    let mut renames: Renames = olds.iter().cloned().zip(news.iter().cloned()).collect();
    let is_consistent = olds.iter().map(|name| &renames[name]).eq(&news);
    renames.retain(|before, after| before != after);
    is_consistent.then_some(renames)
}

/// Renames the variables whose definition is that of exactly one other. Returns a doubtful name, if there is one.
fn by_definition(old: &mut Script<'_>, new: &mut Script<'_>, from: u32, to: u32) -> Option<String> {
    let olds = BTreeSet::from_iter(names(old, from));
    let news = BTreeSet::from_iter(names(new, to));
    let mut renames = Renames::new();
    let after = definitions(new, to, &news, &renames);
    // Each rename can reveal another, of a variable that is computed from it.
    loop {
        let before = definitions(old, from, &olds, &renames);
        let gone = before
            .iter()
            .filter(|(name, it)| after.get(**name) != Some(*it) && !renames.contains_key(**name));
        let added = after.iter().filter(|(name, it)| {
            before.get(**name) != Some(*it) && !renames.values().any(|taken| taken == **name)
        });
        let pairs: Vec<(&str, &str)> = unique_pairs([
            gone.map(|(name, it)| (*it, *name)).collect(),
            added.map(|(name, it)| (*it, *name)).collect(),
        ]);
        let count = renames.len();
        let mut doubt = None;
        for (was, is) in pairs {
            if !news.contains(was) && !olds.contains(is) {
                renames.insert(was.to_owned(), is.to_owned());
            } else if holds_data(old, from, was) {
                doubt = Some(was.to_owned());
            }
        }
        if renames.len() == count {
            return doubt;
        }
    }
}

/// Returns whether a variable has a value at an `upgrade()` that its source does not show.
fn holds_data(script: &Script<'_>, function: u32, name: &str) -> bool {
    script
        .variables_named(function, name)
        .into_iter()
        .any(|variable| {
            let first = script.body(function).writes_to(variable).next();
            let start = first.map_or(variable.start, |(at, _)| at);
            let is_literal = first.is_some_and(|(_, term)| term.literal(&|_| None).is_some());
            script
                .upgrades(function)
                .any(|at| (start..variable.end).contains(&at))
                && !(is_literal && mutations(script, function, name).is_empty())
        })
}

/// Returns a hash of the definition of each variable, and leaves the function with `renames`.
fn definitions<'n>(
    script: &mut Script<'_>,
    function: u32,
    names: &'n BTreeSet<String>,
    renames: &Renames,
) -> BTreeMap<&'n str, u64> {
    let mut all = BTreeMap::new();
    for name in names {
        let mut trial = renames.clone();
        trial.insert(name.clone(), ITSELF.to_owned());
        script.rename_locals(function, trial);
        all.insert(
            name.as_str(),
            definition(script, function, name).unwrap_or_default(),
        );
    }
    script.rename_locals(function, renames.clone());
    all
}

fn definition(script: &Script<'_>, function: u32, name: &str) -> Option<u64> {
    let (code, _) = script.unit.function(function)?;
    let body = script.body(function);
    let upgrades_before =
        |at: u32| script.upgrades(function).filter(|wait| *wait < at).count() as u64;
    // The callers of a helper may pass something else, but the input of a run never changes.
    let takes_input = script.main() == Some(function) || code.name == *"run";
    let mut parts = Vec::new();
    for variable in script.variables_named(function, ITSELF) {
        if variable.slot < code.parameters + u16::from(code.has_rest) {
            parts.push(hash(
                if takes_input { "" } else { name },
                [u64::from(variable.slot)],
            ));
        }
        let Some((at, term)) = body.writes_to(variable).next() else {
            continue;
        };
        parts.extend([
            term.hash,
            guards(script, function, at, term),
            upgrades_before(at),
        ]);
        // The term of a destructured element has neither its array nor its position.
        if let Some(Instruction::IterateNextOrUndefined(cursor) | Instruction::IterateRest(cursor)) =
            code.instructions.get(term.start as usize)
            && let Some((start, (_, array))) = body
                .writes
                .range(..at)
                .rfind(|(_, (slot, _))| slot == cursor)
        {
            parts.extend([array.hash, u64::from(at - start)]);
        }
    }
    for mutation in mutations(script, function, ITSELF) {
        parts.extend([mutation.hash, upgrades_before(mutation.at)]);
    }
    Some(hash("", parts))
}
