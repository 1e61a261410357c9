//! Parser configuration and syntax utilities shared by the compiler.
//!
//! No input can make the parser overflow the stack, and every syntax error has a source location.

mod api_use;
mod false_errors;
mod memo;
pub(crate) mod namespaces;
mod nesting;
mod parameters;
pub(crate) mod parsed;
mod requests;

use oxc_diagnostics::OxcDiagnostic;
use oxc_parser::ParseOptions;
use oxc_span::SourceType;
use vm::codes;
use vm::limits::{BuildLimit, BuildLimits};
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

pub(crate) use api_use::{ApiUse, TREE_NAMES, TREE_ONLY, not_a_tree};
pub(crate) use false_errors::is_false_error;
pub(crate) use memo::Memo;
pub(crate) use parameters::{HELPERS, parameter_for};
pub(crate) use requests::{
    ModuleRequest, RequestKind, Requests, literal_argument, literal_text, parse_leniently,
    requests, required_specifier,
};

/// The prefix of a comment that suppresses a lint.
pub(crate) const IGNORE: &str = "troupe-ignore";

/// Returns the source type implied by a file's name.
pub(crate) fn source_type(source: &Source) -> SourceType {
    if source.is_typescript() {
        SourceType::ts()
    } else {
        SourceType::mjs()
    }
}

/// Returns whether a file's name allows it to be CommonJS, which is parsed as a script instead of a module.
fn may_be_commonjs(source: &Source) -> bool {
    let is_module = source.is_typescript() || source.name.ends_with(".mjs");
    source.name.ends_with(".cjs") || (source.is_package() && !is_module)
}

/// Returns the parser options used for every file.
pub(crate) fn parse_options() -> ParseOptions {
    ParseOptions {
        preserve_parens: false,
        ..ParseOptions::default()
    }
}

/// Checks the size and nesting of a file, so that the parser cannot overflow the stack.
pub(crate) fn check_nesting(source: &Source, limits: &BuildLimits) -> Result<(), Vec<Diagnostic>> {
    let limit = if !source.is_own() {
        BuildLimit::PackageSourceBytes
    } else {
        BuildLimit::SourceBytes
    };
    if source.text.len() as u64 > limit.of(limits) {
        let message = limit.message(limits);
        return Err(vec![Diagnostic::error(
            codes::LIMIT_PROGRAM,
            Span::new(0, 0),
            message,
        )]);
    }
    // Every program has these files, and scanning them would take a tenth of a small compilation.
    if is_embedded(source) {
        return Ok(());
    }
    nesting::check(&source.text, may_be_commonjs(source), limits)
        .map_err(|diagnostic| vec![*diagnostic])
}

/// Returns whether a file is one of the runtime's own. A name alone could be forged.
fn is_embedded(source: &Source) -> bool {
    let path = source.name.strip_prefix(vm::source::RUNTIME_PREFIX);
    path.is_some_and(|path| runtime_files::SOURCES.contains(&(path, &source.text)))
}

/// Converts a parser error to a diagnostic with a matching error code.
pub(crate) fn syntax_error(error: &OxcDiagnostic, text: &str) -> Diagnostic {
    let inner = error.clone().inner_owned();
    let mut labels = inner.labels.iter();
    let span_of = |label: &oxc_diagnostics::LabeledSpan| {
        let (start, end) = (label.offset(), label.offset() + label.len());
        Span::of_characters(text, start, end)
    };
    let first = labels.next();
    let span = first.map_or(Span::new(0, 0), span_of);
    let message = inner.message.to_string();
    let is_redeclaration = message.contains("has already been declared");
    let is_jump = ["break", "continue", "label"]
        .iter()
        .any(|word| message.contains(word));
    let code = match (is_redeclaration, is_jump) {
        (true, _) => codes::DUPLICATE_NAME,
        (_, true) => codes::BAD_JUMP,
        _ => codes::SYNTAX,
    };
    let mut diagnostic = Diagnostic::error(code, span, message);
    if let Some(label) = first.and_then(|label| label.label()) {
        diagnostic = diagnostic.with_label(label);
    }
    for label in labels {
        diagnostic = diagnostic.with_related(span_of(label), label.label().unwrap_or("here"));
    }
    match inner.help {
        Some(help) => diagnostic.with_hint(help.to_string()),
        None => diagnostic,
    }
}
