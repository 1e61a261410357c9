//! `troupe result`: prints the result of a completed run as JSON.

use anyhow::bail;
use api::{InstanceView, RunResult};

use crate::arguments::{Output, ResultArguments};
use crate::client::{Client, instance_path, with_query};
use crate::output;

/// Prints the result. Fails if the run is still active, failed, or was killed or cancelled.
pub(in crate::commands) fn run(arguments: &ResultArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.instance.client);
    let path = instance_path(&arguments.instance.instance);
    let mut view: InstanceView = client.get(&path)?;
    while arguments.wait && !has_ended(&view) {
        await_end(&client, &arguments.instance.instance, None)?;
        view = client.get(&path)?;
    }
    let name = format!("{}/{}", view.name, view.key);
    match (view.status.as_str(), &view.error) {
        ("completed", _) => {}
        ("failed", Some(error)) => bail!("{name} failed: {}", super::get::failure(error)),
        (status, _) if has_ended(&view) => bail!("{name} was {status} and has no result"),
        ("suspended", _) => bail!(
            "{name} is suspended; `troupe get {quoted_name}` shows why, and `troupe resume {quoted_name}` continues it",
            quoted_name = output::shell_word(&name)
        ),
        (status, _) => bail!(
            "{name} has not ended (status: {status})\nhint: pass `--wait` to wait for it, or see its state with \
             `troupe get {quoted_name}`",
            quoted_name = output::shell_word(&name)
        ),
    }
    match (&view.result, arguments.instance.client.output) {
        (result, Output::Json) => output::json(result)?,
        (Some(result), Output::Table) => output::line(&result.to_string()),
        (None, Output::Table) => eprintln!("{name} completed without a result"),
    }
    Ok(())
}

/// Waits until a run, by default the current one, has ended.
pub(super) fn await_end(
    client: &Client,
    instance: &str,
    mut run: Option<String>,
) -> anyhow::Result<RunResult> {
    let path = format!("{}/result", instance_path(instance));
    super::stalled::report_during(client, instance, || {
        loop {
            let query = |wait_ms: u64| [("run", run.clone()), ("wait", Some(wait_ms.to_string()))];
            let result: RunResult =
                client.poll(|wait_ms| with_query(&path, query(wait_ms)), None)?;
            if result.has_ended() {
                return Ok(result);
            }
            run = Some(result.run);
        }
    })
}

pub(super) fn has_ended(view: &InstanceView) -> bool {
    matches!(
        view.status.as_str(),
        "completed" | "failed" | "killed" | "cancelled"
    )
}
