//! Reports variables that the script reads but the deploy does not define, and API keys in the source.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryOperator, Expression, StaticMemberExpression};
use oxc_semantic::{NodeId, Semantic};
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::linker::Linker;
use crate::vendor_keys::has_key;

/// The number of reports per file, so that other errors still fit within their limit.
const REPORTS_MAX: usize = 20;

pub(super) fn check(semantic: &Semantic<'_>, linker: &mut Linker) {
    let reports = semantic
        .nodes()
        .iter()
        .filter_map(|node| match node.kind() {
            AstKind::StringLiteral(text) if has_key(&text.value) => Some(key_in_source(text.span)),
            AstKind::TemplateLiteral(text)
                if text.quasis.iter().any(|it| has_key(&it.value.raw)) =>
            {
                Some(key_in_source(text.span))
            }
            AstKind::StaticMemberExpression(read) if is_environment(&read.object, semantic) => {
                let name = read.property.name.as_str();
                let is_defined = name == "NODE_ENV" || linker.linking.environment.contains(name);
                (!is_defined)
                    .then(|| missing(read, node.id(), semantic))?
                    .map(|report| report.with_hint(hint(name)))
            }
            _ => None,
        });
    let reports: Vec<Diagnostic> = reports.take(REPORTS_MAX).collect();
    reports.into_iter().for_each(|report| linker.report(report));
}

fn key_in_source(span: Span) -> Diagnostic {
    let message = "this string looks like an API key, which every reader of the program and every backup would get";
    Diagnostic::lint(codes::KEY_IN_SOURCE, span.into(), message)
        .with_hint("read it from `process.env`, and declare that variable as a secret")
}

pub(super) fn is_environment(expression: &Expression<'_>, semantic: &Semantic<'_>) -> bool {
    matches!(expression, Expression::StaticMemberExpression(member)
        if member.property.name == "env"
            && matches!(&member.object, Expression::Identifier(name)
                if name.name == "process" && semantic.is_reference_to_global_variable(name)))
}

/// Returns an error if the code needs the value, nothing if it tests for it, and otherwise a warning.
fn missing(
    read: &StaticMemberExpression<'_>,
    node: NodeId,
    semantic: &Semantic<'_>,
) -> Option<Diagnostic> {
    let nodes = semantic.nodes();
    let is_needed = match nodes.parent_kind(node) {
        AstKind::TSNonNullExpression(_) | AstKind::TemplateLiteral(_) => true,
        AstKind::StaticMemberExpression(member) if !member.optional => true,
        AstKind::BinaryExpression(sum) if sum.operator == BinaryOperator::Addition => true,
        AstKind::AssignmentExpression(write) if write.left.span() == read.span => return None,
        AstKind::CallExpression(_)
        | AstKind::NewExpression(_)
        | AstKind::ObjectProperty(_)
        | AstKind::TSAsExpression(_)
        | AstKind::VariableDeclarator(_) => false,
        _ => return None,
    };
    // An enclosing test may make sure that the code does not run.
    let is_test = |kind| {
        matches!(
            kind,
            AstKind::IfStatement(_)
                | AstKind::ConditionalExpression(_)
                | AstKind::LogicalExpression(_)
        )
    };
    let name = read.property.name;
    let message = format!("the variable `{name}` is not defined");
    let report = if is_needed && !nodes.ancestor_kinds(node).any(is_test) {
        Diagnostic::error(codes::VARIABLE_MISSING, read.span.into(), message)
    } else {
        Diagnostic::lint(codes::VARIABLE_UNSET, read.span.into(), message)
    };
    Some(report)
}

fn hint(name: &str) -> String {
    format!(
        "declare it under `variables` in `troupe.project.json`: with its value, as `null` to take the value from \
         `.env`, or as `{{ \"secret\": \"{name}\" }}`"
    )
}
