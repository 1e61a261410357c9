//! Finds the calls that code reaches through the functions of its file.

use std::collections::BTreeSet;

use oxc_ast::ast::CallExpression;
use oxc_span::{GetSpan, Span};

use super::script::{Script, argument};

/// The number of calls that one search examines. It bounds the analysis.
const ITEMS_MAX: usize = 128;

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
