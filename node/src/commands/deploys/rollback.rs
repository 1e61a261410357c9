//! `troupe rollback`: reverts a project or a worker, and migrates the running instances back.

use std::collections::BTreeSet;
use std::process::ExitCode;

use anyhow::anyhow;
use api::{
    DeployOutcome, DeployResponse, MigratedView, Problem, RollbackRequest, RollbackResponse,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{migration_report, outcome, releases, suspended};
use crate::arguments::{Output, RollbackArguments};
use crate::client::{Client, is_transient, segment};
use crate::commands::confirmation;
use crate::output;

pub(in crate::commands) fn run(arguments: &RollbackArguments) -> anyhow::Result<ExitCode> {
    confirmation::ask_about_restarts(&arguments.migration, arguments.dry_run)?;
    let migrate = arguments.migration.request(arguments.dry_run);
    let verb = if arguments.dry_run {
        "would roll"
    } else {
        "rolled"
    };
    let shows_leftovers = !arguments.dry_run && arguments.client.output != Output::Json;
    if let Some(name) = &arguments.name {
        let path = format!("/programs/{}/rollback", segment(name));
        let response: RollbackResponse = post(arguments, &path, &migrate)?;
        let served = &response.served;
        let summary = format!(
            "{verb} {} back to program {:.12} from {}",
            served.worker.shown_name(),
            served.program,
            served.file
        );
        let code = report(arguments, &summary, &response.migrated, &response.outcome);
        if shows_leftovers {
            let mut workers = BTreeSet::from([&served.worker.name]);
            workers.extend(response.migrated.iter().map(|it| &it.name));
            suspended::print_leftovers_of(&Client::new(&arguments.client), &workers, &workers);
        }
        return Ok(code);
    }
    let request = RollbackRequest {
        project: releases::selected_project(arguments.project.as_deref())?,
        to: arguments.to,
        migrate: Some(migrate),
    };
    let response: DeployResponse = post(arguments, "/releases/rollback", &request)?;
    let lines = response.outcome.releases.iter().filter_map(|release| {
        Some(format!(
            "{verb} {} back to release {}; the current release is {}",
            release.project, release.restores?, release.number
        ))
    });
    let summary = Vec::from_iter(lines).join(", ");
    let code = report(arguments, &summary, &response.migrated, &response.outcome);
    if shows_leftovers {
        suspended::print_leftovers(&Client::new(&arguments.client), &response);
    }
    Ok(code)
}

/// Sends the request with a key, so that a proxy can repeat it. Prints the response if JSON is selected.
fn post<T: Serialize + DeserializeOwned>(
    arguments: &RollbackArguments,
    path: &str,
    body: &impl Serialize,
) -> anyhow::Result<T> {
    let random = getrandom::u64().map_err(|error| anyhow!("cannot generate a key: {error}"))?;
    let key = arguments.idempotency_key.clone();
    let key = key.unwrap_or_else(|| format!("{random:016x}"));
    let client = Client::for_migration(&arguments.client);
    let response: T = match client.post(path, body, Some(&key)) {
        Err(error) if !arguments.dry_run && is_transient(&error) => {
            return Err(with_retry_hint(error, &key));
        }
        result => result?,
    };
    if arguments.client.output == Output::Json {
        output::json(&response)?;
    }
    Ok(response)
}

/// Ends an error with the safe way to repeat a rollback. The general hints only suggest running a command again.
fn with_retry_hint(mut error: anyhow::Error, key: &str) -> anyhow::Error {
    let hint = format!(
        "the rollback may have been recorded; so as not to go back twice, repeat it only with \
         `--idempotency-key {quoted_key}`",
        quoted_key = output::shell_word(key)
    );
    if let Some(problem) = error.downcast_mut::<Problem>() {
        problem.hint = Some(hint);
        return error;
    }
    anyhow!("{error:#}\nhint: {hint}")
}

fn report(
    arguments: &RollbackArguments,
    summary: &str,
    migrated: &[MigratedView],
    result: &DeployOutcome,
) -> ExitCode {
    let restart = arguments.migration.restart;
    if arguments.client.output != Output::Json {
        output::lines(summary);
        if arguments.dry_run {
            migration_report::dry_run(migrated, restart);
        } else {
            migration_report::show(migrated);
        }
        outcome::print(result, arguments.dry_run);
    }
    let code = migration_report::exit_code(migrated, restart);
    if arguments.dry_run {
        code
    } else {
        outcome::exit_code(result, code)
    }
}
