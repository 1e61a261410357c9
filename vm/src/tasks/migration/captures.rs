//! Decides where a stored closure gets the captures of its new function.

use std::collections::BTreeSet;

use super::bodies::{key, variable_at};
use super::functions::{Outline, is_identical};
use super::plan::{Capture, CaptureOrigin, FunctionMove, Sharing};
use super::script::Script;
use crate::protocol::migration::Blocker;
use js::bytecode::standard::{FileOrigin, Variable};
use js::bytecode::{CaptureSource, Instruction};

/// Plans the move of the closures of one function. `main` is the worker's new function if a run has only one call of it.
pub(super) fn plan(
    [old, new]: [&Script<'_>; 2],
    outlines: [&Outline; 2],
    (from, to): (u32, u32),
    main: Option<u32>,
) -> FunctionMove {
    let Some(((_, before), (_, after))) = old.unit.function(from).zip(new.unit.function(to)) else {
        return FunctionMove::Missing;
    };
    if before.origin == FileOrigin::Package
        || (before.origin == FileOrigin::Runtime && is_identical((old.unit, from), (new.unit, to)))
    {
        return FunctionMove::Same(to);
    }
    let blocked = |blocker| FunctionMove::Blocked(Box::new(blocker));
    // The run has evaluated this class itself, so its prototype and instances would lack new members.
    if before.kind.is_class() && members(old, outlines[0], from) != members(new, outlines[1], to) {
        return blocked(Blocker::Changed(format!(
            "the scope of {}",
            old.unit.describe_function(from)
        )));
    }
    if new.is_unreachable(to) {
        return FunctionMove::Missing;
    }
    let mut captures = Vec::new();
    for (at, name) in (0..).zip(&after.captures) {
        let name = new.name(*name);
        let declaration = declaration(new, to, at);
        let nth = after.captures[..usize::from(at)]
            .iter()
            .filter(|other| new.name(**other) == name)
            .count();
        let same = (0..)
            .zip(&before.captures)
            .filter(|(_, other)| old.name_in(from, **other) == name)
            .nth(nth);
        let source = match (same, declaration) {
            (Some((at, _)), _) => CaptureOrigin::Old(at),
            (None, Some((owner, variable))) if Some(owner) == main && variable.end == u32::MAX => {
                CaptureOrigin::Main(variable.slot)
            }
            _ => {
                return blocked(Blocker::Variable {
                    name,
                    function: new.unit.describe_function(to),
                });
            }
        };
        let sharing = match declaration {
            Some((_, variable)) if !variable.is_shared => Sharing::Copied,
            Some((owner, _)) if is_assigned(new, owner, &name) => Sharing::Assigned,
            None if is_assigned(new, to, &name) => Sharing::Assigned,
            _ => Sharing::Shared,
        };
        captures.push(Capture { source, sharing });
    }
    FunctionMove::Paired(to, captures)
}

/// Returns the names of the methods and fields of a class, and the properties that its constructor assigns.
fn members(script: &Script<'_>, outline: &Outline, class: u32) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = script.body(class).assigned().map(str::to_owned).collect();
    for (function, details) in outline
        .children(class)
        .iter()
        .filter_map(|child| script.unit.function(*child))
    {
        names.insert(function.name.to_string());
        names.extend(
            details
                .fields
                .iter()
                .map(|name| key(script.unit.code, *name)),
        );
    }
    names
}

/// Returns the variable that a capture refers to, and the function that declares it.
fn declaration<'a>(
    script: &Script<'a>,
    mut function: u32,
    mut capture: u16,
) -> Option<(u32, &'a Variable)> {
    loop {
        let source = *script
            .unit
            .function(function)?
            .0
            .captures
            .get(usize::from(capture))?;
        let (creator, at) = script
            .creator(function)
            .filter(|(creator, _)| *creator > function)?;
        match source {
            CaptureSource::Slot(slot) => {
                return Some((
                    creator,
                    variable_at(script.unit.function(creator)?.1, slot, at)?,
                ));
            }
            CaptureSource::Capture(outer) => (function, capture) = (creator, outer),
        }
    }
}

/// Returns whether a function, or one within it, assigns a shared variable of this name.
pub(super) fn is_assigned(script: &Script<'_>, owner: u32, name: &str) -> bool {
    let within = script
        .unit
        .functions()
        .filter(|(index, _)| script.is_within(*index, owner));
    let mut instructions = within
        .flat_map(|(index, (function, _))| function.instructions.iter().map(move |it| (index, it)));
    instructions.any(|(index, instruction)| matches!(instruction, Instruction::SetCell { name: key, .. } | Instruction::SetCapture { name: key, .. } if script.name_in(index, *key) == name))
}
