//! Finds the code that is retried, and the calls that it reaches through the functions of its file.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, Statement, TryStatement, UnaryOperator};
use oxc_span::{GetSpan, Span};

use super::script::{Script, argument};

/// The number of calls that one search examines, and the number of retries per file. They bound the analysis.
const ITEMS_MAX: usize = 128;

/// The construct that runs code again after an error.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RetryKind {
    Attempt,
    Step,
    /// A loop with `try` and `catch`.
    Loop,
}

/// Code that is run again after an error.
pub(super) struct Retry {
    pub(super) kind: RetryKind,
    pub(super) body: Span,
}

/// Returns the span of the function that is passed as an argument.
pub(super) fn callback<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
    at: usize,
) -> Option<Span> {
    Some(
        script
            .nodes()
            .kind(script.function(argument(call, at)?)?)
            .span(),
    )
}

/// Returns whether a call is written inside the arguments of `step`.
pub(super) fn is_in_step<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    let mut around = script
        .nodes()
        .ancestor_kinds(call.node_id.get())
        .filter_map(AstKind::as_call_expression);
    around.any(|outer| script.callee(outer) == Some("step"))
}

/// Returns the calls in `code` and in the functions that it uses, in source order. The arguments and the body of a call
/// for which `is_opaque` holds are skipped.
pub(super) fn reached<'a>(
    script: &Script<'_, '_, 'a>,
    code: Span,
    is_opaque: impl Fn(&'a CallExpression<'a>) -> bool,
) -> Vec<&'a CallExpression<'a>> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = vec![script.calls_in(code)];
    while let Some(calls) = open.pop().filter(|_| found.len() < ITEMS_MAX) {
        let Some((&call, rest)) = calls.split_first() else {
            continue;
        };
        let is_skipped = is_opaque(call);
        open.push(
            &rest[rest.partition_point(|inner| is_skipped && inner.span.start < call.span.end)..],
        );
        if !seen.insert(call.node_id.get()) {
            continue;
        }
        found.push(call);
        let arguments = (0..call.arguments.len()).filter_map(|at| argument(call, at));
        let named = arguments
            .chain([&call.callee])
            .filter(|used| !is_skipped && !used.is_function());
        let functions = named.filter_map(|used| script.function(used));
        open.extend(
            functions.map(|function| script.calls_in(script.nodes().kind(function).span())),
        );
    }
    found
}

/// Returns whether a call looks like that of a retry library, judging by the name of its function or module.
fn is_imported_retry<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    let declaration = script
        .declaration(&call.callee)
        .map(|node| script.nodes().parent_kind(node));
    let (Some(AstKind::ImportDeclaration(import)), Some(name)) = (declaration, call.callee_name())
    else {
        return false;
    };
    let names = format!("{name} {}", import.source.value).to_ascii_lowercase();
    // A function that is written to throw is most likely passed to a package so that it runs again.
    let throws = callback(script, call, 0).is_some_and(|body| {
        let mut throws = script
            .nodes()
            .iter()
            .filter_map(|node| node.kind().as_throw_statement());
        throws.any(|it| body.contains_inclusive(it.span))
    });
    !import.source.value.starts_with('.')
        && import.source.value != "troupe"
        && (names.contains("retry") || names.contains("backoff") || throws)
}

