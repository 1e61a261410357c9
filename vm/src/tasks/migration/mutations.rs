//! Finds the code that gives a local variable its value: its initialiser, assignments, and changes of its object.

use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{Body, Step, StepKind, variable_at};
use super::script::Script;
use super::terms::{Kind, Term, hash};
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;

/// The beginnings of the names of built-in methods that modify their object.
const MUTATORS: [&str; 13] = [
    "add", "clear", "delete", "fill", "next", "pop", "push", "reverse", "set", "shift", "sort",
    "splice", "unshift",
];

/// Bounds the recursion of a search. Any further helper is assumed to modify its argument.
const HELPERS_MAX: usize = 64;

/// The time at which a mutation runs, relative to its instruction.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Timing {
    Immediate,
    /// It is in a function that is an argument, and may run then or later.
    Callback,
    /// It is in another function.
    Later,
}

/// A change of a variable after its initialisation.
pub(super) struct Mutation {
    /// The instruction that performs it, or that creates the closure which does.
    pub(super) at: u32,
    pub(super) timing: Timing,
    /// A hash of the operation and of the conditions under which it runs.
    pub(super) hash: u64,
    /// Whether it only assigns the variable, and so leaves its object as it is.
    is_rebinding: bool,
}

/// Returns a hash of the conditions that decide whether an instruction runs, or which value its term has.
pub(super) fn guards(script: &Script<'_>, function: u32, at: u32, term: &Term) -> u64 {
    let code = script
        .unit
        .function(function)
        .map_or(&[][..], |(code, _)| &code.instructions[..]);
    let conditions = script.body(function).conditions.iter();
    let guards = conditions.filter_map(|(skipped, condition)| {
        // The first branch ends with a jump over the second, or with `continue`.
        let is_in_second = match code.get(skipped.end as usize - 1) {
            Some(Instruction::Jump(to)) => skipped.end <= at && (at < *to || *to < skipped.start),
            _ => false,
        };
        let is_in_first = skipped.start < at && term.start < skipped.end;
        (is_in_first || is_in_second).then(|| hash("", [*condition, u64::from(is_in_first)]))
    });
    hash("", guards)
}

