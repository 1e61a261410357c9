//! Runs the checks for async code on a standard program, and merges their results with those of the evaluation.

use vm::machine::Machine;
use vm::source::diagnostic::{Diagnostic, Severity};

use super::build_errors::BuildErrors;
use super::tables::WorkerSpec;
use super::{Stage, function_span};
use crate::functions::Module;
use crate::lints::tasks::{self, Findings, Worker};
use crate::modules::Graph;
use crate::syntax::parsed::contains;

/// Records what the checks need to know about the workers.
pub(super) fn outline_workers<'p>(
    machine: &Machine<'p>,
    stage: &Stage<'_, 'p>,
    specs: &[WorkerSpec<'p>],
) {
    let workers = specs.iter().map(|spec| {
        let tasks = spec.tasks.as_ref();
        let class = tasks.and_then(|tasks| tasks.class.as_ref());
        Worker {
            name: spec.name.clone(),
            span: spec.span,
            body: tasks.and_then(|_| function_span(machine, &spec.factory)),
            handlers: class.map(|it| it.handlers.clone()),
            getters: class.map(|it| it.getters.clone()).unwrap_or_default(),
            is_daemon: spec.options.daemon,
            is_exported: spec.exported,
        }
    });
    stage.outlines.replace(workers.collect());
}

/// Adds the lints to the stage. Returns the result of the evaluation with all names that are used as addresses, or all
/// errors in source order.
pub(super) fn check<T>(
    graph: &Graph,
    module: &Module,
    stage: &Stage<'_, '_>,
    evaluated: Result<T, BuildErrors>,
) -> Result<(T, Vec<String>), Vec<Diagnostic>> {
    let findings = if stage.is_standard {
        tasks::check(graph, module, &stage.outlines.borrow())
    } else {
        Findings::default()
    };
    let is_lint = |found: &Diagnostic| found.severity == Severity::Warning;
    let (lints, mut errors): (Vec<_>, Vec<_>) = findings.diagnostics.into_iter().partition(is_lint);
    stage.lints.borrow_mut().extend(lints);
    match evaluated {
        Ok(evaluated) if errors.is_empty() => {
            let mut names: Vec<String> = module
                .names_used
                .iter()
                .map(|(name, _)| name.clone())
                .collect();
            for name in findings.names {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            return Ok((evaluated, names));
        }
        Ok(_) => {}
        Err(others) => {
            // The evaluation rejects a tree's `send(Request, …)` too, but does not know the cause.
            let mut others = others.sorted();
            others.retain(|other| {
                let is_cause = |error: &Diagnostic| {
                    error.code == vm::codes::NOT_AN_ADDRESS && contains(other.span, error.span)
                };
                !errors.iter().any(is_cause)
            });
            errors.extend(others);
        }
    }
    errors.sort_by_key(|error| error.span);
    Err(errors)
}
