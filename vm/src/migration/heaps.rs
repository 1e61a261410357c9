//! Migrates a run whose async function or class has started: its heap, and the branch that waits for it.

use std::collections::BTreeSet;

use js::data::Data;

use super::{Migrated, checked};
use crate::commands::instruction::Instruction;
use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::Blocker;
use crate::protocol::{Effect, RunCore, TurnContext, Used};
use crate::tasks::migration::{
    MovedTasks, TaskPlan, after_handlers, foreign_plan, without_handlers, without_package_timers,
};
use crate::tasks::{Tasks, migration};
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
        .filter(|earlier| {
            BTreeSet::from_iter(earlier.timers()) == BTreeSet::from_iter(worker.timers())
        })
    {
        return Ok(Migrated {
            worker: earlier.clone(),
            effects: Vec::new(),
            used: Used::default(),
            is_converted: false,
            reset: Vec::new(),
            fields: migration::aside_changes(worker.tasks.as_deref(), earlier.tasks.as_deref()),
        });
    }
    if let Some(refusal) = &plan.refusal {
        return Err(refusal.clone());
    }
    let move_heap = |worker: &Worker| match worker.tasks.as_deref() {
        Some(tasks) if !plan.needs_no_replay(old, tasks) => Err(Blocker::Unchecked),
        _ => relink_resetting_timers((old, new), (plan, name), worker, context),
    };
    match (move_heap(worker), worker.tasks.as_deref()) {
        (Err(reason), Some(tasks))
            if worker.has_running_handler() && tasks.kind.has_lasting_fields() =>
        {
            let rest = if context.semantics.routes_actors() {
                after_handlers(tasks)
            } else {
                without_handlers(tasks)
            };
            let idle = Worker {
                tasks: Some(Box::new(rest)),
                ..worker.clone()
            };
            move_heap(&idle)?;
            Err(Blocker::Handler(reason.to_string()))
        }
        (moved, _) => moved,
    }
}

/// Relinks a run, without the timers that packages have left behind if it cannot move with them.
fn relink_resetting_timers(
    programs: (&Program, &Program),
    plan: (&TaskPlan, &str),
    worker: &Worker,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    relink(programs, plan, worker, context).or_else(|reason| {
        let tasks = worker.tasks.as_deref();
        let (rest, timers) = tasks
            .and_then(|tasks| without_package_timers(programs.0, tasks))
            .ok_or(reason)?;
        let rest = Worker {
            tasks: Some(Box::new(rest)),
            ..worker.clone()
        };
        let mut moved = relink(programs, plan, &rest, context)?;
        for (timer, package) in timers {
            moved.effects.push(Effect::CancelTimer { timer });
            let description = format!("a timer of the package {package}");
            if !moved.reset.contains(&description) {
                moved.reset.push(description);
            }
        }
        Ok(moved)
    })
}

/// Fails if a schedule calls a method that the new class lacks. Each of its times would become a dead letter.
fn check_schedules(
    tasks: &Tasks,
    new: &WorkerDefinition,
    former_names: &[&str],
    guarded: Option<&WorkerDefinition>,
) -> Result<(), Blocker> {
    let mut states = tasks.states();
    let found = states.find(|(name, _)| name.is_some_and(|name| name == "schedules"));
    let (Some(Data::Object(schedules)), Some(class)) =
        (found.map(|(_, id)| tasks.view(&id.into())), new.class())
    else {
        return Ok(());
    };
    for (name, schedule) in schedules.properties().iter() {
        if let Some(method) = schedule.property("method").and_then(Data::as_text)
            && !class.handlers.iter().any(|known| *method == **known)
            && !former_names.iter().any(|former| *method == **former)
            // The shard already redirects a name that the old class lacks too, as after a rollback.
            && guarded
                .and_then(WorkerDefinition::class)
                .is_none_or(|old| old.handlers.iter().any(|known| *method == **known))
        {
            // Beside a kept method, `schedule.set` with the new name would start a second schedule.
            let remedy = match guarded {
                Some(_) => format!(
                    "if it was renamed, add `formerly: {{ NEW: \"{method}\" }}`, and otherwise keep it"
                ),
                None => "keep that method, and let it call its successor or delete the schedule"
                    .to_owned(),
            };
            return Err(Blocker::Failed(format!(
                "the schedule \"{name}\" calls `{method}`, which the class no longer has; {remedy}"
            )));
        }
    }
    Ok(())
}

pub(super) fn relink(
    (old, new): (&Program, &Program),
    (plan, name): (&TaskPlan, &str),
    worker: &Worker,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    let (before, after) = old
        .worker(name)
        .zip(new.worker(name))
        .ok_or_else(foreign_plan)?;
    let tasks = worker.tasks.as_deref().ok_or_else(foreign_plan)?;
    // Callers never block a rollback: the shard adapts their calls, or keeps them as dead letters.
    if old.rules().has_workflows() && plan.reversal.is_none() {
        let renames = new.interface(name).into_iter().flat_map(|it| it.renames());
        let mut former_names = Vec::new();
        if context.semantics.guards_calls() {
            former_names.extend(renames.map(|(former, _)| former));
        }
        let guarded = context.semantics.guards_calls().then_some(before);
        check_schedules(tasks, after, &former_names, guarded)?;
    }
    let heap = migration::migrate(
        [(old, before), (new, after)],
        plan,
        (&worker.core, tasks),
        None,
        context,
    )?;
    with_relinked((new, name), worker, heap, context)
}

pub(super) fn with_relinked(
    new: (&Program, &str),
    worker: &Worker,
    heap: MovedTasks,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    Ok(Migrated {
        worker: with_heap(new, worker, (worker.core.clone(), heap.tasks), context)?,
        effects: Vec::new(),
        used: heap.used,
        is_converted: heap.is_converted,
        reset: heap.reset,
        fields: heap.fields,
    })
}

/// Returns a run of the worker `name` in the new program that has this core and heap.
pub(super) fn with_heap(
    (new, name): (&Program, &str),
    worker: &Worker,
    (core, tasks): (RunCore, Tasks),
    context: &TurnContext<'_>,
) -> Result<Worker, Blocker> {
    let index = new.index_of(name).ok_or_else(foreign_plan)?;
    let definition = new.definition(index).ok_or_else(foreign_plan)?;
    let mut moved = Worker {
        core,
        tree: worker.tree.clone(),
        tasks: Some(Box::new(tasks)),
    };
    moved.core.definition = index;
    let mut instructions = definition.code.instructions.iter();
    let start =
        instructions.position(|instruction| matches!(instruction, Instruction::RunTasks { .. }));
    let (start, branch) = start
        .zip(moved.tree.branches.first_mut())
        .ok_or_else(foreign_plan)?;
    branch.instruction = start as u32;
    checked(moved, new, context)
}
