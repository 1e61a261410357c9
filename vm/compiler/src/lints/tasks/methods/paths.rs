//! Carries a state along the paths through a method, and through the functions of its file that it calls.
//!
//! Conditions are not evaluated, and a loop is taken to run at least once.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    CallExpression, Expression, ForOfStatement, MethodDefinition, Statement, SwitchStatement,
    TryStatement,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};

use super::classes::Methods;
use crate::lints::tasks::failures::is_request;
use crate::lints::tasks::requests::request;
use crate::lints::tasks::script::{Script, argument, method};

/// Bounds the time for one method, because a helper is visited for each of its calls.
const NODES_MAX: usize = 50_000;
/// Bounds the native stack, because the nesting of helpers adds up.
const DEPTH_MAX: usize = 200;

pub(super) trait Analysis<'a> {
    /// If paths meet, the greatest of their states continues.
    type State: Copy + Ord;

    fn after_node(&self, node: AstKind<'a>, state: Self::State) -> Self::State;
    fn after_wait(&self, awaited: Span) -> Self::State;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Jump<'a> {
    Return,
    Throw,
    Break(Option<&'a str>),
    Continue,
}

/// A path that has left the normal order of statements.
pub(super) struct Exit<'a, State> {
    pub(super) jump: Jump<'a>,
    /// The statement, or the call of the helper that contains it.
    pub(super) span: Span,
    pub(super) state: State,
}

pub(super) struct Paths<'a, State> {
    pub(super) exits: Vec<Exit<'a, State>>,
    pub(super) first_wait: Option<Span>,
}

/// The use of an expression's value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    Awaited,
    /// It is the method's result, which is awaited if it is a promise.
    Returned,
    Other,
}

/// Returns `None` if the method is too large to analyze.
pub(super) fn follow<'a, A: Analysis<'a>>(
    script: &Script<'_, '_, 'a>,
    methods: &Methods<'a>,
    entry: &MethodDefinition<'a>,
    analysis: &A,
    initial: A::State,
) -> Option<Paths<'a, A::State>> {
    let mut walker = Walker {
        script,
        methods,
        analysis,
        state: Some(initial),
        exits: Vec::new(),
        waits: Vec::new(),
        functions: Vec::new(),
        result_usage: Usage::Returned,
        nodes_left: NODES_MAX,
        depth: 0,
    };
    walker.function(entry.value.node_id.get(), Usage::Returned);
    walker.jump(Jump::Return, entry.key.span());
    let first_wait = walker.waits.first().map(|(span, _)| *span);
    (walker.nodes_left > 0).then_some(Paths {
        exits: walker.exits,
        first_wait,
    })
}

struct Walker<'x, 's, 'w, 'a, A: Analysis<'a>> {
    script: &'x Script<'s, 'w, 'a>,
    methods: &'x Methods<'a>,
    analysis: &'x A,
    /// `None` in code that no path reaches.
    state: Option<A::State>,
    exits: Vec<Exit<'a, A::State>>,
    /// The waits so far, each with the state after it.
    waits: Vec<(Span, A::State)>,
    /// The call stack.
    functions: Vec<NodeId>,
    result_usage: Usage,
    nodes_left: usize,
    depth: usize,
}

impl<'a, A: Analysis<'a>> Walker<'_, '_, '_, 'a, A> {
    fn descend(&mut self, visit: impl FnOnce(&mut Self)) {
        if self.depth == DEPTH_MAX {
            self.nodes_left = 0;
        }
        if self.state.is_some() && self.nodes_left > 0 {
            self.nodes_left -= 1;
            self.depth += 1;
            visit(self);
            self.depth -= 1;
        }
    }

    fn jump(&mut self, jump: Jump<'a>, span: Span) {
        if let Some(state) = self.state.take() {
            self.exits.push(Exit { jump, span, state });
        }
    }

