//! Finds the holders between which one node of a syntax tree moves a value.

use oxc_ast::AstKind;
use oxc_ast::ast::{
    Argument, AssignmentTarget, BinaryOperator, CallExpression, Expression, StaticMemberExpression,
};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;

use super::{Flow, Function, Holder};
use crate::portability::callees::{
    assigned_name, defining_file, function_names, imported_name, last_name, parameter_position,
};
use crate::portability::file::{File, bound};
use crate::portability::hashed_secrets::names_hash;
use crate::syntax::literal_text;

/// The functions of the platform and of common packages that draw a value, or return a function that does.
const DRAWS: [&str; 14] = [
    "createId",
    "cuid",
    "customAlphabet",
    "getRandomValues",
    "nanoid",
    "random",
    "randomBytes",
    "randomInt",
    "randomUUID",
    "ulid",
    "uuidv4",
    "uuidv7",
    "v4",
    "v7",
];
/// The functions whose result is made from their arguments.
const CONVERSIONS: [&str; 20] = [
    "BigInt",
    "Number",
    "String",
    "Uint8Array",
    "btoa",
    "ceil",
    "charAt",
    "concat",
    "digest",
    "encode",
    "encodeURIComponent",
    "floor",
    "from",
    "fromCharCode",
    "parseInt",
    "replace",
    "round",
    "stringify",
    "trunc",
    "update",
];
/// The functions whose result is made from the results of their callback.
const CALLERS: [&str; 5] = ["from", "map", "replace", "step", "then"];

pub(super) fn at(file: &File<'_, '_>, node: NodeId) -> Vec<(Holder, Flow)> {
    let variable = |symbol| Holder::Variable(file.index, symbol);
    let direct = |from, to| {
        let through = Vec::new();
        (from, Flow { to, through })
    };
    let mut flows = Vec::new();
    let from = match file.kind(node) {
        AstKind::IdentifierReference(it) => file.symbol(it).map(variable),
        AstKind::StaticMemberExpression(it) => member(file, node, it),
        AstKind::PrivateFieldExpression(it) => Some(field(file, node, &it.field.name)),
        AstKind::CallExpression(it) if is_draw(file, node, it) => {
            let span = file.site(it.span).span;
            let draw = Holder::Draw(span.start, span.end);
            if last_name(&it.callee) == Some("getRandomValues") {
                let bytes = it.arguments.first().and_then(Argument::as_expression);
                let bytes = bytes.and_then(|it| file.symbol(it.get_identifier_reference()?));
                flows.extend(bytes.map(|it| direct(draw.clone(), variable(it))));
            }
            Some(draw)
        }
        AstKind::CallExpression(it) => function_of(file, &it.callee).map(Holder::Result),
        AstKind::FormalParameter(it) if let Some(symbol) = bound(&it.pattern) => {
            let (function, position) = parameter_position(file, node);
            let all = names_of(file, function).map(|it| Holder::Parameter(it, position));
            return all.map(|it| direct(it, variable(symbol))).collect();
        }
        AstKind::BindingProperty(it) => {
            let from = it.key.static_name().and_then(|name| property(&name));
            let ends = from.zip(bound(&it.value).map(variable));
            return Vec::from_iter(ends.map(|(from, to)| direct(from, to)));
        }
        _ => None,
    };
    if let Some(from) = from {
        flows.extend(
            destinations(file, node)
                .into_iter()
                .map(|flow| (from.clone(), flow)),
        );
    }
    flows
}

fn is_draw<'a>(file: &File<'_, 'a>, node: NodeId, call: &CallExpression<'a>) -> bool {
    let callee = &call.callee;
    if callee.is_specific_member_access("Date", "now") {
        // A computation can round the time to a day, which a restore keeps.
        return match file.kind(file.consumer(node).0) {
            AstKind::TemplateLiteral(_) | AstKind::StaticMemberExpression(_) => true,
            AstKind::BinaryExpression(it) => it.left.is_string_literal(),
            AstKind::CallExpression(it) => last_name(&it.callee) == Some("String"),
            _ => false,
        };
    }
    let is_name = callee.is_identifier_reference();
    let is_own = match defining_file(file, callee) {
        Some(source) => source.is_own(),
        None => is_name && imported_name(file, callee).is_none() && file.global(callee).is_none(),
    };
    // `z.uuid()` describes a value.
    let draws = |name: &str| DRAWS.contains(&name) || (is_name && name == "uuid");
    !is_own
        && (last_name(callee).is_some_and(draws) || imported_name(file, callee).is_some_and(draws))
}

/// Too many unrelated objects have an `id` to match it by name.
fn property(name: &str) -> Option<Holder> {
    (name != "id").then(|| Holder::Property(name.to_owned()))
}

fn field(file: &File<'_, '_>, node: NodeId, name: &str) -> Holder {
    let mut ancestors = file.semantic.nodes().ancestor_ids(node);
    let class = ancestors.find(|it| matches!(file.kind(*it), AstKind::Class(_)));
    Holder::Field(file.index, class, name.to_owned())
}

fn member(file: &File<'_, '_>, node: NodeId, it: &StaticMemberExpression<'_>) -> Option<Holder> {
    match it.object {
        Expression::ThisExpression(_) => Some(field(file, node, &it.property.name)),
        _ => property(&it.property.name),
    }
}

/// Returns the holder for an idempotency key, if that is what a name stands for.
fn key(file: &File<'_, '_>, name: &str, span: oxc_span::Span) -> Option<Holder> {
    let (name, span) = (name.to_ascii_lowercase(), file.site(span).span);
    let is_key = name.contains("idempoten") || name == "paypal-request-id";
    is_key.then_some(Holder::Key(span.start, span.end))
}

