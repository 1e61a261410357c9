//! Lints a `whileLoop` that can repeat forever without waiting.

use std::collections::BTreeSet;

use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Trees;
use super::walk::{all, ends_run, waits};
use crate::trees::{Command, CommandKind, Label};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut spans: BTreeSet<Span> = BTreeSet::new();
    for command in trees.workers.iter().flat_map(|worker| all(worker.tree)) {
        if let CommandKind::While { label, body } = &command.kind
            && !has_exit(*label, body)
            && spins(body)
        {
            spans.insert(command.span);
        }
    }
    spans.into_iter().map(lint).collect()
}

fn lint(span: Span) -> Diagnostic {
    Diagnostic::lint(
        codes::ENDLESS_TURN,
        span,
        "this loop can repeat forever without waiting, so the turn will exceed a limit",
    )
    .with_hint(
        "wait in every iteration (`waitFor`, `when`, `delay`, `call`), or exit with `loop.break()`",
    )
}

/// Returns whether a loop body contains an exit from the loop.
fn has_exit(label: Label, body: &Command) -> bool {
    let inside = all(body);
    let own: Vec<Label> = inside
        .iter()
        .filter_map(|command| target(command))
        .collect();
    inside.iter().any(|command| match &command.kind {
        CommandKind::Break { label: left } => *left == label || !own.contains(left),
        CommandKind::ItemDone { label: item, .. } => !own.contains(item),
        CommandKind::Continue { label: again } => *again != label && !own.contains(again),
        _ => ends_run(command),
    })
}

/// Returns the label of a sequence or loop.
fn target(command: &Command) -> Option<Label> {
    match &command.kind {
        CommandKind::While { label, .. } => Some(*label),
        CommandKind::ConcurrentEach(each) => Some(each.label),
        CommandKind::Sequence { exit, .. } => *exit,
        _ => None,
    }
}

/// Returns whether a loop body never waits, or has a path without waits that the loop would then take forever.
fn spins(body: &Command) -> bool {
    let inside = all(body);
    if !inside.iter().any(|command| waits(command)) {
        return true;
    }
    // If the loop modifies no state, its conditions never change.
    let changes = |command: &&Command| matches!(command.kind, CommandKind::ModifyState { .. });
    completes_without_waiting(body) && !inside.iter().any(changes)
}

fn completes_without_waiting(command: &Command) -> bool {
    match &command.kind {
        CommandKind::Sequence { exit, body } => {
            exit.is_none() && body.iter().all(completes_without_waiting)
        }
        CommandKind::WhenState {
            then, otherwise, ..
        } => completes_without_waiting(then) || completes_without_waiting(otherwise),
        CommandKind::WithState { body, .. }
        | CommandKind::Saga { body, .. }
        | CommandKind::Compensate { body, .. } => completes_without_waiting(body),
        CommandKind::Spawn(spawn) => {
            spawn.end.is_none() && completes_without_waiting(&spawn.then.command)
        }
        CommandKind::Noop
        | CommandKind::Send { .. }
        | CommandKind::Reply { .. }
        | CommandKind::Kill { .. }
        | CommandKind::Cancel { .. }
        | CommandKind::ModifyState { .. }
        | CommandKind::Replace { .. } => true,
        // Other commands may wait or exit, so do not warn.
        _ => false,
    }
}
