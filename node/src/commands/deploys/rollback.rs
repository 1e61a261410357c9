//! `troupe rollback`: reverts a worker to its previous program and migrates its running instances back.

use std::process::ExitCode;

use api::RollbackResponse;

use super::migration_report;
use crate::arguments::{Output, RollbackArguments};
use crate::client::{Client, segment};
use crate::output;

pub(in crate::commands) fn run(arguments: &RollbackArguments) -> anyhow::Result<ExitCode> {
    let client = Client::for_migration(&arguments.client);
    let request = arguments.migration.request(arguments.dry_run);
    let path = format!("/programs/{}/rollback", segment(&arguments.name));
    let response: RollbackResponse = client.post(&path, &request, None)?;
    let restart = arguments.migration.restart;
    let moved = &response.migrated;
    let code = if arguments.dry_run {
        migration_report::exit_code(moved, restart)
    } else {
        ExitCode::SUCCESS
    };
    if arguments.client.output == Output::Json {
        output::json(&response)?;
        return Ok(code);
    }
    if arguments.dry_run {
        migration_report::dry_run(moved, restart);
        return Ok(code);
    }
    let served = &response.served;
    output::line(&format!(
        "rolled {} back to program {} from {}",
        served.worker.name,
        &served.program[..12.min(served.program.len())],
        served.file
    ));
    migration_report::show(moved);
    Ok(code)
}
