//! `troupe restart`: a new run of an instance in the script that is deployed now, with the state that it had.

use api::InstanceView;

use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

/// Begins the new run, and shows what it began with.
///
/// # Errors
/// There is no such instance, it has completed, or the cluster cannot be reached.
pub(super) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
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
            "note      a restart does not undo the steps of a saga; `troupe cancel` before it does",
        );
    }
    // An instance that works may have an error too: of a message that waited and was passed over.
    match view.error.as_ref().filter(|_| view.status == "failed") {
        Some(error) => Err(anyhow::anyhow!(
            "{}\nhint: the new run failed at its start; the state is kept: mend the script, deploy it, restart again",
            super::get::failure(error)
        )),
        None => Ok(()),
    }
}