/// Returns the retried code of a file.
pub(super) fn retries(script: &Script<'_, '_, '_>) -> Vec<Retry> {
    let mut found = Vec::new();
    // The parameters that a retry loop calls, as in `retry(() => …)`.
    let mut parameters = BTreeSet::new();
    let statements = script
        .nodes()
        .iter()
        .filter_map(|node| node.kind().as_try_statement());
    for statement in statements
        .filter(|statement| is_in_retry_loop(script, statement))
        .take(ITEMS_MAX)
    {
        let body = statement.block.span;
        found.push(Retry {
            kind: RetryKind::Loop,
            body,
        });
        parameters.extend(
            script
                .calls_in(body)
                .iter()
                .filter_map(|call| script.declaration(&call.callee)),
        );
    }
    for &call in &script.calls {
        let has_retry = |at| script.given(argument(call, at), "retry").is_some();
        let (kind, at) = match script.callee(call) {
            Some("attempt") if has_retry(1) => (RetryKind::Attempt, Some(0)),
            Some("step") if has_retry(2) => (RetryKind::Step, Some(1)),
            _ if is_imported_retry(script, call) => (RetryKind::Loop, Some(0)),
            _ => {
                let declared = match script
                    .function(&call.callee)
                    .map(|node| script.nodes().kind(node))
                {
                    Some(AstKind::Function(function)) => &function.params.items,
                    Some(AstKind::ArrowFunctionExpression(function)) => &function.params.items,
                    _ => continue,
                };
                (
                    RetryKind::Loop,
                    declared
                        .iter()
                        .position(|parameter| parameters.contains(&parameter.node_id.get())),
                )
            }
        };
        found.extend(
            at.and_then(|at| callback(script, call, at))
                .map(|body| Retry { kind, body }),
        );
    }
    found.truncate(ITEMS_MAX);
    found
}

fn is_in_retry_loop<'a>(script: &Script<'_, '_, 'a>, statement: &'a TryStatement<'a>) -> bool {
    let mut around = script.nodes().ancestor_kinds(statement.node_id.get());
    let (test, body) = match around
        .find(|kind| kind.is_iteration_statement() || kind.is_function_like())
    {
        Some(AstKind::WhileStatement(repeat)) => (Some(&repeat.test), &repeat.body),
        Some(AstKind::DoWhileStatement(repeat)) => (Some(&repeat.test), &repeat.body),
        Some(AstKind::ForStatement(repeat)) => (repeat.test.as_ref(), &repeat.body),
        Some(AstKind::ForOfStatement(repeat)) if is_list_of_delays(script.value(&repeat.right)) => {
            (None, &repeat.body)
        }
        _ => return false,
    };
    let Some(handler) = &statement.handler else {
        return false;
    };
    let last = match body {
        Statement::BlockStatement(block) => block.body.last(),
        _ => None,
    };
    let skips_exit = matches!(
        handler.body.body.last(),
        Some(Statement::ContinueStatement(_))
    ) && matches!(
        last,
        Some(Statement::BreakStatement(_) | Statement::ReturnStatement(_))
    );
    // A loop that starts by receiving a message serves a new one in each round.
    let first = script.calls_in(body.span()).first();
    (skips_exit || is_retry(statement, test))
        && first.is_none_or(|call| script.callee(call) != Some("receive"))
}

fn is_list_of_delays(list: &Expression<'_>) -> bool {
    let Expression::ArrayExpression(list) = list else {
        return false;
    };
    list.elements.iter().all(|item| match item.as_expression() {
        Some(Expression::StringLiteral(text)) => vm::duration_ms(&text.value).is_some(),
        item => item.is_some_and(Expression::is_number_literal),
    })
}

/// Returns whether a loop ends if the `try` block succeeds, and can continue if it fails.
pub(super) fn is_retry(statement: &TryStatement<'_>, test: Option<&Expression<'_>>) -> bool {
    let flag = match test {
        Some(Expression::UnaryExpression(not)) if not.operator == UnaryOperator::LogicalNot => not
            .argument
            .get_identifier_reference()
            .map(|flag| flag.name.as_str()),
        _ => None,
    };
    let leaves = |statement: &Statement<'_>| match statement {
        Statement::ReturnStatement(_)
        | Statement::BreakStatement(_)
        | Statement::ThrowStatement(_) => true,
        Statement::ExpressionStatement(statement) => matches!(
            &statement.expression,
            Expression::AssignmentExpression(set) if flag.is_some() && set.left.get_identifier_name() == flag
        ),
        _ => false,
    };
    let mut handler = statement
        .handler
        .iter()
        .flat_map(|handler| &handler.body.body);
    statement.block.body.iter().any(leaves) && !handler.any(leaves)
}
