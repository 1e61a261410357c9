//! Analyzes the async code of a standard program for likely mistakes, and for calls that always fail.
//!
//! Async and class workers have no command tree, so these checks read the syntax tree of the script's own files, one
//! file at a time. They follow constants and functions within a file, and stay silent when unsure.

mod daemons;
mod misuse;
mod races;
mod retries;
mod script;
mod unawaited;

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
    let mut program = Program::new(workers, &module.names_used);
    for &index in &graph.order {
        let kind = graph.kinds[index];
        let is_own = kind.origin == FileOrigin::Script && kind.format == FileFormat::Module;
        let Some((source, base)) = graph.sources.file(index).filter(|_| is_own) else {
            continue;
        };
        with_file(source, |file| {
            let script = Script::new(file.semantic, base, &graph.imports[index], &program);
            let mut found = misuse::check(&script);
            found.extend(unawaited::check(&script));
            found.extend(races::check(&script));
            found.extend(retries::check(&script));
            found.extend(daemons::check(&script));
            for diagnostic in &mut found {
                diagnostic.each_span(|span| *span = span.shifted(base));
            }
            findings.diagnostics.extend(found);
            findings.names.extend(script.literal_names());
            let exports = script.exported_workers();
            program.exports.insert(index, exports);
        });
    }
    findings
}
