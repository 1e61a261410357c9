//! Reports daemon functions that accumulate data in plain variables and have no `state`.
//!
//! A restart keeps only states. A daemon that changes no variable from one round of its loop to the next loses nothing.

use oxc_ast::AstKind;
use oxc_ast::ast::{Expression, VariableDeclarator};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::Script;

/// The methods that add to an array, a map or a set.
const INSERTING: &[&str] = &["add", "push", "set", "unshift"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let daemons = script
        .bodies
        .iter()
        .filter(|(_, worker)| worker.is_daemon && worker.handlers.is_none());
    let lints = daemons.filter_map(|(body, worker)| {
        let calls = script.calls_in(script.nodes().kind(*body).span());
        if calls.iter().any(|call| script.callee(call) == Some("state")) {
            return None;
        }
        let mut receives = calls.iter().filter(|call| script.callee(call) == Some("receive"));
        let main_loop = receives.find_map(|call| outermost_loop(script, call.node_id.get(), *body))?;
        let (variable, change) = variables(script, *body).find_map(|variable| {
            let is_before = variable.span.end <= main_loop.start;
            Some((variable, change(script, variable, main_loop).filter(|_| is_before)?))
        })?;
        let name = variable.id.get_binding_identifier()?.name.as_str();
        let message = format!("`{name}` is lost if the daemon `{}` is restarted", worker.name);
        let lint = Diagnostic::lint(codes::DAEMON_WITHOUT_STATE, variable.id.span().into(), message)
            .with_related(change.into(), "changed here")
            .with_note("a restart keeps only states, and `troupe get` shows only states")
            .with_hint(format!("keep it in a state, as in `const data = state({{ {name}: … }})`, or write the worker as a class"));
        Some(lint)
    });
    lints.collect()
}

/// Returns the span of the outermost loop around a node in a function.
fn outermost_loop(script: &Script<'_, '_, '_>, node: NodeId, function: NodeId) -> Option<Span> {
    let nodes = script.nodes();
    let inside = nodes
        .ancestor_ids(node)
        .take_while(|node| *node != function);
    let loops = inside
        .map(|node| nodes.kind(node))
        .filter(|kind| kind.is_iteration_statement());
    loops.last().map(|kind| kind.span())
}

/// Returns the variables that a function declares itself.
fn variables<'a>(
    script: &Script<'_, '_, 'a>,
    function: NodeId,
) -> impl Iterator<Item = &'a VariableDeclarator<'a>> {
    script
        .nodes()
        .iter()
        .filter_map(move |node| match node.kind() {
            AstKind::VariableDeclarator(variable)
                if script.functions_around(node.id()).next() == Some(function) =>
            {
                Some(variable)
            }
            _ => None,
        })
}

/// Returns a place in a loop that changes a variable, or the collection that it was initialized with.
fn change<'a>(
    script: &Script<'_, '_, 'a>,
    variable: &VariableDeclarator<'a>,
    main_loop: Span,
) -> Option<Span> {
    let symbol = variable.id.get_binding_identifier()?.symbol_id.get()?;
    // Any other initializer could return a state, and a variable without one usually holds the current message.
    let is_collection = match variable.init.as_ref()?.get_inner_expression() {
        Expression::ArrayExpression(_) | Expression::ObjectExpression(_) => true,
        Expression::NewExpression(new) => matches!(script.global(&new.callee), Some("Map" | "Set")),
        _ => false,
    };
    let nodes = script.nodes();
    let mut references = script.semantic.scoping().get_resolved_references(symbol);
    references.find_map(|reference| {
        let node = reference.node_id();
        let (parent, outer) = (
            nodes.parent_kind(node),
            nodes.parent_kind(nodes.parent_id(node)),
        );
        let span = nodes.kind(node).span();
        let changes_member = parent.is_member_expression_kind()
            && parent.span().start == span.start
            && match (parent, outer) {
                (_, AstKind::UpdateExpression(_)) => true,
                (_, AstKind::AssignmentExpression(set)) => set.left.span() == parent.span(),
                (AstKind::StaticMemberExpression(member), AstKind::CallExpression(_)) => {
                    INSERTING.contains(&member.property.name.as_str())
                }
                _ => false,
            };
        let changes = reference.is_write() || (is_collection && changes_member);
        (changes && main_loop.contains_inclusive(span)).then_some(span)
    })
}
