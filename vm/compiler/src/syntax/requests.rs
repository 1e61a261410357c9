//! Lists the specifiers of a file's imports and `require` calls in source order.
//!
//! `import type` is skipped. Syntax errors are reported later, when the file is compiled.

use std::collections::BTreeSet;

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::{
    CallExpression, Expression, ImportOrExportKind, Statement, StringLiteral, TSClassImplements,
    TSInterfaceDeclaration, TSType,
};
use oxc_ast_visit::Visit;
use oxc_parser::{ParseOptions, Parser, ParserReturn};
use oxc_span::SourceType;
use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use super::api_use::{self, ApiUse};
use super::{Memo, check_nesting, may_be_commonjs, parse_options, source_type};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ModuleRequest {
    /// The specifier, such as `./formatting.js`.
    pub(crate) specifier: String,
    pub(crate) span: Span,
    pub(crate) kind: RequestKind,
    /// Whether a TypeScript file uses the imported names only as types.
    pub(crate) is_only_type: bool,
    /// Whether the file can do without the module: this is `import(…)`, or `require` in a `try` block.
    pub(crate) is_optional: bool,
    /// Whether this is `import(…)` in a function.
    pub(crate) is_deferred: bool,
}

/// The syntax that requests a module, which selects among the `exports` of a package.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RequestKind {
    #[default]
    Import,
    Require,
}

/// The modules that a file requests.
#[derive(Clone, Default)]
pub(crate) struct Requests {
    pub(crate) imports: Vec<ModuleRequest>,
    /// The calls of `require` with a literal, if the file can be CommonJS.
    pub(crate) requires: Vec<ModuleRequest>,
    /// The calls with a literal of a variable that holds `require`, by which a package hides a module from bundlers.
    pub(crate) hidden: Vec<ModuleRequest>,
    /// The uses of `import(…)` with a literal.
    pub(crate) dynamic: Vec<ModuleRequest>,
    pub(crate) has_decorators: bool,
    /// Whether the file has `import`, `export` or `import.meta`.
    pub(crate) has_module_syntax: bool,
    /// Its use of `troupe`, which the lists above omit, and the errors in that use.
    pub(crate) api: ApiUse,
    pub(crate) api_errors: Vec<Diagnostic>,
}

/// Parses a file whose module system is not known yet. Returns `None` if that could overflow the stack.
pub(crate) fn parse_leniently<'a>(
    allocator: &'a Allocator,
    source: &'a Source,
    limits: &BuildLimits,
) -> Option<ParserReturn<'a>> {
    check_nesting(source, limits).ok()?;
    let may_be_commonjs = may_be_commonjs(source);
    let source_type = if may_be_commonjs {
        SourceType::unambiguous()
    } else {
        source_type(source)
    };
    let parser = Parser::new(allocator, &source.text, source_type).with_options(ParseOptions {
        allow_return_outside_function: may_be_commonjs,
        ..parse_options()
    });
    Some(parser.parse())
}

/// Returns a file's requests. There are none if the file cannot be parsed.
pub(crate) fn requests(source: &Source, limits: &BuildLimits) -> Requests {
    static KNOWN: Memo<Requests> = Memo::new();
    Requests::clone(&KNOWN.get(source, limits, || find_requests(source, limits)))
}

fn find_requests(source: &Source, limits: &BuildLimits) -> Requests {
    let (mut requests, allocator) = (Requests::default(), Allocator::default());
    let Some(parsed) = parse_leniently(&allocator, source, limits) else {
        return requests;
    };
    requests.has_module_syntax = parsed.module_record.has_module_syntax;
    if parsed.panicked || parsed.diagnostics.has_errors() {
        return requests;
    }
    let mut scanner = Scanner {
        is_commonjs: may_be_commonjs(source) && !requests.has_module_syntax,
        values: source.is_typescript().then(BTreeSet::new),
        requests: &mut requests,
        aliases: BTreeSet::new(),
        functions: 0,
        tries: 0,
    };
    if scanner.is_commonjs
        || scanner.values.is_some()
        || !parsed.module_record.dynamic_imports.is_empty()
    {
        scanner.visit_program(&parsed.program);
    }
    let values = scanner.values;
    if !source.is_runtime() {
        (requests.api, requests.api_errors) =
            api_use::scan(&parsed, values.as_ref(), source.is_own());
    }
    for statement in &parsed.program.body {
        if let Some(specifier) = specifier(statement).filter(|it| it.value != "troupe") {
            requests.imports.push(ModuleRequest {
                specifier: specifier.value.to_string(),
                span: specifier.span.into(),
                is_only_type: (values.as_ref())
                    .is_some_and(|values| imports_only_types(statement, values)),
                ..ModuleRequest::default()
            });
        }
    }
    requests
}

