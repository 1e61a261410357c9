//! Recognises the errors that the parser's scope analysis reports for valid code.

use oxc_ast::AstKind;
use oxc_diagnostics::OxcDiagnostic;
use oxc_semantic::{NodeId, Semantic, SymbolFlags};

pub(crate) fn is_false_error(semantic: &Semantic<'_>, error: &OxcDiagnostic) -> bool {
    let error = error.clone().inner_owned();
    let Some(offset) = error.labels.first().map(|label| label.offset()) else {
        return false;
    };
    if error.message.contains("already been declared") {
        return is_function_repeated_by_var(semantic, offset);
    }
    // It takes `arguments` anywhere in an assignment pattern for the target, also in a default.
    error.message.starts_with("Cannot assign to") && is_only_read(semantic, offset)
}

/// Returns whether the name at `offset` is that of a function at the top level of another, which a `var` may repeat.
fn is_function_repeated_by_var(semantic: &Semantic<'_>, offset: u32) -> bool {
    let (scoping, nodes) = (semantic.scoping(), semantic.nodes());
    let is_like_var = |flags: SymbolFlags, declaration: NodeId| {
        let scope = scoping.scope_flags(nodes.get_node(declaration).scope_id());
        let is_top = scope.is_var() && !(scope.is_top() && semantic.source_type().is_module());
        flags == SymbolFlags::FunctionScopedVariable || flags.is_function() && is_top
    };
    scoping.symbol_ids().any(|symbol| {
        let all = scoping.symbol_redeclarations(symbol);
        all.iter()
            .any(|it| it.flags.is_function() && it.span.start == offset)
            && all.iter().all(|it| is_like_var(it.flags, it.declaration))
    })
}

fn is_only_read(semantic: &Semantic<'_>, offset: u32) -> bool {
    semantic.nodes().iter().any(|node| {
        matches!(node.kind(), AstKind::IdentifierReference(name) if name.span.start == offset
            && !semantic.scoping().get_reference(name.reference_id()).is_write())
    })
}
