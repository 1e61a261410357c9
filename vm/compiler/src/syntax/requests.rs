//! Lists the import specifiers of a file in source order.
//!
//! Type-only imports are skipped. Syntax errors are reported later, when the file is compiled.

use oxc_allocator::Allocator;
use oxc_ast::ast::{ImportOrExportKind, Statement, StringLiteral};
use oxc_parser::Parser;
use vm::limits::BuildLimits;
use vm::source::{Source, Span};

use super::{nesting, parse_options, source_type};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ModuleRequest {
    /// The specifier, such as `./formatting.js`.
    pub(crate) specifier: String,
    pub(crate) span: Span,
}

/// Returns a file's imports other than `troupe`, or an empty list if the file cannot be parsed.
pub(crate) fn requests(source: &Source, limits: &BuildLimits) -> Vec<ModuleRequest> {
    let is_too_large = source.text.len() > limits.source_bytes as usize;
    if is_too_large || nesting::check(&source.text, limits).is_err() {
        return Vec::new();
    }
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, &source.text, source_type(source))
        .with_options(parse_options())
        .parse();
    if parsed.panicked || parsed.diagnostics.has_errors() {
        return Vec::new();
    }
    let specifiers = parsed.program.body.iter().filter_map(specifier);
    let files = specifiers.filter(|specifier| specifier.value != "troupe");
    files
        .map(|specifier| ModuleRequest {
            specifier: specifier.value.to_string(),
            span: specifier.span.into(),
        })
        .collect()
}

fn specifier<'s, 'a>(statement: &'s Statement<'a>) -> Option<&'s StringLiteral<'a>> {
    let (kind, specifier) = match statement {
        Statement::ImportDeclaration(import) => (import.import_kind, &import.source),
        Statement::ExportAllDeclaration(export) => (export.export_kind, &export.source),
        Statement::ExportFromDeclaration(export) => (export.export_kind, &export.source),
        _ => return None,
    };
    (kind != ImportOrExportKind::Type).then_some(specifier)
}
