//! Reports a package that generates code with `Function`, although it has a fallback for when that throws.
//!
//! In Node.js the generated code is the fast path. Here it is interpreted, so the fallback is faster. The compiler does
//! not choose it unasked, because a `catch` block may also be meant for invalid source text.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, Site};
use super::program::{Program, list_in_manifest};
use crate::syntax::literal_text;

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// The calls of `Function` whose error is caught and not thrown again.
    probes: Vec<Site>,
    /// The calls whose source text is computed. The others only test for syntax, or fetch the global object.
    generators: Vec<Site>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        let globals = file.semantic.scoping().root_unresolved_references();
        let references = globals.get("Function").into_iter().flatten();
        for id in references {
            let mut callee = file.semantic.scoping().get_reference(*id).node_id();
            let consumer = file.consumer(callee).0;
            if matches!(file.kind(consumer), AstKind::StaticMemberExpression(it)
                if matches!(it.property.name.as_str(), "apply" | "call"))
            {
                callee = consumer;
            }
            let call = file.consumer(callee).0;
            let arguments = match file.kind(call) {
                _ if !file.is_called(callee) => continue,
                AstKind::CallExpression(it) => &it.arguments,
                AstKind::NewExpression(it) => &it.arguments,
                _ => continue,
            };
            let mut texts = arguments.iter().map(|it| literal_text(it.as_expression()?));
            if texts.any(|text| text.is_none()) {
                self.generators.push(file.site_of(call));
            }
            let throws = |handler: oxc_span::Span| {
                file.kinds().any(|(_, kind)| {
                    matches!(kind, AstKind::ThrowStatement(_))
                        && handler.contains_inclusive(kind.span())
                })
            };
            let is_global_object = file
                .source
                .slice(file.kind(call).span().into())
                .contains("return this");
            if !is_global_object && file.handler(call).is_some_and(|handler| !throws(handler)) {
                self.probes.push(file.site_of(call));
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let mut runtime = program.graph.runtime_files.iter();
        let is_interpreted = runtime.any(|(path, file)| {
            path.starts_with("language/interpreter/") && program.has_reachable_function(*file)
        });
        let mut reported = BTreeSet::new();
        let lints = self.probes.iter().filter(|_| is_interpreted).filter_map(|probe| {
            let package = program.package(probe.file)?;
            let mut generators = self.generators.iter();
            let generator = generators.find(|site| program.package(site.file) == Some(package))?;
            if !program.graph.generates_code(probe.file) || !reported.insert(package) {
                return None;
            }
            let message = format!(
                "the package `{package}` generates code with `Function`, which needs about ten times the instructions"
            );
            let note = format!(
                "{} generates it, and {} has a fallback for when `Function` throws",
                program.location(generator.span),
                program.location(probe.span)
            );
            let remedy = list_in_manifest(program.graph, "noCodeGeneration", package.name());
            let lint = Diagnostic::lint(codes::GENERATED_CODE, program.origin(probe.file)?, message);
            Some(lint.with_note(note).with_hint(format!("to select the fallback, {remedy}")))
        });
        lints.collect()
    }
}
