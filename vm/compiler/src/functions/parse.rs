//! Runs the parser and scope analysis, and converts their errors to diagnostics.
//!
//! The nesting check runs first so that the parser cannot overflow the stack. A file with a syntax error is not
//! compiled.

use oxc_allocator::Allocator;
use oxc_diagnostics::OxcDiagnostic;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use vm::codes;
use vm::limits::BuildLimits;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::linker::Linker;
use super::unsupported::Construct;
use super::variables::Variables;
use super::{Compiler, File, Module, Names};
use crate::modules::Graph;
use crate::syntax::{self, check_nesting, parse_options, source_type, syntax_error};

/// Compiles the files in evaluation order. `import_errors` are included in the diagnostics.
pub(super) fn compile(
    graph: &Graph,
    import_errors: Vec<Diagnostic>,
    names: &dyn Names,
    limits: &BuildLimits,
) -> Result<Module, Vec<Diagnostic>> {
    let mut linked = Linker::new(graph.sources.clone());
    for file in &graph.order {
        let Some((source, base)) = graph.sources.file(*file) else {
            continue;
        };
        let before = linked.mark();
        let file = File {
            index: *file,
            source,
            imports: &graph.imports[*file],
        };
        linked = compile_file(file, names, limits, linked);
        linked.shift(before, base);
    }
    import_errors
        .into_iter()
        .for_each(|diagnostic| linked.report(diagnostic));
    linked.finish()
}

fn compile_file(
    file: File<'_>,
    names: &dyn Names,
    limits: &BuildLimits,
    mut linked: Linker,
) -> Linker {
    let source = file.source;
    if let Err(errors) = check_nesting(source, limits) {
        return linked.skip_file(file.index, errors);
    }
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, &source.text, source_type(source))
        .with_options(parse_options())
        .parse();
    if parsed.diagnostics.has_errors() || parsed.panicked {
        let errors = parsed.diagnostics.errors();
        let mut errors: Vec<Diagnostic> = errors
            .map(|error| parser_diagnostic(error, &source.text))
            .collect();
        if errors.is_empty() {
            errors.push(Diagnostic::error(
                codes::SYNTAX,
                Span::new(0, 0),
                "cannot parse this file",
            ));
        }
        return linked.skip_file(file.index, errors);
    }
    let builder = SemanticBuilder::new()
        .with_build_nodes(true)
        .with_check_syntax_error(true);
    let built = builder.with_enum_eval(true).build(&parsed.program);
    let errors = built.diagnostics.errors();
    let errors: Vec<Diagnostic> = errors
        .map(|error| parser_diagnostic(error, &source.text))
        .collect();
    if !errors.is_empty() {
        return linked.skip_file(file.index, errors);
    }
    let comments = parsed.program.comments.iter();
    let ignores = comments.map(|comment| Span::from(comment.span));
    let ignores = ignores.filter(|span| source.slice(*span).contains(syntax::IGNORE));
    linked.ignores.extend(ignores);
    let variables = Variables::new(&built.semantic);
    linked = Compiler::new(file, names, limits, &variables, linked).compile(&parsed.program);
    linked
}

/// Converts a parser error to a diagnostic. If it is about unsupported syntax, reports that instead.
fn parser_diagnostic(error: &OxcDiagnostic, text: &str) -> Diagnostic {
    let diagnostic = syntax_error(error, text);
    match Construct::of_message(&diagnostic.message) {
        Some(construct) => construct.diagnostic(diagnostic.span),
        None => diagnostic,
    }
}
