//! Moves state to earlier code, and gives later code the values that this has set aside.
//!
//! `planner` extends the plan of a rollback, with the help of `lineage`. A move then has these phases: `revert` runs in
//! the program that the run leaves, `fields` arranges the relinked objects, `complete` calls [`returning`] for each new
//! field and variable, and [`finish`] settles and reports the result. `aside` stores the values, and `dormant` their
//! references to classes that the program lacks.

mod aside;
mod dormant;
mod fields;
mod graph;
mod initial;
mod lineage;
mod origins;
mod planner;
mod revert;
mod variables;

use super::Side;
use super::plan::TaskPlan;
use super::relink::{self, Heap};
use super::script::Unit;
use crate::protocol::TurnContext;
use crate::protocol::migration::{Blocker, Difference};
use crate::tasks::Tasks;
use graph::Graph;

pub(crate) use aside::aside_changes;
pub(super) use aside::{check_return, returning};
pub(super) use initial::InitialFields;
pub(super) use lineage::migrate_text;
pub(super) use origins::Mentions;
pub(super) use planner::plan;
pub(super) use variables::{plan_variables, returning_variable};

/// Relinks a run, sets aside what earlier code lacks, and selects the values that may return.
pub(super) fn relink<'p>(
    sides: [Side<'_>; 2],
    (old, new): (Unit<'_>, Unit<'_>),
    plan: &'p TaskPlan,
    tasks: &Tasks,
    context: &TurnContext<'_>,
) -> Result<Heap<'p>, Blocker> {
    let reversal = plan.reversal.as_ref();
    let reversal = reversal.filter(|_| context.semantics.reverses_migrations());
    let mut heap = match reversal {
        Some(reversal) => {
            let mut tasks = tasks.collected();
            let instructions = revert::run(old, plan, reversal, &mut tasks, context)?;
            variables::set_aside(old, reversal, &mut tasks);
            let mut heap = relink::relink((old, new), plan, &tasks)?;
            heap.instructions += instructions;
            heap
        }
        None => relink::relink((old, new), plan, tasks)?,
    };
    let initial = reversal
        .map(|_| InitialFields::of(old, sides[0].1, plan, tasks, context))
        .unwrap_or_default();
    heap.instructions += initial.instructions;
    if graph::has_holders(&heap.image) || reversal.is_some() && !heap.instances.is_empty() {
        let mut graph = Graph::of(new, &heap.image);
        dormant::note_origins(&mut graph, &heap.placeholders);
        heap.instructions += dormant::wake(&mut graph, new, sides[1].1, plan);
        fields::arrange(
            &mut graph,
            &mut heap,
            sides,
            [old, new],
            plan,
            reversal,
            &initial,
        )?;
        variables::offer(&mut graph, new, &heap.frames);
        dormant::discard_unresolved(&mut graph);
        fields::give_to_migrate(&mut graph, &heap, plan);
        heap.image = graph.into_image(&heap.image);
    }
    Ok(heap)
}

/// Settles the values that are set aside in a completed heap, and reports what has happened to them.
pub(super) fn finish(
    sides: [Side<'_>; 2],
    (old, new): (Unit<'_>, Unit<'_>),
    heap: &mut Heap<'_>,
) -> Vec<Difference> {
    if !graph::has_holders(&heap.image) {
        return Vec::new();
    }
    let mut roots = heap.table.roots();
    roots.push(&mut heap.root);
    heap.image.collect(new.base, &mut roots);
    let mut roots: Vec<_> = roots.into_iter().map(|root| *root).collect();
    for (_, node) in heap.image.overlay() {
        node.for_each_reference(|id| roots.push(id));
    }
    let mut graph = Graph::of(new, &heap.image);
    heap.instructions += dormant::name_placeholders(&mut graph, old, sides[0].1, roots);
    let report = aside::settle(&mut graph);
    heap.image = graph.into_image(&heap.image);
    report
}
