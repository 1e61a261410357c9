//! Reports functions that mutate a frozen argument, such as a state or message, which always fails.
//!
//! Values that the function creates, reassigned variables and mutations inside `try` are not reported.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, BindingPattern, CallExpression, Expression, ForStatementLeft};
use oxc_semantic::{NodeId, SymbolId};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Literal;
use crate::lints::callbacks::Role;
use crate::lints::copy_hints::{self, Mutation};
use crate::syntax::parsed::File;

/// Array methods that pass each element to a callback.
const EACH: &[&str] = &[
    "every",
    "filter",
    "find",
    "findIndex",
    "findLast",
    "findLastIndex",
    "flatMap",
    "forEach",
    "map",
    "some",
];

/// Returns an error for each mutation of an argument marked in `frozen`.
pub(super) fn check(
    file: &File<'_, '_>,
    literal: Literal<'_, '_>,
    role: Role,
    frozen: &[bool],
) -> Vec<Diagnostic> {
    let mut search = Search {
        file,
        function: literal.node,
        role,
        open: Vec::new(),
        seen: BTreeSet::new(),
        found: Vec::new(),
    };
    for (at, parameter) in literal.parameters.items.iter().enumerate() {
        let is_frozen = frozen.get(at).copied().unwrap_or(role == Role::Reactive);
        if is_frozen && parameter.initializer.is_none() {
            search.bind(&parameter.pattern);
        } else if role == Role::Reactive && at == 0 {
            search.reads(&parameter.pattern);
        }
    }
    while let Some(symbol) = search.open.pop() {
        search.uses(symbol);
    }
    search.found
}

struct Search<'s, 'f, 'a> {
    file: &'s File<'f, 'a>,
    function: NodeId,
    role: Role,
    /// Variables that hold immutable values and whose uses have not been checked yet.
    open: Vec<SymbolId>,
    seen: BTreeSet<SymbolId>,
    found: Vec<Diagnostic>,
}

impl<'a> Search<'_, '_, 'a> {
    /// Queues the variables of a pattern that destructures an immutable value, so that their uses get checked.
    fn bind(&mut self, pattern: &BindingPattern<'_>) {
        match pattern {
            BindingPattern::BindingIdentifier(name) => {
                let symbol = name.symbol_id.get();
                self.open
                    .extend(symbol.filter(|symbol| self.seen.insert(*symbol)));
            }
            // Skip rest elements and defaults: they can hold new values, which may be mutated.
            BindingPattern::ObjectPattern(object) => {
                for property in &object.properties {
                    self.bind(&property.value);
                }
            }
            BindingPattern::ArrayPattern(array) => {
                for element in array.elements.iter().flatten() {
                    self.bind(element);
                }
            }
            BindingPattern::AssignmentPattern(_) => {}
        }
    }

    /// Checks for mutations of the values that a reactive function reads with `get`, which are immutable.
    fn reads(&mut self, pattern: &BindingPattern<'_>) {
        let BindingPattern::BindingIdentifier(name) = pattern else {
            return;
        };
        let (nodes, scoping) = (self.file.semantic.nodes(), self.file.semantic.scoping());
        let Some(get) = name.symbol_id.get() else {
            return;
        };
        for reference in scoping.get_resolved_references(get) {
            let call = nodes.parent_id(reference.node_id());
            if matches!(nodes.kind(call), AstKind::CallExpression(_)) {
                self.trace_use(call, true);
            }
        }
    }

    /// Examines all uses of a variable, unless it is reassigned.
    fn uses(&mut self, symbol: SymbolId) {
        let scoping = self.file.semantic.scoping();
        // A `var` can redeclare a parameter with another value.
        if !scoping.symbol_redeclarations(symbol).is_empty() {
            return;
        }
        let mut references = Vec::new();
        for reference in scoping.get_resolved_references(symbol) {
            if reference.is_write() {
                return;
            }
            references.push(reference.node_id());
        }
        for node in references {
            self.trace_use(node, false);
        }
    }

