//! Describes the waits of a script without any run, for `troupe check --against`.

use super::bodies::{Renames, key, variable_at};
use super::check::TaskChecker;
use super::digests::loop_around;
use super::plan::{FunctionMove, Source, TaskPlan};
use super::script::{Script, Unit};
use super::{Side, complete};
use crate::program::Program;
use crate::protocol::migration::{AFTER_HANDLER, Blocker};
use crate::tasks::table::Location;
use js::bytecode::standard::FileOrigin;

/// Iterates over the functions of the script that the worker may run.
fn own_functions<'a>(
    script: &'a Script<'_>,
) -> impl Iterator<Item = (u32, &'a js::bytecode::Function)> {
    let own = script.unit.functions().filter(|(index, (_, details))| {
        details.origin == FileOrigin::Script && !script.is_of_other_worker(*index)
    });
    own.map(|(index, (function, _))| (index, function))
}

/// Returns each `receive` with which the first loop of a function begins, unless the function has waited before.
pub(super) fn message_loops(script: &Script<'_>) -> Vec<(u32, u32)> {
    let loops = own_functions(script).filter_map(|(index, function)| {
        let first = script.body(index).waits().next()?;
        (first.term.label.contains("receive()") && loop_around(function, first.at).len() > 1)
            .then_some((index, first.at))
    });
    loops.collect()
}

/// Lists the lines at which a run can wait, each with its new line or the reason why it may not migrate. A class waits
/// between its handlers at its own line.
pub(crate) fn waits(
    plan: &TaskPlan,
    old: Side<'_>,
    new: Side<'_>,
) -> Vec<(String, Result<String, Blocker>)> {
    let line = |(program, worker): Side<'_>| Location::Offset(worker.span.start).line(program);
    let renames = Renames::new();
    let (Some(script), Some(unit), Some(mut checker)) = (
        Script::new(old, &renames),
        Unit::of(new.0),
        TaskChecker::new([old, new], plan),
    ) else {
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
    for (index, function) in own_functions(&script) {
        for wait in script.body(index).waits() {
            let to = match outcome(plan, &script, &mut checker, (index, wait.at)) {
                Ok((function, at)) => Ok(unit.line_at(function, at)),
                Err(_) if is_in_handler(&script, index) => Ok(AFTER_HANDLER.to_owned()),
                Err(reason) => Err(reason),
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

/// Lists the lines from which a run cannot move without a replay, whatever its past, each with the reason.
pub(crate) fn unmatched_waits(
    plan: &TaskPlan,
    old: Side<'_>,
    new: &Program,
) -> Vec<(String, Blocker)> {
    let renames = Renames::new();
    let Some((script, unit)) = Script::new(old, &renames).zip(Unit::of(new)) else {
        return Vec::new();
    };
    let blocker = |function: u32, at: u32| match (plan.function(function), plan.frame(function, at))
    {
        (FunctionMove::Same(_), _) => None,
        (FunctionMove::Blocked(blocker), _) => Some(Blocker::clone(blocker)),
        (_, Some(Err(blocker))) => Some(blocker.clone()),
        (_, None) => Some(Blocker::NoMatch),
        (_, Some(Ok(frame))) => {
            let slot = frame
                .registers
                .iter()
                .flatten()
                .position(|it| it.source == Source::Replayed)?;
            let variable = variable_at(
                unit.function(frame.function)?.1,
                slot as u16,
                frame.instruction,
            );
            Some(Blocker::Variable {
                name: variable
                    .map(|it| key(unit.code, it.name))
                    .unwrap_or_default(),
                function: unit.describe_function(frame.function),
            })
        }
    };
    let waits = own_functions(&script)
        .flat_map(|(index, _)| script.body(index).waits().map(move |wait| (index, wait.at)));
    waits
        .filter_map(|(index, at)| Some((script.unit.line_at(index, at), blocker(index, at)?)))
        .collect()
}

/// A wait that the plan cannot move is only undecided, because a replay may still move its runs.
fn outcome(
    plan: &TaskPlan,
    script: &Script<'_>,
    checker: &mut TaskChecker<'_>,
    from: (u32, u32),
) -> Result<(u32, u32), Blocker> {
    let is_blocked = matches!(plan.function(from.0), FunctionMove::Blocked(_))
        && script.creator(from.0).is_some();
    let frame = plan
        .frame(from.0, from.1)
        .and_then(|frame| frame.as_ref().ok());
    let frame = frame.filter(|frame| {
        !is_blocked
            && frame
                .registers
                .iter()
                .flatten()
                .all(|register| register.source != Source::Replayed)
    });
    let to = frame
        .map(|frame| (frame.function, frame.instruction))
        .ok_or(Blocker::Unchecked)?;
    let unchanged = plan.checks.as_ref().map(|checks| &checks.unchanged);
    if !unchanged.is_some_and(|unchanged| unchanged.is_all || unchanged.waits.contains(&from)) {
        checker.check_wait(from, to)?;
    }
    Ok(to)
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
