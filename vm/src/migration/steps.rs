//! Preserves step ids across migrations.
//!
//! An idempotency key includes a step id, which is initially the index of the step's instruction. A migration changes
//! these indices, so the run stores a mapping to the original ids. A step that is repeated after a migration keeps its
//! key, and a new step never gets the key of another.

use std::collections::BTreeSet;

use super::commands::{Command, Kind};
use crate::commands::instruction::Instruction;
use crate::program::WorkerDefinition;
use crate::worker::number_of;

/// Marks the id of a step that exists only in the new program.
const NEW: u32 = 1 << 31;

/// Instruction indices of the new program with their step ids, sorted.
pub(super) type Steps = Vec<(u32, u32)>;

/// Maps the requests and concurrent loops of the new program to their old instruction indices.
pub(super) fn find(
    (old, before): (&WorkerDefinition, &[Command]),
    (new, after): (&WorkerDefinition, &[Command]),
    pairs: &[Option<usize>],
) -> Steps {
    if !after.iter().any(|command| command.asks) {
        return Vec::new();
    }
    let counted = after
        .iter()
        .enumerate()
        .filter(|(_, command)| command.asks || command.kind == Kind::Items);
    let mut steps: Steps = counted
        .filter_map(|(column, command)| {
            let place = rests_at(new, command)?;
            let row = pairs.iter().position(|pair| *pair == Some(column));
            let was = row.and_then(|row| rests_at(old, &before[row]));
            Some((place, was.unwrap_or(place | NEW)))
        })
        .collect();
    steps.sort_unstable();
    steps
}

/// Combines a plan's mapping with the one that the run has from earlier migrations.
pub(super) fn after_moves(steps: &Steps, before: &Steps, semantics: u32) -> Steps {
    let known = |place: u32| number_of(before, place);
    // A step that an earlier migration added may already have this id.
    let mut taken: BTreeSet<u32> = before.iter().map(|(_, number)| *number).collect();
    let mut unused = |number: u32| match crate::semantics::guards_migrations(semantics) {
        true => (number..u32::MAX).find(|number| taken.insert(*number)),
        false => None,
    };
    let all = steps.iter().map(|(place, was)| match was & NEW {
        0 => (*place, known(*was)),
        _ => (*place, unused(*was).unwrap_or(*was)),
    });
    all.filter(|(place, number)| place != number).collect()
}

/// Returns the instruction at which a branch waits while it executes a command.
pub(super) fn rests_at(worker: &WorkerDefinition, command: &Command) -> Option<u32> {
    let (_, opened) = match command.kind {
        Kind::Parallel | Kind::Items | Kind::Attempt => command.opens.first()?,
        _ => return Some(command.at),
    };
    let mut instructions = worker.code.instructions.iter();
    let rests = instructions.position(|instruction| match instruction {
        Instruction::ParallelJoin { block }
        | Instruction::ItemsJoin { block, .. }
        | Instruction::AttemptBegin { block } => block == opened,
        _ => false,
    });
    rests.map(|at| at as u32)
}