fn is_part_of(term: &Term, name: &str) -> bool {
    let rest = term.label.strip_prefix(name);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Returns whether a term is a variable or one of its members, as opposed to the result of a method.
fn is_path_from(term: &Term, name: &str) -> bool {
    is_part_of(term, name) && !term.label.contains('(')
}

/// Returns the variable with which a path such as `input.queue` begins.
fn root_of(path: &str) -> &str {
    path.split(['.', '[']).next().unwrap_or(path)
}

/// Whether a function modifies an argument, by function and position.
type Helpers = BTreeMap<(u32, u16), bool>;

/// Returns the function that a callee names, if a module or `function` declares it.
fn helper_of(script: &Script<'_>, function: u32, callee: &Term) -> Option<u32> {
    if let Kind::Module(variable) = callee.kind {
        return script
            .unit
            .function_of(script.unit.module_value(variable)?.as_node()?);
    }
    let variable = script.variables_named(function, &callee.label).pop()?;
    let (_, term) = script.body(function).writes_to(variable).next()?;
    match term.kind {
        Kind::Function(helper) => Some(helper),
        _ => None,
    }
}

/// Returns a hash of a step if it passes the object of `name` to a function of the script that modifies it.
fn change_by_helper(
    script: &Script<'_>,
    function: u32,
    step: &Step,
    name: &str,
    helpers: &mut Helpers,
) -> Option<u64> {
    let (StepKind::Call, Kind::Call(callee, arguments)) = (&step.kind, &step.term.kind) else {
        return None;
    };
    let mut passed = (0_u16..)
        .zip(arguments)
        .filter(|(_, it)| is_path_from(it, name));
    passed.find_map(|(slot, _)| {
        let helper = helper_of(script, function, callee)?;
        let modifies = modifies_argument(script, helper, slot, helpers)?;
        modifies.then(|| hash(&callee.label, [u64::from(slot)]))
    })
}

fn modifies_argument(
    script: &Script<'_>,
    helper: u32,
    slot: u16,
    helpers: &mut Helpers,
) -> Option<bool> {
    if let Some(known) = helpers.get(&(helper, slot)) {
        return Some(*known);
    }
    let (code, details) = script.unit.function(helper)?;
    if details.origin != FileOrigin::Script || slot >= code.parameters {
        return None;
    }
    if helpers.len() >= HELPERS_MAX {
        return Some(true);
    }
    let parameter = details.variables.iter().find(|it| it.slot == slot)?;
    let name = script.name_in(helper, parameter.name);
    // A recursive call adds nothing.
    helpers.insert((helper, slot), false);
    let modifies = search_aliases(script, helper, &name, helpers)
        .iter()
        .any(|it| !it.is_rebinding);
    helpers.insert((helper, slot), modifies);
    Some(modifies)
}

/// Returns a hash of a step if it may change the variable `name`. Any call that gets a container may change it.
fn change_of(step: &Step, name: &str, is_container: bool) -> Option<u64> {
    let is_part = |term: &Term| is_part_of(term, name);
    match (&step.kind, &step.term.kind) {
        (StepKind::Assignment, _) => is_part(&step.term).then_some(step.term.hash),
        (StepKind::Call, Kind::Call(callee, arguments)) => match &callee.kind {
            Kind::Member(holder, method) if is_part(holder) => {
                let is_mutator = MUTATORS.iter().any(|start| method.starts_with(start));
                (is_container || is_mutator).then_some(step.term.hash)
            }
            _ => {
                let position = arguments
                    .iter()
                    .position(|argument| argument.label == name)?;
                (is_container || callee.label == "Object.assign")
                    .then(|| hash(&callee.label, [position as u64]))
            }
        },
        _ => None,
    }
}

/// Returns the mutations of the variables that a function declares under a name.
pub(super) fn mutations(script: &Script<'_>, function: u32, name: &str) -> Vec<Mutation> {
    search(script, function, name, &mut Helpers::new())
}

/// Like `mutations`, but also finds those under another name, as after `const queue = input.queue`.
pub(super) fn aliased_mutations(script: &Script<'_>, function: u32, name: &str) -> Vec<Mutation> {
    search_aliases(script, function, name, &mut Helpers::new())
}

fn search_aliases(
    script: &Script<'_>,
    function: u32,
    name: &str,
    helpers: &mut Helpers,
) -> Vec<Mutation> {
    let writes = script.body(function).writes.iter();
    let writes = writes.filter_map(|(at, (slot, term))| {
        let variable = variable_at(script.unit.function(function)?.1, *slot, *at)?;
        Some((script.name_in(function, variable.name), &**term))
    });
    let writes: Vec<(String, &Term)> = writes.collect();
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut open = vec![name];
    while let Some(path) = open.pop() {
        if !seen.insert(path) {
            continue;
        }
        let all = search(script, function, path, helpers).into_iter();
        found.extend(all.filter(|it| path == name || !it.is_rebinding));
        for (target, term) in &writes {
            let root = root_of(&term.label);
            if is_path_from(term, path) {
                open.push(target.as_str());
            } else if target == path
                && is_path_from(term, root)
                && !script.variables_named(function, root).is_empty()
            {
                open.push(term.label.as_str());
            }
        }
    }
    found
}

fn search(script: &Script<'_>, function: u32, name: &str, helpers: &mut Helpers) -> Vec<Mutation> {
    let body: &Body = script.body(function);
    let is_container = script
        .variables_named(function, name)
        .into_iter()
        .any(|variable| {
            body.writes_to(variable)
                .next()
                .is_some_and(|(_, term)| term.is_container())
        });
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut open: Vec<(u32, Option<Mutation>)> = vec![(function, None)];
    while let Some((index, outer)) = open.pop() {
        for step in &script.body(index).steps {
            let mutation = |timing: Timing, own: u64| {
                let parts = [own, guards(script, index, step.at, &step.term)];
                let is_rebinding = step.kind == StepKind::Assignment && step.term.label == name;
                match &outer {
                    Some(outer) => Mutation {
                        hash: hash("", parts.into_iter().chain([outer.hash])),
                        is_rebinding,
                        ..*outer
                    },
                    None => Mutation {
                        at: step.at,
                        timing,
                        hash: hash("", parts),
                        is_rebinding,
                    },
                }
            };
            match step.kind {
                StepKind::Closure(inner)
                    if script.captures(inner, root_of(name)) && seen.insert(inner) =>
                {
                    let context = script.context(inner);
                    let timing = context.map_or(Timing::Later, |_| Timing::Callback);
                    open.push((
                        inner,
                        Some(mutation(timing, hash(context.unwrap_or_default(), []))),
                    ));
                }
                _ => found.extend(
                    change_of(step, name, is_container)
                        .or_else(|| change_by_helper(script, function, step, name, helpers))
                        .map(|own| mutation(Timing::Immediate, own)),
                ),
            }
        }
    }
    found
}
