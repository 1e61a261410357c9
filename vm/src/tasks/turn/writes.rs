//! Describes the write that the running code is about to make. Nothing here is charged, because stored programs run it too.

use crate::program::Program;
use crate::tasks::table::Location;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::Slot;
use js::image::layout::scope;
use js::machine::Machine;

pub(super) struct Write {
    pub(super) target: HeapId,
    /// The property that it names, or `null` for a variable.
    pub(super) key: Option<Slot>,
    /// Its offset in the source, if it is in the script's own code.
    offset: Option<u32>,
    /// Whether it assigns a literal in place of a value that its function has not read.
    pub(super) is_literal: bool,
    /// Whether its function has read the earlier value.
    pub(super) is_update: bool,
}

impl Write {
    pub(super) fn of(machine: &Machine<'_>, target: HeapId) -> Option<Write> {
        let sites = machine.call_sites();
        // The runtime writes a table on behalf of the script.
        let is_table = machine.node(target).class == js::image::Class::Table;
        let own = sites
            .iter()
            .find(|(it, _)| is_table && is_own(machine, *it));
        let &(function, site) = own.or(sites.first())?;
        let instructions = &machine.code.function(function).instructions;
        let key = key_of(machine, instructions.get(site as usize));
        let is_update = key.is_some() && is_update(instructions, site);
        // A function that reads a value and clears its slot would find nothing a second time.
        let is_literal = key.is_some() && !is_update && assigns_literal(instructions, site);
        let offset = machine.code.offset_of(function, site).unwrap_or(0);
        Some(Write {
            target,
            offset: is_own(machine, function).then_some(offset),
            is_literal,
            is_update,
            key,
        })
    }

    /// Describes a write that a library makes during the script's call at `offset`.
    pub(super) fn by_library(target: HeapId, offset: u32) -> Write {
        Write {
            target,
            key: None,
            offset: Some(offset),
            is_literal: false,
            is_update: true,
        }
    }

    /// Returns its file and line, or `undefined` outside the script's own code.
    pub(super) fn place(&self, program: &Program) -> Slot {
        let line = self.offset.map(|it| Location::Offset(it).line(program));
        line.map_or(Slot::Undefined, |it| it.as_str().into())
    }
}

/// Iterates over a scope and those around it, innermost first.
pub(super) fn scopes_from<'m>(
    machine: &'m Machine<'_>,
    first: Option<HeapId>,
) -> impl Iterator<Item = HeapId> + 'm {
    std::iter::successors(first, |id| {
        let parent = machine.node(*id).slot(scope::PARENT).as_node();
        parent.filter(|it| it.index() < id.index())
    })
}

/// Returns the scope of the method around a scope. Its arguments and its own objects are younger.
pub(super) fn method_of(machine: &Machine<'_>, inner: Option<HeapId>) -> Option<HeapId> {
    scopes_from(machine, inner).find(|id| machine.node(*id).word == scope::HANDLER)
}

pub(super) fn is_own(machine: &Machine<'_>, function: FunctionIndex) -> bool {
    (machine.code.details(function)).is_some_and(|it| it.origin == FileOrigin::Script)
}

/// Returns the key that an assignment names. A variable is a node of its own, and needs none.
fn key_of(machine: &Machine<'_>, instruction: Option<&Instruction>) -> Option<Slot> {
    match instruction? {
        Instruction::SetProperty(key) => Some(machine.code.keys.get(*key as usize)?.clone().into()),
        Instruction::SetCapture { .. }
        | Instruction::SetCell { .. }
        | Instruction::SetModule(_) => Some(Slot::Null),
        _ => machine.state.assigned_field.map(Slot::Symbol),
    }
}

/// Returns whether the assigned value is certain to be a literal, and not the last branch of a conditional expression.
fn assigns_literal(instructions: &[Instruction], site: u32) -> bool {
    let before = match &instructions[..site as usize] {
        // The value of a private field passes through a temporary, after which its object and its name are pushed.
        [
            earlier @ ..,
            Instruction::SetSlot(_),
            _,
            _,
            Instruction::GetSlot(_),
        ] if instructions[site as usize] == Instruction::SetElement => earlier,
        [earlier @ .., Instruction::Duplicate] | earlier => earlier,
    };
    let before = before.len().checked_sub(1);
    before.is_some_and(|at| {
        let is_literal = matches!(
            instructions[at],
            Instruction::Undefined
                | Instruction::Null
                | Instruction::True
                | Instruction::False
                | Instruction::Integer(_)
                | Instruction::Constant(_)
                | Instruction::NewArray(0)
                | Instruction::NewObject
        );
        is_literal
            && !instructions
                .iter()
                .any(|it| it.target() == Some(at as u32 + 1))
    })
}

/// Returns whether a function reads a property or a variable before it assigns it, as in `this.count++`.
fn is_update(instructions: &[Instruction], site: u32) -> bool {
    let Some((assignment, earlier)) = instructions
        .get(..=site as usize)
        .and_then(<[_]>::split_last)
    else {
        return false;
    };
    if let (Instruction::SetElement, [.., Instruction::GetSlot(slot), _]) = (assignment, earlier) {
        // The name of a private field has passed through a temporary.
        let stored = earlier
            .iter()
            .rposition(|it| *it == Instruction::SetSlot(*slot));
        let name = stored.and_then(|at| earlier.get(at.checked_sub(1)?));
        let is_read = |at: usize| {
            matches!(
                earlier.get(at + 1),
                Some(Instruction::GetElement | Instruction::GetElementMethod)
            )
        };
        let is_name = |at: usize| {
            Some(&earlier[at]) == name
                || (Some(at) > stored && earlier[at] == Instruction::GetSlot(*slot))
        };
        return (0..earlier.len()).any(|at| is_name(at) && is_read(at));
    }
    earlier.iter().any(|it| match (it, assignment) {
        (
            Instruction::GetProperty(read)
            | Instruction::GetMethod(read)
            | Instruction::GetSlotProperty { key: read, .. },
            Instruction::SetProperty(key),
        )
        | (Instruction::GetModule(read), Instruction::SetModule(key)) => read == key,
        (
            Instruction::GetCapture { capture: read, .. },
            Instruction::SetCapture { capture, .. },
        ) => read == capture,
        _ => false,
    })
}