    /// Continues here the paths that have made a jump since there were `start` exits.
    fn land(&mut self, jump: Jump<'a>, start: usize) {
        for exit in self.exits.split_off(start) {
            if exit.jump == jump {
                self.state = self.state.max(Some(exit.state));
            } else {
                self.exits.push(exit);
            }
        }
    }

    fn either(&mut self, first: impl FnOnce(&mut Self), second: impl FnOnce(&mut Self)) {
        let before = self.state;
        first(self);
        let after_first = std::mem::replace(&mut self.state, before);
        second(self);
        self.state = self.state.max(after_first);
    }

    fn wait(&mut self, awaited: Span) {
        if self.state.is_some() {
            let state = self.analysis.after_wait(awaited);
            self.waits.push((awaited, state));
            self.state = Some(state);
        }
    }

    fn function(&mut self, function: NodeId, usage: Usage) {
        let outer_usage = std::mem::replace(&mut self.result_usage, usage);
        self.functions.push(function);
        match self.script.nodes().kind(function) {
            AstKind::Function(it) if !it.generator => {
                if let Some(body) = &it.body {
                    self.visit_function_body(body);
                }
            }
            AstKind::ArrowFunctionExpression(it) => match it.body.as_expression() {
                Some(result) => self.evaluate(result, usage),
                None => self.visit_arrow_function_body(&it.body),
            },
            _ => {}
        }
        self.functions.pop();
        self.result_usage = outer_usage;
    }

    /// Returns the function that runs to its end as a part of a call.
    fn called_function(&self, call: &'a CallExpression<'a>, usage: Usage) -> Option<NodeId> {
        let script = self.script;
        let is_saga = script.callee(call) == Some("saga");
        let function = match method(call) {
            Some((Expression::ThisExpression(_), name)) => {
                self.methods.get(name)?.value.node_id.get()
            }
            Some((_, "forEach" | "map")) if usage == Usage::Other => {
                script.function(argument(call, 0)?)?
            }
            _ if is_saga => script.function(argument(call, 0)?)?,
            _ => script.function(&call.callee)?,
        };
        let is_background = usage == Usage::Other && (is_saga || script.is_async(function));
        (!is_background && !self.functions.contains(&function)).then_some(function)
    }

    fn call(&mut self, call: &'a CallExpression<'a>, usage: Usage) {
        walk::walk_call_expression(self, call);
        let Some(function) = self.called_function(call, usage) else {
            let waits = match usage {
                Usage::Awaited => !is_immediate(self.script, call),
                Usage::Returned => is_wait(self.script, call),
                Usage::Other => false,
            };
            if waits {
                self.wait(call.span);
            }
            return;
        };
        let start = self.exits.len();
        self.function(function, usage);
        self.land(Jump::Return, start);
        for exit in &mut self.exits[start..] {
            if !call.span.contains_inclusive(exit.span) {
                exit.span = call.span;
            }
        }
    }

    fn evaluate(&mut self, expression: &'a Expression<'a>, usage: Usage) {
        self.descend(|walker| walker.expression(expression.get_inner_expression(), usage));
    }

    fn expression(&mut self, expression: &'a Expression<'a>, usage: Usage) {
        match expression {
            Expression::ArrowFunctionExpression(_)
            | Expression::FunctionExpression(_)
            | Expression::ClassExpression(_) => {}
            Expression::CallExpression(call) => self.call(call, usage),
            Expression::AwaitExpression(it) => {
                self.evaluate(&it.argument, Usage::Awaited);
                // A variable that is awaited holds a promise. One that a helper returns usually does not.
                let awaited = it.argument.get_inner_expression();
                if !awaited.is_call_expression() && !awaited.is_literal() {
                    self.wait(awaited.span());
                }
            }
            Expression::ConditionalExpression(it) => {
                self.visit_expression(&it.test);
                self.either(
                    |walker| walker.evaluate(&it.consequent, usage),
                    |walker| walker.evaluate(&it.alternate, usage),
                );
            }
            Expression::LogicalExpression(it) => {
                self.visit_expression(&it.left);
                self.either(|walker| walker.evaluate(&it.right, usage), |_| {});
            }
            _ => {
                walk::walk_expression(self, expression);
                if usage != Usage::Other && is_stored_wait(self.script, expression) {
                    self.wait(expression.span());
                }
            }
        }
    }