fn imports_only_types(statement: &Statement<'_>, values: &BTreeSet<&str>) -> bool {
    let Statement::ImportDeclaration(import) = statement else {
        return false;
    };
    import.specifiers.as_ref().is_some_and(|names| {
        !names.is_empty()
            && !names
                .iter()
                .any(|name| values.contains(name.local().name.as_str()))
    })
}

struct Scanner<'r, 'a> {
    requests: &'r mut Requests,
    is_commonjs: bool,
    /// In a TypeScript file, the names that occur outside types.
    values: Option<BTreeSet<&'a str>>,
    /// The variables that are initialised with `require`.
    aliases: BTreeSet<&'a str>,
    /// The numbers of functions and `try` statements around the current node.
    functions: u32,
    tries: u32,
}

impl<'a> Visit<'a> for Scanner<'_, 'a> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::Function(_) | AstKind::ArrowFunctionExpression(_) => self.functions += 1,
            AstKind::TryStatement(_) => self.tries += 1,
            AstKind::Decorator(_) => self.requests.has_decorators = true,
            AstKind::IdentifierReference(name) => {
                if let Some(values) = &mut self.values {
                    values.insert(name.name.as_str());
                }
            }
            AstKind::VariableDeclarator(it)
                if it
                    .init
                    .as_ref()
                    .is_some_and(|value| value.is_specific_id("require")) =>
            {
                self.aliases
                    .extend(it.id.get_identifier_name().map(|name| name.as_str()));
            }
            AstKind::CallExpression(call) if self.is_commonjs => {
                let is_alias = |name: &&str| call.callee.is_specific_id(name);
                if let Some(specifier) =
                    literal_argument(call).filter(|_| self.aliases.iter().any(is_alias))
                {
                    self.requests.hidden.push(ModuleRequest {
                        specifier: specifier.to_owned(),
                        span: call.span.into(),
                        kind: RequestKind::Require,
                        is_optional: true,
                        ..ModuleRequest::default()
                    });
                }
                if let Some(specifier) = required_specifier(call).filter(|it| *it != "troupe") {
                    self.requests.requires.push(ModuleRequest {
                        specifier: specifier.to_owned(),
                        span: call.span.into(),
                        kind: RequestKind::Require,
                        is_optional: self.tries > 0,
                        ..ModuleRequest::default()
                    });
                }
            }
            AstKind::ImportExpression(import) => {
                if let Some(specifier) = literal_text(&import.source) {
                    self.requests.dynamic.push(ModuleRequest {
                        specifier: specifier.to_owned(),
                        span: import.span.into(),
                        is_optional: true,
                        is_deferred: self.functions > 0,
                        ..ModuleRequest::default()
                    });
                }
            }
            _ => {}
        }
    }

    fn leave_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::Function(_) | AstKind::ArrowFunctionExpression(_) => self.functions -= 1,
            AstKind::TryStatement(_) => self.tries -= 1,
            _ => {}
        }
    }

    fn visit_ts_type(&mut self, _: &TSType<'a>) {}

    fn visit_ts_interface_declaration(&mut self, _: &TSInterfaceDeclaration<'a>) {}

    fn visit_ts_class_implements(&mut self, _: &TSClassImplements<'a>) {}
}

/// Returns the argument of a call of `require` with a literal.
pub(crate) fn required_specifier<'a>(call: &CallExpression<'a>) -> Option<&'a str> {
    literal_argument(call).filter(|_| call.callee.is_specific_id("require"))
}

/// Returns the argument of a call if it is the only one, and a literal.
pub(crate) fn literal_argument<'a>(call: &CallExpression<'a>) -> Option<&'a str> {
    let [argument] = call.arguments.as_slice() else {
        return None;
    };
    literal_text(argument.as_expression()?)
}

/// Returns the value of a string literal, or of a template without substitutions.
pub(crate) fn literal_text<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression {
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
