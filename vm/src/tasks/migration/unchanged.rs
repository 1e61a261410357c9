//! Finds the waits before which no code has changed. A run that waits at one of them migrates without a replay.

use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{StepKind, is_imported};
use super::digests::{Digests, Item, combine, loop_around};
use super::plan::{TaskPlan, Unchanged};
use super::script::{Script, Unit};
use super::terms::Kind;
use crate::tasks::Tasks;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;

/// The digest of the code that can have run before each wait, by function and instruction.
type Pasts = BTreeMap<(u32, u32), u64>;

pub(super) fn plan(scripts: [&Script<'_>; 2], plan: &TaskPlan) -> Unchanged {
    let [old, new] = scripts;
    // Other rules give the same code another meaning.
    if old.unit.program.rules() != new.unit.program.rules() {
        return Unchanged::default();
    }
    let class = old.worker.class();
    let [
        (before, whole_before, handlers_before),
        (after, whole_after, handlers_after),
    ] = scripts.map(|script| {
        let mut digests = Digests::new(script.unit, class.is_some());
        let root = script.unit.roots(script.worker).0;
        let whole = root.map(|root| digests.of(Item::Node(root.index())));
        let handlers = class.iter().flat_map(|class| &class.handlers).map(|name| {
            let functions = digests.named(name).to_vec().into_iter();
            functions
                .map(|function| digests.of(Item::Function(function)))
                .reduce(combine)
        });
        let handlers: Vec<Option<u64>> = handlers.collect();
        let pasts = match class {
            Some(_) => pasts_of_class(script, &mut digests),
            None => pasts_of_function(script, &mut digests),
        };
        (pasts, whole, handlers)
    });
    let waits = before.iter().filter(|((function, at), digest)| {
        let frame = plan
            .frame(*function, *at)
            .and_then(|frame| frame.as_ref().ok());
        frame.and_then(|frame| after.get(&(frame.function, frame.instruction))) == Some(*digest)
    });
    let handlers = class
        .iter()
        .flat_map(|class| &class.handlers)
        .zip(handlers_before.iter().zip(&handlers_after));
    let handlers = handlers.filter(|(_, (before, after))| before.is_some() && before == after);
    Unchanged {
        is_all: whole_before.is_some() && whole_before == whole_after,
        waits: waits.map(|(wait, _)| *wait).collect(),
        handlers: handlers.map(|(name, _)| name.clone()).collect(),
    }
}

/// The past of a class is in its fields, so only the suspended calls themselves count.
fn pasts_of_class(script: &Script<'_>, digests: &mut Digests<'_>) -> Pasts {
    let own = script
        .unit
        .functions()
        .filter(|(_, (_, details))| details.origin == FileOrigin::Script)
        .filter(|(function, _)| !script.is_of_other_worker(*function));
    let waits = own.flat_map(|(function, _)| {
        script
            .body(function)
            .waits()
            .map(move |wait| (function, wait.at))
    });
    waits
        .map(|(function, at)| ((function, at), digests.before(function, at, None)))
        .collect()
}

/// Covers the worker's function, and the helpers and sagas that it enters exactly once. In any other function, an
/// earlier call may have run the code after the wait.
fn pasts_of_function(script: &Script<'_>, digests: &mut Digests<'_>) -> Pasts {
    let mut pasts = Pasts::new();
    let root = script
        .unit
        .roots(script.worker)
        .0
        .and_then(|root| script.unit.node(root));
    let main = script
        .main()
        .filter(|_| root.is_some_and(|root| root.slots.is_empty()));
    let mut open = Vec::from_iter(main.map(|main| (main, 0)));
    let mut seen = BTreeSet::new();
    while let Some((function, callers)) = open.pop() {
        if !seen.insert(function) {
            continue;
        }
        for wait in script.body(function).waits() {
            pasts.insert(
                (function, wait.at),
                combine(callers, digests.before(function, wait.at, None)),
            );
        }
        for (callee, loaded_at, called_at) in only_calls(script, function) {
            open.push((
                callee,
                combine(
                    callers,
                    digests.before(function, called_at, Some(loaded_at)),
                ),
            ));
        }
    }
    // A worker that calls itself can be at any of its waits for the second time.
    let is_recursive = main.is_some_and(|main| references(script.unit, main) > 0);
    pasts.retain(|_, _| !is_recursive);
    pasts
}

/// Returns the number of places in which the program's functions refer to one that a module declares.
fn references(unit: Unit<'_>, function: u32) -> usize {
    let is_wanted = |value: Option<&js::image::Slot>| {
        value.and_then(|value| unit.function_of(value.as_node()?)) == Some(function)
    };
    let own = unit
        .functions()
        .skip(1)
        .filter(|(_, (_, details))| details.origin == FileOrigin::Script);
    let instructions = own.flat_map(|(index, (code, _))| {
        code.instructions
            .iter()
            .map(move |instruction| (index, instruction))
    });
    let in_code = instructions.filter(|(index, instruction)| match instruction {
        Instruction::GetModule(variable) => is_wanted(unit.module_value(*variable)),
        Instruction::Callee => *index == function,
        _ => false,
    });
    let mut in_objects = 0;
    for node in unit
        .base
        .nodes
        .iter()
        .filter(|node| node.class != js::image::Class::Variable)
    {
        node.for_each_reference(|id| {
            in_objects += usize::from(unit.function_of(id) == Some(function));
        });
    }
    in_code.count() + in_objects
}

/// Returns the functions whose only call is in `caller`, which awaits or returns it outside any loop. Each comes with
/// the instructions that load and call it.
fn only_calls(script: &Script<'_>, caller: u32) -> Vec<(u32, u32, u32)> {
    let (unit, body) = (script.unit, script.body(caller));
    let Some((code, _)) = unit.function(caller) else {
        return Vec::new();
    };
    let calls = body.steps.iter().filter(|step| step.kind == StepKind::Call);
    let calls =
        calls.filter_map(|step| {
            let Kind::Call(callee, arguments) = &step.term.kind else {
                return None;
            };
            let is_awaited = body
                .waits()
                .any(|wait| std::rc::Rc::ptr_eq(&wait.term, &step.term));
            if !(is_awaited || is_returned(script, caller, step.at))
                || loop_around(code, step.at).len() > 1
            {
                return None;
            }
            let is_saga = match callee.kind {
                Kind::Module(variable) => is_imported(unit.code, variable, "saga"),
                Kind::Api => callee.label == "saga",
                _ => false,
            };
            match (
                &callee.kind,
                arguments.first().map(|first| (&first.kind, first.start)),
            ) {
                (_, Some((Kind::Function(inner), at))) if is_saga => Some((*inner, at, step.at)),
                (Kind::Module(variable), _) => {
                    let closure = unit.module_value(*variable)?.as_node()?;
                    let helper = unit.function_of(closure)?;
                    (unit.node(closure)?.slots.is_empty() && references(unit, helper) == 1)
                        .then_some((helper, callee.start, step.at))
                }
                _ => None,
            }
        });
    calls.collect()
}

/// Returns whether a function returns the result of the instruction `at` without running any more of the script.
fn is_returned(script: &Script<'_>, function: u32, at: u32) -> bool {
    use Instruction::*;
    let code = script
        .unit
        .function(function)
        .into_iter()
        .flat_map(|(code, _)| &code.instructions);
    let mut later = code.skip(at as usize + 1);
    later.find(|next| !matches!(next, PopHandler | GetSlot(_) | CallNative { .. })) == Some(&Return)
}

impl Unchanged {
    /// Returns whether none of the code that has led a run to its waits has changed.
    pub(super) fn covers(&self, unit: Unit<'_>, tasks: &Tasks) -> bool {
        let table = tasks.table();
        let mut waits = table
            .suspended
            .iter()
            .filter_map(|call| unit.wait_of(tasks, tasks.node(*call)?));
        let is_unchanged = |wait: (u32, u32)| self.waits.binary_search(&wait).is_ok();
        if self.is_all || tasks.kind == crate::tasks::Kind::Function {
            return self.is_all || waits.any(is_unchanged);
        }
        // A handler that has returned a promise has no call of its own.
        let is_covered = |name: &String| {
            let mut functions = waits
                .clone()
                .filter_map(|(function, _)| unit.function(function));
            self.handlers.contains(name) || functions.any(|(function, _)| function.name == **name)
        };
        table
            .handlers
            .iter()
            .all(|handler| is_covered(&handler.name))
            && waits.all(is_unchanged)
    }
}
