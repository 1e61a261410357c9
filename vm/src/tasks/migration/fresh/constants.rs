//! Finds the local constants that keep their values in `upgrade()`, although their definitions have changed.

use std::collections::BTreeSet;

use crate::tasks::migration::Side;
use crate::tasks::migration::bodies::{Renames, key, token, variable_at};
use crate::tasks::migration::digests::{Digests, loop_around};
use crate::tasks::migration::mutations::mutations;
use crate::tasks::migration::plan::{Source, TaskPlan};
use crate::tasks::migration::script::Script;
use crate::tasks::migration::terms::{Kind, hash};
use js::bytecode::Instruction;

/// Returns their names in the new program.
pub(crate) fn outdated_constants(
    plan: &TaskPlan,
    old: Side<'_>,
    new: Side<'_>,
) -> BTreeSet<String> {
    let none = Renames::new();
    let mut names = BTreeSet::new();
    let Some((old, new)) = Script::new(old, &none).zip(Script::new(new, &none)) else {
        return names;
    };
    let mut before = Digests::new(old.unit, false);
    let mut after = Digests::new(new.unit, false);
    for (wait, frame) in &plan.frames {
        if let Ok(frame) = frame
            && old.upgrades(wait.0).any(|at| at == wait.1)
            && let Some((code, _)) = new.unit.function(frame.function)
        {
            let target = (frame.function, frame.instruction);
            for slot in 0..code.slots {
                let from = match &frame.registers {
                    None => slot,
                    Some(all) => match all.get(usize::from(slot)).map(|it| &it.source) {
                        Some(Source::Old(from, _)) => *from,
                        _ => continue,
                    },
                };
                if let Some((_, was)) = definition(&old, &mut before, *wait, from)
                    && let Some((name, is)) = definition(&new, &mut after, target, slot)
                    && was != is
                {
                    names.insert(name);
                }
            }
        }
    }
    names
}

/// Returns the name of a constant that precedes the loop around a wait, and a hash of its initialiser with the module
/// values and functions that it uses. The hash ignores which local variables it reads, because they may be renamed.
fn definition(
    script: &Script<'_>,
    digests: &mut Digests<'_>,
    (function, wait): (u32, u32),
    slot: u16,
) -> Option<(String, u64)> {
    use Instruction::*;
    let unit = script.unit;
    let (code, details) = unit.function(function)?;
    let variable = variable_at(details, slot, wait)?;
    let name = script.name(variable.name);
    let body = script.body(function);
    let (end, term) = body.writes_to(variable).next()?;
    // Closures and the objects of classes get the new code.
    if matches!(term.kind, Kind::Function(_) | Kind::New(..))
        || end >= loop_around(code, wait).start
        || !mutations(script, function, &name).is_empty()
    {
        return None;
    }
    let start = *details.statements.iter().rfind(|start| **start <= end)?;
    let mut tokens = Vec::new();
    for instruction in code.instructions.get(start as usize..end as usize)? {
        match *instruction {
            // The result of a step belongs to the past.
            Suspend { .. } => return None,
            GetSlotProperty { key: property, .. } => {
                tokens.push(format!(".{}", key(unit.code, property)));
            }
            GetSlot(_)
            | GetSlotChecked { .. }
            | GetCell { .. }
            | GetCapture { .. }
            | GetModule(_)
            | SetSlot(_)
            | TeeSlot(_)
            | InitCell(_)
            | ClearSlot(_)
            | ClearCell(_)
            | MakeCell(_)
            | IterateNextOrUndefined(_)
            | IterateRest(_) => {}
            mut other => {
                other.set_target(0);
                tokens.push(token(unit.code, other));
            }
        }
    }
    let uses = digests.summarise(function, start..end, None).uses;
    let parts = uses.into_iter().map(|item| digests.of(item));
    Some((name, hash(&tokens.join(" "), parts)))
}
