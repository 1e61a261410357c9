//! `troupe check`: compiles scripts without deploying them, and prints errors and lints.

mod against;
mod diff;
mod fixing;
mod report;

use std::process::ExitCode;

use compiler::modules::Project;
use compiler::{Files, Rejected};
use server::access::webhooks::Webhook;
use server::schedules;
use transport::Namespace;
use vm::{BuildLimits, Program};

use crate::arguments::{CheckArguments, Emit, Output};
use crate::output::{self, count};
use crate::sources::ScriptRoot;
use report::DiagnosticReport;

/// The exit code if a script does not compile.
const COMPILE_ERROR: u8 = 2;

pub(in crate::commands) fn run(arguments: &CheckArguments) -> anyhow::Result<ExitCode> {
    let (directory, entries) = ScriptRoot::select(&arguments.files, &arguments.project)?;
    let (found, programs) = if arguments.fix {
        fixing::run(&directory, &entries, arguments)?
    } else {
        compile_all(&directory, &entries)
    };
    directory.variables.report(true);
    if found.errors() == 0 {
        check_webhooks(
            &directory,
            &entries,
            arguments.files.is_empty().then_some(&programs),
        )?;
    }
    let waits = match &arguments.against {
        Some(old) => Some(against::waits(old, &arguments.project, &programs)?),
        None => None,
    };
    match arguments.output {
        Output::Json => {
            let mut value = found.to_json(&programs);
            if let Some(waits) = &waits {
                value["waits"] = against::to_json(waits);
            }
            output::json(&value)?;
        }
        Output::Table => found.print(),
    }
    if found.errors() > 0 {
        if arguments.output == Output::Table {
            let errors = found.errors();
            let lints = found.lints();
            eprintln!("{} and {}", count(errors, "error"), count(lints, "lint"));
        }
        return Ok(ExitCode::from(COMPILE_ERROR));
    }
    if arguments.emit == Some(Emit::Ops) && arguments.output == Output::Table {
        for program in &programs {
            output::lines(program.disassemble().trim_end());
        }
    }
    let is_blocked = waits.iter().flatten().any(against::WaitOutcome::is_blocked);
    if let Some(waits) = waits
        && arguments.output == Output::Table
    {
        against::print(&waits);
    }
    if arguments.output == Output::Table {
        // A program also contains the workers that it imports.
        let names = programs
            .iter()
            .flat_map(Program::workers)
            .map(|it| &it.name);
        let workers = names.collect::<std::collections::BTreeSet<_>>().len();
        eprintln!(
            "{}, {}: no errors, {}",
            count(entries.len(), "file"),
            count(workers, "worker"),
            count(found.lints(), "lint")
        );
        for line in schedules::Calendar::local().next_runs(&programs) {
            eprintln!("{line}");
        }
    }
    Ok(ExitCode::from(u8::from(is_blocked)))
}

/// Validates the webhooks of the scripts' projects, and with all `programs` of a project also their workers.
fn check_webhooks(
    files: &dyn Files,
    entries: &[String],
    programs: Option<&[Program]>,
) -> anyhow::Result<()> {
    let compiled: Vec<&Program> = programs.into_iter().flatten().collect();
    for project in entries
        .iter()
        .filter_map(|entry| Project::of(entry, files).ok()?)
    {
        Webhook::of_project(&Namespace::default(), &project, &compiled, &|_| {
            programs.is_none()
        })?;
    }
    Ok(())
}

/// Compiles each script and collects its diagnostics.
fn compile_all(files: &dyn Files, entries: &[String]) -> (DiagnosticReport, Vec<Program>) {
    let mut found = DiagnosticReport::default();
    let mut programs = Vec::new();
    let mut modules = Vec::new();
    for entry in entries {
        match compiler::compile_files(entry, files, &BuildLimits::default()) {
            Ok(compiled) => {
                found.add(&compiled.sources, compiled.lints);
                programs.push(compiled.program);
            }
            Err(rejected) if rejected.has_no_worker() => modules.push(rejected),
            Err(rejected) => found.add(&rejected.sources, rejected.diagnostics),
        }
    }
    // A file without workers is assumed to be an imported module, so it is an error only if no file defines a worker.
    if programs.is_empty() {
        for rejected in modules {
            found.add(&rejected.sources, rejected.diagnostics);
        }
    }
    (found, programs)
}

pub(in crate::commands) fn print(rejected: &Rejected) {
    for diagnostic in rejected.rendered(output::colours()) {
        output::styled_note(&format!("{diagnostic}\n"));
    }
}