    /// Walks up the syntax tree from the immutable value `from` and reports mutations of it or its properties.
    /// `is_part` is set if `from` is the result of a reactive function's `get`.
    fn trace_use(&mut self, from: NodeId, is_part: bool) {
        let nodes = self.file.semantic.nodes();
        let (mut at, mut depth) = (from, u32::from(is_part));
        loop {
            let (here, parent) = (nodes.kind(at).span(), nodes.parent_id(at));
            if parent == at {
                return;
            }
            match nodes.kind(parent) {
                AstKind::StaticMemberExpression(member) if member.object.span() == here => {
                    depth += 1;
                }
                AstKind::ComputedMemberExpression(member) if member.object.span() == here => {
                    depth += 1;
                }
                AstKind::AssignmentExpression(assignment) if assignment.left.span() == here => {
                    if depth > u32::from(is_part) {
                        let operator = assignment.operator.as_str().trim_end_matches('=');
                        let value = Span::from(assignment.right.span());
                        self.add(at, parent, &Mutation::Assigned { operator, value });
                    }
                    return;
                }
                AstKind::UpdateExpression(count) => {
                    if depth > u32::from(is_part) {
                        let sign = &count.operator.as_str()[..1];
                        self.add(at, parent, &Mutation::Updated(sign));
                    }
                    return;
                }
                AstKind::CallExpression(call) => return self.call(at, parent, call),
                AstKind::VariableDeclarator(declared) => {
                    if declared
                        .init
                        .as_ref()
                        .is_some_and(|init| init.span() == here)
                    {
                        self.bind(&declared.id);
                    }
                    return;
                }
                AstKind::ForOfStatement(each) if each.right.span() == here => {
                    if let ForStatementLeft::VariableDeclaration(declared) = &each.left {
                        for declarator in &declared.declarations {
                            self.bind(&declarator.id);
                        }
                    }
                    return;
                }
                other if other.span() == here => {}
                AstKind::ParenthesizedExpression(_) | AstKind::TSNonNullExpression(_) => {}
                _ => return,
            }
            at = parent;
        }
    }

    /// Examines a call that has a frozen receiver or argument.
    fn call(&mut self, at: NodeId, parent: NodeId, call: &CallExpression<'_>) {
        let nodes = self.file.semantic.nodes();
        let here = nodes.kind(at).span();
        if call.callee.span() == here {
            let AstKind::StaticMemberExpression(member) = nodes.kind(at) else {
                return;
            };
            let method = member.property.name.as_str();
            if copy_hints::is_mutating_method(method) {
                let arguments = call
                    .arguments
                    .iter()
                    .map(|argument| Span::from(argument.span()));
                let part = Mutation::Called {
                    object: member.object.span().into(),
                    method: method.to_owned(),
                    arguments: arguments.collect(),
                };
                self.add(at, parent, &part);
            } else if EACH.contains(&method) {
                self.items(call);
            }
            return;
        }
        let is_assign = self.file.text(call.callee.span().into()) == "Object.assign";
        let is_first = call
            .arguments
            .first()
            .is_some_and(|first| first.span() == here);
        if is_assign && is_first {
            self.add(at, parent, &Mutation::Merged);
        }
    }

    /// Queues the first parameter of a callback, because the elements of a frozen array are frozen.
    fn items(&mut self, call: &CallExpression<'_>) {
        let parameters = match call.arguments.first().and_then(Argument::as_expression) {
            Some(Expression::ArrowFunctionExpression(arrow)) => &arrow.params,
            Some(Expression::FunctionExpression(function)) => &function.params,
            _ => return,
        };
        if let Some(item) = parameters
            .items
            .first()
            .filter(|item| item.initializer.is_none())
        {
            self.bind(&item.pattern);
        }
    }

    /// Reports a mutation, unless it is inside a `try`.
    fn add(&mut self, at: NodeId, whole: NodeId, part: &Mutation) {
        let nodes = self.file.semantic.nodes();
        let mut around = nodes
            .ancestor_ids(whole)
            .take_while(|id| *id != self.function);
        if around.any(|id| matches!(nodes.kind(id), AstKind::TryStatement(_))) {
            return;
        }
        let (changed, whole) = (
            nodes.kind(at).span().into(),
            nodes.kind(whole).span().into(),
        );
        let (role_name, reason) = match self.role {
            Role::Predicate => ("predicate", "its argument is frozen"),
            Role::Updater => ("updater", "state is frozen"),
            _ => ("function", "its inputs are frozen"),
        };
        let text = self.file.text(part.object().unwrap_or(changed));
        let message = format!("the {role_name} mutates `{text}`, but {reason}");
        let hint = copy_hints::hint(self.file, self.role, changed, part);
        let error = Diagnostic::error(codes::CHANGES_GIVEN, whole, message);
        self.found.push(error.with_hint(hint));
    }
}
