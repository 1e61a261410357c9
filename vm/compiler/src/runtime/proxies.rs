//! Tells the calls of a timer's methods from those of a proxy of a worker or service, which has a method of every name.
//!
//! A name stands for a proxy only if every definition of it in the script's own files is one. In doubt, a receiver may
//! be a timer, because a call of its method would throw if timers were numbers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{AssignmentTarget, Expression, FunctionBody, Statement};
use oxc_span::{GetSpan, Span};

const FACTORIES: [&str; 2] = ["remote", "service"];

#[derive(Default)]
pub(super) struct Proxies {
    /// For each variable, property and function, whether all its definitions hold or return a proxy.
    names: BTreeMap<String, bool>,
    /// The bindings of the current file that their parent node has already defined.
    defined: BTreeSet<Span>,
    /// The receivers of the current file's calls whose result is awaited.
    awaited: BTreeSet<Span>,
}

impl Proxies {
    /// Visits a node of one of the script's own files.
    pub(super) fn visit(&mut self, node: AstKind<'_>) {
        match node {
            AstKind::VariableDeclarator(it) if let Some(id) = it.id.get_binding_identifier() => {
                self.defined.insert(id.span);
                self.define(
                    Some(id.name.as_str().into()),
                    it.init.as_ref().is_some_and(makes_proxy),
                );
            }
            AstKind::Function(it) if let Some(id) = &it.id => {
                self.defined.insert(id.span);
                self.define(
                    Some(id.name.as_str().into()),
                    returns_proxy(it.body.as_deref()),
                );
            }
            AstKind::ImportSpecifier(it)
                if it.imported.name().as_str() == it.local.name.as_str() =>
            {
                self.defined.insert(it.local.span);
            }
            AstKind::BindingIdentifier(it) if !self.defined.contains(&it.span) => {
                self.define(Some(it.name.as_str().into()), false);
            }
            AstKind::ObjectProperty(it) if !it.shorthand => {
                self.define(it.key.name(), makes_proxy(&it.value));
            }
            AstKind::PropertyDefinition(it) if let Some(value) = &it.value => {
                self.define(it.key.name(), makes_proxy(value));
            }
            AstKind::MethodDefinition(it) => {
                self.define(it.key.name(), returns_proxy(it.value.body.as_deref()));
            }
            AstKind::AssignmentExpression(it) => {
                let name = match &it.left {
                    AssignmentTarget::PrivateFieldExpression(it) => Some(it.field.name.as_str()),
                    other => other.get_identifier_name(),
                };
                self.define(name.map(Cow::from), makes_proxy(&it.right));
            }
            AstKind::AwaitExpression(it) if let Expression::CallExpression(call) = &it.argument => {
                let method = call.callee.get_member_expr();
                self.awaited
                    .extend(method.map(|method| method.object().span()));
            }
            _ => {}
        }
    }

    pub(super) fn end_file(&mut self) {
        self.defined.clear();
        self.awaited.clear();
    }

    fn define(&mut self, name: Option<Cow<'_, str>>, is_proxy: bool) {
        if let Some(name) = name {
            *self.names.entry(name.into_owned()).or_insert(true) &= is_proxy;
        }
    }

    /// Returns whether the call itself shows that its receiver is a proxy.
    pub(super) fn is_receiver(&self, receiver: &Expression<'_>) -> bool {
        makes_proxy(receiver) || self.awaited.contains(&receiver.span())
    }

    /// The result is final once all files have been visited.
    pub(super) fn has_name(&self, name: &str) -> bool {
        self.names.get(name) == Some(&true)
    }
}

/// Returns whether an expression is a new proxy, or a function that returns one.
fn makes_proxy(expression: &Expression<'_>) -> bool {
    match expression.get_inner_expression() {
        Expression::CallExpression(call) => FACTORIES
            .iter()
            .any(|name| call.callee.is_specific_id(name)),
        Expression::ArrowFunctionExpression(arrow) => {
            arrow.get_expression().is_some_and(makes_proxy)
                || returns_proxy(arrow.get_function_body())
        }
        Expression::FunctionExpression(function) => returns_proxy(function.body.as_deref()),
        _ => false,
    }
}

fn returns_proxy(body: Option<&FunctionBody<'_>>) -> bool {
    let last = body.and_then(|body| body.statements.last());
    matches!(last, Some(Statement::ReturnStatement(it)) if it.argument.as_ref().is_some_and(makes_proxy))
}
