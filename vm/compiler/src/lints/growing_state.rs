//! Lints daemon state that grows in a loop and never shrinks.

use std::collections::BTreeMap;

use vm::codes;
use vm::commands::instruction::Handle;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::function_analysis::{Change, changes};
use super::walk::children;
use super::{Trees, Worker};
use crate::trees::{Command, CommandKind, Operand};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found: BTreeMap<Span, Diagnostic> = BTreeMap::new();
    // Check only daemons. Other workers eventually end, which frees their state.
    for worker in trees.workers.iter().filter(|worker| worker.options.daemon) {
        for updates in updates(trees, worker).values() {
            for (span, part, change) in growing(updates) {
                found
                    .entry(span)
                    .or_insert_with(|| lint(span, &part, change));
            }
        }
    }
    found.into_values().collect()
}

fn lint(span: Span, part: &str, change: Change) -> Diagnostic {
    let subject = match part {
        "" => "the state".to_owned(),
        part => format!("`{part}`"),
    };
    let how = match change {
        Change::AddsKey => "grows with every new key",
        _ => "grows in every iteration",
    };
    let hint = match change {
        Change::AddsKey => {
            "give the worker a `key` so that each key has its own instance, or remove old entries"
        }
        _ => {
            "retain only recent items (`.slice(-100)`) or an aggregate, or send the items to external storage"
        }
    };
    let message = format!("{subject} {how}, and this daemon never removes anything from it");
    Diagnostic::lint(codes::GROWING_STATE, span, message)
        .with_note("state is held in memory, stored in every snapshot and limited by `state_bytes`")
        .with_hint(hint)
}

/// One `modifyState` command. `changes` is `None` if the updater cannot be analyzed.
struct Update {
    span: Span,
    in_loop: bool,
    changes: Option<Vec<(String, Change)>>,
}

fn updates(trees: &Trees<'_>, worker: &Worker<'_>) -> BTreeMap<Handle, Vec<Update>> {
    let mut updates: BTreeMap<Handle, Vec<Update>> = BTreeMap::new();
    // Each entry has a command, the states in scope, and the states declared outside the innermost loop.
    let mut open: Vec<(&Command, Vec<Handle>, Vec<Handle>)> =
        vec![(worker.tree, Vec::new(), Vec::new())];
    while let Some((command, states, looped)) = open.pop() {
        let (mut states, mut looped) = (states, looped);
        match &command.kind {
            CommandKind::WithState { handle, .. } => states.push(*handle),
            CommandKind::While { .. } => looped.clone_from(&states),
            CommandKind::ModifyState {
                handle,
                updater,
                message,
            } => updates.entry(*handle).or_default().push(Update {
                span: command.span,
                in_loop: looped.contains(handle),
                changes: changes_of(trees, updater, message.is_some()),
            }),
            _ => {}
        }
        for child in children(command) {
            open.push((child, states.clone(), looped.clone()));
        }
    }
    updates
}

fn changes_of(
    trees: &Trees<'_>,
    updater: &Operand,
    two_steps: bool,
) -> Option<Vec<(String, Change)>> {
    match updater {
        Operand::Function(function) => changes(trees.text(*function)?, usize::from(two_steps)),
        Operand::Compute { combiner, .. } => changes(trees.text(*combiner)?, 1),
        Operand::Read { selector, .. } => changes(trees.text(*selector)?, 1),
        _ => None,
    }
}

/// Returns the updates in a loop that grow a property which no other update replaces.
fn growing(updates: &[Update]) -> Vec<(Span, String, Change)> {
    let mut all: Vec<(&Update, &String, Change)> = Vec::new();
    for update in updates {
        let Some(changes) = &update.changes else {
            return Vec::new();
        };
        all.extend(changes.iter().map(|(part, change)| (update, part, *change)));
    }
    let only_grows = |part: &str| {
        all.iter().all(|(_, other, change)| {
            // If the whole state grows (`part` is empty), an update that replaces any property may shrink it again.
            let touches = other.as_str() == part || part.is_empty();
            !touches || *change != Change::Sets
        })
    };
    all.iter()
        .filter(|(update, part, change)| {
            update.in_loop && *change != Change::Sets && only_grows(part)
        })
        .map(|(update, part, change)| (update.span, (*part).clone(), *change))
        .collect()
}
