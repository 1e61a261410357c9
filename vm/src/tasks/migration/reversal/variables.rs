//! Sets aside the variables that a loop with `upgrade()` has gained, and returns them.

use super::super::bodies::{key, variable_at};
use super::super::captures::is_assigned;
use super::super::frames::FramePlanner;
use super::super::plan::{AddedVariables, FrameMove, FunctionMove, Reversal, Source, TaskPlan};
use super::super::script::{Script, Unit};
use super::aside::{self, Standing};
use super::graph::Graph;
use crate::protocol::migration::{AcceptedRisks, Blocker, PlanError};
use crate::tasks::Tasks;
use crate::tasks::table::State;
use js::data::Data;
use js::data::value::HeapId;
use js::image::Slot;
use js::image::layout::coroutine;
use js::machine::Machine;

/// The version of a variable that is not a `state`.
const UNVERSIONED: u32 = 0;

/// Returns the slots and names of the variables that have accumulated data at a wait.
fn stateful(script: &Script<'_>, (function, at): (u32, u32)) -> Vec<(u16, String)> {
    let mut found = Vec::new();
    for variable in script
        .unit
        .function(function)
        .into_iter()
        .flat_map(|(_, details)| &details.variables)
    {
        let writes: Vec<_> = script.body(function).writes_to(variable).collect();
        let name = script.name_in(function, variable.name);
        if let Some((first, initial)) = writes.first()
            && (*first..variable.end).contains(&at)
            && (writes.len() > 1
                || initial.is_container()
                || variable.is_shared && is_assigned(script, function, &name))
        {
            found.push((variable.slot, name));
        }
    }
    found
}

/// Returns the literal with which a variable or its `state` is declared.
fn literal_of(script: &Script<'_>, (function, at): (u32, u32), slot: u16) -> Option<Data> {
    let variable = variable_at(script.unit.function(function)?.1, slot, at)?;
    let (_, term) = script.body(function).writes_to(variable).next()?;
    let module = |variable: u32| script.constant(variable);
    match term.arguments_of("state") {
        Some(arguments) => arguments.first()?.literal(&module),
        None => term.literal(&module),
    }
}

/// Plans the calls of `upgrade()` again at which a rollback would lose a variable.
pub(in super::super) fn plan_variables(
    plan: &mut TaskPlan,
    frames: &FramePlanner<'_>,
) -> Result<(), PlanError> {
    if !plan.accepted.back {
        return Ok(());
    }
    let lenient = FramePlanner {
        accepted: AcceptedRisks {
            lost: true,
            ..frames.accepted
        },
        ..*frames
    };
    let mut added = Vec::new();
    for (wait, planned) in &mut plan.frames {
        let (function, at) = *wait;
        if let Err(blocker @ Blocker::Lost(_)) = &*planned
            && frames.old.upgrades(function).any(|other| other == at)
            && let Some(FunctionMove::Paired(to, _)) = plan.functions.get(function as usize)
            && let Some((_, Ok(frame))) = lenient
                .plan(function, *to)?
                .into_iter()
                .find(|(other, _)| *other == at)
            && let Some(slots) = dropped(frames, *wait, &frame)
        {
            let literals = slots
                .iter()
                .filter_map(|(slot, _)| Some((*slot, literal_of(frames.old, *wait, *slot)?)));
            added.push(AddedVariables {
                wait: *wait,
                literals: literals.collect(),
                slots,
                blocker: blocker.clone(),
            });
            *planned = Ok(frame);
        }
    }
    plan.reversal.get_or_insert_default().variables = added;
    Ok(())
}

/// Returns the variables that a move drops, unless one of them may have been renamed.
fn dropped(
    frames: &FramePlanner<'_>,
    wait: (u32, u32),
    frame: &FrameMove,
) -> Option<Vec<(u16, String)>> {
    let registers = frame.registers.as_ref()?;
    for (slot, _) in stateful(frames.new, (frame.function, frame.instruction)) {
        if !matches!(registers.get(usize::from(slot))?.source, Source::Old(..)) {
            return None;
        }
    }
    let mut slots = stateful(frames.old, wait);
    slots.retain(|(slot, _)| {
        !registers
            .iter()
            .any(|it| matches!(it.source, Source::Old(from, _) if from == *slot))
    });
    Some(slots)
}

/// Sets the variables aside before the run is relinked.
pub(super) fn set_aside(old: Unit<'_>, reversal: &Reversal, tasks: &mut Tasks) {
    if reversal.variables.is_empty() {
        return;
    }
    let mut graph = Graph::of(old, &tasks.image);
    for (index, call) in (graph.first..).zip(tasks.image.nodes()) {
        let wait = old.wait_of(tasks, call);
        let added = reversal
            .variables
            .iter()
            .find(|added| Some(added.wait) == wait);
        let Some(added) = added else { continue };
        let owner = HeapId::new(index, false);
        for (slot, name) in &added.slots {
            let value = tasks.value_of(call.slot(coroutine::REGISTERS + usize::from(*slot)));
            let state = tasks
                .table()
                .states
                .iter()
                .find(|state| Some(state.object) == value.as_node());
            let version = state.map_or(UNVERSIONED, |state| state.version);
            if !value.is_empty() {
                aside::add(&mut graph, owner, name, value.clone(), version);
            }
            let literal = added.literals.iter().find(|(other, _)| other == slot);
            if literal.is_some_and(|(_, literal)| tasks.view(value) == *literal)
                && let Some(entry) = aside::entry_mut(&mut graph, owner, name)
            {
                Standing::Initial.store(entry);
            }
        }
    }
    tasks.image = graph.into_image(&tasks.image);
}

fn name_at(new: Unit<'_>, frame: &FrameMove, slot: u16) -> Option<String> {
    let variable = variable_at(new.function(frame.function)?.1, slot, frame.instruction)?;
    Some(key(new.code, variable.name))
}

/// Offers the values that are set aside to the variables of the same names.
pub(super) fn offer(graph: &mut Graph, new: Unit<'_>, frames: &[(HeapId, &FrameMove)]) {
    for (call, frame) in frames {
        for (slot, register) in (0..).zip(frame.registers.iter().flatten()) {
            let version = match register.source {
                Source::State(_, _, version) => version,
                _ => UNVERSIONED,
            };
            if let Some(name) = name_at(new, frame, slot)
                && let Some(entry) = aside::entry_mut(graph, *call, &name)
            {
                entry.word = if aside::has_version(entry, version) {
                    aside::OFFERED
                } else {
                    aside::DISCARDED
                };
            }
        }
    }
}

/// Returns the value of a new variable: the one that was set aside, or else `initial`.
pub(in super::super) fn returning_variable(
    machine: &mut Machine<'_>,
    new: Unit<'_>,
    (call, frame, slot): (HeapId, &FrameMove, u16),
    initial: Slot,
    states: &mut [State],
) -> Slot {
    let name = name_at(new, frame, slot);
    let Some(value) = name.and_then(|name| aside::returning(machine, new, call, &name, &initial))
    else {
        return initial;
    };
    if let Some(state) = states
        .last_mut()
        .filter(|state| Some(state.object) == initial.as_node())
    {
        state.object = value.as_node().unwrap_or(state.object);
    }
    value
}
