//! Reports a workflow whose `run` can return while one of its methods waits.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{AssignmentOperator, Expression, MethodDefinition, UpdateOperator};
use oxc_ast_visit::Visit;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::classes::Methods;
use super::paths::{Analysis, Jump, follow};
use crate::lints::tasks::flow::reached;
use crate::lints::tasks::script::{Script, argument};

const PREDICATE: &str = "allMethodsFinished";

/// The information that `run` has about the other methods.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Others {
    Finished,
    MayRun,
}

struct Completion<'x, 's, 'w, 'a>(&'x Script<'s, 'w, 'a>);

impl<'a> Analysis<'a> for Completion<'_, '_, '_, 'a> {
    type State = Others;

    fn after_node(&self, node: AstKind<'a>, state: Others) -> Others {
        match node {
            AstKind::CallExpression(call) if self.0.is_api(&call.callee, PREDICATE) => {
                Others::Finished
            }
            _ => state,
        }
    }

    /// A method can begin during any wait, so only the last one counts.
    fn after_wait(&self, awaited: Span) -> Others {
        let calls = reached(self.0, awaited, |_| false);
        let mut used = calls
            .into_iter()
            .flat_map(|call| [Some(&call.callee), argument(call, 0)])
            .flatten();
        if used.any(|it| self.0.is_api(it, PREDICATE)) {
            Others::Finished
        } else {
            Others::MayRun
        }
    }
}

pub(super) fn check<'a>(
    script: &Script<'_, '_, 'a>,
    methods: &Methods<'a>,
    handlers: &[String],
) -> Option<Diagnostic> {
    let analysis = Completion(script);
    let run = *methods.get("run")?;
    let exits = follow(script, methods, run, &analysis, Others::Finished)?.exits;
    let exit = exits
        .iter()
        .find(|exit| exit.jump == Jump::Return && exit.state == Others::MayRun)?;
    let (name, wait) = handlers.iter().find_map(|name| {
        let method = *methods.get(name)?;
        let wait = follow(script, methods, method, &analysis, Others::MayRun)?.first_wait?;
        (!is_tracked(script, method, run)).then_some((name, wait))
    })?;
    let message = format!(
        "`run` can return while `{name}` waits, which cuts that method off if it needs over 30 seconds"
    );
    let lint = Diagnostic::lint(codes::UNFINISHED_METHOD, exit.span.into(), message)
        .with_related(wait.into(), "the method waits here")
        .with_hint("make `await until(allMethodsFinished)` the last wait of `run`; \"troupe\" exports both functions");
    Some(lint)
}

/// Returns whether `run` waits for a counter or a flag that a method raises and lowers.
fn is_tracked<'a>(
    script: &Script<'_, '_, 'a>,
    method: &MethodDefinition<'a>,
    run: &MethodDefinition<'a>,
) -> bool {
    let source = script.semantic.source_text();
    let mut counters = Counters {
        source,
        raised: BTreeSet::new(),
        lowered: BTreeSet::new(),
    };
    counters.visit_method_definition(method);
    counters
        .raised
        .intersection(&counters.lowered)
        .any(|counter| {
            let mut calls = reached(script, run.span, |_| false).into_iter();
            counter.starts_with("this.")
                && calls.any(|call| {
                    script.callee(call) == Some("until")
                        && call.span.source_text(source).contains(*counter)
                })
        })
}

/// The source texts of the counters and flags that a method changes.
struct Counters<'a> {
    source: &'a str,
    raised: BTreeSet<&'a str>,
    lowered: BTreeSet<&'a str>,
}

impl<'a> Visit<'a> for Counters<'a> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        let (target, is_raised) = match node {
            AstKind::UpdateExpression(it) => {
                (it.argument.span(), it.operator == UpdateOperator::Increment)
            }
            AstKind::AssignmentExpression(it) => match (it.operator, &it.right) {
                (AssignmentOperator::Addition, _) => (it.left.span(), true),
                (AssignmentOperator::Subtraction, _) => (it.left.span(), false),
                (_, Expression::BooleanLiteral(flag)) => (it.left.span(), flag.value),
                _ => return,
            },
            _ => return,
        };
        let names = if is_raised {
            &mut self.raised
        } else {
            &mut self.lowered
        };
        names.insert(target.source_text(self.source));
    }
}
