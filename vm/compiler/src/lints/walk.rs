//! Traverses command trees.

use crate::trees::{Command, CommandKind, Continuation, Operand, Timeout};

pub(super) fn children(command: &Command) -> Vec<&Command> {
    match &command.kind {
        CommandKind::Sequence { body, .. } => body.iter().collect(),
        CommandKind::WaitFor(wait) => after_wait(&wait.then, wait.timeout.as_ref()),
        CommandKind::Call(call) => {
            let mut inside = after_wait(&call.then, call.timeout.as_ref());
            inside.extend(call.progress.iter().map(|progress| &*progress.command));
            inside
        }
        CommandKind::WaitForValue(wait) => after_wait(&wait.then, wait.timeout.as_ref()),
        CommandKind::When(when) => vec![&*when.matched.command, &*when.otherwise.command],
        CommandKind::WhenState {
            then, otherwise, ..
        } => vec![&**then, &**otherwise],
        CommandKind::WithState { body, .. }
        | CommandKind::While { body, .. }
        | CommandKind::ForEach { body, .. }
        | CommandKind::Saga { body, .. } => vec![&**body],
        CommandKind::Attempt(attempt) => {
            let otherwise = attempt
                .otherwise
                .iter()
                .map(|otherwise| &*otherwise.command);
            std::iter::once(&*attempt.body).chain(otherwise).collect()
        }
        CommandKind::Parallel { branches, .. } => branches.iter().collect(),
        CommandKind::Compensate { body, undo } => vec![&**body, &**undo],
        CommandKind::Spawn(spawn) => {
            let end = spawn.end.iter();
            let end = end.flat_map(|end| std::iter::once(&end.result).chain(&end.otherwise));
            let inside = std::iter::once(&spawn.then).chain(end);
            inside.map(|inside| &*inside.command).collect()
        }
        CommandKind::ConcurrentEach(each) => {
            let inside = std::iter::once(&each.item).chain(&each.results);
            inside.map(|inside| &*inside.command).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the continuation of a wait and its timeout handler.
fn after_wait<'c>(then: &'c Continuation, timeout: Option<&'c Timeout>) -> Vec<&'c Command> {
    let otherwise = timeout.and_then(|time| time.otherwise.as_deref());
    std::iter::once(&*then.command).chain(otherwise).collect()
}

/// Returns whether a command always waits.
pub(crate) fn waits(command: &Command) -> bool {
    match &command.kind {
        CommandKind::WaitFor(_)
        | CommandKind::When(_)
        | CommandKind::Call(_)
        | CommandKind::WaitForValue(_)
        | CommandKind::Delay { .. } => true,
        CommandKind::Spawn(spawn) => spawn.end.is_some(),
        _ => false,
    }
}

/// Returns a command and all its descendants.
pub(crate) fn all(command: &Command) -> Vec<&Command> {
    let mut found = vec![command];
    let mut at = 0;
    while let Some(next) = found.get(at).copied() {
        found.extend(children(next));
        at += 1;
    }
    found
}

pub(super) fn ends_run(command: &Command) -> bool {
    match &command.kind {
        CommandKind::Complete { .. } | CommandKind::Fail { .. } => true,
        CommandKind::Kill { target } | CommandKind::Cancel { target, .. } => {
            matches!(target, Operand::Myself)
        }
        _ => false,
    }
}
