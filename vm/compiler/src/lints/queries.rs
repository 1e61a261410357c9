//! Lints workers that have `query` or `labels` but no state.

use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::Trees;
use super::walk::all;
use crate::trees::CommandKind;

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let workers = trees.workers.iter();
    let inspected = workers.filter(|worker| worker.queried || worker.labelled);
    let stateless = inspected.filter(|worker| {
        let commands = all(worker.tree);
        let mut kinds = commands.iter().map(|command| &command.kind);
        !kinds.any(|kind| matches!(kind, CommandKind::WithState { .. }))
    });
    let lint = |worker: &super::Worker<'_>| {
        let name = worker.name;
        let message = if worker.queried {
            format!(
                "`{name}` has a `query` but no `withState`, so its query functions always receive `undefined`"
            )
        } else {
            format!("`{name}` has `labels` but no `withState` to compute them from")
        };
        Diagnostic::lint(codes::NO_STATE, worker.span, message)
            .with_hint("store the data in a state: `withState(() => …, state => …)`")
    };
    stateless.map(lint).collect()
}
