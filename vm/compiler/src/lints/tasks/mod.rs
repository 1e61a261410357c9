//! Analyzes the async code of a standard program for likely mistakes, and for calls that always fail.
//!
//! Async and class workers have no command tree, so these checks read the syntax tree of the script's own files, one
//! file at a time. They follow constants and functions within a file, and stay silent when unsure.

mod daemons;
mod failures;
mod flow;
mod methods;
mod misuse;
mod module_state;
mod one_way;
mod options;
mod races;
mod repeats;
mod requests;
mod retries;
mod run_traps;
mod sagas;
mod script;
mod skipped_steps;
mod step_names;
mod step_traps;
mod timeouts;
mod unawaited;
mod values;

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
    /// Whether the program has edition 3, and steps or requests that are retried.
    pub(crate) has_retries: bool,
}

/// Runs all checks. `workers` is empty if the evaluation of the module failed.
pub(crate) fn check(graph: &Graph, module: &Module, workers: &[Worker]) -> Findings {
    let mut findings = Findings::default();
    let mut program = Program::new(graph.edition, workers, &module.names_used);
    for &index in &graph.order {
        let kind = graph.kinds[index];
        let is_own = kind.origin == FileOrigin::Script && kind.format == FileFormat::Module;
        let Some((source, base)) = graph.sources.file(index).filter(|_| is_own) else {
            continue;
        };
        with_file(source, |file| {
            let script = Script::new(file.semantic, base, &graph.imports[index], &program);
            let mut found = if graph.edition.records_steps() {
                findings.has_retries |= failures::has_retries(&script);
                check_workflows(&script, graph.resends_requests())
            } else {
                check_acts(&script)
            };
            // Several retries can reach one helper, and several calls can share their options.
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

/// Runs the checks of edition 3.
fn check_workflows(script: &Script<'_, '_, '_>, resends_requests: bool) -> Vec<Diagnostic> {
    let mut found = unawaited::check(script);
    found.extend(step_names::check(script, resends_requests));
    found.extend(options::check(script));
    found.extend(methods::check(script));
    found.extend(step_traps::random_keys(script));
    found.extend(module_state::check(script));
    found.extend(failures::check(script, resends_requests));
    found
}

/// Runs the checks of editions 1 and 2.
fn check_acts(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = misuse::check(script);
    found.extend(unawaited::check(script));
    found.extend(races::check(script));
    found.extend(retries::check(script));
    found.extend(daemons::check(script));
    found.extend(options::check(script));
    found.extend(one_way::check(script));
    found.extend(values::check(script));
    let retries = flow::retries(script);
    found.extend(sagas::check(script, &retries));
    found.extend(repeats::check(script, &retries));
    found.extend(skipped_steps::check(script, &retries));
    found.extend(timeouts::check(script, &retries));
    if script.program.edition.has_steps() {
        found.extend(step_traps::check(script));
        found.extend(run_traps::check(script));
    }
    found
}
