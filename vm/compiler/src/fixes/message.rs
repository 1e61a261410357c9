//! Replaces the shorthands `orderHandle` and `message => state => next` with a named message.
//!
//! If the wait has no continuation, the rest of its sequence becomes one:
//!
//! ```text
//! waitFor(p),                     waitFor(p, order => sequence(() => [
//! send(outbox, orderHandle),  →   send(outbox, order),
//! complete(),                     complete()])),
//! ```

use oxc_ast::AstKind;
use oxc_ast::ast::{
    Argument, ArrayExpression, ArrayExpressionElement, ArrowFunctionBody, BindingPattern,
    CallExpression, Expression,
};
use oxc_span::GetSpan;
use oxc_syntax::keyword::is_reserved_keyword;
use vm::source::Span;

use super::Edits;
use crate::syntax::parsed::{File, contains, point};

enum ShorthandUse {
    /// A use of an undeclared name such as `orderHandle`. `is_key` is set if it is written as `{ orderHandle }`.
    Name { span: Span, is_key: bool },
    /// A state updater of the form `message => state => next`, with the name of its message parameter.
    Updater { span: Span, parameter: String },
}

pub(super) fn name_message(file: &File<'_, '_>, wait: Span, uses: &[Span]) -> Option<Edits> {
    let mut spans = uses.to_vec();
    spans.sort_unstable();
    spans.dedup();
    let uses: Vec<ShorthandUse> = spans
        .iter()
        .map(|span| use_at(file, *span))
        .collect::<Option<_>>()?;
    let (node, call) = file.find(wait, |kind| match kind {
        AstKind::CallExpression(call) => Some(call),
        _ => None,
    })?;
    if spans.iter().all(|span| contains(wait, *span)) {
        let name = parameter_around(call, &spans)?;
        return Some(uses.iter().flat_map(|one| one.edits(file, &name)).collect());
    }
    let Some(AstKind::ArrayExpression(list)) = file.ancestors(node).next() else {
        return None;
    };
    let rest = SequenceTail::of(file, list, call)?;
    if !spans.iter().all(|span| contains(rest.span, *span)) {
        return None;
    }
    let name = name_for(file, &uses, rest.span)?;
    let mut edits: Edits = uses.iter().flat_map(|one| one.edits(file, &name)).collect();
    edits.push((rest.opening, format!(", {name} => sequence(() => [")));
    edits.push((rest.comma, String::new()));
    edits.push((point(rest.span.end), "]))".to_owned()));
    Some(edits)
}

fn use_at(file: &File<'_, '_>, span: Span) -> Option<ShorthandUse> {
    let found = file.find(span, |kind| match kind {
        AstKind::IdentifierReference(_) => Some(None),
        AstKind::CallExpression(call) => Some(Some(call)),
        _ => None,
    });
    let (node, call) = found?;
    let Some(call) = call else {
        let is_key = matches!(
            file.ancestors(node).next(),
            Some(AstKind::ObjectProperty(property)) if property.shorthand
        );
        return Some(ShorthandUse::Name { span, is_key });
    };
    let Some(Argument::ArrowFunctionExpression(updater)) = call.arguments.get(1) else {
        return None;
    };
    let parameter = match &updater.params.items.first()?.pattern {
        BindingPattern::BindingIdentifier(name) => name.name.to_string(),
        _ => "message".to_owned(),
    };
    let span = updater.span.into();
    Some(ShorthandUse::Updater { span, parameter })
}

impl ShorthandUse {
    fn edits(&self, file: &File<'_, '_>, name: &str) -> Edits {
        match self {
            ShorthandUse::Name { span, is_key: true } => {
                vec![(*span, format!("{}: {name}", file.text(*span)))]
            }
            ShorthandUse::Name { span, .. } => vec![(*span, name.to_owned())],
            ShorthandUse::Updater { span, .. } => vec![
                (point(span.start), format!("computeState([{name}], ")),
                (point(span.end), ")".to_owned()),
            ],
        }
    }
}

/// Returns the name of the message parameter of the callback of `call` whose body contains all `uses`.
fn parameter_around(call: &CallExpression<'_>, uses: &[Span]) -> Option<String> {
    let arguments = call.arguments.iter().filter_map(Argument::as_expression);
    let mut around = arguments.filter_map(|argument| match argument {
        Expression::ArrowFunctionExpression(arrow) => Some(arrow),
        _ => None,
    });
    let around = around.find(|arrow| {
        let body = match &arrow.body {
            ArrowFunctionBody::FunctionBody(body) => body.span,
            other => other.span(),
        };
        uses.iter().all(|span| contains(body.into(), *span))
    })?;
    match &around.params.items.first()?.pattern {
        BindingPattern::BindingIdentifier(name) => Some(name.name.to_string()),
        _ => None,
    }
}

/// The commands that follow a wait in its sequence.
struct SequenceTail {
    /// The span from the end of the wait's predicate to the end of the wait call.
    opening: Span,
    comma: Span,
    /// The elements after the wait.
    span: Span,
}

impl SequenceTail {
    fn of(
        file: &File<'_, '_>,
        list: &ArrayExpression<'_>,
        wait: &CallExpression<'_>,
    ) -> Option<SequenceTail> {
        let [predicate] = wait.arguments.as_slice() else {
            return None;
        };
        let span = |element: &ArrayExpressionElement<'_>| Span::from(element.span());
        let own = Span::from(wait.span);
        let at = list
            .elements
            .iter()
            .position(|element| span(element) == own)?;
        let next = span(list.elements.get(at + 1)?);
        let last = span(list.elements.last()?);
        let gap = Span::new(own.end, next.start);
        let comma = file.text(gap).find(',')? as u32;
        if !file
            .text(Span::new(own.end, own.end + comma))
            .trim()
            .is_empty()
        {
            return None;
        }
        Some(SequenceTail {
            opening: Span::new(Span::from(predicate.span()).end, own.end),
            comma: Span::new(own.end + comma, own.end + comma + 1),
            span: Span::new(next.start, last.end),
        })
    }
}

/// Chooses a name for the message that shadows nothing used in the following commands.
fn name_for(file: &File<'_, '_>, uses: &[ShorthandUse], rest: Span) -> Option<String> {
    let handles = uses.iter().filter_map(|one| match one {
        ShorthandUse::Name { span, .. } => file.text(*span).strip_suffix("Handle"),
        ShorthandUse::Updater { .. } => None,
    });
    let parameters = uses.iter().filter_map(|one| match one {
        ShorthandUse::Updater { parameter, .. } => Some(parameter.as_str()),
        ShorthandUse::Name { .. } => None,
    });
    let wanted = handles.chain(parameters).next()?.to_owned();
    let candidates = [
        wanted.clone(),
        format!("{wanted}Message"),
        "message".to_owned(),
    ];
    candidates
        .into_iter()
        .find(|name| !is_reserved_keyword(name) && !would_shadow(file, name, rest))
}

/// Returns whether a use of `name` inside `region` refers to something declared outside it.
fn would_shadow(file: &File<'_, '_>, name: &str, region: Span) -> bool {
    let scoping = file.semantic.scoping();
    file.semantic.nodes().iter().any(|node| {
        let AstKind::IdentifierReference(reference) = node.kind() else {
            return false;
        };
        if reference.name != name || !contains(region, reference.span.into()) {
            return false;
        }
        let symbol = reference
            .reference_id
            .get()
            .and_then(|id| scoping.get_reference(id).symbol_id());
        symbol.is_none_or(|symbol| !contains(region, scoping.symbol_span(symbol).into()))
    })
}
