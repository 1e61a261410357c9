//! Matches calls with functions by name, across files.

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::source::Source;

use super::file::{File, STEPS_MAX};
use crate::syntax::required_specifier;

const DEFAULT_EXPORT: &str = "default";

pub(super) fn last_name<'a>(callee: &Expression<'a>) -> Option<&'a str> {
    match callee.get_inner_expression() {
        Expression::Identifier(it) => Some(it.name.as_str()),
        Expression::StaticMemberExpression(it) => Some(it.property.name.as_str()),
        Expression::SequenceExpression(it) => last_name(it.expressions.last()?),
        _ => None,
    }
}

/// Iterates from `a.b().c` over `a.b()`, `a.b` and `a`, and continues with the initializer of `a`.
pub(super) fn chain<'e, 'a>(
    file: &'e File<'_, 'a>,
    start: &'e Expression<'a>,
) -> impl Iterator<Item = &'e Expression<'a>> {
    let links = std::iter::successors(Some(start), |link| match link.get_inner_expression() {
        Expression::StaticMemberExpression(it) => Some(&it.object),
        Expression::CallExpression(it) => Some(&it.callee),
        Expression::NewExpression(it) => Some(&it.callee),
        other => file
            .kind(file.declaration(other)?)
            .as_variable_declarator()?
            .init
            .as_ref(),
    });
    links.take(4 * STEPS_MAX)
}

/// Returns the imported file from which a callee comes.
pub(super) fn defining_file<'f, 'a>(
    file: &'f File<'_, 'a>,
    callee: &Expression<'a>,
) -> Option<&'f Source> {
    let specifier = chain(file, callee).find_map(|link| match link {
        Expression::CallExpression(call) => required_specifier(call),
        other => {
            let statement = file.semantic.nodes().parent_kind(file.declaration(other)?);
            Some(statement.as_import_declaration()?.source.value.as_str())
        }
    });
    file.target(specifier?)
}

pub(super) fn imported_name<'a>(file: &File<'_, 'a>, callee: &Expression<'a>) -> Option<&'a str> {
    match file.kind(file.declaration(callee)?) {
        AstKind::ImportSpecifier(it) => Some(it.imported.name().as_str()),
        AstKind::ImportDefaultSpecifier(_) => Some(DEFAULT_EXPORT),
        _ => None,
    }
}

/// Returns the function that declares a parameter, and the parameter's position.
pub(super) fn parameter_position(file: &File<'_, '_>, parameter: NodeId) -> (NodeId, usize) {
    let nodes = file.semantic.nodes();
    let list = nodes.parent_id(parameter);
    let start = file.kind(parameter).span().start;
    let all = file.kind(list).as_formal_parameters();
    let position = all.map_or(0, |all| {
        all.items.partition_point(|it| it.span.start < start)
    });
    (nodes.parent_id(list), position)
}

/// Returns each name by which a function can be called.
pub(super) fn function_names(file: &File<'_, '_>, mut function: NodeId) -> Vec<String> {
    let nodes = file.semantic.nodes();
    if matches!(nodes.parent_kind(function), AstKind::MethodDefinition(it) if it.kind.is_constructor())
    {
        // The method, the body of the class, and the class.
        function = nodes.ancestor_ids(function).nth(2).unwrap_or(function);
    }
    let id = match file.kind(function) {
        AstKind::Function(it) => it.id.as_ref(),
        AstKind::Class(it) => it.id.as_ref(),
        _ => None,
    };
    let symbol = id
        .and_then(|id| id.symbol_id.get())
        .or_else(|| file.written(nodes.parent_id(function)));
    let uses = symbol.into_iter().flat_map(|symbol| file.reads(symbol));
    let aliases = uses
        .chain([function])
        .filter_map(|node| assigned_name(file, node));
    aliases.chain(id.map(|id| id.name.to_string())).collect()
}

/// Returns the name of the variable, property or export that gets the value of a node.
pub(super) fn assigned_name(file: &File<'_, '_>, node: NodeId) -> Option<String> {
    Some(match file.semantic.nodes().parent_kind(node) {
        AstKind::VariableDeclarator(it) => it.id.get_identifier_name()?.to_string(),
        AstKind::ObjectProperty(it) => it.key.static_name()?.into_owned(),
        AstKind::MethodDefinition(it) => it.key.static_name()?.into_owned(),
        AstKind::ExportSpecifier(it) => it.exported.name().to_string(),
        AstKind::ExportDefaultDeclaration(_) => DEFAULT_EXPORT.to_owned(),
        AstKind::AssignmentExpression(it) => match file.source.slice(it.left.span().into()) {
            "module.exports" => DEFAULT_EXPORT.to_owned(),
            target => target.rsplit('.').next()?.to_owned(),
        },
        _ => return None,
    })
}