    fn optional(&mut self, expression: Option<&Expression<'a>>) {
        if let Some(expression) = expression {
            self.visit_expression(expression);
        }
    }

    /// Follows a loop from the start of its body. `advance` runs after each round.
    fn repeat(&mut self, body: &Statement<'a>, can_end: bool, advance: impl Fn(&mut Self)) {
        let start = self.exits.len();
        let before = self.state;
        // The second round begins with the effects of the first.
        for _ in 0..2 {
            self.visit_statement(body);
            self.land(Jump::Continue, start);
            advance(self);
            if self.state <= before {
                break;
            }
        }
        self.state = self.state.or(before).filter(|_| can_end);
        self.land(Jump::Break(None), start);
    }

    fn repeat_while(
        &mut self,
        body: &Statement<'a>,
        test: Option<&Expression<'a>>,
        update: Option<&Expression<'a>>,
    ) {
        let can_end = match test {
            None => false,
            Some(Expression::BooleanLiteral(it)) => !it.value,
            Some(Expression::NumericLiteral(it)) => it.value == 0.0,
            Some(_) => true,
        };
        self.repeat(body, can_end, |walker| {
            walker.optional(update);
            walker.optional(test);
        });
    }

    fn for_of(&mut self, statement: &ForOfStatement<'a>) {
        self.visit_expression(&statement.right);
        if statement.r#await {
            self.wait(statement.right.span());
        }
        self.repeat(&statement.body, true, |_| {});
    }

    fn switch(&mut self, statement: &SwitchStatement<'a>) {
        self.visit_expression(&statement.discriminant);
        let start = self.exits.len();
        let before = self.state;
        for case in &statement.cases {
            self.state = self.state.max(before);
            self.visit_statements(&case.consequent);
        }
        if statement.cases.iter().all(|case| case.test.is_some()) {
            self.state = self.state.max(before);
        }
        self.land(Jump::Break(None), start);
    }

    fn try_statement(&mut self, statement: &TryStatement<'a>) {
        let start = self.exits.len();
        let earlier_waits = self.waits.len();
        let before = self.state;
        self.visit_block_statement(&statement.block);
        if let Some(handler) = &statement.handler {
            let completed = self.state;
            // A block that waits is taken to fail in a wait. Any other can fail anywhere, so the lesser state applies.
            let rejected = self.waits[earlier_waits..]
                .iter()
                .map(|(_, state)| *state)
                .max();
            self.state = rejected.or(before.min(completed)).or(before);
            self.land(Jump::Throw, start);
            self.visit_block_statement(&handler.body);
            self.state = self.state.max(completed);
        }
        let Some(finalizer) = &statement.finalizer else {
            return;
        };
        let completed = self.state;
        let mut finalized = BTreeMap::new();
        for exit in self.exits.split_off(start) {
            let after = *finalized.entry(exit.state).or_insert_with(|| {
                self.state = Some(exit.state);
                self.visit_block_statement(finalizer);
                self.state
            });
            self.state = after;
            self.jump(exit.jump, exit.span);
        }
        self.state = completed;
        self.visit_block_statement(finalizer);
    }

    fn statement(&mut self, statement: &'a Statement<'a>) {
        match statement {
            Statement::FunctionDeclaration(_) | Statement::ClassDeclaration(_) => {}
            Statement::IfStatement(it) => {
                self.visit_expression(&it.test);
                self.either(
                    |walker| walker.visit_statement(&it.consequent),
                    |walker| {
                        if let Some(alternate) = &it.alternate {
                            walker.visit_statement(alternate);
                        }
                    },
                );
            }
            Statement::ReturnStatement(it) => {
                if let Some(result) = &it.argument {
                    self.evaluate(result, self.result_usage);
                }
                self.jump(Jump::Return, it.span);
            }
            Statement::ThrowStatement(it) => {
                self.visit_expression(&it.argument);
                self.jump(Jump::Throw, it.span);
            }
            Statement::BreakStatement(it) => {
                let label = it.label.as_ref().map(|label| label.name.as_str());
                self.jump(Jump::Break(label), it.span);
            }
            Statement::ContinueStatement(it) => self.jump(Jump::Continue, it.span),
            Statement::LabeledStatement(it) => {
                let start = self.exits.len();
                self.visit_statement(&it.body);
                self.land(Jump::Break(Some(it.label.name.as_str())), start);
            }
            Statement::WhileStatement(it) => {
                self.visit_expression(&it.test);
                self.repeat_while(&it.body, Some(&it.test), None);
            }
            Statement::DoWhileStatement(it) => self.repeat_while(&it.body, Some(&it.test), None),
            Statement::ForStatement(it) => {
                if let Some(init) = &it.init {
                    self.visit_for_statement_init(init);
                }
                self.optional(it.test.as_ref());
                self.repeat_while(&it.body, it.test.as_ref(), it.update.as_ref());
            }
            Statement::ForInStatement(it) => {
                self.visit_expression(&it.right);
                self.repeat(&it.body, true, |_| {});
            }
            Statement::ForOfStatement(it) => self.for_of(it),
            Statement::SwitchStatement(it) => self.switch(it),
            Statement::TryStatement(it) => self.try_statement(it),
            _ => walk::walk_statement(self, statement),
        }
    }
}

