//! Prints the result of a migration or its dry run.

use std::process::ExitCode;

use api::{MigratedView, WaitView};

use super::remedies::remedies;
use crate::output;

/// Prints how a migration would affect the running instances.
pub(in crate::commands) fn dry_run(workers: &[MigratedView], restart: bool) {
    if workers.is_empty() {
        return output::line("no running instances need to be migrated");
    }
    let rows = workers.iter().flat_map(|worker| {
        worker.waits.iter().map(|wait| {
            vec![
                worker.name.clone(),
                wait.instances.to_string(),
                wait.at.clone(),
                planned_outcome(wait, restart),
                wait.examples.join(", "),
            ]
        })
    });
    output::table(
        &["worker", "instances", "waiting at", "outcome", "examples"],
        rows,
    );
    workers.iter().for_each(|worker| changes(&worker.waits));
    if !restart {
        advise(workers);
    }
}

/// Prints the state of one example instance before and after the migration.
fn changes(waits: &[WaitView]) {
    for wait in waits {
        if let (Some(states), Some(example)) = (&wait.states, wait.examples.first()) {
            output::line(&format!("example state, from {example}:"));
            output::line(&format!("  before  {}", states.before));
            output::line(&format!("  after   {}", states.after));
        }
    }
}

/// Returns a failure exit code if some instances could not migrate, so that CI can run `--dry-run` before deploying.
pub(in crate::commands) fn exit_code(workers: &[MigratedView], restart: bool) -> ExitCode {
    let mut waits = workers.iter().flat_map(|worker| &worker.waits);
    match !restart && waits.any(|wait| wait.to.is_none()) {
        true => ExitCode::FAILURE,
        false => ExitCode::SUCCESS,
    }
}

/// Prints how many instances migrated, and why the others did not.
pub(in crate::commands) fn show(workers: &[MigratedView]) {
    for worker in workers {
        let instances = if worker.moved == 1 {
            "instance"
        } else {
            "instances"
        };
        output::line(&format!(
            "migrated {} running {instances} of {}",
            worker.moved, worker.name
        ));
        if worker.restarted > 0 {
            output::line(&format!(
                "  {} restarted on the new program",
                worker.restarted
            ));
        }
        for wait in &worker.waits {
            if wait.to.as_deref() == Some(vm::migration::AFTER_HANDLER) {
                output::line(&format!(
                    "  {} will migrate when the handler at {} has finished",
                    wait.instances, wait.at
                ));
                continue;
            }
            output::line(&format!(
                "  {} not migrated at {}: {}",
                wait.instances,
                wait.at,
                failure_reason(wait)
            ));
        }
    }
    advise(workers);
}

fn planned_outcome(wait: &WaitView, restart: bool) -> String {
    match &wait.to {
        Some(to) => format!("continue at {to}"),
        None if restart => "restart and send earlier messages again".to_owned(),
        None => format!(
            "cannot migrate: {}",
            wait.why.as_deref().unwrap_or_default()
        ),
    }
}

fn failure_reason(wait: &WaitView) -> String {
    // The node gives no reason for an instance that started on the old program while the migration was running.
    let why = wait
        .why
        .as_deref()
        .unwrap_or("started during the migration; deploy again");
    let keys = wait.examples.join(", ");
    format!("{why} (for example {keys})")
}

/// Prints remedies for the instances that cannot migrate.
fn advise(workers: &[MigratedView]) {
    let waits = workers.iter().flat_map(|worker| &worker.waits);
    remedies(waits.filter_map(|wait| {
        let remedy = wait.remedy.as_deref()?;
        Some((wait.at.as_str(), wait.text.as_str(), remedy))
    }));
}
