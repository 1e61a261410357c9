//! Collects the functions passed to commands, with the purpose of each and which of its arguments are immutable.
//!
//! A function that a command uses twice in the same role is listed once.

use std::collections::BTreeSet;

use vm::source::Span;

use super::Trees;
use super::walk::all;
use crate::trees::{Command, CommandKind, FunctionId, Operand};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// Tests whether a message or value matches.
    Predicate,
    /// Computes the next state from the current one.
    Updater,
    /// Computes the initial state.
    Initialiser,
    /// Derives a value from states, messages or other refs.
    Reader,
    /// The body of a reactive function.
    Reactive,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Callback {
    /// The span of the function's source.
    pub(super) span: Span,
    pub(super) role: Role,
    /// Whether this function is curried, so that `role` describes the function that it returns.
    pub(super) returned: bool,
    /// Whether each argument is frozen (immutable), as states and messages are.
    pub(super) frozen: Vec<bool>,
    pub(super) command: Span,
}

pub(super) fn functions(trees: &Trees<'_>) -> BTreeSet<Callback> {
    let mut found = BTreeSet::new();
    for command in trees.workers.iter().flat_map(|worker| all(worker.tree)) {
        let mut add = |function: FunctionId, role, returned, frozen| {
            let span = trees.functions.get(function.0 as usize).copied().flatten();
            found.extend(span.map(|span| Callback {
                span,
                role,
                returned,
                frozen,
                command: command.span,
            }));
        };
        if let CommandKind::React { function } = command.kind {
            // A reactive function's first argument is the `get` function. All its other arguments are immutable.
            add(function, Role::Reactive, false, vec![false]);
        }
        for (operand, role) in operands(command) {
            match (operand, role) {
                (Operand::Function(function), Some(role)) => {
                    let takes_state = role != Role::Initialiser;
                    add(*function, role, false, vec![takes_state]);
                }
                (
                    Operand::Read {
                        selector: function, ..
                    }
                    | Operand::Compute {
                        combiner: function, ..
                    },
                    Some(role),
                ) => add(*function, role, true, Vec::new()),
                _ => {}
            }
            for (function, frozen) in readers(operand) {
                add(function, Role::Reader, false, frozen);
            }
        }
    }
    found
}

/// Returns a command's operands, each with the role that a function would have in that position.
fn operands(command: &Command) -> Vec<(&Operand, Option<Role>)> {
    let value = |operand| (operand, None);
    match &command.kind {
        CommandKind::Send { target, message } => vec![value(target), value(message)],
        CommandKind::Call(call) => vec![value(&call.target), value(&call.message)],
        CommandKind::Reply { message, .. } => vec![value(message)],
        CommandKind::WaitFor(wait) => vec![(&wait.predicate, Some(Role::Predicate))],
        CommandKind::WaitForValue(wait) => {
            vec![
                value(&wait.source),
                (&wait.predicate, Some(Role::Predicate)),
            ]
        }
        CommandKind::When(when) => vec![(&when.predicate, Some(Role::Predicate))],
        CommandKind::WhenState { condition, .. } => vec![value(condition)],
        CommandKind::WithState { initial, .. } => vec![(initial, Some(Role::Initialiser))],
        // A curried updater receives the message first and then the state.
        CommandKind::ModifyState { updater, .. } => vec![(updater, Some(Role::Updater))],
        CommandKind::ForEach { items, .. } => vec![value(items)],
        CommandKind::ConcurrentEach(each) => vec![value(&each.items)],
        CommandKind::ItemDone { result, .. } => vec![value(result)],
        CommandKind::Spawn(spawn) => vec![value(&spawn.config)],
        CommandKind::Kill { target } | CommandKind::Cancel { target, .. } => vec![value(target)],
        CommandKind::Delay { milliseconds } => vec![value(milliseconds)],
        CommandKind::Complete { result } => vec![value(result)],
        CommandKind::Fail { error } => vec![value(error)],
        _ => Vec::new(),
    }
}

/// Returns the functions passed to `readState` and `computeState` in an operand, and which of their arguments are
/// immutable. An argument computed by another such function may be a new, mutable value.
fn readers(operand: &Operand) -> Vec<(FunctionId, Vec<bool>)> {
    let mut found = Vec::new();
    let mut open = vec![operand];
    while let Some(operand) = open.pop() {
        match operand {
            Operand::Read { source, selector } => {
                found.push((*selector, vec![is_frozen(source)]));
                open.push(source);
            }
            Operand::Compute { sources, combiner } => {
                found.push((*combiner, sources.iter().map(is_frozen).collect()));
                open.extend(sources);
            }
            Operand::Array(items) => open.extend(items),
            Operand::Object(pairs) => open.extend(pairs.iter().map(|(_, value)| value)),
            Operand::Keyed { key: inner, .. } | Operand::Duration(inner) => open.push(inner),
            Operand::Named { message, .. } => open.push(message),
            Operand::Step { message, key } => open.extend([&**message, &**key]),
            _ => {}
        }
    }
    found
}

fn is_frozen(operand: &Operand) -> bool {
    matches!(operand, Operand::Handle(_) | Operand::Config)
}
