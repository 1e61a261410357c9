//! Reports code that compares, hashes or parses a secret, of which a worker has only the placeholder.
//!
//! It follows the value through expressions and variables within one file.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryOperator, BindingPattern, Expression, LogicalOperator};
use oxc_semantic::{NodeId, Semantic};
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::environment::is_environment;
use super::linker::Linker;

/// The number of variables through which a value is followed.
const DEPTH_MAX: u32 = 4;
const REPORTS_MAX: usize = 20;
const PRESIGNERS: [&str; 2] = [
    "@aws-sdk/s3-request-presigner",
    "@aws-sdk/s3-presigned-post",
];
const AWS_SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const COMPARED: &str = "compared";
const PRESIGNED: &str = "used to presign a URL";

/// A place that needs the value, and what it does with it.
type Use = (Span, &'static str);

pub(super) fn check(semantic: &Semantic<'_>, linker: &mut Linker) {
    let linking = &linker.linking;
    if linking.secrets.is_empty() {
        return;
    }
    let mut uses: Vec<(String, Use)> = Vec::new();
    for node in semantic.nodes().iter() {
        let mut add = |name: &str, find: &dyn Fn() -> Option<Use>| {
            let found = linking.secrets.contains(name).then(find).flatten();
            uses.extend(found.map(|found| (name.to_owned(), found)));
        };
        let follow = || misuse(semantic, node.id(), (0, true));
        match node.kind() {
            AstKind::StaticMemberExpression(read) if is_environment(&read.object, semantic) => {
                add(&read.property.name, &follow);
            }
            AstKind::ComputedMemberExpression(read) if is_environment(&read.object, semantic) => {
                add(
                    read.static_property_name().map_or("", |name| name.as_str()),
                    &follow,
                );
            }
            AstKind::VariableDeclarator(declarator)
                if let BindingPattern::ObjectPattern(pattern) = &declarator.id
                    && declarator
                        .init
                        .as_ref()
                        .is_some_and(|it| is_environment(it, semantic)) =>
            {
                for property in &pattern.properties {
                    let name = property.key.static_name().unwrap_or_default();
                    add(&name, &|| {
                        through_variable(semantic, &property.value, (0, true))
                    });
                }
            }
            AstKind::ImportDeclaration(import)
                if PRESIGNERS.contains(&import.source.value.as_str()) =>
            {
                add(AWS_SECRET, &|| Some((import.source.span, PRESIGNED)));
            }
            _ => {}
        }
    }
    for (name, found) in uses.into_iter().take(REPORTS_MAX) {
        linker.report(diagnostic(&name, found));
        linker.facts.hashed_secrets.reported.insert(name);
    }
}

fn diagnostic(name: &str, (span, verb): Use) -> Diagnostic {
    let message = format!(
        "`{name}` is a secret, so a worker has only its placeholder, which cannot be {verb}"
    );
    let declare = format!(
        "declare `\"{name}\": {{ \"readableSecret\": true }}` under `variables` in `troupe.project.json`"
    );
    // The client that presigns may have other credentials.
    if verb == PRESIGNED {
        let hint = format!("{declare}, or `\"{name}\": null` if it is no secret");
        return Diagnostic::lint(codes::SECRET_MAY_BE_USED, span.into(), message).with_hint(hint);
    }
    let hint = match verb {
        COMPARED => format!(
            "use `await matchesSecret(process.env.{name}, text)` from \"troupe\", which compares on the node"
        ),
        _ => declare,
    };
    Diagnostic::error(codes::SECRET_USED, span.into(), message).with_hint(hint)
}

/// Returns the first use of an expression that needs the value. `is_whole` is false once it is part of a longer text.
fn misuse(
    semantic: &Semantic<'_>,
    mut node: NodeId,
    (depth, mut is_whole): (u32, bool),
) -> Option<Use> {
    let nodes = semantic.nodes();
    loop {
        let (own, parent) = (nodes.kind(node).span(), nodes.parent_kind(node));
        let found = |verb| Some((parent.span(), verb));
        match parent {
            AstKind::TSNonNullExpression(_)
            | AstKind::TSAsExpression(_)
            | AstKind::ParenthesizedExpression(_)
            | AstKind::ChainExpression(_)
            | AstKind::ArrayExpression(_) => {}
            AstKind::LogicalExpression(either) if either.operator != LogicalOperator::And => {}
            AstKind::TemplateLiteral(_) => is_whole = false,
            AstKind::BinaryExpression(sum) if sum.operator == BinaryOperator::Addition => {
                is_whole = false;
            }
            AstKind::BinaryExpression(test) if test.operator.is_equality() => {
                return found(COMPARED)
                    .filter(|_| !is_nothing(&test.left) && !is_nothing(&test.right));
            }
            AstKind::SwitchCase(_) | AstKind::SwitchStatement(_) => return Some((own, COMPARED)),
            AstKind::VariableDeclarator(declarator) => {
                return through_variable(semantic, &declarator.id, (depth, is_whole));
            }
            AstKind::StaticMemberExpression(member) => match member.property.name.as_str() {
                "trim" | "split" | "join" | "toString" | "toLowerCase" => {}
                "includes" | "indexOf" | "has" | "equals" | "localeCompare" => {
                    return found(COMPARED);
                }
                _ => return None,
            },
            AstKind::CallExpression(call) if call.callee.span() == own => {}
            AstKind::CallExpression(call) => match name_of(&call.callee)? {
                "from" | "encode" | "String" => {}
                "includes" | "startsWith" | "endsWith" | "indexOf" | "equals"
                | "timingSafeEqual" => return found(COMPARED),
                "update" if is_hash(&call.callee) => return found("hashed"),
                "digest" => return found("hashed"),
                "createHmac" => return found("the key of `createHmac`"),
                "parse" | "atob" | "Number" | "parseInt" | "parseFloat"
                    if is_whole && is_built_in(&call.callee) =>
                {
                    return found("parsed");
                }
                _ => return None,
            },
            AstKind::NewExpression(new) => match name_of(&new.callee)? {
                "Set" => {}
                "URL" if is_whole => return found("parsed"),
                _ => return None,
            },
            _ => return None,
        }
        node = nodes.parent_id(node);
    }
}

fn through_variable(
    semantic: &Semantic<'_>,
    pattern: &BindingPattern<'_>,
    (depth, is_whole): (u32, bool),
) -> Option<Use> {
    let symbol = pattern
        .get_binding_identifier()?
        .symbol_id
        .get()
        .filter(|_| depth < DEPTH_MAX)?;
    let mut reads = semantic.scoping().get_resolved_references(symbol);
    reads.find_map(|read| misuse(semantic, read.node_id(), (depth + 1, is_whole)))
}

fn name_of<'a>(callee: &Expression<'a>) -> Option<&'a str> {
    match callee {
        Expression::Identifier(name) => Some(name.name.as_str()),
        Expression::StaticMemberExpression(member) => Some(member.property.name.as_str()),
        _ => None,
    }
}

/// Tells `JSON.parse` from the `parse` of a schema.
fn is_built_in(callee: &Expression<'_>) -> bool {
    match callee {
        Expression::StaticMemberExpression(member) => {
            matches!(name_of(&member.object), Some("JSON" | "Number" | "URL"))
        }
        _ => true,
    }
}

/// Returns whether a chain of calls starts with `createHash` or `createHmac`.
fn is_hash(callee: &Expression<'_>) -> bool {
    matches!(name_of(callee), Some("createHash" | "createHmac"))
        || matches!(callee, Expression::StaticMemberExpression(member)
            if matches!(&member.object, Expression::CallExpression(call) if is_hash(&call.callee)))
}

/// Returns whether a comparison with this operand only tests that a variable is set.
fn is_nothing(operand: &Expression<'_>) -> bool {
    operand.is_null_or_undefined() || operand.is_specific_string_literal("")
}
