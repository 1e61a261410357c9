//! Reports a package that uses the script API or an address as a global, which only the script's own files can.
//!
//! This happens when a helper moves into a package of the same workspace. The type declarations still apply there, so
//! nothing else would report it before a run reaches the line.

use oxc_ast::AstKind;
use oxc_semantic::{NodeId, Semantic};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::Names;
use super::linker::Linker;

/// The number of diagnostics after which no lint is added, so that errors still fit within their limit.
const DIAGNOSTICS_MAX: usize = 50;

/// Reports the first use of each such name in a file.
pub(super) fn check(semantic: &Semantic<'_>, names: &dyn Names, linker: &mut Linker) {
    let (scoping, nodes) = (semantic.scoping(), semantic.nodes());
    let mut lints = Vec::new();
    for (name, references) in scoping.root_unresolved_references() {
        let name = name.as_str();
        let references = references.iter().map(|id| scoping.get_reference(*id));
        let references = references.filter(|reference| reference.is_value());
        let mut uses = references.clone().map(oxc_semantic::Reference::node_id);
        let (node, hint) = if names.is_ambient(name) {
            (
                uses.next(),
                format!("add `import {{ {name} }} from \"troupe\";`"),
            )
        } else if name.starts_with(char::is_uppercase) {
            let target = uses.find(|node| is_target(semantic, *node));
            (
                target,
                format!(
                    "write the address as `worker(\"{name}\")`, with `worker` imported from \"troupe\""
                ),
            )
        } else {
            continue;
        };
        let Some(node) = node else {
            continue;
        };
        let is_handled = references.clone().any(|reference| {
            let parent = nodes.parent_kind(reference.node_id());
            reference.is_write()
                || matches!(parent, AstKind::UnaryExpression(test) if test.operator.is_typeof())
        });
        let property = format!("globalThis.{name}");
        let mut sources = linker.code.sources.iter();
        if !is_handled && !sources.any(|source| crate::runtime::mentions(&source.text, &property)) {
            let message = format!("`{name}` is not defined in a package");
            let lint = Diagnostic::lint(
                codes::INVALID_API_USE,
                nodes.kind(node).span().into(),
                message,
            );
            lints.push(lint.with_hint(hint));
        }
    }
    lints.sort_by_key(|lint| lint.span);
    lints.truncate(DIAGNOSTICS_MAX.saturating_sub(linker.diagnostics.len()));
    linker.diagnostics.extend(lints);
}

/// Returns whether a node is the first argument of an API function that takes an address.
fn is_target(semantic: &Semantic<'_>, node: NodeId) -> bool {
    let (scoping, nodes) = (semantic.scoping(), semantic.nodes());
    let AstKind::CallExpression(call) = nodes.parent_kind(node) else {
        return false;
    };
    let Some(callee) = call.callee.get_identifier_reference() else {
        return false;
    };
    let symbol = callee
        .reference_id
        .get()
        .and_then(|id| scoping.get_reference(id).symbol_id());
    let is_api = symbol.is_none_or(|symbol| {
        let declaration = nodes.parent_kind(scoping.symbol_declaration(symbol));
        matches!(declaration, AstKind::ImportDeclaration(import) if import.source.value == "troupe")
    });
    is_api
        && matches!(
            callee.name.as_str(),
            "call" | "send" | "remote" | "worker" | "cancel" | "kill" | "stateOf"
        )
        && call.arguments.first().map(GetSpan::span) == Some(nodes.kind(node).span())
}
