//! Analyzes the async code of a standard program for likely mistakes, and for calls that always fail.
//!
//! Workflows and actors have no command tree, so these checks read the syntax tree of the script's own files, one
//! file at a time. They follow constants and functions within a file, and stay silent when unsure.

mod failures;
mod flow;
mod methods;
mod misuse;
mod module_state;
mod options;
mod requests;
mod script;
mod unawaited;

use std::collections::BTreeSet;

use vm::bytecode::standard::FileOrigin;
use vm::source::diagnostic::Diagnostic;

use crate::functions::Module;
use crate::modules::{FileFormat, Graph};
use crate::syntax::parsed::with_file;
pub(crate) use script::Worker;
use script::{Program, Script};

/// The result of the analysis.
#[derive(Default)]
pub(crate) struct Findings {
    /// Errors and lints, unsorted.
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// The names that are passed to `remote` or `worker` as string literals.
    pub(crate) names: Vec<String>,
}

/// Runs all checks. `workers` is empty if the evaluation of the module failed.
pub(crate) fn check(graph: &Graph, module: &Module, workers: &[Worker]) -> Findings {
    let mut findings = Findings::default();
    let mut program = Program::new(graph.api_use().has_trees(), workers, &module.names_used);
    for &index in &graph.order {
        let kind = graph.kinds[index];
        let is_own = kind.origin == FileOrigin::Script && kind.format == FileFormat::Module;
        let Some((source, base)) = graph.sources.file(index).filter(|_| is_own) else {
            continue;
        };
        with_file(source, |file| {
            let script = Script::new(file.semantic, base, &graph.imports[index], &program);
            let mut found = misuse::check(&script);
            if graph.api_use().has_workflows() {
                found.extend(check_workflows(&script));
            }
            // Several calls can share their options.
            let mut seen = BTreeSet::new();
            found.retain(|diagnostic| seen.insert((diagnostic.span, diagnostic.code.code)));
            for diagnostic in &mut found {
                diagnostic.each_span(|span| *span = span.shifted(base));
            }
            findings.diagnostics.extend(found);
            findings.names.extend(script.literal_names());
            let exports = script.exported_workers();
            let stubs = script.exported(|value| Some(requests::stub(&script, value)?.0));
            let objects = script.exported(|value| script.property_names(value));
            program.objects.insert(index, objects);
            program.stubs.insert(index, stubs);
            program.exports.insert(index, exports);
        });
    }
    findings
}

fn check_workflows(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = unawaited::check(script);
    found.extend(options::check(script));
    found.extend(methods::check(script));
    found.extend(module_state::check(script));
    found.extend(failures::check(script));
    found
}
