//! `troupe pause` and `troupe resume`. While an instance is paused, its messages and due timers are held back.

use api::InstanceView;

use super::all_instances;
use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

pub(in crate::commands) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let view = post(arguments, "pause", "", None)?;
    if arguments.client.output == Output::Table {
        let (name, key) = (&view.name, &view.key);
        output::line(&format!(
            "paused    {name}/{key}: {} messages queued; resume with `troupe resume {name}/{key}`",
            view.mailbox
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
    if arguments.client.output == Output::Table {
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
            "\nhint: fix the script, deploy it, and resume again"
        };
        anyhow::bail!(
            "the run was suspended again: {}{hint}",
            super::get::failure(&error)
        );
    }
    Ok(())
}

fn post(
    arguments: &InstanceArguments,
    action: &str,
    query: &str,
    decision: Option<&api::ResumeDecision>,
) -> anyhow::Result<InstanceView> {
    let path = format!("{}/{action}{query}", instance_path(&arguments.instance));
    let view = Client::new(&arguments.client).post(&path, &decision, None);
    let view: InstanceView =
        view.map_err(|error| all_instances::suggest(error, action, &arguments.instance))?;
    if arguments.client.output == Output::Json {
        output::json(&view)?;
    }
    Ok(view)
}
