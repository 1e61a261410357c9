//! Reports time and randomness in a request to a service that is retried by `attempt` or by a loop.
//!
//! A retry gets the earlier idempotency key only if its request is equal, so the service would repeat the effect.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{is_in_step, is_retry};
use super::script::{Property, Script, Target, argument};

/// The number of constants that are examined for one request.
const CONSTANTS_MAX: usize = 32;

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let lints = script.calls.iter().filter_map(|call| {
        let parts = request(script, call).filter(|_| !is_in_step(script, call))?;
        let (retried, by) = retried_code(script, call.node_id.get())?;
        let mut search = Search {
            script,
            retried,
            constants_left: CONSTANTS_MAX,
            found: None,
        };
        parts.iter().for_each(|part| search.visit_expression(part));
        let (source, name) = search.found?;
        let message = format!("`{name}` changes this request each time that {by} retries it");
        let lint = Diagnostic::lint(codes::CHANGING_RETRY, call.span.into(), message)
            .with_related(source.into(), "evaluated again for each try")
            .with_note("a changed request gets a new idempotency key, so the service may repeat its effect")
            .with_hint("compute the value once, before the first try, or set the `key` option");
        Some(lint)
    });
    lints.collect()
}

/// Returns the expressions that make up a request to a service, unless it may have a `key`.
fn request<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Vec<&'a Expression<'a>>> {
    let (target, parts, options) = match script.callee(call) {
        Some("call" | "send") => (
            script.target(argument(call, 0)?),
            vec![argument(call, 1)?],
            argument(call, 2),
        ),
        Some("fetch") => (
            Target::Service,
            fetch_parts(script, call)?,
            argument(call, 1),
        ),
        _ => {
            let stub = script.stub_call(call)?;
            let parts = (0..call.arguments.len()).filter_map(|at| argument(call, at));
            (stub.target, parts.collect(), stub.options)
        }
    };
    let has_no_key = matches!(script.option(options, "key"), Property::Absent);
    (matches!(target, Target::Service) && has_no_key).then_some(parts)
}

/// Returns the URL, headers and body of a `fetch` whose method has an effect.
fn fetch_parts<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Vec<&'a Expression<'a>>> {
    let option = |name| match script.option(argument(call, 1), name) {
        Property::Value(value) => Some(value),
        _ => None,
    };
    let Expression::StringLiteral(method) = script.value(option("method")?) else {
        return None;
    };
    let is_safe = ["GET", "HEAD", "OPTIONS"]
        .iter()
        .any(|safe| method.value.eq_ignore_ascii_case(safe));
    let parts = [argument(call, 0), option("headers"), option("body")];
    (!is_safe).then(|| parts.into_iter().flatten().collect())
}

/// Returns the innermost code that is run again if a request fails, and a name for what repeats it.
fn retried_code(script: &Script<'_, '_, '_>, request: NodeId) -> Option<(Span, &'static str)> {
    let nodes = script.nodes();
    let span = nodes.kind(request).span();
    let mut guard = None;
    for node in nodes.ancestor_ids(request) {
        let (test, body) = match nodes.kind(node) {
            AstKind::TryStatement(statement)
                if statement.block.span.contains_inclusive(span) && statement.handler.is_some() =>
            {
                guard = Some(statement);
                continue;
            }
            AstKind::WhileStatement(repeat) => (Some(&repeat.test), &repeat.body),
            AstKind::DoWhileStatement(repeat) => (Some(&repeat.test), &repeat.body),
            AstKind::ForStatement(repeat) => (repeat.test.as_ref(), &repeat.body),
            AstKind::ForOfStatement(_) | AstKind::ForInStatement(_) => {
                guard = None;
                continue;
            }
            kind if kind.is_function_like() => {
                let AstKind::CallExpression(call) = nodes.parent_kind(node) else {
                    return None;
                };
                match script.callee(call)? {
                    "attempt" if script.is_in_async_code(request) => {
                        return Some((kind.span(), "`attempt`"));
                    }
                    "forEach" | "saga" => continue,
                    _ => return None,
                }
            }
            _ => continue,
        };
        // A loop that receives messages serves a new one in each round.
        let receives = || {
            script
                .calls_in(body.span())
                .iter()
                .any(|call| script.callee(call) == Some("receive"))
        };
        if guard.take().is_some_and(|guard| is_retry(guard, test)) && !receives() {
            return Some((body.span(), "the loop"));
        }
    }
    None
}

/// Finds time or randomness in an expression and in the constants that it reads.
struct Search<'x, 's, 'w, 'a> {
    script: &'x Script<'s, 'w, 'a>,
    /// Constants that are declared outside this code keep their values.
    retried: Span,
    constants_left: usize,
    found: Option<(Span, String)>,
}

impl<'a> Visit<'a> for Search<'_, '_, '_, 'a> {
    fn visit_expression(&mut self, expression: &Expression<'a>) {
        let (script, expression) = (self.script, self.alloc(expression));
        let name = match expression {
            _ if self.found.is_some() || expression.is_function() => return,
            Expression::CallExpression(call) => {
                match (script.callee(call), script.global_method(call)) {
                    (Some(name @ ("now" | "uuid")), _) => Some(format!("{name}()")),
                    (
                        _,
                        Some(
                            names @ (("Date", "now")
                            | ("Math", "random")
                            | ("crypto", "randomUUID" | "getRandomValues")),
                        ),
                    ) => Some(format!("{}.{}()", names.0, names.1)),
                    _ => None,
                }
            }
            Expression::NewExpression(new)
                if new.arguments.is_empty() && script.global(&new.callee) == Some("Date") =>
            {
                Some("new Date()".to_owned())
            }
            // The reply to another request is not known to change.
            Expression::AwaitExpression(_) => return,
            _ => None,
        };
        let is_inside = |value: &&Expression<'a>| self.retried.contains_inclusive(value.span());
        if let Some(name) = name {
            self.found = Some((expression.span(), name));
        } else if let Some(value) = script.initializer(expression).filter(is_inside) {
            if let Some(left) = self.constants_left.checked_sub(1) {
                self.constants_left = left;
                self.visit_expression(value);
            }
        } else if !self.is_property_of_literal(expression) {
            walk::walk_expression(self, expression);
        }
    }
}

impl<'a> Search<'_, '_, '_, 'a> {
    /// Returns whether an expression reads one property of an object literal, which need not be the one that changes.
    fn is_property_of_literal(&self, expression: &'a Expression<'a>) -> bool {
        let object = expression
            .as_member_expression()
            .map(|member| self.script.value(member.object()));
        matches!(object, Some(Expression::ObjectExpression(_)))
    }
}
