//! Migrates async and class workers, whose state is a heap that refers to the program's functions and module objects.
//!
//! Planning compares the two programs once: `functions` pairs their functions, `frames` their waits, `links` the nodes
//! of their bases, and `classes` and `states` their data. Applying the [`TaskPlan`] to a run has two phases. `relink`
//! rewrites the heap without running code, and `complete` runs the initialisers of new fields and the `migrate`
//! functions. Whatever has no counterpart blocks the migration only if the run still refers to it afterwards.
//!
//! `matching` recognises what was only renamed or moved, and `fresh` gives new fields and variables their values.
//!
//! A plan says where a run would continue, not whether that is safe. Unless the code before the wait is `unchanged`,
//! `check` decides that from the run's history.

mod bodies;
mod captures;
mod check;
mod classes;
mod complete;
mod conversion;
mod digests;
mod fingerprint;
mod flow;
mod frames;
mod fresh;
mod functions;
mod handlers;
mod links;
mod manual_pairs;
mod matching;
mod mutations;
mod overlay;
mod plan;
mod registers;
mod relink;
mod replayed;
mod reversal;
mod script;
mod shapes;
mod states;
mod terms;
mod unchanged;
mod waits;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::{AcceptedRisks, Blocker, Difference, ManualPair, PlanError};
use crate::protocol::{RunCore, TurnContext, Used};
use crate::tasks::Tasks;
use bodies::Renames;
use conversion::ConversionCheck;
use frames::FramePlanner;
use functions::Outline;
use js::data::value::HeapId;
use matching::Declarations;
use plan::{Checks, FunctionMove, Shapes};
use replayed::Replayed;
use script::{Script, Unit};

pub(crate) use check::{Decision, INSTRUCTIONS_MAX, Move, Past, RunState, TaskChecker};
pub(crate) use fresh::outdated_constants;
pub(crate) use handlers::{after_handlers, without_handlers, without_package_timers};
pub(crate) use plan::TaskPlan;
pub(crate) use reversal::aside_changes;
pub(crate) use waits::{unmatched_waits, waits};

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
    via: &[&Program],
    new: Side<'_>,
    accepted: AcceptedRisks,
    manual: &[ManualPair],
) -> Result<TaskPlan, PlanError> {
    let names = manual.iter().filter(|pair| !pair.pairs_lines());
    let declared = new.1.field_options().into_iter();
    let renames: Renames = declared
        .flat_map(|fields| fields.renamed.iter().cloned())
        .chain(names.map(|pair| (pair.old.clone(), pair.new.clone())))
        .collect();
    let none = Renames::new();
    let mut plan = TaskPlan {
        accepted: accepted.encoded(),
        ..TaskPlan::default()
    };
    let forms = (form(old.1), form(new.1));
    let scripts = (Script::new(old, &none), Script::new(new, &none));
    let renamed = (!renames.is_empty())
        .then(|| Script::new(old, &renames))
        .flatten();
    let ((Some(unrenamed), Some(mut new)), true) = (scripts, forms.0 == forms.1) else {
        plan.refusal = Some(Blocker::Form(forms.0.to_owned(), forms.1.to_owned()));
        return Ok(plan);
    };
    let mut old = renamed.unwrap_or_else(|| unrenamed.clone());
    let (root, (new_root, migrate)) = (old.unit.roots(old.worker).0, new.unit.roots(new.worker));
    plan.main = old
        .main()
        .filter(|_| is_called_once(&old) && is_called_once(&new));
    let declarations = Declarations::pair(&unrenamed, &new);
    plan.links = links::plan(old.unit, new.unit, &declarations, root.zip(new_root));
    old.rename_module_variables(declarations.renames());
    let pairs = plan_functions(&mut plan, &mut old, &mut new, accepted, manual)?;
    let old = &old;
    plan.states = states::plan(old, &new, &pairs, accepted);
    plan_conversion(&mut plan, old.worker, new.worker, migrate);
    let renames = reversal::plan(&mut plan, &unrenamed, via, &new, &renames);
    plan.classes = classes::plan(&unrenamed, &new, &plan, &renames);
    let lines = manual.iter().filter(|pair| pair.pairs_lines());
    plan.checks = Some(Checks {
        lines: lines
            .map(|pair| (pair.old.clone(), pair.new.clone()))
            .collect(),
        renames,
        ..plan_checks([&unrenamed, &new], &plan, accepted)
    });
    Ok(plan)
}

