//! Prints the result of a migration or its dry run.

use std::collections::BTreeSet;
use std::process::ExitCode;

use api::{DifferenceView, MigratedView, WaitView};
use vm::migration::{AFTER_HANDLER, AFTER_OVERLAP};

use super::remedies::{accepting, remedies};
use crate::output;

fn shown_name(worker: &MigratedView) -> &str {
    worker.present_name.as_deref().unwrap_or(&worker.name)
}

/// Prints how a migration would affect the running instances.
pub(in crate::commands) fn dry_run(workers: &[MigratedView], restart: bool) {
    if workers.is_empty() {
        return output::line("no running instances need to be migrated");
    }
    let rows = workers.iter().flat_map(|worker| {
        worker.waits.iter().map(|wait| {
            vec![
                shown_name(worker).to_owned(),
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
    workers.iter().for_each(differences);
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

/// Prints each difference between the past of the runs and the new code once, with one run as its example.
fn differences(worker: &MigratedView) {
    let mut groups: Vec<(&WaitView, &DifferenceView, u64)> = Vec::new();
    for wait in worker.waits.iter().chain(&worker.warnings) {
        for difference in &wait.differences {
            let mut known = groups.iter_mut();
            match known.find(|(first, known, _)| {
                known.summary == difference.summary && first.to.is_some() == wait.to.is_some()
            }) {
                Some((_, _, count)) => *count += wait.instances,
                None => groups.push((wait, difference, wait.instances)),
            }
        }
    }
    for (
        wait,
        DifferenceView {
            summary,
            did,
            would,
            ..
        },
        count,
    ) in groups
    {
        let label = if wait.to.is_some() {
            "warning"
        } else {
            "difference"
        };
        let example = format!(
            "{}/{}",
            shown_name(worker),
            wait.examples.first().map_or("", String::as_str)
        );
        let width = example.chars().count().max("the new code".len());
        output::line(&format!(
            "{label}: {summary} ({count} {})",
            if count == 1 { "run" } else { "runs" }
        ));
        output::line(&format!("  {example:width$}  {did}"));
        output::line(&format!("  {:width$}  {would}", "the new code"));
    }
}

/// Returns a failure exit code if some instances stay on their old program.
pub(in crate::commands) fn exit_code(workers: &[MigratedView], restart: bool) -> ExitCode {
    let mut waits = workers.iter().flat_map(|worker| &worker.waits);
    if !restart && waits.any(|wait| wait.to.is_none()) {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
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
            worker.moved,
            shown_name(worker)
        ));
        if worker.restarted > 0 {
            output::line(&format!(
                "  {} restarted on the new program",
                worker.restarted
            ));
        }
        for wait in &worker.waits {
            if matches!(wait.to.as_deref(), Some(AFTER_HANDLER | AFTER_OVERLAP)) {
                output::line(&format!(
                    "  {} will migrate when the handler at {} has finished",
                    wait.instances, wait.at
                ));
                output::lines(&handler_advice(shown_name(worker), wait));
                continue;
            }
            output::line(&format!(
                "  {} not migrated at {}: {}",
                wait.instances,
                wait.at,
                failure_reason(wait)
            ));
        }
        differences(worker);
    }
    advise(workers);
}

/// Explains how a fix reaches a method that does not finish. If a migration has tried that, `remedy` has its obstacle.
fn handler_advice(worker: &str, wait: &WaitView) -> String {
    if let Some(obstacle) = &wait.remedy {
        return format!("    it cannot move earlier: {obstacle}");
    }
    // Without the pause, a method that retries often has its next turn before its replay has ended.
    let key = wait.examples.first().map_or("KEY", String::as_str);
    let instance = format!("{worker}/{key}");
    format!(
        "    if one needs the new code to finish, run `troupe pause {quoted_instance}`, `troupe migrate {quoted_worker}` \
         and `troupe resume {quoted_instance}`",
        quoted_instance = output::shell_word(&instance),
        quoted_worker = output::shell_word(worker)
    )
}

fn planned_outcome(wait: &WaitView, restart: bool) -> String {
    match &wait.to {
        Some(to) if !wait.differences.is_empty() => format!("continue at {to}, with a warning"),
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
    let risks = waits
        .clone()
        .filter_map(|wait| wait.accept.as_deref())
        .flat_map(|values| values.split(','));
    let mut risks: BTreeSet<&str> = risks.collect();
    if risks.contains("history") {
        risks.retain(|risk| !matches!(*risk, "requests" | "values"));
    }
    let blocked = workers
        .iter()
        .find(|worker| worker.waits.iter().any(|wait| wait.accept.is_some()))
        // A command to paste must never discard data.
        .filter(|_| !risks.contains("lost"));
    let arguments: Vec<String> = std::env::args_os()
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    let fixes = waits.filter(|wait| wait.to.is_none()).filter_map(|wait| {
        Some((
            wait.at.as_str(),
            wait.text.as_str(),
            wait.remedy.as_deref()?,
        ))
    });
    remedies(
        fixes,
        blocked.map(|worker| accepting(&arguments, &worker.name, &Vec::from_iter(risks))),
    );
}
