//! Reports a step that shares a variable with the `attempt` around it in a way that a retry does not notice.
//!
//! A retry returns the stored result of a completed step unless the values that the step has captured have changed. That
//! comparison leaves out the variables that the step assigns, and those of modules.

use oxc_ast::AstKind;
use oxc_semantic::SymbolId;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{Retry, RetryKind};
use super::script::{Script, argument};

/// The target of an assignment or an update, such as `total` or `this.total`.
struct Write<'a> {
    span: Span,
    text: &'a str,
    /// The variable at its start, unless that is `this`.
    variable: Option<SymbolId>,
    /// Whether the new value replaces the old one.
    is_reset: bool,
}

pub(super) fn check(script: &Script<'_, '_, '_>, retries: &[Retry]) -> Vec<Diagnostic> {
    let (scoping, mut lints) = (script.semantic.scoping(), Vec::new());
    for retry in retries
        .iter()
        .filter(|it| matches!(it.kind, RetryKind::Attempt))
    {
        let calls = script.calls_in(retry.body).iter();
        let steps: Vec<Span> = calls
            .filter(|call| script.callee(call) == Some("step"))
            .filter_map(|call| {
                Some(
                    script
                        .nodes()
                        .kind(script.function(argument(call, 1)?)?)
                        .span(),
                )
            })
            .collect();
        let is_in_step = |span| steps.iter().any(|step| step.contains_inclusive(span));
        let is_local = |symbol| retry.body.contains_inclusive(scoping.symbol_span(symbol));
        let writes = writes(script, |span| {
            retry.body.contains_inclusive(span) || is_in_step(span)
        });
        let shared = writes
            .iter()
            .filter(|it| !it.variable.is_some_and(is_local));
        let (inside, outside): (Vec<_>, Vec<_>) = shared.partition(|it| is_in_step(it.span));
        for reset in outside.iter().filter(|it| it.is_reset) {
            let name = reset.text;
            if let Some(write) = inside.iter().find(|it| it.text == name) {
                let message = format!(
                    "a retry resets `{name}`, but does not repeat this assignment if the step has completed"
                );
                let hint = "return the value from the step, and assign it outside: `total += await step(…)`";
                lints.push(
                    Diagnostic::lint(codes::SKIPPED_STEP, write.span.into(), message)
                        .with_hint(hint),
                );
                continue;
            }
            if let Some(lint) = read_before(script, &steps, reset) {
                lints.push(lint);
                continue;
            }
            let module = reset.variable.filter(|it| is_of_module(script, *it));
            let references = module
                .into_iter()
                .flat_map(|it| scoping.get_resolved_references(it));
            let mut reads = references.map(|it| script.nodes().kind(it.node_id()).span());
            if let Some(read) = reads.find(|span| is_in_step(*span)) {
                let message =
                    format!("a retry does not run this step again when `{name}` has changed");
                let hint =
                    "copy the value to a constant inside the `attempt`, and use that in the step";
                lints.push(
                    Diagnostic::lint(codes::SKIPPED_STEP, read.into(), message).with_hint(hint),
                );
            }
        }
    }
    lints
}

/// Reports a step that reads a property which the `attempt` assigns after it.
fn read_before(
    script: &Script<'_, '_, '_>,
    steps: &[Span],
    write: &Write<'_>,
) -> Option<Diagnostic> {
    let (source, name) = (script.semantic.source_text(), write.text);
    let mut earlier = steps
        .iter()
        .filter(|step| step.end < write.span.start && name.contains('.'));
    let step = earlier.find(|step| step.source_text(source).contains(name))?;
    let message = format!(
        "this step reads `{name}`, which changes after it, so a retry performs it again with other contents"
    );
    let hint = "copy the value to a constant before the `attempt`, or give the step a `key`";
    Some(Diagnostic::lint(codes::SKIPPED_STEP, (*step).into(), message).with_hint(hint))
}

fn is_of_module(script: &Script<'_, '_, '_>, variable: SymbolId) -> bool {
    let scoping = script.semantic.scoping();
    scoping.symbol_scope_id(variable) == scoping.root_scope_id()
}

fn writes<'a>(script: &Script<'_, '_, 'a>, is_wanted: impl Fn(Span) -> bool) -> Vec<Write<'a>> {
    let writes = script.nodes().iter().filter_map(|node| {
        let (target, is_reset) = match node.kind() {
            AstKind::AssignmentExpression(it) => (
                it.left.as_simple_assignment_target()?,
                it.operator.is_assign(),
            ),
            AstKind::UpdateExpression(it) => (&it.argument, false),
            _ => return None,
        };
        let span = Some(target.span()).filter(|span| is_wanted(*span))?;
        let mut object = target.as_member_expression().map(|member| member.object());
        while let Some(member) = object.and_then(|it| it.get_member_expr()) {
            object = Some(member.object());
        }
        let name = match (target, object) {
            (oxc_ast::ast::SimpleAssignmentTarget::AssignmentTargetIdentifier(name), _) => {
                Some(&**name)
            }
            (_, object) => object?.get_identifier_reference(),
        };
        Some(Write {
            span,
            text: span.source_text(script.semantic.source_text()),
            variable: name.and_then(|name| script.symbol(name)),
            is_reset,
        })
    });
    writes.collect()
}