/// A call with a computed name may reach any function of its object, so the name of the object stands for those.
fn function_of<'a>(file: &File<'_, 'a>, callee: &Expression<'a>) -> Option<Function> {
    let callee = match callee {
        Expression::ComputedMemberExpression(it) => &it.object,
        other => other,
    };
    Some(match imported_name(file, callee) {
        Some(name) => (name.into(), None),
        None => {
            let is_local = callee.is_identifier_reference();
            (last_name(callee)?.into(), is_local.then_some(file.index))
        }
    })
}

fn names_of(file: &File<'_, '_>, function: NodeId) -> impl Iterator<Item = Function> + use<> {
    let (nodes, index) = (file.semantic.nodes(), file.index);
    let mut names = function_names(file, function);
    if let AstKind::ObjectProperty(_) = nodes.parent_kind(function) {
        names.extend(assigned_name(
            file,
            nodes.parent_id(nodes.parent_id(function)),
        ));
    }
    names
        .into_iter()
        .flat_map(move |name| [(name.clone(), None), (name, Some(index))])
}

/// Follows the value of an expression outwards, to the holders of what is made from it.
fn destinations(file: &File<'_, '_>, mut node: NodeId) -> Vec<Flow> {
    let (mut flows, mut through) = (Vec::new(), Vec::new());
    loop {
        let (consumer, operand) = file.consumer(node);
        let mut add = |to: Option<Holder>| {
            let through = through.clone();
            flows.extend(to.map(|to| Flow { to, through }));
        };
        node = match file.kind(consumer) {
            AstKind::TemplateLiteral(_)
            | AstKind::LogicalExpression(_)
            | AstKind::ArrayExpression(_)
            | AstKind::SpreadElement(_)
            | AstKind::ComputedMemberExpression(_) => consumer,
            AstKind::BinaryExpression(it) if is_computation(it.operator) => consumer,
            AstKind::ConditionalExpression(it) if it.test.span() != operand => consumer,
            AstKind::StaticMemberExpression(_) if file.is_called(consumer) => consumer,
            AstKind::NewExpression(it) if is_conversion(&it.callee) => consumer,
            AstKind::CallExpression(it) if it.callee.span() == operand => consumer,
            AstKind::CallExpression(it) if is_conversion(&it.callee) => consumer,
            AstKind::CallExpression(it) => {
                let position = it
                    .arguments
                    .partition_point(|it| it.span().start < operand.start);
                add(header_of(file, it).filter(|_| position == 1));
                let Some(function) = function_of(file, &it.callee) else {
                    return flows;
                };
                add(Some(Holder::Parameter(function.clone(), position)));
                through.push((function, position));
                consumer
            }
            AstKind::ReturnStatement(_) | AstKind::ArrowFunctionExpression(_) => {
                let nodes = file.semantic.nodes();
                let mut around = std::iter::once(consumer).chain(nodes.ancestor_ids(consumer));
                let Some(function) = around.find(|it| file.kind(*it).is_function_like()) else {
                    return flows;
                };
                names_of(file, function).for_each(|it| add(Some(Holder::Result(it))));
                let call = nodes.parent_kind(function).as_call_expression();
                if !call
                    .and_then(|it| last_name(&it.callee))
                    .is_some_and(|it| CALLERS.contains(&it))
                {
                    return flows;
                }
                nodes.parent_id(function)
            }
            _ => {
                add(stored_in(file, consumer, operand));
                return flows;
            }
        };
    }
}

fn is_computation(operator: BinaryOperator) -> bool {
    operator.is_arithmetic() || operator.is_bitwise()
}

fn is_conversion(callee: &Expression<'_>) -> bool {
    names_hash(callee) || last_name(callee).is_some_and(|name| CONVERSIONS.contains(&name))
}

/// Returns the key that a call such as `headers.set(name, value)` sets.
fn header_of(file: &File<'_, '_>, call: &CallExpression<'_>) -> Option<Holder> {
    last_name(&call.callee).filter(|name| matches!(*name, "set" | "append"))?;
    key(
        file,
        literal_text(call.arguments.first()?.as_expression()?)?,
        call.span,
    )
}

/// Returns the variable, property or key in which a node stores its operand.
fn stored_in(file: &File<'_, '_>, node: NodeId, operand: oxc_span::Span) -> Option<Holder> {
    match file.kind(node) {
        AstKind::ObjectProperty(it) if it.value.span() == operand => {
            let name = it.key.static_name()?;
            key(file, &name, it.span).or_else(|| property(&name))
        }
        AstKind::PropertyDefinition(it) => Some(field(file, node, &it.key.name()?)),
        AstKind::AssignmentExpression(it) if it.right.span() != operand => None,
        AstKind::AssignmentExpression(it) if file.written(node).is_none() => match &it.left {
            AssignmentTarget::StaticMemberExpression(target) => match member(file, node, target) {
                Some(Holder::Property(name)) => {
                    key(file, &name, it.span).or_else(|| property(&name))
                }
                other => other,
            },
            AssignmentTarget::PrivateFieldExpression(target) => {
                Some(field(file, node, &target.field.name))
            }
            AssignmentTarget::ComputedMemberExpression(target) => {
                key(file, literal_text(&target.expression)?, it.span)
            }
            _ => None,
        },
        _ => Some(Holder::Variable(file.index, file.written(node)?)),
    }
}