impl<'a, A: Analysis<'a>> Visit<'a> for Walker<'_, '_, '_, 'a, A> {
    fn leave_node(&mut self, node: AstKind<'a>) {
        self.state = self
            .state
            .map(|state| self.analysis.after_node(node, state));
    }

    fn visit_expression(&mut self, expression: &Expression<'a>) {
        let expression = self.alloc(expression);
        self.evaluate(expression, Usage::Other);
    }

    fn visit_statement(&mut self, statement: &Statement<'a>) {
        let statement = self.alloc(statement);
        self.descend(|walker| walker.statement(statement));
    }
}

/// Returns whether the result of a call is ready in the same turn.
fn is_immediate<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    match script.global_method(call) {
        Some(("Promise", "resolve")) => argument(call, 0).is_none_or(Expression::is_literal),
        Some(("schedule" | "JSON" | "Math" | "Object", _)) => true,
        _ => {
            matches!(script.callee(call), Some("emit" | "send" | "cancel"))
                || request(script, call)
                    .is_some_and(|it| it.is_one_way && !is_request(script, call))
                || method(call)
                    .is_some_and(|(object, _)| object.is_specific_member_access("crypto", "subtle"))
        }
    }
}

/// Returns whether a call is known to return a promise that can outlast the turn.
fn is_wait<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    matches!(
        script.callee(call),
        Some("step" | "saga" | "sleep" | "until" | "race" | "forEach")
    ) || matches!(
        script.global_method(call),
        Some(("Promise", "all" | "allSettled" | "any" | "race"))
    ) || matches!(method(call), Some((_, "then" | "catch" | "finally")))
        || is_request(script, call)
}

/// Recognizes `new Promise(…)`, and a constant or an assignment that holds a wait.
fn is_stored_wait<'a>(script: &Script<'_, '_, 'a>, expression: &'a Expression<'a>) -> bool {
    let value = match expression {
        Expression::AssignmentExpression(it) => &it.right,
        other => other,
    };
    match script.value(value) {
        Expression::NewExpression(it) => script.global(&it.callee) == Some("Promise"),
        Expression::CallExpression(it) => {
            is_wait(script, it)
                || script
                    .function(&it.callee)
                    .is_some_and(|function| script.is_async(function))
        }
        _ => false,
    }
}
