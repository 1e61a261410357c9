//! Reports a `throw` that follows a change in the first turn of a method, because that turn is rolled back.

use oxc_ast::AstKind;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::changes::is_change;
use super::classes::Methods;
use super::paths::{Analysis, Jump, follow};
use crate::lints::tasks::script::Script;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Changes {
    /// The method has waited or called `keepChanges`.
    Kept,
    Absent,
    /// The first change that an error would discard.
    Pending(Span),
}

struct Rollback<'x, 's, 'w, 'a>(&'x Script<'s, 'w, 'a>);

impl<'a> Analysis<'a> for Rollback<'_, '_, '_, 'a> {
    type State = Changes;

    fn after_node(&self, node: AstKind<'a>, state: Changes) -> Changes {
        match node {
            AstKind::CallExpression(call) if self.0.is_api(&call.callee, "keepChanges") => {
                Changes::Kept
            }
            _ if state == Changes::Absent && is_change(self.0, node) => {
                Changes::Pending(node.span())
            }
            _ => state,
        }
    }

    fn after_wait(&self, _awaited: Span) -> Changes {
        Changes::Kept
    }
}

pub(super) fn check<'a>(
    script: &Script<'_, '_, 'a>,
    methods: &Methods<'a>,
    handlers: &[String],
) -> Vec<Diagnostic> {
    let lints = handlers.iter().filter_map(|name| {
        let paths = follow(
            script,
            methods,
            methods.get(name)?,
            &Rollback(script),
            Changes::Absent,
        )?;
        // One `keepChanges` or one comment settles the matter for a method, so only its first error is reported.
        paths
            .exits
            .iter()
            .find_map(|exit| match (exit.jump, exit.state) {
                (Jump::Throw, Changes::Pending(change)) => Some(lint(name, exit.span, change)),
                _ => None,
            })
    });
    lints.collect()
}

fn lint(method: &str, throw: Span, change: Span) -> Diagnostic {
    let message = format!("an error here discards the changes that `{method}` has made");
    Diagnostic::lint(codes::DISCARDED_CHANGES, throw.into(), message)
        .with_related(change.into(), "this is rolled back")
        .with_hint("to keep them, first call `keepChanges()`, which \"troupe\" exports; otherwise throw before the change")
}
