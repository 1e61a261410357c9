//! `troupe pause` and `troupe resume`. While an instance is paused, its messages and due timers are held back.

use std::time::{Duration, Instant};

use api::InstanceView;

use super::all_instances;
use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

/// How long a resumed run is watched. Its step first repeats a request, which may be refused again.
pub(in crate::commands) const WATCH: Duration = Duration::from_secs(1);

pub(in crate::commands) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let view = post(arguments, "pause", "", None)?;
    if arguments.client.output == Output::Json {
        output::json(&view)?;
    } else {
        let (name, key) = (&view.name, &view.key);
        output::line(&format!(
            "paused    {name}/{key}: {} messages queued; resume with `troupe resume {}`",
            view.mailbox,
            output::shell_word(&format!("{name}/{key}"))
        ));
    }
    Ok(())
}

pub(in crate::commands) fn resume(
    arguments: &InstanceArguments,
    keep_program: bool,
    decision: Option<&api::ResumeDecision>,
) -> anyhow::Result<()> {
    let view = post(
        arguments,
        "resume",
        if keep_program {
            "?keep_program=true"
        } else {
            ""
        },
        decision,
    )?;
    let view = suspension_of(arguments, &view).unwrap_or(view);
    if arguments.client.output == Output::Json {
        output::json(&view)?;
    } else {
        output::line(&format!("resumed   {}/{}", view.name, view.key));
        output::line(&format!("status    {}", view.status));
    }
    if let Some(error) = view.error.as_ref().filter(|_| view.status == "failed") {
        anyhow::bail!("the run has failed: {}", super::get::failure(error));
    }
    if let Some(error) = view.error.filter(|_| view.status == "suspended") {
        // The error of a step that needs a decision says what to do.
        let hint = if error.message.contains("`troupe resume`") {
            ""
        } else {
            "\nhint: deploy a fix or remove the cause, and resume again"
        };
        anyhow::bail!(
            "the run was suspended again: {}{hint}",
            super::get::failure(&error)
        );
    }
    Ok(())
}

/// Returns the run if it is soon suspended again. The client may lack the permission to read it.
fn suspension_of(arguments: &InstanceArguments, resumed: &InstanceView) -> Option<InstanceView> {
    let (client, started) = (Client::new(&arguments.client), Instant::now());
    while resumed.has_steps() && resumed.status == "waiting" && started.elapsed() < WATCH {
        std::thread::sleep(WATCH / 10);
        let view: InstanceView = client.get(&instance_path(&arguments.instance)).ok()?;
        if view.status != "waiting" {
            return (view.status == "suspended").then_some(view);
        }
    }
    None
}

fn post(
    arguments: &InstanceArguments,
    action: &str,
    query: &str,
    decision: Option<&api::ResumeDecision>,
) -> anyhow::Result<InstanceView> {
    let path = format!("{}/{action}{query}", instance_path(&arguments.instance));
    let view = Client::new(&arguments.client).post(&path, &decision, None);
    view.map_err(|error| all_instances::suggest(error, action, &arguments.instance))
}
