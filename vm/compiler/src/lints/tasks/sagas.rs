//! Reports retried sagas with bare undos, which do not say which call they cover.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_ast_visit::{Visit, walk};
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{Retry, RetryKind, callback, reached};
use super::repeats::{may_fail_after, worker_lint};
use super::requests::{Request, request};
use super::script::{Property, Script};

/// The number of constants that are examined for one key.
const CONSTANTS_MAX: usize = 32;

pub(super) fn check(script: &Script<'_, '_, '_>, retries: &[Retry]) -> Vec<Diagnostic> {
    let (mut lints, mut seen) = (Vec::new(), BTreeSet::new());
    for retry in retries {
        let sagas = reached(script, retry.body, |_| false)
            .into_iter()
            .filter(|call| script.callee(call) == Some("saga"));
        for body in sagas.filter_map(|saga| callback(script, saga, 0)) {
            if seen.insert((body.start, retry.kind as u8)) {
                lints.extend(check_saga(script, retry, body));
            }
        }
    }
    lints
}

/// Returns whether a call registers an undo: it calls the saga's parameter, or a helper's parameter named `undo`.
fn is_undo<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>, saga: Span) -> bool {
    let nodes = script.nodes();
    script.declaration(&call.callee).is_some_and(|node| {
        let owner = script
            .functions_around(node)
            .next()
            .map(|function| nodes.kind(function).span());
        matches!(nodes.kind(node), AstKind::FormalParameter(_))
            && (owner == Some(saga) || call.callee.is_specific_id("undo"))
    })
}

fn check_saga<'a>(script: &Script<'_, '_, 'a>, retry: &Retry, body: Span) -> Vec<Diagnostic> {
    let calls = reached(script, body, |call| {
        is_undo(script, call, body) || matches!(script.callee(call), Some("saga" | "step"))
    });
    if script.program.edition.never_guesses_keys() && retry.kind != RetryKind::Loop {
        let undos = calls.into_iter().filter(|call| is_undo(script, call, body));
        return undos.map(bare_undo).collect();
    }
    let (mut undos, mut steps, mut lints) = (Vec::new(), Vec::new(), Vec::new());
    let mut has_unknown_undo = false;
    for (at, &call) in calls.iter().enumerate() {
        if !is_undo(script, call, body) {
            steps.extend(
                request(script, call)
                    .filter(|request| request.has_effect)
                    .map(|request| (at, request)),
            );
            continue;
        }
        let inside = reached(script, call.span, |_| false)
            .into_iter()
            .filter_map(|call| request(script, call));
        let before = undos.len();
        undos.extend(inside.map(|request| Undo {
            target: request.route.name,
            steps_before: steps.len(),
        }));
        has_unknown_undo |= undos.len() == before;
    }
    let has_stray_undo = undos
        .iter()
        .any(|undo| steps.iter().all(|(_, step)| step.route.name != undo.target));
    let guesses = !undos.is_empty();
    for (index, (at, step)) in steps.iter().enumerate() {
        let route = &step.route;
        let mut own = undos.iter().filter(|undo| undo.target == route.name);
        let is_covered = own.clone().count()
            >= steps
                .iter()
                .filter(|(_, other)| other.route.name == route.name)
                .count()
            || own.any(|undo| (index..=index + 1).contains(&undo.steps_before));
        let is_exposed = retry.kind == RetryKind::Attempt
            && !is_covered
            && !has_unknown_undo
            && (has_stray_undo || may_fail_after(script, step.call, &calls[at + 1..], body));
        if route.is_worker() {
            lints.extend(is_exposed.then(|| worker_lint(step.call, &route.name)));
        } else if guesses && route.may_have_key && (is_covered || has_stray_undo) {
            lints.extend(spent_key(script, step, retry.body));
        } else if guesses && !route.may_have_key && is_exposed {
            let message = format!(
                "this call has no undo at `{}`, so a retry of the saga can repeat or skip it",
                route.name
            );
            let hint = "move it out of the saga, send an undo to the same service, or use `step` in edition 2";
            lints.push(
                Diagnostic::lint(codes::REPEATED_EFFECT, step.call.span.into(), message)
                    .with_hint(hint),
            );
        }
    }
    lints
}

fn bare_undo(call: &CallExpression<'_>) -> Diagnostic {
    let message =
        "this undo does not say which call it covers, so a retry of the saga can suspend the run";
    Diagnostic::lint(codes::SPENT_KEY, call.span.into(), message)
        .with_hint("write the call and its undo as `step(name, () => …, { undo: () => … })`")
}

/// A request that an undo makes.
struct Undo {
    target: String,
    /// The number of the saga's requests that precede the registration.
    steps_before: usize,
}

fn spent_key<'a>(
    script: &Script<'_, '_, 'a>,
    step: &Request<'_, 'a>,
    retried: Span,
) -> Option<Diagnostic> {
    let Property::Value(key) = script.option(step.options, "key") else {
        return None;
    };
    let mut search = KeySearch {
        script,
        retried,
        constants_left: CONSTANTS_MAX,
        may_change: false,
    };
    search.visit_expression(key);
    (!search.may_change).then(|| {
        let message = "after its undo, this call is retried with the same `key`, so the service ignores it";
        Diagnostic::lint(codes::SPENT_KEY, step.call.span.into(), message)
            .with_hint("add the number of the try to the keys of the call and its undo, or use `step` in edition 2")
    })
}

/// Finds a part of a key that can differ between tries.
struct KeySearch<'x, 's, 'w, 'a> {
    script: &'x Script<'s, 'w, 'a>,
    retried: Span,
    constants_left: usize,
    may_change: bool,
}

impl<'a> Visit<'a> for KeySearch<'_, '_, '_, 'a> {
    fn visit_expression(&mut self, expression: &Expression<'a>) {
        let (script, expression) = (self.script, self.alloc(expression));
        self.may_change |= match expression {
            Expression::Identifier(name) => script
                .symbol(name)
                .is_some_and(|symbol| script.semantic.scoping().symbol_is_mutated(symbol)),
            Expression::CallExpression(call) => script.callee(call) != Some("String"),
            Expression::UpdateExpression(_) | Expression::AssignmentExpression(_) => true,
            _ => false,
        };
        match script.initializer(expression) {
            Some(value)
                if self.constants_left > 0 && self.retried.contains_inclusive(value.span()) =>
            {
                self.constants_left -= 1;
                self.visit_expression(value);
            }
            _ => walk::walk_expression(self, expression),
        }
    }
}
