//! Warns if a message sent to a finished keyed worker would start a new run that repeats effects or hides the result.

use vm::codes;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::later_waits::{LaterWaits, accepted_kinds};
use super::message_kinds::MessageKind;
use super::unreachable::diverges;
use super::walk::{all, children, ends_run};
use super::{Trees, Worker};
use crate::trees::{Command, CommandKind, Operand, WaitFor};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let restartable = trees.workers.iter().filter(|worker| {
        let restarts_by_default =
            worker.keyed && !worker.options.daemon && !worker.has_explicit_reuse;
        restarts_by_default && takes_messages(worker.tree) && can_end(worker.tree)
    });
    let found = restartable.filter_map(|worker| match first_step(worker.tree)? {
        FirstStep::SideEffect(span) => Some(lint(worker, "repeats this command", span)),
        FirstStep::Wait(span, wait) => {
            let late = blocking_message(trees, worker, wait)?;
            let consequence = format!(
                "waits here and hides the previous result if it was started by a message {late}"
            );
            Some(lint(worker, &consequence, span))
        }
    });
    found.collect()
}

fn lint(worker: &Worker<'_>, consequence: &str, related: Span) -> Diagnostic {
    let message = format!(
        "a message that arrives after `{}` has ended starts a new run",
        worker.name
    );
    Diagnostic::lint(codes::STARTS_AGAIN, worker.span, message)
        .with_related(related, format!("the new run {consequence}"))
        .with_hint(
            "add `reuse: \"reject\"` to turn late messages into dead letters, or `reuse: \"restart\"` if a new \
             run is intended",
        )
}

fn takes_messages(tree: &Command) -> bool {
    let mut inside = all(tree).into_iter();
    inside.any(|command| matches!(command.kind, CommandKind::WaitFor(_) | CommandKind::When(_)))
}

fn can_end(tree: &Command) -> bool {
    !diverges(tree) || all(tree).into_iter().any(ends_run)
}

/// The first externally visible action of a run, or its first wait if that comes earlier.
enum FirstStep<'c> {
    SideEffect(Span),
    Wait(Span, &'c WaitFor),
}

/// Returns the first action or wait, or `None` if the run starts by accepting any message.
fn first_step(tree: &Command) -> Option<FirstStep<'_>> {
    // A stack, so commands are pushed in reverse execution order.
    let mut open = vec![tree];
    while let Some(command) = open.pop() {
        match &command.kind {
            CommandKind::WaitFor(wait) => return Some(FirstStep::Wait(command.span, wait)),
            CommandKind::When(_) => return None,
            CommandKind::Send {
                target: Operand::Value(Data::Address(to)),
                ..
            } if to.name == "Log" => {}
            CommandKind::Send { .. }
            | CommandKind::Call(_)
            | CommandKind::Spawn(_)
            | CommandKind::Kill { .. } => return Some(FirstStep::SideEffect(command.span)),
            CommandKind::Parallel { branches, .. } => {
                let mut first_steps = branches.iter().filter_map(first_step);
                let one = first_steps.next()?;
                return match one {
                    FirstStep::SideEffect(_) => Some(one),
                    FirstStep::Wait(..) => first_steps
                        .find(|other| matches!(other, FirstStep::SideEffect(_)))
                        .or(Some(one)),
                };
            }
            CommandKind::Compensate { body, .. } => open.push(body),
            CommandKind::Attempt(attempt) => open.push(&attempt.body),
            _ => open.extend(children(command).into_iter().rev()),
        }
    }
    None
}

/// Describes a message that only a later wait accepts. If it arrives after the run has ended, it starts a new run that
/// blocks at the first wait and hides the old result. Returns `None` if the worker returns no result.
fn blocking_message(trees: &Trees<'_>, worker: &Worker<'_>, wait: &WaitFor) -> Option<String> {
    let has_result = all(worker.tree).into_iter().any(|command| {
        let result = match &command.kind {
            CommandKind::Complete { result } => result,
            _ => return false,
        };
        !matches!(result, Operand::Value(Data::Undefined))
    });
    let own = accepted_kinds(trees, wait).filter(|_| has_result)?;
    let mut later = LaterWaits::new(trees, worker);
    later.follow(worker.tree);
    let mut kinds = later.kinds.iter();
    let late = kinds.find(|kind| own.iter().all(|own| own.differs(kind)));
    late.map(MessageKind::described)
}
