//! `troupe result`: prints the result of a completed run as JSON.

use anyhow::bail;
use api::InstanceView;

use crate::arguments::{Output, ResultArguments};
use crate::client::{Client, instance_path};
use crate::output;

/// Prints the result. Fails if the run is still active, failed, or was killed or cancelled.
pub(in crate::commands) fn run(arguments: &ResultArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.instance.client);
    let path = instance_path(&arguments.instance.instance);
    let mut view: InstanceView = client.get(&path)?;
    while arguments.wait && !has_ended(&view) {
        // Wait for the next step, which may end the run.
        let after = format!("{path}/history?cursor={}", view.step + 1);
        client.follow(&after, None, |_| Ok(false))?;
        view = client.get(&path)?;
    }
    let name = format!("{}/{}", view.name, view.key);
    match (view.status.as_str(), &view.error) {
        ("completed", _) => {}
        ("failed", Some(error)) => bail!("{name} failed: {}", super::get::failure(error)),
        (status, _) if has_ended(&view) => bail!("{name} was {status} and has no result"),
        (status, _) => bail!(
            "{name} has not ended (status: {status})\nhint: pass `--wait` to wait for it, or see its state with \
             `troupe get {name}`"
        ),
    }
    match (&view.result, arguments.instance.client.output) {
        (result, Output::Json) => output::json(result)?,
        (Some(result), Output::Table) => output::line(&result.to_string()),
        (None, Output::Table) => eprintln!("{name} completed without a result"),
    }
    Ok(())
}

pub(super) fn has_ended(view: &InstanceView) -> bool {
    matches!(
        view.status.as_str(),
        "completed" | "failed" | "killed" | "cancelled"
    )
}
