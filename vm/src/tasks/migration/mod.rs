//! Migrates async and class workers, whose state is a heap that refers to the program's functions and module objects.
//!
//! Planning compares the two programs once: `functions` pairs their functions, `frames` their waits, `links` the nodes
//! of their bases, and `classes` and `states` their data. Applying the [`TaskPlan`] to a run has two phases. `relink`
//! rewrites the heap without running code, and `complete` runs the initialisers of new fields and the `migrate`
//! functions. Whatever has no counterpart blocks the migration only if the run still refers to it afterwards.

mod bodies;
mod captures;
mod classes;
mod complete;
mod flow;
mod frames;
mod functions;
mod handlers;
mod links;
mod manual_pairs;
mod order;
mod overlay;
mod plan;
mod registers;
mod relink;
mod script;
mod states;
mod terms;

use std::sync::Arc;

use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::{AcceptedRisks, Blocker, ManualPair, PlanError};
use crate::protocol::{RunCore, TurnContext, Used};
use crate::tasks::Tasks;
use bodies::Renames;
use frames::FramePlanner;
use functions::Outline;
use js::bytecode::standard::FileOrigin;
use js::data::value::NodeId;
use plan::{FunctionMove, check_order};
use script::{Script, Unit};

pub(crate) use handlers::without_handlers;
pub(crate) use plan::TaskPlan;

type Side<'a> = (&'a Program, &'a WorkerDefinition);

fn form(worker: &WorkerDefinition) -> &'static str {
    match (worker.is_async(), worker.class()) {
        (false, _) => "a command tree",
        (true, None) => "an async function",
        (true, Some(_)) => "a class",
    }
}

pub(crate) fn plan(
    old: Side<'_>,
    new: Side<'_>,
    accepted: AcceptedRisks,
    manual: &[ManualPair],
) -> Result<TaskPlan, PlanError> {
    let names = manual.iter().filter(|pair| !pair.pairs_lines());
    let renames: Renames = names
        .map(|pair| (pair.old.clone(), pair.new.clone()))
        .collect();
    let none = Renames::new();
    let mut plan = TaskPlan {
        accepted,
        ..TaskPlan::default()
    };
    let forms = (form(old.1), form(new.1));
    let scripts = (
        Script::new(old, &renames),
        Script::new(old, &none),
        Script::new(new, &none),
    );
    let ((Some(old), Some(unrenamed), Some(new)), true) = (scripts, forms.0 == forms.1) else {
        plan.refusal = Some(Blocker::Form(forms.0.to_owned(), forms.1.to_owned()));
        return Ok(plan);
    };
    let (root, (new_root, migrate)) = (old.unit.roots(old.worker).0, new.unit.roots(new.worker));
    plan.main = old
        .main()
        .filter(|_| is_called_once(&old) && is_called_once(&new));
    plan.links = links::plan(old.unit, new.unit, root.zip(new_root));
    let outlines = [&Outline::of(old.unit), &Outline::of(new.unit)];
    let pairs = functions::pair([&old, &new], outlines, manual);
    let frames = FramePlanner {
        old: &old,
        new: &new,
        accepted,
        manual,
        main: plan.main,
    };
    plan.functions = vec![FunctionMove::Missing; old.unit.code.functions.len()];
    for (&from, &to) in pairs.iter().filter(|(from, _)| !old.is_unreachable(**from)) {
        let function = captures::plan(
            [&old, &new],
            outlines,
            (from, to),
            plan.main.and(new.main()),
        );
        if !matches!(function, FunctionMove::Same(_)) && !old.is_of_other_worker(from) {
            let moves = frames.plan(from, to)?.into_iter();
            plan.frames
                .extend(moves.map(|(at, frame)| ((from, at), frame)));
        }
        plan.functions[from as usize] = function;
    }
    plan.states = states::plan(&old, &new, &pairs, accepted);
    plan_conversion(&mut plan, old.worker, new.worker, migrate);
    let converted = root.filter(|_| plan.conversion.is_some());
    plan.classes = classes::plan(&unrenamed, &new, &plan.links, &renames, converted);
    Ok(plan)
}

/// Compares the versions of a class. A rollback never calls `migrate`, which cannot know later versions.
fn plan_conversion(
    plan: &mut TaskPlan,
    old: &WorkerDefinition,
    new: &WorkerDefinition,
    migrate: Option<NodeId>,
) {
    let accepted = plan.accepted;
    if let Some((was, is)) = old.class().zip(new.class()) {
        match migrate
            .filter(|_| is.version > was.version || (is.version < was.version && !accepted.back))
        {
            Some(migrate) => plan.conversion = Some((migrate, was.version)),
            None if is.version < was.version && !accepted.shape => {
                plan.refusal = Some(Blocker::LaterVersion(format!(
                    "the class of `{}`",
                    old.name
                )));
            }
            None => {}
        }
    }
}

