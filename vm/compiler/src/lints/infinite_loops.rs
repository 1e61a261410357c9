//! Lints infinite JavaScript loops inside run-time functions.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use crate::syntax::parsed::File;

/// Returns a lint for each infinite loop in `functions`.
pub(super) fn check(file: &File<'_, '_>, functions: &[NodeId]) -> Vec<Diagnostic> {
    let nodes = file.semantic.nodes();
    let left = loops_with_exit(file);
    let mut found = Vec::new();
    for node in nodes
        .iter()
        .filter(|node| is_unconditional_loop(node.kind()))
    {
        let is_caught = ancestors_in_function(file, node.id())
            .any(|id| matches!(nodes.kind(id), AstKind::TryStatement(_)));
        let is_own = nodes
            .ancestor_ids(node.id())
            .any(|id| functions.contains(&id));
        if is_own && !is_caught && !left.contains(&node.id()) {
            let message = "this loop never exits, so the turn will exceed a limit";
            let lint = Diagnostic::lint(codes::ENDLESS_TURN, node.kind().span().into(), message);
            found.push(lint.with_hint(
                "add a condition, `break` or `return`; to wait for messages, use commands: `whileLoop(() => \
                 waitFor(…))`",
            ));
        }
    }
    found
}

/// Returns whether a node is a loop whose condition is always true.
fn is_unconditional_loop(kind: AstKind<'_>) -> bool {
    let holds = |condition: &Expression<'_>| match condition.without_parentheses() {
        Expression::BooleanLiteral(literal) => literal.value,
        Expression::NumericLiteral(literal) => literal.value != 0.0,
        _ => false,
    };
    match kind {
        AstKind::WhileStatement(repeated) => holds(&repeated.test),
        AstKind::DoWhileStatement(repeated) => holds(&repeated.test),
        AstKind::ForStatement(repeated) => repeated.test.as_ref().is_none_or(holds),
        _ => false,
    }
}

/// Returns a node's ancestors within its function, innermost first.
fn ancestors_in_function<'f>(
    file: &'f File<'_, '_>,
    node: NodeId,
) -> impl Iterator<Item = NodeId> + 'f {
    let nodes = file.semantic.nodes();
    nodes.ancestor_ids(node).take_while(|id| {
        !matches!(
            nodes.kind(*id),
            AstKind::Function(_) | AstKind::ArrowFunctionExpression(_)
        )
    })
}

fn loops_with_exit(file: &File<'_, '_>) -> BTreeSet<NodeId> {
    let nodes = file.semantic.nodes();
    let is_loop = |id: &NodeId| nodes.kind(*id).is_iteration_statement();
    let mut loops_with_exit = BTreeSet::new();
    for node in nodes.iter() {
        match node.kind() {
            AstKind::BreakStatement(jump) if jump.label.is_none() => {
                let mut targets = ancestors_in_function(file, node.id()).filter(|id| {
                    is_loop(id) || matches!(nodes.kind(*id), AstKind::SwitchStatement(_))
                });
                loops_with_exit.extend(targets.next());
            }
            AstKind::ContinueStatement(jump) if jump.label.is_none() => {}
            AstKind::BreakStatement(_)
            | AstKind::ContinueStatement(_)
            | AstKind::ReturnStatement(_)
            | AstKind::ThrowStatement(_) => {
                loops_with_exit.extend(ancestors_in_function(file, node.id()).filter(is_loop));
            }
            _ => {}
        }
    }
    loops_with_exit
}