/// Plans the moves of closures and of suspended calls, and returns the pairs of functions.
fn plan_functions(
    plan: &mut TaskPlan,
    old: &mut Script<'_>,
    new: &mut Script<'_>,
    accepted: AcceptedRisks,
    manual: &[ManualPair],
) -> Result<BTreeMap<u32, u32>, PlanError> {
    let outlines = [&Outline::of(old.unit), &Outline::of(new.unit)];
    let mut pairs = functions::pair([&*old, &*new], outlines, &plan.links, manual);
    let doubts = matching::renamed_locals(old, new, &pairs);
    let old = &*old;
    let new = &*new;
    // Closures are recognised by their names and code, which have the names of variables.
    if old.has_renamed_locals() {
        pairs = functions::pair([old, new], outlines, &plan.links, manual);
    }
    let frames = FramePlanner {
        old,
        new,
        accepted,
        manual,
        main: plan.main,
        doubts: &doubts,
    };
    plan.functions = vec![FunctionMove::Missing; old.unit.code.functions.len()];
    for (&from, &to) in pairs.iter().filter(|(from, _)| !old.is_unreachable(**from)) {
        let function = captures::plan([old, new], outlines, (from, to), plan.main.and(new.main()));
        if !matches!(function, FunctionMove::Same(_)) && !old.is_of_other_worker(from) {
            let moves = frames.plan(from, to)?.into_iter();
            plan.frames
                .extend(moves.map(|(at, frame)| ((from, at), frame)));
        }
        plan.functions[from as usize] = function;
    }
    reversal::plan_variables(plan, &frames)?;
    Ok(pairs)
}

fn plan_checks([old, new]: [&Script<'_>; 2], plan: &TaskPlan, accepted: AcceptedRisks) -> Checks {
    let version = |script: &Script<'_>| script.worker.class().map(|class| class.version);
    Checks {
        unchanged: unchanged::plan([old, new], plan),
        shapes: Shapes {
            is_waived: accepted.shape
                || version(old) != version(new)
                || plan.states.iter().any(|state| state.change.is_ok()),
            literals: shapes::extended_literals(old.unit, new.unit),
            members: shapes::changed_members(old.unit, new.unit, &plan.links),
        },
        message_loops: waits::message_loops(old),
        accepts_requests: accepted.requests,
        accepts_values: accepted.values,
        accepts_history: accepted.history,
        accepts_recompute: accepted.recompute,
        ..Checks::default()
    }
}

/// Compares the versions of a class. A rollback never calls `migrate`, which cannot know later versions.
fn plan_conversion(
    plan: &mut TaskPlan,
    old: &WorkerDefinition,
    new: &WorkerDefinition,
    migrate: Option<HeapId>,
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

impl TaskPlan {
    /// Returns whether a run of the program `old` may follow the plan without a check of its history.
    pub(crate) fn needs_no_replay(&self, old: &Program, tasks: &Tasks) -> bool {
        let checks = self.checks.as_ref().zip(Unit::of(old));
        tasks.waits_at_upgrade()
            || checks.is_none_or(|(checks, old)| checks.unchanged.covers(old, tasks))
    }
}

/// Returns the functions and instructions at which the script's own code waits.
pub(crate) fn waits_of(program: &Program, tasks: &Tasks) -> Vec<(u32, u32)> {
    Unit::of(program)
        .map(|unit| unit.waits_of(tasks))
        .unwrap_or_default()
}

/// The heap and table of a run in the new program.
pub(crate) struct MovedTasks {
    pub(crate) tasks: Tasks,
    pub(crate) used: Used,
    pub(crate) is_converted: bool,
    /// The module values that the run had modified and that are initialised again.
    pub(crate) reset: Vec<String>,
    pub(crate) fields: Vec<Difference>,
}

/// Returns the error for a plan that does not fit the run to which it is applied.
pub(crate) fn foreign_plan() -> Blocker {
    Blocker::Incompatible("the plan belongs to another worker".to_owned())
}

/// Relinks the heap and table of a run for the new program.
pub(crate) fn migrate(
    sides: [Side<'_>; 2],
    plan: &TaskPlan,
    (core, tasks): (&RunCore, &Tasks),
    replayed: Option<Replayed<'_>>,
    context: &TurnContext<'_>,
) -> Result<MovedTasks, Blocker> {
    let [(old, _), (new, definition)] = sides;
    let units = Unit::of(old).zip(Unit::of(new)).ok_or_else(foreign_plan)?;
    handlers::check_concurrency(tasks, definition)?;
    let mut heap = reversal::relink(sides, units, plan, tasks, context)?;
    let check = ConversionCheck::of(sides, units, plan, tasks, context);
    let mut used = complete::complete(
        units.1,
        plan,
        &mut heap,
        core,
        replayed,
        check.as_ref(),
        context,
    )?;
    let fields = reversal::finish(sides, units, &mut heap);
    used.instructions += heap.instructions + check.map_or(0, |it| it.initial.instructions);
    heap.collect(units.1)?;
    let moved = Tasks {
        base: Arc::clone(new.code().shared_base()),
        kind: definition.task_kind(),
        image: heap.image,
        root: heap.root,
        table: (!heap.table.is_empty()).then(|| Arc::new(heap.table)),
    };
    if let Some(checks) = plan
        .checks
        .as_ref()
        .filter(|checks| !checks.shapes.is_waived && !checks.unchanged.is_all)
    {
        if definition.class().is_some() {
            used.instructions += shapes::check_fields(sides, core, &moved, context)?;
        }
        if definition.class().is_some() || !checks.unchanged.covers(units.0, tasks) {
            checks.shapes.check(&moved)?;
        }
    }
    Ok(MovedTasks {
        tasks: moved,
        used,
        is_converted: heap.is_converted,
        reset: heap.reset,
        fields,
    })
}
