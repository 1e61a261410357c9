//! Evaluates a module, names its workers and builds the arguments of their factories.
//!
//! A worker is named after its export. A default export, or the single `act` statement of a file without exports, is
//! named after the file. Workers that are not exported cannot be addressed.

use std::collections::BTreeSet;

use vm::codes;
use vm::data::PropertyTable;
use vm::data::spellings;
use vm::data::value::Value;
use vm::machine::Machine;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Source, Span};
use vm::text::Text;

use super::commands::HELPERS;
use super::errors::diagnostic;
use super::expand::Expander;
use super::tables::{AddressSpec, Kind, RefSpec, WorkerSpec, host};
use crate::functions::{ExportKind, Module};
use crate::modules::NO_WORKER;
use crate::stage::Stage;

/// Evaluates the module and returns its exported values.
pub(super) fn evaluate_module<'p>(
    machine: &mut Machine<'p>,
    module: &Module,
) -> Result<Vec<Value<'p>>, Box<Diagnostic>> {
    let exports = machine.run_modules();
    match exports.map_err(|trap| Box::new(diagnostic(machine, trap)))? {
        exports if exports.len() == module.exports.len() => Ok(exports),
        _ => Err(Box::new(Diagnostic::error(
            codes::NO_WORKERS,
            Span::default(),
            "the module returned no exports",
        ))),
    }
}

pub(super) fn name_workers<'p>(
    stage: &Stage<'_, 'p>,
    module: &Module,
    exports: &[Value<'p>],
) -> Result<(), Box<Diagnostic>> {
    let mut tables = stage.tables.borrow_mut();
    let entry = stage.sources.iter().next();
    let stem = entry.map_or("", |entry| entry.stem());
    // Try other Unicode forms of the name: macOS stores `é` as `e` plus an accent, which is invalid in a worker name.
    let mut spellings = [stem.to_owned()].into_iter().chain(spellings(stem));
    let valid = spellings.find(|name| check_name(name, Span::default()).is_ok());
    let stem = valid.unwrap_or_else(|| stem.to_owned());
    for (export, value) in module.exports.iter().zip(exports) {
        let Value::Host(found) = value else { continue };
        if Kind::of(*found) != Some(Kind::Worker) {
            continue;
        }
        let name = match &export.kind {
            ExportKind::Named(name) => name.clone(),
            ExportKind::Default | ExportKind::Statement => stem.clone(),
        };
        check_name(&name, export.span)?;
        if tables.workers.iter().any(|worker| worker.name == name) {
            let message = format!("duplicate worker name `{name}`");
            return Err(Box::new(Diagnostic::error(
                codes::WORKER_NAME,
                export.span,
                message,
            )));
        }
        let Some(worker) = tables.workers.get_mut(found.index() as usize) else {
            continue;
        };
        if !worker.name.is_empty() {
            let message = format!(
                "the same worker is exported as both `{}` and `{name}`",
                worker.name
            );
            let diagnostic = Diagnostic::error(codes::WORKER_NAME, export.span, message);
            return Err(Box::new(
                diagnostic.with_hint("define one worker for each name"),
            ));
        }
        worker.name = name;
        worker.exported = true;
    }
    if !tables.workers.iter().any(|worker| worker.exported) {
        return Err(Box::new(no_workers(stage, &tables.workers)));
    }
    name_unexported_workers(stage, &mut tables.workers);
    apply_former_names(&mut tables.workers)
}

