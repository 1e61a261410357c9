//! Lints keyed workers that a late message would restart, repeating their side effects or hiding their result.

use vm::codes;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::early::{Later, taken};
use super::kinds::Kind;
use super::unreachable::ends;
use super::walk::{all, children, ends_run};
use super::{Trees, Worker};
use crate::tree::{Command, CommandKind, Operand, WaitFor};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let begin_again = trees.workers.iter().filter(|worker| {
        let is_asked = worker.keyed && !worker.options.daemon && !worker.says_reuse;
        is_asked && takes_messages(worker.tree) && can_end(worker.tree)
    });
    let found = begin_again.filter_map(|worker| match first(worker.tree)? {
        First::Act(span) => Some(lint(worker, "repeats this command", span)),
        First::Wait(span, wait) => {
            let late = hides(trees, worker, wait)?;
            let what = format!(
                "waits here and hides the previous result if it was started by a message {late}"
            );
            Some(lint(worker, &what, span))
        }
    });
    found.collect()
}

fn lint(worker: &Worker<'_>, what: &str, place: Span) -> Diagnostic {
    let message = format!(
        "a message that arrives after `{}` has ended starts a new run",
        worker.name
    );
    Diagnostic::lint(codes::STARTS_AGAIN, worker.span, message)
        .with_related(place, format!("the new run {what}"))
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
    !ends(tree) || all(tree).into_iter().any(ends_run)
}

/// The first externally visible action of a run, or its first wait if that comes earlier.
enum First<'c> {
    Act(Span),
    Wait(Span, &'c WaitFor),
}

/// Returns the first action or wait, or `None` if the run starts by accepting any message.
fn first(tree: &Command) -> Option<First<'_>> {
    // A stack, so commands are pushed in reverse execution order.
    let mut open = vec![tree];
    while let Some(command) = open.pop() {
        match &command.kind {
            CommandKind::WaitFor(wait) => return Some(First::Wait(command.span, wait)),
            CommandKind::When(_) => return None,
            CommandKind::Send {
                target: Operand::Value(Data::Address(to)),
                ..
            } if to.name == "Log" => {}
            CommandKind::Send { .. }
            | CommandKind::Call(_)
            | CommandKind::Spawn(_)
            | CommandKind::Kill { .. } => return Some(First::Act(command.span)),
            CommandKind::Parallel { branches, .. } => {
                let mut begin = branches.iter().filter_map(first);
                let one = begin.next()?;
                return match one {
                    First::Act(_) => Some(one),
                    First::Wait(..) => begin
                        .find(|other| matches!(other, First::Act(_)))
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

/// Describes a message that a later wait accepts but the first wait does not, so that the new run would block. Returns
/// `None` if the worker has no result to hide.
fn hides(trees: &Trees<'_>, worker: &Worker<'_>, wait: &WaitFor) -> Option<String> {
    let has_result = all(worker.tree).into_iter().any(|command| {
        let result = match &command.kind {
            CommandKind::Complete { result } => result,
            _ => return false,
        };
        !matches!(result, Operand::Value(Data::Undefined))
    });
    let own = taken(trees, wait).filter(|_| has_result)?;
    let mut later = Later::new(trees, worker, true);
    later.follow(worker.tree);
    let mut kinds = later.kinds.iter();
    let late = kinds.find(|kind| own.iter().all(|own| own.differs(kind)));
    late.map(Kind::described)
}
