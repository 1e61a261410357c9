//! Preserves step ids across migrations.
//!
//! An idempotency key includes a step id, which is initially the index of the step's instruction. A migration changes
//! these indices, so the run stores a mapping to the original ids. A step that is repeated after a migration keeps its
//! key, and a new step never gets the key of another.

use std::collections::BTreeSet;

use super::commands::{Command, Kind};
use crate::commands::instruction::Instruction;
use crate::program::WorkerDefinition;
use crate::trees::step_id_of;
use js::semantics::Semantics;

/// The bit that marks the id of a step that exists only in the new program.
const NEW: u32 = 1 << 31;

/// Instruction indices of the new program with their step ids, sorted.
pub(crate) type StepIds = Vec<(u32, u32)>;

/// Maps the requests and concurrent loops of the new program to their old instruction indices.
pub(super) fn find(
    (old, before): (&WorkerDefinition, &[Command]),
    (new, after): (&WorkerDefinition, &[Command]),
    pairs: &[Option<usize>],
) -> StepIds {
    if !after.iter().any(|command| command.may_request) {
        return Vec::new();
    }
    let counted = after
        .iter()
        .enumerate()
        .filter(|(_, command)| command.may_request || command.kind == Kind::Items);
    let mut steps: StepIds = counted
        .filter_map(|(column, command)| {
            let instruction = waiting_instruction(new, command)?;
            let row = pairs.iter().position(|pair| *pair == Some(column));
            let was = row.and_then(|row| waiting_instruction(old, &before[row]));
            Some((instruction, was.unwrap_or(instruction | NEW)))
        })
        .collect();
    steps.sort_unstable();
    steps
}

/// Combines a plan's step ids with the step ids that the run has from earlier migrations.
pub(super) fn compose(steps: &StepIds, before: &StepIds, semantics: Semantics) -> StepIds {
    let known = |instruction: u32| step_id_of(before, instruction);
    // A step that an earlier migration added may already have this id.
    let mut taken: BTreeSet<u32> = before.iter().map(|(_, number)| *number).collect();
    let mut unused = |number: u32| {
        if semantics.guards_migrations() {
            (number..u32::MAX).find(|number| taken.insert(*number))
        } else {
            None
        }
    };
    let all = steps.iter().map(|(instruction, was)| match was & NEW {
        0 => (*instruction, known(*was)),
        _ => (*instruction, unused(*was).unwrap_or(*was)),
    });
    all.filter(|(instruction, number)| instruction != number)
        .collect()
}

/// Returns the instruction at which a branch waits while it executes a command.
pub(super) fn waiting_instruction(worker: &WorkerDefinition, command: &Command) -> Option<u32> {
    let (_, opened) = match command.kind {
        Kind::Parallel | Kind::Items | Kind::Attempt => command.opens.first()?,
        _ => return Some(command.at),
    };
    let mut instructions = worker.code.instructions.iter();
    let position = instructions.position(|instruction| match instruction {
        Instruction::ParallelJoin { block }
        | Instruction::ItemsJoin { block, .. }
        | Instruction::AttemptBegin { block } => block == opened,
        _ => false,
    });
    position.map(|at| at as u32)
}
