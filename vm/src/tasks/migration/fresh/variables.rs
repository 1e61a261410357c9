//! Decides which new variables a run can compute in `upgrade()`, where it has no history to replay.
//!
//! An initialiser runs long after its place in the function, so everything that it reads must still be as it was there.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::tasks::migration::bodies::{StepKind, token, variable_at};
use crate::tasks::migration::digests::{Item, loop_around};
use crate::tasks::migration::mutations::{Timing, aliased_mutations, mutations};
use crate::tasks::migration::plan::{Register, Source};
use crate::tasks::migration::registers::Place;
use crate::tasks::migration::script::Unit;
use crate::tasks::migration::terms::Kind;
use js::bytecode::fragment::Fragment;
use js::bytecode::standard::{FileOrigin, Variable};
use js::bytecode::{CaptureSource, Instruction};
use js::image::{Class, INTRINSICS_MAX};

/// The functions of `troupe` that have no effect, and always the same result.
const PURE_API: [&str; 3] = ["instanceKey", "remote", "service"];

/// Revises the sources of the new variables at a call of `upgrade()`. One that stays `Replayed` prevents the move.
pub(in crate::tasks::migration) fn plan_variables(
    old: Place<'_>,
    new: Place<'_>,
    is_rollback: bool,
    registers: &mut [Register],
) {
    if !new.script.unit.program.rules().has_workflows() {
        return;
    }
    let mut news = new.variables();
    // A fresh id or time must not replace one that the run has under another name, or that it once had.
    let may_draw = !is_rollback
        && old.variables().iter().all(|(name, variable)| {
            let is_constant = old
                .initialiser(variable)
                .is_none_or(|it| matches!(it.kind, Kind::Literal(_) | Kind::Function(_)));
            is_constant || !old.is_needed(variable) || news.iter().any(|(other, _)| other == name)
        });
    // An object that a call has returned may have accumulated data, which a new object must not replace.
    let drops_object = old.variables().iter().any(|(name, variable)| {
        news.iter().all(|(other, _)| other != name)
            && !old.is_stateful(name, variable)
            && is_modified(old, name)
    });
    // Later variables come first, because they make the earlier ones that they read necessary.
    news.sort_by_key(|(_, variable)| initialised_at(new, variable));
    let mut inputs = BTreeSet::new();
    for (name, variable) in news.iter().rev() {
        let is_input = inputs.contains(&variable.slot);
        let source = &mut registers[usize::from(variable.slot)].source;
        match source {
            _ if !(is_input || new.has_value(variable) && new.is_needed(variable)) => {}
            Source::Old(_, required) if is_input => *required = Some(name.clone()),
            Source::Literal(_) | Source::Replayed | Source::Uninitialised
                if is_set_up_later(new, name, variable) =>
            {
                *source = Source::Replayed;
            }
            Source::Replayed | Source::Uninitialised => {
                *source = Source::Replayed;
                if !(drops_object && is_modified(new, name))
                    && let Some((range, read)) = initialiser(new, variable, may_draw)
                {
                    inputs.extend(read);
                    *source = Source::Computed(range);
                }
            }
            _ => {}
        }
    }
}

fn is_modified(place: Place<'_>, name: &str) -> bool {
    !mutations(place.script, place.index, name).is_empty()
}

fn initialised_at(place: Place<'_>, variable: &Variable) -> Option<u32> {
    let first = place.body().writes_to(variable).next();
    first
        .map(|(at, _)| at)
        .filter(|_| variable.slot >= place.function.parameters)
}

/// Returns whether further statements complete the first value, as in `let fee = 0; if (isLate) fee = 5`. The mutations
/// of past iterations do not count: a new counter starts at the move.
fn is_set_up_later(place: Place<'_>, name: &str, variable: &Variable) -> bool {
    let start = initialised_at(place, variable).unwrap_or_default();
    let loop_start = loop_around(place.function, place.at).start;
    let end = if start < loop_start {
        loop_start
    } else {
        place.at
    };
    let range = start..end;
    let all = aliased_mutations(place.script, place.index, name);
    let closures = all.iter().filter(|it| it.timing == Timing::Later);
    all.iter()
        .any(|it| it.timing != Timing::Later && range.contains(&it.at))
        || may_call(place, &range, closures.map(|it| it.at).collect())
}

/// Returns whether a range may call one of the closures that the instructions `open` create, even through another.
fn may_call(place: Place<'_>, range: &Range<u32>, mut open: Vec<u32>) -> bool {
    use Instruction::*;
    let mut seen = BTreeSet::new();
    while let Some(created) = open.pop() {
        if !seen.insert(created) {
            continue;
        }
        let Some(holder) = holder_of(place, created) else {
            if range.contains(&created) {
                return true;
            }
            continue;
        };
        let is_read = range
            .clone()
            .any(|at| match place.function.instructions.get(at as usize) {
                Some(
                    GetSlot(slot)
                    | GetSlotChecked { slot, .. }
                    | GetCell { slot, .. }
                    | GetSlotProperty { slot, .. },
                ) => variable_at(place.details, *slot, at) == Some(&holder),
                _ => false,
            });
        if is_read {
            return true;
        }
        let name = place.script.name_in(place.index, holder.name);
        for step in &place.body().steps {
            if let StepKind::Closure(inner) = step.kind
                && place.script.captures(inner, &name)
            {
                open.push(step.at);
            }
        }
    }
    false
}

