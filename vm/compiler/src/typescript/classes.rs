//! Erases TypeScript class syntax: modifiers, abstract members, `implements` clauses and parameter properties.

use oxc_ast::ast::*;
use oxc_span::{GetSpan, Span};

use super::eraser::Eraser;

/// Member modifiers that have no run-time effect.
const MODIFIERS: [&str; 7] = [
    "public",
    "private",
    "protected",
    "readonly",
    "declare",
    "override",
    "abstract",
];

/// Replaces the modifiers between two offsets with spaces.
pub(super) fn blank_modifiers(eraser: &mut Eraser<'_>, start: u32, end: u32) {
    let Some(part) = eraser.text.get(start as usize..end as usize) else {
        return;
    };
    let mut at = start;
    for word in part.split_inclusive(|c: char| !c.is_ascii_alphabetic()) {
        let letters = word.trim_end_matches(|c: char| !c.is_ascii_alphabetic());
        if MODIFIERS.contains(&letters) {
            eraser.edits.blank(at, at + letters.len() as u32);
        }
        at += word.len() as u32;
    }
}

/// Erases `abstract` and the `implements` clause of a class.
pub(super) fn heading(eraser: &mut Eraser<'_>, class: &Class<'_>) {
    let body = class.body.span.start;
    if class.r#abstract
        && let Some(at) = eraser.find("abstract", class.span.start, body)
    {
        eraser.edits.blank(at, at + 8);
    }
    if let (Some(first), Some(last)) = (class.implements.first(), class.implements.last()) {
        let before = [
            class.id.as_ref().map(|id| id.span.end),
            class.type_parameters.as_ref().map(|node| node.span.end),
            class
                .heritage
                .as_ref()
                .map(|heritage| heritage.expression.span().end),
            class.heritage.as_ref().and_then(|heritage| {
                let arguments = heritage.type_arguments.as_ref();
                arguments.map(|node| node.span.end)
            }),
        ];
        let before = before.into_iter().flatten().max();
        let start = eraser.find(
            "implements",
            before.unwrap_or(class.span.start),
            first.span.start,
        );
        eraser
            .edits
            .blank(start.unwrap_or(first.span.start), last.span.end);
    }
}

/// Erases the types of a member. Returns false if the whole member was removed.
pub(super) fn element(eraser: &mut Eraser<'_>, element: &ClassElement<'_>) -> bool {
    match element {
        ClassElement::TSIndexSignature(node) => erase_member(eraser, node.span),
        ClassElement::MethodDefinition(method) => {
            let is_abstract = method.r#type == MethodDefinitionType::TSAbstractMethodDefinition;
            if is_abstract || method.value.body.is_none() {
                return erase_member(eraser, method.span);
            }
            modifiers(eraser, method.span, &method.decorators, method.key.span());
            if method.optional {
                eraser.blank_mark('?', method.key.span().end, method.value.span.start + 1);
            }
            if method.kind == MethodDefinitionKind::Constructor {
                declared_properties(eraser, &method.value);
            }
            true
        }
        ClassElement::PropertyDefinition(property) => {
            let is_abstract =
                property.r#type == PropertyDefinitionType::TSAbstractPropertyDefinition;
            if is_abstract || property.declare {
                return erase_member(eraser, property.span);
            }
            let key = property.key.span();
            modifiers(eraser, property.span, &property.decorators, key);
            let value = property.value.as_ref().map(|value| value.span().start);
            let end = value.unwrap_or(property.span.end);
            if property.optional {
                eraser.blank_mark('?', key.end, end);
            }
            if property.definite {
                eraser.blank_mark('!', key.end, end);
            }
            true
        }
        ClassElement::AccessorProperty(_) | ClassElement::StaticBlock(_) => true,
    }
}

fn erase_member(eraser: &mut Eraser<'_>, span: Span) -> bool {
    eraser.edits.blank_statement(span);
    false
}

fn modifiers(eraser: &mut Eraser<'_>, span: Span, decorators: &[Decorator<'_>], key: Span) {
    let start = decorators.last().map_or(span.start, |last| last.span.end);
    blank_modifiers(eraser, start, key.start);
}

/// Adds `this.x = x` for `constructor(private x)`, at the start of the body or after the `super` call.
fn declared_properties(eraser: &mut Eraser<'_>, constructor: &Function<'_>) {
    let mut text = String::new();
    for parameter in &constructor.params.items {
        let declares = parameter.accessibility.is_some() || parameter.readonly;
        let name = parameter.pattern.get_identifier_name();
        if let (true, Some(name)) = (declares, name) {
            text.push_str(&format!(" this.{name} = {name};"));
        }
    }
    let Some(body) = constructor.body.as_ref().filter(|_| !text.is_empty()) else {
        return;
    };
    let calls_super = |statement: &&Statement<'_>| {
        let Statement::ExpressionStatement(expression) = statement else {
            return false;
        };
        matches!(&expression.expression, Expression::CallExpression(call) if call.callee.is_super())
    };
    let after = body.statements.iter().find(calls_super);
    let at = after.map_or(body.span.start + 1, |statement| statement.span().end);
    let text = if after.is_some() {
        format!(";{text}")
    } else {
        text
    };
    eraser.edits.replace(at, at, text);
}
