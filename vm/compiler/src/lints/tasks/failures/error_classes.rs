//! Reports `instanceof` with one of the script's classes for an error from another worker, which arrives without its class.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryExpression, BinaryOperator, TryStatement};
use oxc_semantic::{NodeId, SymbolId};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::calls::{Receiver, receiver};
use crate::lints::tasks::flow::reached;
use crate::lints::tasks::script::{Script, Worker};

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let binaries = script
        .nodes()
        .iter()
        .filter_map(|it| it.kind().as_binary_expression());
    binaries
        .filter(|it| it.operator == BinaryOperator::Instanceof)
        .filter_map(|test| always_false(script, test))
        .collect()
}

fn always_false<'a>(
    script: &Script<'_, '_, 'a>,
    test: &'a BinaryExpression<'a>,
) -> Option<Diagnostic> {
    let guarded = statement_that_catches(script, script.declaration(&test.left)?)?
        .block
        .span;
    let name = test.right.get_identifier_reference()?;
    let class = script.symbol(name)?;
    script
        .nodes()
        .kind(script.declaration(&test.right)?)
        .as_class()?;
    let calls = reached(script, guarded, |_| false);
    let mut requests = calls.iter();
    let request = requests.find(|call| receiver(script, call) == Some(Receiver::Worker))?;
    if !is_only_thrown_elsewhere(script, class, script.worker_around(test.node_id.get())?) {
        return None;
    }
    let name = name.name;
    let message = format!("the error of another worker is never an instance of `{name}`");
    let hint = format!("give the class the field `name = \"{name}\"`, and test the error's `name`");
    let lint = Diagnostic::lint(codes::LOST_ERROR_CLASS, test.span.into(), message);
    Some(
        lint.with_related(request.span.into(), "its error is a copy")
            .with_hint(hint),
    )
}

fn statement_that_catches<'a>(
    script: &Script<'_, '_, 'a>,
    variable: NodeId,
) -> Option<&'a TryStatement<'a>> {
    let nodes = script.nodes();
    nodes.kind(variable).as_catch_parameter()?;
    (nodes.ancestor_kinds(variable)).find_map(AstKind::as_try_statement)
}

/// Returns whether a class is used, other than in tests, and only inside other workers than `tester`.
fn is_only_thrown_elsewhere(script: &Script<'_, '_, '_>, class: SymbolId, tester: &Worker) -> bool {
    let nodes = script.nodes();
    let references = script.semantic.scoping().get_resolved_references(class);
    let mut uses = references
        .filter(|it| it.is_value())
        .map(|it| it.node_id())
        .filter(|node| nodes.parent_kind(*node).as_binary_expression().is_none())
        .peekable();
    uses.peek().is_some()
        && uses.all(|node| {
            script
                .worker_around(node)
                .is_some_and(|it| it.span != tester.span)
        })
}
