//! Runs the parser and scope analysis, and converts their errors to diagnostics.
//!
//! The nesting check runs first so that the parser cannot overflow the stack. A file with a syntax error is not
//! compiled.

use oxc_allocator::Allocator;
use oxc_diagnostics::OxcDiagnostic;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use vm::bytecode::standard::Standard;
use vm::codes;
use vm::limits::BuildLimits;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::linker::Linker;
use super::unsupported::Construct;
use super::variables::Variables;
use super::{Compiler, File, Module, Names, TreeScope};
use crate::modules::{FileFormat, FileKind, Graph};
use crate::syntax::{self, check_nesting, parse_options, source_type, syntax_error};
use oxc_ast::ast::Program;
use oxc_span::SourceType;
use vm::source::Source;

/// Compiles the files in evaluation order. `import_errors` are included in the diagnostics.
pub(super) fn compile(
    graph: &Graph,
    import_errors: Vec<Diagnostic>,
    names: &dyn Names,
    limits: &BuildLimits,
    is_standard: bool,
) -> Result<Module, Vec<Diagnostic>> {
    let mut linked = Linker::new(graph.sources.clone());
    if is_standard {
        linked.code.standard = Some(Box::new(Standard::current()));
        linked
            .linking
            .dynamic_roots
            .clone_from(&graph.dynamic_roots);
        linked.linking.globals.clone_from(&graph.globals);
        (linked.linking.imported_common_js).clone_from(&graph.imported_common_js);
        linked
            .linking
            .runtime_files
            .clone_from(&graph.runtime_files);
        let required = graph.project.iter().flat_map(|it| it.required.keys());
        linked.linking.environment = graph.variables.keys().chain(required).cloned().collect();
        let secrets = graph
            .variables
            .iter()
            .filter(|(_, value)| vm::placeholder::find(value).is_some());
        linked.linking.secrets = secrets.map(|(name, _)| name.clone()).collect();
        let files = 0..graph.sources.len();
        linked.linking.without_code_generation =
            files.filter(|file| !graph.generates_code(*file)).collect();
        linked.link_exports(graph, limits);
    }
    for file in &graph.order {
        let Some((source, base)) = graph.sources.file(*file) else {
            continue;
        };
        let before = linked.mark();
        let file = File {
            tree_scope: tree_scope(graph, *file),
            index: *file,
            source,
            kind: graph.kinds[*file],
            classes: graph.classes.get(file).copied().unwrap_or_default(),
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

fn tree_scope(graph: &Graph, file: usize) -> TreeScope {
    let program = graph.api_use();
    let own = graph.api_uses.get(&file).copied().unwrap_or_default();
    if !program.has_workflows() {
        TreeScope::Everywhere
    } else if program.has_trees() && (own.defines_trees || !own.imports_workflow_names) {
        TreeScope::OutsideAsyncCode
    } else {
        TreeScope::Nowhere
    }
}

/// Parses a file. A JSON file has no statements.
pub(super) fn parse<'a>(
    allocator: &'a Allocator,
    source: &'a Source,
    kind: FileKind,
    limits: &BuildLimits,
) -> Result<Program<'a>, Vec<Diagnostic>> {
    let (text, source_type) = match kind.format {
        FileFormat::Json => ("", SourceType::mjs()),
        FileFormat::CommonJs => (source.text.as_str(), SourceType::cjs()),
        FileFormat::Module => (source.text.as_str(), source_type(source)),
    };
    if kind.format != FileFormat::Json {
        check_nesting(source, limits)?;
    }
    let parsed = Parser::new(allocator, text, source_type)
        .with_options(parse_options())
        .parse();
    let mut errors: Vec<Diagnostic> = parsed
        .diagnostics
        .errors()
        .map(|error| parser_diagnostic(error, &source.text))
        .collect();
    if parsed.panicked && errors.is_empty() {
        errors.push(Diagnostic::error(
            codes::SYNTAX,
            Span::new(0, 0),
            "cannot parse this file",
        ));
    }
    if errors.is_empty() {
        Ok(parsed.program)
    } else {
        Err(errors)
    }
}

fn compile_file(
    file: File<'_>,
    names: &dyn Names,
    limits: &BuildLimits,
    mut linked: Linker,
) -> Linker {
    let (source, allocator) = (file.source, Allocator::default());
    let program = match parse(&allocator, source, file.kind, limits) {
        Ok(program) => program,
        Err(errors) => return linked.skip_file(file.index, errors),
    };
    let builder = SemanticBuilder::new()
        .with_build_nodes(true)
        .with_check_syntax_error(true);
    let mut built = builder.with_enum_eval(true).build(&program);
    let errors = built.diagnostics.errors();
    let errors: Vec<Diagnostic> = errors
        .filter(|error| !syntax::is_false_error(&built.semantic, error))
        .map(|error| parser_diagnostic(error, &source.text))
        .collect();
    if !errors.is_empty() {
        return linked.skip_file(file.index, errors);
    }
    let twins = super::scopes::correct(&mut built.semantic);
    let comments = program.comments.iter();
    let ignores = comments.map(|comment| Span::from(comment.span));
    let ignores = ignores.filter(|span| source.slice(*span).contains(syntax::IGNORE));
    linked.ignores.extend(ignores);
    if source.is_package() {
        super::package_globals::check(&built.semantic, names, &mut linked);
    }
    if source.is_own() && linked.code.standard.is_some() {
        super::environment::check(&built.semantic, &mut linked);
        super::secret_uses::check(&built.semantic, &mut linked);
    }
    let scanned = crate::portability::File {
        semantic: &built.semantic,
        index: file.index,
        source,
        sources: &linked.code.sources,
        targets: file.imports,
    };
    linked.facts.scan(&scanned);
    if !linked.linking.secrets.is_empty() && !source.is_runtime() {
        linked.facts.hashed_secrets.scan(&scanned);
    }
    let variables = Variables::new(&built.semantic, twins);
    linked = Compiler::new(file, names, limits, &variables, linked).compile(&program);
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
