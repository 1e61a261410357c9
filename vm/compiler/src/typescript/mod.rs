//! Converts TypeScript test files and their imports to JavaScript for the engine that runs `troupe test`.
//!
//! Types are replaced with spaces, which preserves all line numbers and nearly all columns. Enums, namespaces and
//! parameter properties become single-line JavaScript. Worker scripts do not use this module: `functions` skips their types
//! directly.

mod classes;
mod edits;
mod enums;
mod eraser;
mod modules;
mod namespaces;
#[cfg(test)]
mod tests;
mod visitor;

use oxc_allocator::Allocator;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use oxc_span::SourceType;
use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use crate::syntax::{is_false_error, syntax_error};

/// A module with its types erased, and its imports and exports.
#[derive(Clone, Debug, PartialEq)]
pub struct ErasedModule {
    /// The JavaScript source.
    pub text: String,
    /// The modules that it imports or re-exports, in source order, excluding type-only imports.
    pub imports: Vec<Import>,
    /// The exported value names, including `default`.
    pub exports: Vec<String>,
    /// Whether it re-exports all of another module, so that `exports` may be incomplete.
    pub has_star_export: bool,
    /// Whether it defines workers, meaning that it uses the global `act`, or imports `act`, `actor` or `workflow`.
    pub defines_workers: bool,
}

/// An import of a module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Import {
    /// The module specifier.
    pub specifier: String,
    /// The span of the specifier.
    pub span: Span,
    /// The value names that are imported, including `default`.
    pub names: Vec<(String, Span)>,
}

/// Parses a module and erases its types if it has a TypeScript file name.
///
/// # Errors
/// Fails on a syntax error, or on syntax that cannot be erased: `import … = require(…)` and `export =`.
pub fn erase(source: &Source, limits: &BuildLimits) -> Result<ErasedModule, Vec<Diagnostic>> {
    crate::syntax::check_nesting(source, limits)?;
    let allocator = Allocator::default();
    let source_type = if source.is_typescript() {
        SourceType::ts()
    } else {
        SourceType::mjs()
    };
    let parsed = Parser::new(&allocator, &source.text, source_type).parse();
    let mut errors: Vec<Diagnostic> = parsed
        .diagnostics
        .errors()
        .map(|error| syntax_error(error, &source.text))
        .collect();
    if !errors.is_empty() || parsed.panicked {
        if errors.is_empty() {
            let message = "cannot parse this file";
            let code = vm::codes::SYNTAX;
            errors.push(Diagnostic::error(code, Span::default(), message));
        }
        return Err(errors);
    }
    let built = SemanticBuilder::new()
        .with_build_nodes(true)
        .with_check_syntax_error(true)
        .build(&parsed.program);
    let errors: Vec<Diagnostic> = built
        .diagnostics
        .errors()
        .filter(|error| !is_false_error(&built.semantic, error))
        .map(|error| syntax_error(error, &source.text))
        .collect();
    if !errors.is_empty() {
        return Err(errors);
    }
    let scoping = built.semantic.scoping();
    let unresolved = scoping.root_unresolved_references();
    let reads_act = unresolved.keys().any(|name| *name == "act");
    let mut plain = ErasedModule {
        text: String::new(),
        imports: modules::imports(&parsed.program, scoping, source.is_typescript()),
        exports: modules::exports(&parsed.program),
        has_star_export: modules::has_star_export(&parsed.program),
        defines_workers: reads_act || modules::imports_act(&parsed.program),
    };
    plain.text = if source.is_typescript() {
        visitor::without_types(&source.text, &parsed.program, &built.semantic)?
    } else {
        source.text.clone()
    };
    Ok(plain)
}
