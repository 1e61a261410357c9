//! Migrates a run whose async function or class has started: its heap, and the branch that waits for it.

use super::{Migrated, checked};
use crate::commands::instruction::Instruction;
use crate::program::Program;
use crate::protocol::migration::Blocker;
use crate::protocol::{TurnContext, Used};
use crate::tasks::migration;
use crate::tasks::migration::{TaskPlan, foreign_plan, without_handlers};
use crate::worker::Worker;

pub(super) fn migrate(
    (old, new): (&Program, &Program),
    (plan, name): (&TaskPlan, &str),
    worker: &Worker,
    unconverted: Option<&Worker>,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    // The run has had no turn since it left this program, so its earlier heap is exact.
    if let Some(earlier) = unconverted
        .filter(|earlier| earlier.tasks.is_some() && earlier.core.step == worker.core.step)
    {
        let worker = earlier.clone();
        return Ok(Migrated {
            worker,
            effects: Vec::new(),
            used: Used::default(),
            is_converted: false,
            reset: Vec::new(),
        });
    }
    if let Some(refusal) = &plan.refusal {
        return Err(refusal.clone());
    }
    let moved = move_heap((old, new), (plan, name), worker, context);
    match (moved, worker.tasks.as_deref()) {
        (Err(reason), Some(tasks)) if worker.has_running_handler() => {
            let idle = Worker {
                tasks: Some(Box::new(without_handlers(tasks))),
                ..worker.clone()
            };
            move_heap((old, new), (plan, name), &idle, context)?;
            Err(Blocker::Handler(reason.to_string()))
        }
        (moved, _) => moved,
    }
}

fn move_heap(
    (old, new): (&Program, &Program),
    (plan, name): (&TaskPlan, &str),
    worker: &Worker,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    let index = new.index_of(name).ok_or_else(foreign_plan)?;
    let definition = new.definition(index).ok_or_else(foreign_plan)?;
    let tasks = worker.tasks.as_deref().ok_or_else(foreign_plan)?;
    let heap = migration::migrate((old, new), plan, definition, &worker.core, tasks, context)?;
    let mut moved = Worker {
        core: worker.core.clone(),
        tree: worker.tree.clone(),
        tasks: Some(Box::new(heap.tasks)),
    };
    moved.core.definition = index;
    let mut instructions = definition.code.instructions.iter();
    let start =
        instructions.position(|instruction| matches!(instruction, Instruction::RunTasks { .. }));
    let (start, branch) = start
        .zip(moved.tree.branches.first_mut())
        .ok_or_else(foreign_plan)?;
    branch.instruction = start as u32;
    Ok(Migrated {
        worker: checked(moved, new, context)?,
        effects: Vec::new(),
        used: heap.used,
        is_converted: heap.is_converted,
        reset: heap.reset,
    })
}
