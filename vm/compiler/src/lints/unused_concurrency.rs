//! Warns about a `forEach` whose `concurrency` option has no effect because its body never waits.

use std::collections::BTreeSet;

use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Trees;
use super::walk::{all, waits};
use crate::trees::CommandKind;

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut spans: BTreeSet<Span> = BTreeSet::new();
    for command in trees.workers.iter().flat_map(|worker| all(worker.tree)) {
        if let CommandKind::ConcurrentEach(each) = &command.kind
            && each.at_most > 1
            && !all(&each.item.command).into_iter().any(waits)
        {
            spans.insert(command.span);
        }
    }
    spans.into_iter().map(lint).collect()
}

fn lint(span: Span) -> Diagnostic {
    let message = "`concurrency` has no effect: the items never wait, so they run one at a time";
    Diagnostic::lint(codes::NEVER_AT_ONCE, span, message).with_hint(
        "remove the option, or wait in each item with `call`, or with `spawn` and `result`",
    )
}