/// Gives each renamed worker its first name, so that its addresses, keys and stored data stay the same.
fn apply_former_names(workers: &mut [WorkerSpec<'_>]) -> Result<(), Box<Diagnostic>> {
    let mut taken: BTreeSet<String> = workers.iter().map(|worker| worker.name.clone()).collect();
    for worker in workers {
        let Some(mut names) = worker.prologue.former_names.take() else {
            continue;
        };
        for name in BTreeSet::from_iter(&names) {
            check_name(name, worker.span)?;
            if *name != worker.name && !taken.insert(name.clone()) {
                let message = format!(
                    "`{name}` is a former name of `{}`, and also names another worker",
                    worker.name
                );
                let diagnostic = Diagnostic::error(codes::WORKER_NAME, worker.span, message);
                return Err(Box::new(diagnostic.with_hint(
                    "a former name still reaches its worker; give the other worker a different name",
                )));
            }
        }
        names.push(worker.name.clone());
        worker.name = names.remove(0);
        worker.prologue.later_names = Some(names);
    }
    Ok(())
}

/// Names each unexported worker after its variable, or else after its file and a number.
fn name_unexported_workers<'p>(stage: &Stage<'_, 'p>, workers: &mut [WorkerSpec<'p>]) {
    let mut names: BTreeSet<String> = workers.iter().map(|worker| worker.name.clone()).collect();
    for (index, worker) in workers
        .iter_mut()
        .enumerate()
        .filter(|(_, worker)| !worker.exported)
    {
        let file = stage.sources.file_at(worker.span.start);
        let variable = file
            .and_then(|(source, base)| variable_before(source, worker.span.start - base))
            .filter(|name| !names.contains(*name));
        let stem = file.map_or("", |(source, _)| source.stem());
        let name = variable.map_or_else(|| format!("{stem}:{}", index + 1), str::to_owned);
        names.insert(name.clone());
        worker.name = name;
    }
}

/// Returns `NAME` in `const NAME = act(…)`.
fn variable_before(source: &Source, offset: u32) -> Option<&str> {
    let before = source
        .text
        .get(..offset as usize)?
        .trim_end()
        .strip_suffix('=')?
        .trim_end();
    let is_part = |character: char| character.is_ascii_alphanumeric() || character == '_';
    let start = before
        .rfind(|character| !is_part(character))
        .map_or(0, |at| at + 1);
    let name = before.get(start..)?;
    (!name.is_empty() && name.len() <= 100).then_some(name)
}

fn no_workers<'p>(stage: &Stage<'_, 'p>, workers: &[WorkerSpec<'p>]) -> Diagnostic {
    let entry = stage.sources.iter().next();
    let everything = Span::new(0, entry.map_or(0, |entry| entry.text.len()) as u32);
    let span = workers.first().map_or(everything, |worker| worker.span);
    let message = match workers.len() {
        0 => NO_WORKER,
        _ => "the module does not export a worker",
    };
    Diagnostic::error(codes::NO_WORKERS, span, message).with_hint(
        "export one, as in `export const Name = workflow(async input => …)`, with `workflow` or `actor` from \"troupe\"",
    )
}

fn check_name(name: &str, span: Span) -> Result<(), Box<Diagnostic>> {
    let valid =
        |character: char| character.is_alphanumeric() || matches!(character, '_' | '-' | '$');
    if !name.is_empty() && name.len() <= 100 && name.chars().all(valid) {
        return Ok(());
    }
    let message = format!("invalid worker name `{name}`");
    let diagnostic = Diagnostic::error(codes::WORKER_NAME, span, message);
    Err(Box::new(diagnostic.with_hint(
        "use letters, digits, `_`, `-` and `$`, up to 100 bytes",
    )))
}

/// Returns the arguments of a worker's factory: `self` and the helpers.
pub(super) fn factory_arguments<'p>(
    expander: &mut Expander<'_, '_, 'p>,
) -> Result<[Value<'p>; 2], Box<Diagnostic>> {
    let (myself, outbox, config) = {
        let mut tables = expander.stage.tables.borrow_mut();
        (
            tables.address(AddressSpec::Myself),
            tables.address(AddressSpec::Outbox),
            tables.reference(RefSpec::Config),
        )
    };
    let mut helpers: PropertyTable<Value<'p>> = PropertyTable::default();
    for (index, name) in HELPERS.iter().enumerate() {
        helpers.insert(Text::from(*name), host(Kind::Helper, index));
    }
    helpers.insert(Text::from("outbox"), outbox);
    helpers.insert(Text::from("config"), config);
    let helpers = expander.machine.new_object(helpers);
    let helpers = helpers.map_err(|trap| Box::new(diagnostic(expander.machine, trap)))?;
    Ok([myself, helpers])
}