/// Returns whether the worker is a function that the script cannot call itself, because it has no name for it.
fn is_called_once(script: &Script<'_>) -> bool {
    let Some(root) = script
        .unit
        .roots(script.worker)
        .0
        .filter(|_| script.worker.class().is_none())
    else {
        return false;
    };
    let mut is_named = false;
    for node in &script.unit.base.nodes {
        node.for_each_reference(|id| is_named |= id == root);
    }
    let function = script.main().and_then(|main| script.unit.function(main));
    !is_named
        && function.is_some_and(|(function, _)| {
            !function
                .instructions
                .contains(&js::bytecode::Instruction::Callee)
        })
}

/// Lists the lines at which a run can wait, each with its new line or the reason why it cannot migrate. A class waits
/// between its handlers at its own line.
pub(crate) fn waits(
    plan: &TaskPlan,
    old: Side<'_>,
    new: Side<'_>,
) -> Vec<(String, Result<String, Blocker>)> {
    let line = |(program, worker): Side<'_>| {
        crate::tasks::table::Location::Offset(worker.span.start).line(program)
    };
    let renames = Renames::new();
    let (Some(script), Some(unit), None) =
        (Script::new(old, &renames), Unit::of(new.0), &plan.refusal)
    else {
        return vec![(
            line(old),
            Err(plan.refusal.clone().unwrap_or(Blocker::NoMatch)),
        )];
    };
    let mut waits = Vec::new();
    let data = complete::check_data(plan, &script);
    if old.1.class().is_some() || data.is_err() {
        waits.push((old.1.span.start, line(old), data.map(|()| line(new))));
    }
    for (index, (function, details)) in script.unit.functions() {
        if details.origin != FileOrigin::Script || script.is_of_other_worker(index) {
            continue;
        }
        for wait in script.body(index).waits() {
            let frame = match (plan.function(index), plan.frame(index, wait.at)) {
                (FunctionMove::Blocked(reason), _) if script.creator(index).is_some() => {
                    Err(Blocker::clone(reason))
                }
                (_, Some(frame)) => frame.as_ref().map_err(Blocker::clone),
                (_, None) => Err(Blocker::Reference(script.unit.describe_function(index))),
            };
            let to = frame.and_then(|frame| {
                check_order(&Vec::from_iter(&frame.shifts))?;
                Ok(unit.line_at(frame.function, frame.instruction))
            });
            let to = match to {
                Err(_) if is_in_handler(&script, index) => {
                    Ok(crate::protocol::migration::AFTER_HANDLER.to_owned())
                }
                to => to,
            };
            waits.push((
                function.span_of(wait.at).start,
                script.unit.line_at(index, wait.at),
                to,
            ));
        }
    }
    waits.sort_by_key(|(offset, ..)| *offset);
    let mut waits: Vec<_> = waits.into_iter().map(|(_, at, to)| (at, to)).collect();
    waits.dedup();
    waits
}

/// The heap and table of a run in the new program.
pub(crate) struct MovedTasks {
    pub(crate) tasks: Tasks,
    pub(crate) used: Used,
    pub(crate) is_converted: bool,
    /// The module values that the run had modified and that are initialised again.
    pub(crate) reset: Vec<String>,
}

/// Returns the error for a plan that does not fit the run to which it is applied.
pub(crate) fn foreign_plan() -> Blocker {
    Blocker::Incompatible("the plan belongs to another worker".to_owned())
}

/// Moves the heap and table of a run to `definition` in the new program.
pub(crate) fn migrate(
    (old, new): (&Program, &Program),
    plan: &TaskPlan,
    definition: &WorkerDefinition,
    core: &RunCore,
    tasks: &Tasks,
    context: &TurnContext<'_>,
) -> Result<MovedTasks, Blocker> {
    let units = Unit::of(old).zip(Unit::of(new)).ok_or_else(foreign_plan)?;
    handlers::check_concurrency(tasks, definition)?;
    let mut heap = relink::relink(units, plan, tasks)?;
    let used = complete::complete(units.1, plan, &mut heap, core, context)?;
    heap.collect(units.1)?;
    Ok(MovedTasks {
        tasks: Tasks {
            base: Arc::clone(new.code().shared_base()),
            kind: definition.task_kind(),
            image: heap.image,
            root: heap.root,
            table: (!heap.table.is_empty()).then(|| Arc::new(heap.table)),
        },
        used,
        is_converted: heap.is_converted,
        reset: heap.reset,
    })
}

/// Returns whether a function lies within a handler of the worker's class.
fn is_in_handler(script: &Script<'_>, function: u32) -> bool {
    let Some((class, main)) = script.worker.class().zip(script.main()) else {
        return false;
    };
    let mut handlers = script
        .unit
        .functions()
        .filter(|(_, (code, _))| class.handlers.iter().any(|name| code.name == **name));
    handlers
        .any(|(handler, _)| script.is_within(handler, main) && script.is_within(function, handler))
}
