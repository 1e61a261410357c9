//! Lists the specifiers of a file's `import` declarations and `require` calls in source order.
//!
//! Type-only imports are skipped. Syntax errors are reported later, when the file is compiled.

use oxc_allocator::Allocator;
use oxc_ast::ast::{CallExpression, Expression, ImportOrExportKind, Statement, StringLiteral};
use oxc_ast_visit::{Visit, walk};
use oxc_parser::{ParseOptions, Parser};
use oxc_span::SourceType;
use vm::limits::BuildLimits;
use vm::source::{Source, Span};

use super::directives::{EditionDirective, edition_directives};
use super::{check_nesting, may_be_commonjs, parse_options, source_type};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ModuleRequest {
    /// The specifier, such as `./formatting.js`.
    pub(crate) specifier: String,
    pub(crate) span: Span,
    pub(crate) kind: RequestKind,
}

/// The syntax that requests a module, which selects among the `exports` of a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Import,
    Require,
}

/// The edition and the modules that a file requests, other than `troupe`.
#[derive(Default)]
pub(crate) struct Requests {
    pub(crate) imports: Vec<ModuleRequest>,
    /// The calls of `require` with a literal, if the file can be CommonJS.
    pub(crate) requires: Vec<ModuleRequest>,
    /// Whether the file has `import`, `export` or `import.meta`.
    pub(crate) has_module_syntax: bool,
    pub(crate) editions: Vec<EditionDirective>,
}

/// Returns a file's requests. There are none if the file cannot be parsed.
pub(crate) fn requests(source: &Source, limits: &BuildLimits) -> Requests {
    let mut requests = Requests::default();
    if check_nesting(source, limits).is_err() {
        return requests;
    }
    let may_be_commonjs = may_be_commonjs(source);
    let source_type = if may_be_commonjs {
        SourceType::unambiguous()
    } else {
        source_type(source)
    };
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, &source.text, source_type)
        .with_options(ParseOptions {
            allow_return_outside_function: may_be_commonjs,
            ..parse_options()
        })
        .parse();
    requests.has_module_syntax = parsed.module_record.has_module_syntax;
    if parsed.panicked || parsed.diagnostics.has_errors() {
        return requests;
    }
    requests.editions = edition_directives(&parsed.program, source.is_package());
    let specifiers = parsed.program.body.iter().filter_map(specifier);
    let files = specifiers.filter(|specifier| specifier.value != "troupe");
    requests
        .imports
        .extend(files.map(|specifier| ModuleRequest {
            specifier: specifier.value.to_string(),
            span: specifier.span.into(),
            kind: RequestKind::Import,
        }));
    if may_be_commonjs && !requests.has_module_syntax {
        requests.visit_program(&parsed.program);
    }
    requests
}

impl<'a> Visit<'a> for Requests {
    fn visit_call_expression(&mut self, call: &CallExpression<'a>) {
        if let Some(specifier) = required_specifier(call).filter(|specifier| *specifier != "troupe")
        {
            self.requires.push(ModuleRequest {
                specifier: specifier.to_owned(),
                span: call.span.into(),
                kind: RequestKind::Require,
            });
        }
        walk::walk_call_expression(self, call);
    }
}

/// Returns the argument of a call of `require` with a literal.
pub(crate) fn required_specifier<'a>(call: &CallExpression<'a>) -> Option<&'a str> {
    let ([argument], true) = (
        call.arguments.as_slice(),
        call.callee.is_specific_id("require"),
    ) else {
        return None;
    };
    match argument.as_expression()? {
        Expression::StringLiteral(literal) => Some(literal.value.as_str()),
        Expression::TemplateLiteral(template) => Some(template.single_quasi()?.as_str()),
        _ => None,
    }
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
