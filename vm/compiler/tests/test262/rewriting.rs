//! Rewrites a test so that it resembles the code of a worker.
//!
//! The suite declares nearly all variables with `var` and never waits, so as written it exercises little of how the
//! compiler stores variables.

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::{VariableDeclaration, VariableDeclarator};
use oxc_parser::Parser;
use oxc_semantic::{Semantic, SemanticBuilder};
use oxc_span::{GetSpan, SourceType};

/// The function that ends the worker's turn, and then returns its argument.
pub(crate) const PAUSE: &str = "$pause";

/// Replaces `var` with `let` where that cannot change the result. Lines keep their numbers.
pub(crate) fn with_lexical_variables(text: &str) -> String {
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, text, SourceType::cjs()).parse();
    let built = SemanticBuilder::new()
        .with_build_nodes(true)
        .build(&parsed.program);
    let nodes = built.semantic.nodes();
    let mut result = text.to_owned();
    for node in nodes.iter() {
        if let AstKind::VariableDeclaration(declaration) = node.kind()
            && matches!(
                nodes.parent_kind(node.id()),
                AstKind::Program(_) | AstKind::FunctionBody(_)
            )
            && can_be_lexical(declaration, &built.semantic)
        {
            let start = declaration.span.start as usize;
            result.replace_range(start..start + "var".len(), "let");
        }
    }
    result
}

/// Returns whether each variable of a `var` statement is declared once, and used only after that.
fn can_be_lexical(declaration: &VariableDeclaration<'_>, semantic: &Semantic<'_>) -> bool {
    let (scoping, nodes) = (semantic.scoping(), semantic.nodes());
    let is_lexical = |declarator: &VariableDeclarator<'_>| {
        let is_function = declarator.init.as_ref().is_some_and(|it| it.is_function());
        let first = if is_function {
            declarator.span.start
        } else {
            declarator.span.end
        };
        declarator.id.get_binding_identifiers().iter().all(|id| {
            let mut references = scoping.get_resolved_references(id.symbol_id());
            id.name != "arguments"
                && scoping.symbol_redeclarations(id.symbol_id()).is_empty()
                && references.all(|it| nodes.kind(it.node_id()).span().start >= first)
        })
    };
    declaration.kind.is_var() && declaration.declarations.iter().all(is_lexical)
}

/// Adds waits to the body of an async function: one in each `await`, and one after each statement unless the test is
/// async, because such a test relies on its statements running before its jobs. Returns `None` if the test cannot be
/// such a body.
pub(crate) fn with_waits(text: &str, is_async: bool) -> Option<String> {
    const START: &str = "async function test() {";
    let mut source = format!("{START}{text}\n}}");
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, &source, SourceType::cjs()).parse();
    let built = SemanticBuilder::new()
        .with_build_nodes(true)
        .with_check_syntax_error(true)
        .build(&parsed.program);
    if parsed
        .diagnostics
        .errors()
        .chain(built.diagnostics.errors())
        .next()
        .is_some()
    {
        return None;
    }
    let mut insertions = Vec::new();
    for node in built.semantic.nodes().iter() {
        match node.kind() {
            AstKind::AwaitExpression(wait) => {
                insertions.push((wait.argument.span().start, format!(" {PAUSE}(")));
                insertions.push((wait.span.end, ")".to_owned()));
            }
            AstKind::FunctionBody(body)
                if (body.span.start as usize) < START.len() && !is_async =>
            {
                let ends = body.statements.iter().map(|statement| statement.span().end);
                insertions.extend(ends.map(|end| (end, format!("; await {PAUSE}();"))));
            }
            _ => {}
        }
    }
    drop(built);
    // At one offset, the parentheses must close before the statement ends.
    insertions.sort();
    for (at, text) in insertions.iter().rev() {
        source.insert_str(*at as usize, text);
    }
    Some(source[START.len()..source.len() - 1].to_owned())
}
