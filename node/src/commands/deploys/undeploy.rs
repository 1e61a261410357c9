//! `troupe undeploy`: removes a deployed worker. Its running instances continue on their program.

use api::DeployedWorkerView;

use crate::arguments::{Output, UndeployArguments};
use crate::client::{Client, segment};
use crate::output;

pub(in crate::commands) fn run(arguments: &UndeployArguments) -> anyhow::Result<()> {
    let path = format!("/programs/{}", segment(&arguments.name));
    let removed: DeployedWorkerView = Client::new(&arguments.client).delete(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&removed);
    }
    output::line(&format!(
        "undeployed {} ({}); running instances continue, and messages to the name queue until it is deployed \
         again or they expire",
        removed.worker.shown_name(),
        removed.file
    ));
    for note in &removed.notes {
        eprintln!("note: {note}");
    }
    Ok(())
}
