//! Warns about commands that never run because an earlier command in the sequence ends the run, jumps or loops forever.

use std::collections::{BTreeMap, BTreeSet};

use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Trees;
use super::walk::{all, children, ends_run};
use crate::trees::{ChildEnd, Command, CommandKind, Timeout};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found = Reachability::default();
    for worker in &trees.workers {
        found.visit(worker.tree);
    }
    let Reachability {
        reached,
        unreached,
        first,
    } = found;
    // One command can be reused in several places. Report it only if it is unreachable in all of them.
    let never = first
        .into_iter()
        .filter(|(span, _)| unreached.contains(span) && !reached.contains(span));
    never
        .map(|(span, diverging)| lint(span, diverging))
        .collect()
}

fn lint(span: Span, diverging: Span) -> Diagnostic {
    Diagnostic::lint(codes::UNREACHABLE, span, "unreachable command")
        .with_related(diverging, "execution never continues past this command")
        .with_hint("move the command earlier, or remove it")
}

#[derive(Default)]
struct Reachability {
    reached: BTreeSet<Span>,
    unreached: BTreeSet<Span>,
    /// Maps the first unreachable command of a sequence to the preceding command, which execution never gets past.
    first: BTreeMap<Span, Span>,
}

impl Reachability {
    fn visit(&mut self, command: &Command) {
        let mut open = vec![command];
        while let Some(command) = open.pop() {
            self.reached.insert(command.span);
            let CommandKind::Sequence { body, .. } = &command.kind else {
                open.extend(children(command));
                continue;
            };
            let last = body.iter().position(diverges);
            let count = last.map_or(body.len(), |at| at + 1);
            open.extend(&body[..count]);
            let rest = &body[count..];
            if let (Some(at), Some(next)) = (last, rest.first()) {
                self.first.insert(next.span, body[at].span);
            }
            for skipped in rest.iter().flat_map(all) {
                self.unreached.insert(skipped.span);
            }
        }
    }
}

/// Returns whether execution never continues past a command, because it ends the run, jumps or loops forever.
pub(super) fn diverges(command: &Command) -> bool {
    match &command.kind {
        CommandKind::Break { .. } | CommandKind::Continue { .. } | CommandKind::ItemDone { .. } => {
            true
        }
        // If the sequence has an `exit` label, a `done()` inside it can jump to the command after the sequence.
        CommandKind::Sequence { exit, body } => exit.is_none() && body.iter().any(diverges),
        CommandKind::WaitFor(wait) => {
            diverges(&wait.then.command) && timeout_diverges(wait.timeout.as_ref())
        }
        CommandKind::Call(call) => {
            diverges(&call.then.command) && timeout_diverges(call.timeout.as_ref())
        }
        CommandKind::WaitForValue(wait) => {
            diverges(&wait.then.command) && timeout_diverges(wait.timeout.as_ref())
        }
        CommandKind::When(when) => {
            diverges(&when.matched.command) && diverges(&when.otherwise.command)
        }
        CommandKind::WhenState {
            then, otherwise, ..
        } => diverges(then) && diverges(otherwise),
        CommandKind::WithState { body, .. } | CommandKind::Saga { body, .. } => diverges(body),
        CommandKind::While { label, body } => !all(body).iter().any(
            |inner| matches!(&inner.kind, CommandKind::Break { label: left } if left == label),
        ),
        CommandKind::Spawn(spawn) => {
            let otherwise = |end: &ChildEnd| {
                let otherwise = end.otherwise.as_ref();
                otherwise.is_none_or(|otherwise| diverges(&otherwise.command))
            };
            let end = spawn.end.as_ref();
            let ends_there = end.is_some_and(|end| diverges(&end.result.command) && otherwise(end));
            diverges(&spawn.then.command) || ends_there
        }
        _ => ends_run(command),
    }
}

/// Returns whether execution cannot continue past a wait that times out. Without `otherwise`, a timeout is a failure.
fn timeout_diverges(timeout: Option<&Timeout>) -> bool {
    let otherwise = timeout.and_then(|timeout| timeout.otherwise.as_deref());
    otherwise.is_none_or(diverges)
}
