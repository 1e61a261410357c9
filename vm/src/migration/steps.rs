//! Under which numbers services go on to know the steps of a worker that has moved.
//!
//! A step is known by its place in the script (`worker::asked`), and the new script has other places. Before it: what stands
//! for what. After it: the moved worker, which asks here. Guarantees: a step that is repeated after a move has the key that
//! it had; a new one has none that another step had.

use std::collections::BTreeSet;

use super::commands::{Command, Kind};
use crate::commands::instruction::Instruction;
use crate::program::WorkerDefinition;
use crate::worker::number_of;

/// The mark of a place that only the new script has.
const NEW: u32 = 1 << 31;

/// Places of the new script, ascending, each with the number that it has for services.
pub(super) type Steps = Vec<(u32, u32)>;

/// The places whose numbers are others than they were.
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

/// The same for a worker that has moved before.
pub(super) fn after_moves(steps: &Steps, before: &Steps, semantics: u32) -> Steps {
    let known = |place: u32| number_of(before, place);
    // A step that an earlier move added may have had the same place then.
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

/// The instruction at which a branch stands while it asks.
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