/// Returns the variable that stores the closure which an instruction creates, by itself or in a literal.
fn holder_of(place: Place<'_>, created: u32) -> Option<Variable> {
    let (at, (slot, term)) = place.body().writes.range(created..).next()?;
    let is_stored = term.start <= created && !matches!(term.kind, Kind::Call(..) | Kind::New(..));
    variable_at(place.details, *slot, *at)
        .filter(|_| is_stored)
        .copied()
}

/// Returns the instructions that compute a variable and the slots that they read, if they can run at the wait.
fn initialiser(
    place: Place<'_>,
    variable: &Variable,
    may_draw: bool,
) -> Option<(Range<u32>, Vec<u16>)> {
    let unit = place.script.unit;
    let end = initialised_at(place, variable)
        .filter(|at| *at < place.at && place.is_lexical(variable))?;
    let statement = *place
        .details
        .statements
        .iter()
        .rfind(|start| **start <= end)?;
    let mut earlier = place.body().writes.range(statement..end);
    let sibling =
        earlier.rfind(|(at, (slot, _))| variable_at(place.details, *slot, **at).is_some());
    let own = sibling.map_or(statement, |(at, _)| at + 1);
    // Each variable of a destructuring evaluates the whole statement, which must then give the same value each time.
    [own, statement].into_iter().find_map(|start| {
        let range = start..end;
        Fragment::new(unit.code, place.index, &range)?;
        let code = place
            .function
            .instructions
            .get(start as usize..end as usize)?;
        let is_allowed = code.iter().all(|it| can_run_late(unit, *it))
            && ((may_draw && start == own) || is_repeatable(unit, code));
        let read = inputs_of(place, &range).filter(|_| is_allowed)?;
        Some((range, read))
    })
}

fn is_pure_api(unit: Unit<'_>, variable: u32) -> bool {
    let name = unit.code.variable_name(variable).to_string();
    unit.file_of(variable).starts_with("troupe:api/") && PURE_API.contains(&name.as_str())
}

/// Returns false for an instruction that has an effect, or that reads a variable of an enclosing function.
fn can_run_late(unit: Unit<'_>, instruction: Instruction) -> bool {
    use Instruction::*;
    match instruction {
        Ambient(_) | GetCapture { .. } | SetCapture { .. } | SetModule(_) => false,
        GetGlobal(_) => !["fetch", "setTimeout", "setInterval"]
            .contains(&token(unit.code, instruction).as_str()),
        GetModule(at) => !unit.file_of(at).starts_with("troupe:api/") || is_pure_api(unit, at),
        Closure(inner) => unit.function(inner).is_some_and(|(code, _)| {
            code.captures
                .iter()
                .all(|source| matches!(source, CaptureSource::Slot(_)))
        }),
        _ => true,
    }
}

/// Returns the variables that some instructions read, unless one of them may have changed before the wait.
fn inputs_of(place: Place<'_>, range: &Range<u32>) -> Option<Vec<u16>> {
    let since = place.flow.between(range.start, place.at);
    let has_waited = place.body().waits().any(|wait| since.contains(&wait.at));
    let mut inputs = Vec::new();
    for slot in 0..place.function.slots {
        let Some(at) = place.flow.first_read(slot, range) else {
            continue;
        };
        let Some(variable) = variable_at(place.details, slot, at) else {
            place
                .body()
                .writes
                .range(range.start..at)
                .find(|(_, (written, _))| *written == slot)?;
            continue;
        };
        let name = place.script.name_in(place.index, variable.name);
        let has_changed = aliased_mutations(place.script, place.index, &name)
            .iter()
            .any(|it| since.contains(&it.at) || (has_waited && it.timing != Timing::Immediate));
        // Methods change `this`, and a local function reads further variables.
        let is_opaque = name == "this"
            || place
                .initialiser(variable)
                .is_some_and(|it| matches!(it.kind, Kind::Function(_)));
        let is_available = variable_at(place.details, slot, place.at) == Some(variable)
            && initialised_at(place, variable).is_none_or(|written| written < at);
        if has_changed || is_opaque || !is_available {
            return None;
        }
        inputs.push(slot);
    }
    Some(inputs)
}

/// Returns whether code, with all that it uses, is the script's own and reads neither the clock nor a random value.
fn is_repeatable<'a>(unit: Unit<'a>, mut code: &'a [Instruction]) -> bool {
    let mut open = Vec::new();
    let mut seen = BTreeSet::new();
    loop {
        for instruction in std::mem::take(&mut code) {
            match *instruction {
                Instruction::Closure(inner) => open.push(Item::Function(inner)),
                Instruction::GetModule(at) if !is_pure_api(unit, at) => {
                    let node = unit.module_value(at).and_then(|value| value.as_node());
                    open.extend(node.map(|id| Item::Node(id.index())));
                }
                other => {
                    let token = token(unit.code, other);
                    if ["Date", "Temporal", "crypto", "performance"].contains(&token.as_str())
                        || token.contains(".random")
                        || token.contains(".now")
                    {
                        return false;
                    }
                }
            }
        }
        match open.pop() {
            None => return true,
            Some(item) if !seen.insert(item) => {}
            Some(Item::Function(index)) => match unit.function(index) {
                Some((function, details)) if details.origin == FileOrigin::Script => {
                    code = &function.instructions;
                }
                _ => return false,
            },
            Some(Item::Node(index)) => {
                if let Some(node) = unit
                    .base
                    .nodes
                    .get(index as usize)
                    .filter(|_| index as usize >= INTRINSICS_MAX)
                {
                    open.extend(
                        (node.class == Class::Closure).then_some(Item::Function(node.word)),
                    );
                    node.for_each_reference(|id| open.push(Item::Node(id.index())));
                }
            }
        }
    }
}
