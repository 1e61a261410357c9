//! `troupe restart`: starts a new run of an instance on the deployed script, keeping its state.

use api::InstanceView;

use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

pub(in crate::commands) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let path = format!("{}/restart", instance_path(&arguments.instance));
    let view: InstanceView = Client::new(&arguments.client).post(&path, &(), None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!("restarted {}/{}", view.name, view.key));
    output::line(&format!("status    {}", view.status));
    output::line(&format!("program   {}", view.program));
    for state in &view.state {
        output::line(&format!("state     {state}"));
    }
    super::get::unresolved(&view.unresolved);
    if view.unresolved.iter().any(api::UnresolvedView::has_undo) {
        output::line(
            "note      a restart does not undo saga steps; to undo them, run `troupe cancel` first",
        );
    }
    // Check the status, because a running instance can also have an error, left by a queued message that failed.
    match view.error.as_ref().filter(|_| view.status == "failed") {
        Some(error) => Err(anyhow::anyhow!(
            "{}\nhint: the new run failed at startup, but the state is kept; fix the script, deploy it, and \
             restart again",
            super::get::failure(error)
        )),
        None => Ok(()),
    }
}
